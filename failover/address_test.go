package failover_test

import (
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// addressProblems has, for each address, a part of the error that it causes, or "" if it is valid.
var addressProblems = map[string]string{
	"htp://x":                "misspelling",
	"HTPS://x":               "misspelling",
	"htttp://x:80/v1":        "misspelling",
	"dns+htp://x:80":         "misspelling",
	"http:/host":             "two slashes",
	"https:/host:443":        "two slashes",
	"https//host":            "two slashes",
	`http:\\host`:            "two slashes",
	"http://host:80800":      "65535",
	"https://[::1]:65536/v1": "65535",
	"127.0.0.1:80800":        "65535",
	"localhost:80800/v1":     "65535",
	"redis://a.example:9999999999999999999999": "65535",

	"http://host:65535":              "",
	"http:8080":                      "", // The host is named http.
	"postgres://db:5432/shop":        "",
	"postgres://a:5432,b:5432/shop":  "",
	"ftp://host":                     "",
	"httpu://host":                   "",
	"http+unix://socket":             "",
	"vsock://3:80800":                "",
	"shard:100000":                   "",
	"file:/var/lib/shop.db":          "",
	"arn:aws:sqs:eu-west-1:123456:q": "",
}

func validateAddress(address string) error {
	return failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: address}}}.Validate()
}

func TestMistypedAddresses(t *testing.T) {
	for address, want := range addressProblems {
		if err := validateAddress(address); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", address, err, want)
		}
	}
}

func FuzzAddress(f *testing.F) {
	for address := range addressProblems {
		f.Add(address)
	}
	f.Fuzz(func(t *testing.T, address string) {
		if err := validateAddress(address); err != nil && !strings.Contains(err.Error(), "Endpoints[0]") {
			t.Errorf("%q: the error does not name the endpoint: %v", address, err)
		}
	})
}
