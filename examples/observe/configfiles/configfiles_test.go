package configfiles

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/knadh/koanf/parsers/json"
	"github.com/knadh/koanf/parsers/toml/v2"
	"github.com/knadh/koanf/parsers/yaml"
	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/file"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/viper"

	"github.com/murmuration-go/murmuration/failover/settings"
)

var files = map[string]string{
	"yaml": `
services:
  payments:
    endpoints: [{url: "https://a.test", priority: 1}]
    await: "30s"
    drainOver: off
    retry: {attempt_timeout: 1s, max_attempts: 4}
    queue: {max_wait: 5s, max_calls: 2000000}
    routes: [{name: /shop.Reports/Get, max_attempts: 1}]
`,
	"json": `{"services": {"payments": {
	"endpoints": [{"url": "https://a.test", "priority": 1}], "await": "30s", "drainOver": "off",
	"retry": {"attempt_timeout": "1s", "max_attempts": 4}, "queue": {"max_wait": "5s", "max_calls": 2000000},
	"routes": [{"name": "/shop.Reports/Get", "max_attempts": 1}]}}}`,
	"toml": `
[services."payments"]
await = "30s"
drainOver = "off"
retry = {attempt_timeout = "1s", max_attempts = 4}
queue = {max_wait = "5s", max_calls = 2_000_000}
routes = [{name = "/shop.Reports/Get", max_attempts = 1}]
[[services."payments".endpoints]]
url = "https://a.test"
priority = 1
`,
}

var inFiles = settings.Settings{
	Endpoints: []settings.Endpoint{{URL: "https://a.test", Priority: 1}},
	Await:     settings.Duration(30 * time.Second),
	DrainOver: settings.Off,
	Retry:     settings.Retry{AttemptTimeout: settings.Duration(time.Second), MaxAttempts: 4},
	Queue:     settings.Queue{MaxWait: settings.Duration(5 * time.Second), MaxCalls: 2000000},
	Routes:    map[string]settings.Route{"/shop.Reports/Get": {MaxAttempts: 1}},
}

// load returns both libraries after they have read a file, and the variables that begin with SHOP_.
func load(t *testing.T, format, text string) (*viper.Viper, *koanf.Koanf) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "shop."+format)
	must(os.WriteFile(path, []byte(text), 0o600))

	v := viper.New()
	v.SetConfigFile(path)
	v.SetEnvPrefix("shop")
	v.SetEnvKeyReplacer(strings.NewReplacer(".", "__"))
	v.AutomaticEnv()
	must(v.ReadInConfig())

	k := koanf.New(".")
	must(k.Load(file.Provider(path), map[string]koanf.Parser{"yaml": yaml.Parser(), "json": json.Parser(), "toml": toml.Parser()}[format]))
	must(k.Load(env.Provider("__", env.Opt{Prefix: "SHOP_", TransformFunc: func(name, value string) (string, any) {
		return strings.ToLower(strings.TrimPrefix(name, "SHOP_")), value
	}}), nil))
	return v, k
}

// eachWay decodes each file, after the given replacements, in each way with each library.
func eachWay(t *testing.T, service string, check func(settings.Settings, error) bool, replace ...string) {
	for format, text := range files {
		v, k := load(t, format, strings.NewReplacer(append(replace, "payments", service)...).Replace(text))
		verify := func(way string, s settings.Settings, err error) {
			if !check(s, err) {
				t.Errorf("%s, %s, %q: got %+v, %v", format, way, replace, s, err)
			}
		}
		for library, all := range map[string]map[string]any{"viper": v.AllSettings(), "koanf": k.Raw()} {
			s, err := settings.FromMap(all, "services."+service)
			verify(library+" FromMap", s, err)
		}
		var byViper, byKoanf struct{ Services map[string]settings.Settings }
		err := problemsOf(func() error { return k.Unmarshal("", &byKoanf) })
		verify("koanf Unmarshal", byKoanf.Services[service], err)
		err = problemsOf(func() error { return v.Unmarshal(&byViper) })
		if !strings.Contains(service, ".") {
			verify("viper Unmarshal", byViper.Services[service], err)
		} else if !failsWith("unknown key")(settings.Settings{}, err) {
			t.Errorf("%s: viper has split the name of the service, and the error is %v", format, err)
		}
	}
}

// problemsOf returns the error of unmarshal, or else the warnings that it has logged.
func problemsOf(unmarshal func() error) error {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	err := unmarshal()
	if err == nil && logged.Len() > 0 {
		return errors.New(logged.String())
	}
	return err
}

func equals(want settings.Settings) func(settings.Settings, error) bool {
	return func(s settings.Settings, err error) bool { return err == nil && reflect.DeepEqual(s, want) }
}

func failsWith(text string) func(settings.Settings, error) bool {
	return func(_ settings.Settings, err error) bool { return err != nil && strings.Contains(err.Error(), text) }
}

func TestFiles(t *testing.T) {
	eachWay(t, "payments", equals(inFiles))
	eachWay(t, "Payments.EU.example", equals(inFiles))
}

func TestMistakes(t *testing.T) {
	eachWay(t, "payments", failsWith("await is 30: write a number with the unit"), `"30s"`, "30")
	eachWay(t, "payments", failsWith("unknown key; use one of max_wait"), "max_wait", "max_wiat")
}

func TestEnvironmentOverrides(t *testing.T) {
	t.Setenv("SHOP_SERVICES__PAYMENTS__RETRY__MAX_ATTEMPTS", `"2"`)
	want := inFiles
	want.Retry.MaxAttempts, want.Endpoints = 2, []settings.Endpoint{{URL: "b"}, {URL: "c"}}
	for _, list := range []string{"b,c", "'b, c'", `["b", {"url": "c"}]`} {
		t.Setenv("SHOP_SERVICES__PAYMENTS__ENDPOINTS", list)
		eachWay(t, "payments", equals(want))
	}
}

func TestViperDefaults(t *testing.T) {
	v, _ := load(t, "yaml", files["yaml"])
	v.SetDefault("services.payments.retry.max_delay", time.Minute)
	v.Set("services.payments.endpoints", []string{"b"})
	want := inFiles
	want.Retry.MaxDelay, want.Endpoints = settings.Duration(time.Minute), []settings.Endpoint{{URL: "b"}}
	if s, err := settings.FromMap(v.AllSettings(), "services.payments"); !equals(want)(s, err) {
		t.Errorf("got %+v, %v", s, err)
	}
}

const sharedSection = "payments: {currency: EUR, retry: {maxAttempts: 3}, queue: {maxCalls: 0}}"

func TestUnmarshalAcceptsOtherKeysAndZeros(t *testing.T) {
	v, k := load(t, "yaml", sharedSection)
	var byViper, byKoanf struct{ Payments settings.Settings }
	err := errors.Join(v.Unmarshal(&byViper), k.Unmarshal("", &byKoanf))
	for _, s := range []settings.Settings{byViper.Payments, byKoanf.Payments} {
		if err != nil || s.Retry.MaxAttempts != 3 {
			t.Errorf("got %+v, %v", s, err)
		}
	}
}

func TestEmbeddingIsReportedAndANamedFieldWorks(t *testing.T) {
	v, _ := load(t, "yaml", sharedSection)
	var embedded struct {
		settings.Settings `mapstructure:",squash"`
		Currency          string
	}
	err := problemsOf(func() error { return v.UnmarshalKey("payments", &embedded) })
	if !failsWith("embeds Settings")(embedded.Settings, err) {
		t.Errorf("the warning is %v", err)
	}

	var named struct {
		Settings settings.Settings `mapstructure:",squash"`
		Currency string
	}
	err = v.UnmarshalKey("payments", &named)
	if err != nil || named.Currency != "EUR" || named.Settings.Retry.MaxAttempts != 3 {
		t.Errorf("got %+v, %v", named, err)
	}
}
