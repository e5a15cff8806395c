package settings

import (
	"log"
	"maps"
	"strings"
)

// FromMap decodes one section of what a configuration library has loaded, with the checks of Parse.
//
//	s, err := settings.FromMap(v.AllSettings(), "services.payments") // viper
//	s, err := settings.FromMap(k.Raw(), "services.payments")         // koanf
//
// path has the keys that lead to the section, joined by dots, or is empty for the whole map. Their
// letter case does not matter, and they may contain dots themselves. A missing section is an error,
// so that a file which is being rewritten cannot reset a running group. Strings are read as FromEnv
// reads them, because they may come from the environment. viper's AutomaticEnv overrides only keys
// that are in the file, have a default or are bound, whereas FromEnv can set any key.
func FromMap(all map[string]any, path string) (s Settings, err error) {
	d := decoder{fromVariables: true}
	switch found := sectionsAt(all, path); {
	case len(all) == 0 || len(found) == 0:
		d.fail(path, nil, "it is missing or empty; check the path, and that the file was read")
	case len(found) > 1:
		d.fail(path, nil, "%d sections have this path; write its letter case and its dots alike in all sources", len(found))
	default:
		err = d.decode(path, found[0], Settings{}, &s)
		return s, err
	}
	return s, d.faults.Err()
}

// sectionsAt returns the values at a path. viper splits a key at its dots and koanf does not, so
// each dot may separate two keys or belong to one.
func sectionsAt(tree any, path string) (found []any) {
	if path == "" && tree != nil {
		return []any{tree}
	}
	members, _ := asObject(tree)
	for _, m := range members {
		if rest, ok := strings.CutPrefix(strings.ToLower(path)+".", strings.ToLower(m.key)+"."); ok {
			found = append(found, sectionsAt(m.value, strings.TrimSuffix(rest, "."))...)
		}
	}
	return found
}

// UnmarshalMapstructure decodes the settings for the Unmarshal methods of viper and koanf. They call
// it through github.com/go-viper/mapstructure/v2, from v2.5.0 on. As is usual there, a field keeps
// its value if its key is left out. After an error s is unchanged.
//
// It has the checks of FromMap, but accepts what those libraries accept for a plain struct, such as
// unknown keys, zeros and numbers out of range. It reports these to the standard logger. Use FromMap
// to make them errors.
//
// Earlier versions of mapstructure do not call this method. They drop keys such as max_wait without
// an error, and read "await: 30" as 30 ns.
//
// A struct that embeds Settings inherits this method, so its other fields are not decoded. Use a
// named field with the tag `mapstructure:",squash"`, which reads the same keys, or set
// mapstructure's DisableUnmarshaler.
//
// Struct tags were rejected: they would check nothing, and match only one spelling of each key.
func (s *Settings) UnmarshalMapstructure(tree any) error {
	defaults := *s
	defaults.Routes = maps.Clone(s.Routes)
	d := decoder{fromVariables: true, lenient: true}
	err := d.decode("", tree, defaults, s)
	if err == nil && d.warnings.Len() > 0 {
		log.Printf("settings: Unmarshal has accepted the problems below, which settings.FromMap rejects. "+
			"If your struct embeds Settings, its other fields were not decoded; give the embedded field a name.\n%v", d.warnings.Err())
	}
	return err
}
