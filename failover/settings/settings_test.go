package settings

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/retry"
)

// everyKey sets each key to a value of its own.
const everyKey = `{
	"endpoints": [
		{"name": "eu", "url": "https://10.0.0.1", "zone": "z1", "priority": 1, "weight": 2, "capacity": 300, "internal": true, "host": "eu.example"},
		"https://us.example"
	],
	"zone": "z2", "await": "3s", "drain_over": "off",
	"retry": {"max_attempts": 4, "attempt_timeout": "1s", "base_delay": "20ms", "max_delay": "5s", "max_retry_after": "6s"},
	"budget": {"ratio": 0.2, "max_ratio": 2, "burst": 7, "stipend": "off", "max_members": 8, "per_second": 9},
	"breaker": {"window": "11s", "min_requests": 12, "failure_ratio": 0.5, "consecutive_failures": 13, "open_timeout": "14s"},
	"queue": {"max_wait": "15s", "max_calls": 16, "until_client_deadline": true},
	"routes": {"Reports": {"max_attempts": 2, "attempt_timeout": "1m"}}
}`

func parse(t *testing.T, text string) Settings {
	t.Helper()
	s, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got the error %v, want one with %q", err, part)
		}
	}
}

func TestEveryKeyReachesTheConfig(t *testing.T) {
	const s = time.Second
	want := failover.Config{
		Endpoints: []failover.Endpoint{
			{Name: "eu", URL: "https://10.0.0.1", Zone: "z1", Priority: 1, Weight: 2, Capacity: 300, Internal: true, Host: "eu.example"},
			{URL: "https://us.example"},
		},
		Zone: "z2", Await: 3 * s, DrainOver: -1,
		Retry:   retry.Policy{MaxAttempts: 4, AttemptTimeout: s, BaseDelay: s / 50, MaxDelay: 5 * s, MaxRetryAfter: 6 * s},
		Budget:  retry.BudgetConfig{Ratio: 0.2, MaxRatio: 2, Burst: 7, Stipend: -1, MaxMembers: 8, PerSecond: 9},
		Breaker: breaker.Config{Window: 11 * s, MinRequests: 12, FailureRatio: 0.5, ConsecutiveFailures: 13, OpenTimeout: 14 * s},
		Queue:   failover.QueueConfig{MaxWait: 15 * s, MaxCalls: 16, UntilClientDeadline: true},
		Routes:  map[string]failover.Route{"Reports": {MaxAttempts: 2, AttemptTimeout: 60 * s}},
	}
	if got := parse(t, everyKey).Config(failover.Config{}); !reflect.DeepEqual(got, want) || got.Validate() != nil {
		t.Errorf("got %+v (%v), want %+v", got, got.Validate(), want)
	}
	if got := parse(t, "{}").Config(want); !reflect.DeepEqual(got, want) {
		t.Errorf("empty settings have changed the base to %+v", got)
	}
	got := parse(t, `{"retry": {"attempt_timeout": "off"}, "routes": {"Reports": {"max_attempts": 1}}}`).Config(want)
	if r := got.Routes["Reports"]; got.Retry.AttemptTimeout != 0 || r != (failover.Route{MaxAttempts: 1, AttemptTimeout: 60 * s}) || want.Routes["Reports"].MaxAttempts != 2 {
		t.Errorf("got %+v over the base %+v", got, want)
	}
}

func TestFalseOverridesTheBase(t *testing.T) {
	base := failover.Config{Queue: failover.QueueConfig{UntilClientDeadline: true}}
	env, err := fromEnv("APP", []string{"APP_QUEUE_UNTIL_CLIENT_DEADLINE=false"})
	if err != nil {
		t.Fatal(err)
	}
	for source, s := range map[string]Settings{"a variable": env, "a file": parse(t, `{"queue": {"until_client_deadline": false}}`)} {
		if s.Config(base).Queue.UntilClientDeadline {
			t.Errorf("%s has not turned the setting off", source)
		}
	}
}

// A library that turns a struct of defaults into a map passes the field on as a pointer.
func TestAnUnsetPointerInAMapIsNoError(t *testing.T) {
	s, err := FromMap(map[string]any{"queue": map[string]any{"UntilClientDeadline": (*bool)(nil)}}, "")
	if err != nil || s.Queue.UntilClientDeadline != nil {
		t.Errorf("got %+v, %v", s.Queue, err)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	inUTF16 := func(order binary.AppendByteOrder) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune(byteOrderMark + everyKey)) {
			data = order.AppendUint16(data, unit)
		}
		return string(data)
	}
	for name, text := range map[string]string{
		"BOM":            byteOrderMark + everyKey,
		"CRLF":           strings.ReplaceAll(everyKey, "\n", "\r\n"),
		"UTF-16LE":       inUTF16(binary.LittleEndian),
		"UTF-16BE":       inUTF16(binary.BigEndian),
		"letter case":    strings.NewReplacer("max_attempts", "maxAttempts", `"retry"`, `"RETRY"`, `"off"`, `"Off"`, "20ms", "20MS").Replace(everyKey),
		"hyphens":        strings.ReplaceAll(everyKey, "_", "-"),
		"quoted numbers": strings.NewReplacer(": 4,", `: " 4",`, "true", `"True"`).Replace(everyKey),
	} {
		if got, err := Parse([]byte(text)); err != nil || !reflect.DeepEqual(got, parse(t, everyKey)) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestErrorsNameTheKeyAndTheValue(t *testing.T) {
	for _, tc := range [][]string{
		{`{"retry": {"attempt_timeout": 1000}}`, "retry.attempt_timeout is 1000", "unit"},
		{`{"retry": {"attemptTimeout": "1000"}}`, `retry.attemptTimeout is "1000"`, "unit"},
		{`{"retry": {"attempt_timeout": "1us"}}`, `is "1us"`, "from 1ms to 24h"},
		{`{"retry": {"attempt_timeout": "-1s"}}`, `is "-1s"`, `"off"`},
		{`{"retry": {"attempt_timeout": null}}`, "retry.attempt_timeout", "missing"},
		{`{"retry": {"max_atempts": 3}}`, "retry.max_atempts is 3", "unknown key", "max_attempts"},
		{`{"retry": {"max_attempts": 0}}`, "retry.max_attempts is 0", "from 1 to 100"},
		{`{"retry": {"max_attempts": 2.5}}`, "is 2.5", "whole number"},
		{`{"retry": {"max_attempts": 1e400}}`, "is 1e400"},
		{`{"retry": {"max_attempts": "off"}}`, `is "off"`},
		{`{"retry": {"max_attempts": 2, "MaxAttempts": 3}}`, "retry.max_attempts is 2", "retry.MaxAttempts is set already"},
		{`{"retry": 3}`, "retry is 3", "object"},
		{`{"budget": {"ratio": 0}}`, "budget.ratio is 0", `"off"`},
		{`{"budget": {"ratio": "0,1"}}`, `is "0,1"`, "point"},
		{`{"budget": {"ratio": "NaN"}}`, `is "NaN"`},
		{`{"breaker": {"failure_ratio": 80}, "queue": {"max_wait": "0s"}}`, "breaker.failure_ratio is 80", `queue.max_wait is "0s"`},
		{`{"queue": {"until_client_deadline": "5s"}}`, `queue.until_client_deadline is "5s"`, "true or false"},
		{`{"endpoints": []}`, "endpoints is an empty list"},
		{`{"endpoints": ["a", {}]}`, "endpoints[1]", "needs a url"},
		{`{"endpoints": [{"name": 1, "weight": 0, "internal": 2}]}`, "endpoints[0].name is 1", "endpoints[0].weight is 0", "endpoints[0].internal is 2"},
		{`{"routes": {"a": {}, "a": {}}}`, `"a" within "/routes"`, "duplicate"},
		{`{"routes": {"GET /x": {"timeout": "1s"}}}`, `routes."GET /x".timeout is "1s"`},
		{`{"password": "secret"}`, "settings: password: unknown key"},
		{`[]`, "the document is an empty list"},
		{"{\n\"zone\": \"a\",\n}", "line 2"},
		{"{\"zone\": \"\xe4\"}", "not UTF-8"},
		{" \n", "empty"},
		{"null", "empty"},
	} {
		_, err := Parse([]byte(tc[0]))
		wantError(t, err, tc[1:]...)
	}
}

func TestUnmarshalReplacesAllOrNothing(t *testing.T) {
	program := struct{ Payments Settings }{parse(t, everyKey)}
	err := json.Unmarshal([]byte(`{"payments": {"zone": "new", "await": 5}}`), &program)
	if e, ok := errors.AsType[*Error](err); !ok || e.Key != "await" || e.Value != "5" || program.Payments.Zone != "z2" {
		t.Errorf("got %v, and the zone %q", err, program.Payments.Zone)
	}
	err = json.Unmarshal([]byte(`{"payments": {"zone": "new"}}`), &program)
	if err != nil || !reflect.DeepEqual(program.Payments, Settings{Zone: "new"}) {
		t.Errorf("got %+v, %v", program.Payments, err)
	}
}

// The tree has the types that YAML libraries produce, including false for an unquoted off.
func TestUnmarshalYAML(t *testing.T) {
	var s Settings
	decode := func(tree any) error {
		return s.UnmarshalYAML(func(to any) error { *to.(*any) = tree; return nil })
	}
	err := decode(map[string]any{
		byteOrderMark + "await": false, "queue": nil, "budget": map[any]any{"ratio": 0.5, "burst": uint64(3), "stipend": int64(-1)},
		"routes": map[any]any{404: map[string]any{"max_attempts": 2}},
	})
	want := parse(t, `{"await": "off", "budget": {"ratio": 0.5, "burst": 3, "stipend": "off"}, "routes": {"404": {"max_attempts": 2}}}`)
	if err != nil || !reflect.DeepEqual(s, want) {
		t.Errorf("got %+v, %v; want %+v", s, err, want)
	}
	wantError(t, decode(map[any]any{"await": 1000, "zone": time.Time{}, nil: 1}), "await is 1000", "put it in quotes", "unknown key")
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	load := func(name, text string) error {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Load(filepath.Join(dir, name))
		return err
	}
	if err := load("good.json", everyKey); err != nil {
		t.Error(err)
	}
	wantError(t, load("bad.json", `{"await": 1}`), "bad.json", "await is 1")
	wantError(t, load("a.yaml", "zone: a\n"), "a.yaml", "YAML library")
	wantError(t, load("large.json", strings.Repeat(" ", maxFileBytes)+"{}"), "1 MiB")
	if _, err := Load(filepath.Join(dir, "missing.json")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v for a missing file", err)
	}
}

func TestFromEnv(t *testing.T) {
	t.Setenv("SETTINGS_TEST_ENDPOINTS", "[::1]:80, https://us.example\r")
	t.Setenv("settings_test_retry_maxattempts", "4")
	t.Setenv("SETTINGS_TEST_ROUTES", `{"Reports": {"attempt_timeout": "1m"}}`)
	t.Setenv("SETTINGS_TEST_QUEUE_MAX_WAIT", "")
	t.Setenv("SETTINGS_TEST_PORT_80_TCP_ADDR", "10.0.0.1")
	t.Setenv("SETTINGS_TEST_DB_SERVICE_HOST", "10.0.0.2")
	want := parse(t, `{"endpoints": ["[::1]:80", "https://us.example"], "retry": {"max_attempts": 4}, "routes": {"Reports": {"attempt_timeout": "1m"}}}`)
	if got, err := FromEnv("settings_test"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}

	for _, tc := range [][]string{
		{"P_RETRY_ATTEMPT_TIMEOUT=1000", `P_RETRY_ATTEMPT_TIMEOUT is "1000"`, "unit"},
		{"P_RETRY_TIMEOUT=1s", `P_RETRY_TIMEOUT is "1s"`, "one of P_RETRY_MAX_ATTEMPTS"},
		{"P_API_KEY=secret", "P_API_KEY: unknown key"},
		{"P_ZONE=a\np_zone=b", `p_zone is "b"`, "P_ZONE is set already"},
		{`P_ENDPOINTS=[{"url": "a", "weight": -2}]`, "P_ENDPOINTS[0].weight is -2"},
		{"P_ENDPOINTS=[a, b]", "P_ENDPOINTS", "invalid JSON"},
		{"P_ENDPOINTS=a,,b", `P_ENDPOINTS[1] is ""`},
	} {
		_, err := fromEnv("P", strings.Split(tc[0], "\n"))
		wantError(t, err, tc[1:]...)
	}
	_, err := FromEnv("")
	wantError(t, err, "needs a prefix")
}

// Any values within the ranges give the same settings from JSON and from the environment.
func TestFormatsAgree(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var want Settings
		var environment []string
		for _, v := range variablesOf("", reflect.ValueOf(&want).Elem()) {
			if v.limits == "" || rapid.Bool().Draw(t, "unset") {
				continue
			}
			limits := strings.Split(v.limits, ",")
			low, _ := strconv.ParseFloat(limits[0], 64)
			high, _ := strconv.ParseFloat(limits[1], 64)
			if lowest, err := time.ParseDuration(limits[0]); err == nil {
				highest, _ := time.ParseDuration(limits[1])
				low, high = float64(lowest), float64(highest)
			}
			value := rapid.Float64Range(low, high).Draw(t, v.name)
			if len(limits) == 3 && rapid.Bool().Draw(t, "off") {
				value = Off
			}
			v.field.Set(reflect.ValueOf(value).Convert(v.field.Type()))
			environment = append(environment, fmt.Sprintf("P_%s=%v", v.name, v.field.Interface()))
		}
		if got, err := fromEnv("P", environment); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q gives %+v, %v; want %+v", environment, got, err, want)
		}
		checkRoundTrip(t, want)
	})
}

func checkRoundTrip(t interface{ Fatalf(string, ...any) }, want Settings) {
	data, err := json.Marshal(want)
	if err != nil {
		t.Fatalf("cannot encode %+v: %v", want, err)
	}
	if got, err := Parse(data); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%s gives %+v, %v; want %+v", data, got, err, want)
	}
	_ = want.Config(failover.Config{}).Validate() // It may find faults, but must not panic.
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{everyKey, "\xff\xfe{\x00}\x00", `{"routes": {"": null}, "endpoints": "a,b"}`, `[[{"a": 1e9}]]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := Parse(data); err == nil {
			checkRoundTrip(t, s)
		} else if !reflect.DeepEqual(s, Settings{}) {
			t.Fatalf("got %+v together with %v", s, err)
		}
	})
}

func FuzzFromEnv(f *testing.F) {
	f.Add("P_ENDPOINTS=a,b\nP_AWAIT=1s\nP_BUDGET_RATIO=off")
	f.Add(`P_ROUTES={"a": {"max_attempts": 2}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := fromEnv("P", strings.Split(text, "\n")); err == nil && text == strings.ToValidUTF8(text, "") {
			checkRoundTrip(t, s)
		}
	})
}

func FuzzDuration(f *testing.F) {
	for _, seed := range []string{"1m30s", " OFF ", "1000", "-1s"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var d, again Duration
		if d.UnmarshalText(text) == nil && (again.UnmarshalText([]byte(d.String())) != nil || again != d) {
			t.Fatalf("%q gives %v, and that gives %v", text, d, again)
		}
	})
}

func TestManualListsEveryKey(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference.md")
	if err != nil {
		t.Fatal(err)
	}
	withoutMarks := strings.ReplaceAll(string(page), `\*`, "")
	for path, section := range map[string]any{
		"": Settings{}, "retry.": Retry{}, "budget.": Budget{}, "breaker.": Breaker{}, "queue.": Queue{},
		"endpoints[].": Endpoint{}, "routes.NAME.": Route{},
	} {
		for i, key := range keysOf(reflect.TypeOf(section)) {
			limits := strings.Replace(reflect.TypeOf(section).Field(i).Tag.Get("range"), ",", " to ", 1)
			row := fmt.Sprintf("| `%s%s` | %s |", path, key, strings.Replace(limits, ",off", ", or `off`", 1))
			if limits != "" && !strings.Contains(withoutMarks, row) {
				t.Errorf("docs/reference.md lacks the row %s", row)
			}
		}
	}
}

func TestServiceNameAsPrefix(t *testing.T) {
	for _, prefix := range []string{"user-api", "user.api"} {
		for _, variable := range []string{"USER_API_ENDPOINTS", prefix + "_endpoints"} {
			if s, err := fromEnv(prefix, []string{variable + "=https://a.invalid"}); err != nil || len(s.Endpoints) != 1 {
				t.Errorf("prefix %s, variable %s: got %v and %v", prefix, variable, s.Endpoints, err)
			}
		}
	}
}
