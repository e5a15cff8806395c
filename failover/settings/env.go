package settings

import (
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// FromEnv reads the environment variables whose names begin with prefix and an underscore. The rest
// of a name is the path of a key, so the prefix PAYMENTS gives:
//
//	PAYMENTS_ENDPOINTS=https://eu.example,https://us.example
//	PAYMENTS_RETRY_ATTEMPT_TIMEOUT=1s
//	PAYMENTS_ROUTES={"reports": {"attempt_timeout": "30s"}}
//
// ENDPOINTS takes URLs separated by commas or a JSON list, and ROUTES takes JSON. Quotes around a
// value are removed, and an empty variable is not set. Any other variable with the prefix is an
// error, except for those that Kubernetes defines for Services, such as PAYMENTS_PORT.
func FromEnv(prefix string) (Settings, error) { return fromEnv(prefix, os.Environ()) }

func fromEnv(prefix string, environment []string) (Settings, error) {
	if prefix = strings.TrimSuffix(canonicalVariable(prefix), "_") + "_"; prefix == "_" {
		return Settings{}, errors.New("settings: FromEnv needs a prefix, such as the name of the service")
	}
	var s Settings
	d := decoder{fromVariables: true}
	known := variablesOf("", reflect.ValueOf(&s).Elem())
	seen := map[int]string{}
	for _, entry := range slices.Sorted(slices.Values(environment)) {
		name, text, _ := strings.Cut(entry, "=")
		name, text = strings.TrimPrefix(name, byteOrderMark), strings.TrimSpace(text)
		rest, ok := strings.CutPrefix(canonicalVariable(name), prefix)
		if !ok || unquote(text) == "" {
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
			d.value(key, text, known[i].field, known[i].limits)
		}
	}
	d.healthCheck(prefix+"HEALTH_CHECK_PATH", s.HealthCheck)
	if d.faults.Len() > 0 {
		return Settings{}, d.faults.Err()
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

// parseVariable returns the tree of a value for a field of the given kind, or nil if it is empty.
func parseVariable(text string, kind reflect.Kind) (tree any, err error) {
	switch text = unquote(text); {
	case text == "":
	case kind == reflect.Map, kind == reflect.Slice && looksLikeJSON(text):
		tree, err = parseJSON([]byte(text))
	case kind == reflect.Slice && (strings.Contains(text, "${") || strings.Contains(text, "{{")):
		err = errors.New("it has a variable that was not expanded")
	case kind == reflect.Slice && (strings.Contains(text, `"`) || strings.Contains(text, "',")):
		err = errors.New("it has stray quotes; put one pair around the whole list, or write a JSON list")
	default:
		tree = text
	}
	return tree, err
}

// unquote removes the quotes that a shell would have removed, and that docker run --env-file keeps.
// Double quotes may enclose escapes, as in JSON.
func unquote(text string) string {
	var inner string
	if text = textutil.TrimSpace(text); strings.HasPrefix(text, `"`) && json.Unmarshal([]byte(text), &inner) == nil {
		return strings.TrimSpace(inner)
	}
	return textutil.TrimVariable(text)
}

// looksLikeJSON tells JSON from a list of addresses, which may begin with one such as [::1]:8080.
func looksLikeJSON(text string) bool {
	rest, bracket := strings.CutPrefix(text, "[")
	host, _, _ := strings.Cut(rest, "]")
	_, notIP := netip.ParseAddr(host)
	return bracket && notIP != nil || strings.HasPrefix(text, "{")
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
