package settings

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
)

// FromEnv reads the environment variables whose names begin with prefix and an underscore. The rest
// of a name is the path of a key, so the prefix PAYMENTS gives:
//
//	PAYMENTS_ENDPOINTS=https://eu.example,https://us.example
//	PAYMENTS_RETRY_ATTEMPT_TIMEOUT=1s
//	PAYMENTS_ROUTES={"reports": {"attempt_timeout": "30s"}}
//
// ENDPOINTS takes URLs separated by commas or a JSON list, and ROUTES takes a JSON object. An empty
// variable is not set. Any other variable with the prefix is an error, except for those that
// Kubernetes defines for Services, such as PAYMENTS_PORT and PAYMENTS_SERVICE_HOST.
func FromEnv(prefix string) (Settings, error) { return fromEnv(prefix, os.Environ()) }

func fromEnv(prefix string, environment []string) (Settings, error) {
	if prefix = strings.TrimSuffix(canonicalVariable(prefix), "_") + "_"; prefix == "_" {
		return Settings{}, errors.New("settings: FromEnv needs a prefix, such as the name of the service")
	}
	var s Settings
	var d decoder
	known := variablesOf("", reflect.ValueOf(&s).Elem())
	seen := map[int]string{}
	for _, entry := range slices.Sorted(slices.Values(environment)) {
		name, text, _ := strings.Cut(entry, "=")
		name, text = strings.TrimPrefix(name, byteOrderMark), strings.TrimSpace(text)
		rest, ok := strings.CutPrefix(canonicalVariable(name), prefix)
		if !ok || text == "" {
			continue
		}
		key := join("", name)
		i := slices.IndexFunc(known, func(v variable) bool { return fold(v.name) == fold(rest) })
		switch first, twice := seen[i]; {
		case i < 0 && isServiceLink(rest):
		case i < 0:
			d.unknown(key, text, suggestions(prefix, rest, known))
		case twice:
			d.fail(key, text, "%s is set already; remove one of them", first)
		default:
			seen[i] = key
			d.variable(key, text, known[i])
		}
	}
	d.healthCheck(prefix+"HEALTH_CHECK_PATH", s.HealthCheck)
	if len(d.faults) > 0 {
		return Settings{}, errors.Join(d.faults...)
	}
	return s, nil
}

// canonicalVariable spells a name as shells require it, so that a service name such as user-api works
// as a prefix.
func canonicalVariable(name string) string {
	return strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToUpper(name))
}

// variable is a field of Settings that an environment variable can set.
type variable struct {
	name   string // without the prefix
	field  reflect.Value
	limits string
}

func variablesOf(path string, section reflect.Value) (all []variable) {
	for i, key := range keysOf(section.Type()) {
		name, field := path+strings.ToUpper(key), section.Field(i)
		if field.Kind() == reflect.Struct {
			all = append(all, variablesOf(name+"_", field)...)
		} else {
			all = append(all, variable{name, field, section.Type().Field(i).Tag.Get("range")})
		}
	}
	return all
}

func (d *decoder) variable(key, text string, v variable) {
	var tree any = text
	kind := v.field.Kind()
	if kind == reflect.Map || kind == reflect.Slice && looksLikeJSON(text) {
		var err error
		if tree, err = parseJSON([]byte(text)); err != nil {
			d.fail(key, nil, "%v", err) // without the value, whose URLs may contain passwords
			return
		}
	}
	d.value(key, tree, v.field, v.limits)
}

// looksLikeJSON tells JSON from a list of addresses, which may begin with one such as [::1]:8080.
func looksLikeJSON(text string) bool {
	return strings.ContainsAny(text, `{"`) || strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

// suggestions returns the variables of the section that an unknown name belongs to, or else all.
func suggestions(prefix, unknown string, known []variable) []string {
	section, _, _ := strings.Cut(unknown, "_")
	var all, near []string
	for _, v := range known {
		if all = append(all, prefix+v.name); strings.HasPrefix(v.name, section+"_") {
			near = append(near, prefix+v.name)
		}
	}
	if len(near) > 0 {
		return near
	}
	return all
}

// isServiceLink reports whether Kubernetes may have defined a variable. It does so in every pod for
// each Service in the namespace, and the name of a Service may well begin with the prefix.
func isServiceLink(name string) bool {
	return strings.HasSuffix(name, "SERVICE_HOST") || slices.Contains(strings.Split(name, "_"), "PORT")
}
