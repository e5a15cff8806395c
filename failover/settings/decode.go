package settings

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Error describes one problem in the settings. Decoding reports all problems, joined as by
// errors.Join.
type Error struct {
	Key     string // as it was written: a path such as retry.max_attempts, or an environment variable
	Value   string // as it was written, shortened if long; empty if it is not shown
	Problem string // what is wrong, and what would be right
}

func (e *Error) Error() string {
	if e.Value == "" {
		return fmt.Sprintf("settings: %s: %s", e.Key, e.Problem)
	}
	return fmt.Sprintf("settings: %s is %s: %s", e.Key, e.Value, e.Problem)
}

// UnmarshalYAML decodes the settings for the YAML libraries that know this method signature, which
// needs no import. It replaces all of s, or leaves it unchanged if there is an error.
func (s *Settings) UnmarshalYAML(unmarshal func(any) error) error {
	var tree any
	if err := unmarshal(&tree); err != nil {
		return err
	}
	return s.decode(tree)
}

// decode replaces s by the settings in a tree of objects, lists and scalars. All formats are
// converted to such a tree, so that one set of rules applies to them.
func (s *Settings) decode(tree any) error {
	var d decoder
	var next Settings
	d.value("", tree, reflect.ValueOf(&next).Elem(), "")
	d.healthCheck("health_check.path", next.HealthCheck)
	if len(d.faults) == 0 {
		*s = next
	}
	return errors.Join(d.faults...)
}

// object is a mapping that keeps duplicate keys, so that they can be reported.
type object []member

type member struct {
	key   string
	value any
}

// asObject converts the mappings that the decoders produce.
func asObject(tree any) (o object, ok bool) {
	if o, ok = tree.(object); ok || tree == nil { // nil is a section whose lines are all commented out
		return o, true
	}
	v := reflect.ValueOf(tree)
	if v.Kind() != reflect.Map {
		return nil, false
	}
	for key, value := range v.Seq2() {
		o = append(o, member{fmt.Sprint(key.Interface()), value.Interface()})
	}
	slices.SortFunc(o, func(a, b member) int { return strings.Compare(a.key, b.key) })
	return o, true
}

// decoder stores a tree in Settings, and collects the errors.
type decoder struct{ faults []error }

func (d *decoder) fail(key string, tree any, format string, args ...any) {
	if key == "" {
		key = "the document"
	}
	d.faults = append(d.faults, &Error{Key: key, Value: show(tree), Problem: fmt.Sprintf(format, args...)})
}

// unknown reports an unknown key. It shows the value only if that is a number, a duration or a
// Boolean, because any other may be a secret that was meant for a different part of the program.
func (d *decoder) unknown(key string, tree any, known []string) {
	text := scalarText(tree)
	_, notNumber := strconv.ParseFloat(text, 64)
	_, notBool := strconv.ParseBool(text)
	if notNumber != nil && notBool != nil && new(Duration).UnmarshalText([]byte(text)) != nil {
		tree = nil
	}
	d.fail(key, tree, "unknown key; use one of %s", strings.Join(known, ", "))
}

// value stores tree in to. limits is the "range" tag of the field.
func (d *decoder) value(key string, tree any, to reflect.Value, limits string) {
	switch to := to.Addr().Interface().(type) {
	case *[]Endpoint:
		d.endpoints(key, tree, to)
		return
	case *map[string]Route:
		d.routes(key, tree, to)
		return
	}
	switch kind := to.Kind(); {
	case kind == reflect.Struct:
		d.section(key, tree, to)
	case tree == nil:
		d.fail(key, nil, "the value is missing; write one, or leave the key out")
	case kind == reflect.String:
		text, ok := tree.(string)
		if !ok {
			d.fail(key, tree, "it must be a string; put it in quotes")
		}
		to.SetString(strings.TrimSpace(text))
	case kind == reflect.Bool:
		d.boolean(key, tree, to)
	default:
		d.quantity(key, tree, to, limits)
	}
}

func (d *decoder) section(path string, tree any, to reflect.Value) {
	members, ok := asObject(tree)
	names := keysOf(to.Type())
	if !ok {
		d.fail(path, tree, "it must be an object with keys such as %s", names[0])
	}
	seen := map[int]string{}
	for _, m := range members {
		key := join(path, m.key)
		i := slices.IndexFunc(names, func(name string) bool { return fold(name) == fold(m.key) })
		switch first, twice := seen[i]; {
		case i < 0:
			d.unknown(key, m.value, names)
		case twice:
			d.fail(key, m.value, "%s is set already; remove one of them", first)
		default:
			seen[i] = key
			d.value(key, m.value, to.Field(i), to.Type().Field(i).Tag.Get("range"))
		}
	}
}

// endpoints accepts a list of objects and URLs, or a string of URLs separated by commas.
func (d *decoder) endpoints(key string, tree any, to *[]Endpoint) {
	list, _ := tree.([]any)
	if text, ok := tree.(string); ok {
		for url := range strings.SplitSeq(text, ",") {
			list = append(list, url)
		}
	}
	if len(list) == 0 {
		d.fail(key, tree, "it must be a list of at least one endpoint")
	}
	for i, item := range list {
		var e Endpoint
		key, before := fmt.Sprintf("%s[%d]", key, i), len(d.faults)
		if url, ok := item.(string); ok {
			e.URL = strings.TrimSpace(url)
		} else {
			d.section(key, item, reflect.ValueOf(&e).Elem())
		}
		if e.Name == "" && e.URL == "" && len(d.faults) == before {
			d.fail(key, item, "an endpoint needs a url or a name")
		}
		*to = append(*to, e)
	}
}

// routes keeps the names as they are written, because Group.Route distinguishes letter case.
func (d *decoder) routes(path string, tree any, to *map[string]Route) {
	members, ok := asObject(tree)
	if !ok {
		d.fail(path, tree, "it must be an object with the names of the routes as keys")
	}
	if len(members) > 0 {
		*to = map[string]Route{}
	}
	for _, m := range members {
		key := join(path, m.key)
		if _, twice := (*to)[m.key]; twice {
			d.fail(key, m.value, "the route is set already; remove one of them")
		}
		var r Route
		d.section(key, m.value, reflect.ValueOf(&r).Elem())
		(*to)[m.key] = r
	}
}

func (d *decoder) boolean(key string, tree any, to reflect.Value) {
	switch scalarText(tree) {
	case "true", "yes", "on": // YAML libraries disagree on which of these are strings
		to.SetBool(true)
	case "false", "no", "off":
	default:
		d.fail(key, tree, "it must be true or false")
	}
}

// quantity stores a number or a duration. It rejects zero unless the range includes it: in a
// Config, zero selects the default, which is not what the author of "ratio: 0" intends.
func (d *decoder) quantity(key string, tree any, to reflect.Value, limits string) {
	limits, mayBeOff := strings.CutSuffix(limits, ",off")
	lowest, highest, _ := strings.Cut(limits, ",")
	isDuration := to.Type() == reflect.TypeFor[Duration]()
	parse := func(text string) (float64, error) {
		if isDuration {
			v, err := time.ParseDuration(text)
			return float64(v), err // exact up to 104 days, which is beyond every range
		}
		return strconv.ParseFloat(text, 64)
	}
	allowed := fmt.Sprintf("from %s to %s", lowest, highest)
	if mayBeOff {
		allowed += `, or "off"`
	}

	text := scalarText(tree)
	v, err := parse(text)
	low, _ := parse(lowest)
	high, _ := parse(highest)
	switch {
	case mayBeOff && (text == "off" || text == "false" || text == "-1"): // YAML 1.1 reads off as false
		v = Off
	case err != nil && isDuration:
		d.fail(key, tree, "%s, %s", durationHint, allowed)
		return
	case to.CanInt() && (err != nil || v != math.Trunc(v)):
		d.fail(key, tree, "it must be a whole number %s", allowed)
		return
	case err != nil:
		d.fail(key, tree, "it must be a number, with a point for decimals, %s", allowed)
		return
	case !(v >= low && v <= high):
		d.fail(key, tree, "it must be %s; leave the key out for the default", allowed)
		return
	}
	if to.CanInt() {
		to.SetInt(int64(v))
	} else {
		to.SetFloat(v)
	}
}

// keysOf returns the keys of a struct's fields, in their order.
func keysOf(t reflect.Type) (names []string) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

// fold returns the form in which keys are compared. It also drops a byte order mark, which some
// YAML libraries leave in the first key.
func fold(key string) string { return keyPunctuation.Replace(strings.ToLower(key)) }

var keyPunctuation = strings.NewReplacer("_", "", "-", "", byteOrderMark, "")

const byteOrderMark = "\ufeff"

// join appends a key to a path, in quotes if it would otherwise be invisible or hard to read.
func join(path, key string) string {
	if quoted := strconv.Quote(shorten(key)); key == "" || quoted != `"`+key+`"` || strings.Contains(key, " ") {
		key = quoted
	}
	if path == "" {
		return key
	}
	return path + "." + key
}

// scalarText returns a string, number or Boolean as trimmed lower-case text, and "" for anything
// else.
func scalarText(tree any) string {
	switch tree.(type) {
	case string, json.Number, bool, int, int64, uint64, float64:
		return strings.ToLower(strings.TrimSpace(fmt.Sprint(tree)))
	}
	return ""
}

// show returns a value as an error shows it.
func show(tree any) string {
	switch v := tree.(type) {
	case nil:
		return ""
	case string:
		return strconv.Quote(shorten(v))
	case []any:
		if len(v) == 0 {
			return "an empty list"
		}
		return "a list"
	}
	if _, ok := asObject(tree); ok {
		return "an object"
	}
	return shorten(fmt.Sprint(tree))
}

func shorten(s string) string {
	const maxRunes = 60
	if utf8.RuneCountInString(s) > maxRunes {
		return fmt.Sprintf("%.*s...", maxRunes, s)
	}
	return s
}
