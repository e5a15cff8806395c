package address

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

const key = "9aa3d95b3bc440fa88ea12ea"

// passwordForms have PW in the place of a password.
var passwordForms = []string{
	"postgres://app:PW@db.test:5432/shop?sslmode=disable",
	"redis://:PW@cache.test:6379/0",
	"mongodb://app:PW@a.test:27017,b.test:27017/shop",
	"dns+https://app:PW@api.test/v1",
	"dns:///app:PW@api.test:443",
	"app:PW@tcp(db.test:3306)/shop?parseTime=true",
	"app:PW@unix(/run/mysql.sock)/shop",
	"app@tenant:PW@tcp(db.test:3306)/shop",
	"app:PW@/shop",
	"c##app/PW@db.test:1521/shop",
	"app/PW@db.test:1521/shop",
	"jdbc:oracle:thin:app/PW@//db.test:1521/shop",
	"postgres://db.test:5432/shop?user=ann@corp&password=PW&sslmode=require",
	"postgres://db:5432/shop?password=PW",
	"postgres:///shop?host=db.test&password=PW",
	"jdbc:sqlserver://db.test:1433;user=app;password=PW",
	"Server=tcp:db.test,1433;User Id=app;Pwd=PW;Encrypt=yes",
	"Pwd=PW;Server=db.test;Application=app",
	"host=db.test password = PW dbname=shop",
	"cache.test:6380,password=PW,ssl=true",
	"Endpoint=sb://bus.test/;SharedAccessKey=PW",
	"file:shop.db?_auth_pass=PW",
}

func TestPasswordsAreMasked(t *testing.T) {
	for _, form := range passwordForms {
		want := strings.Replace(form, "PW", Mask, 1)
		for _, password := range []string{"s3cr", "1234", "s3cr@s3cr", "s3cr/s3cr", "s3cr:s3cr", "s3cr?s3cr#s3cr", "s3cr://s3cr", "s3cr==", "s3cr(s3cr", "%s3cr"} {
			text := strings.Replace(form, "PW", password, 1)
			if got := Public(text); got != want {
				t.Errorf("Public(%q) = %q, want %q", text, got, want)
			}
			for _, typed := range []string{text, " " + text + "\n", `"` + text + `"`} {
				if got := Quote(typed); strings.Contains(got, "s3cr") {
					t.Errorf("Quote(%q) = %q", typed, got)
				}
			}
			if other := strings.Replace(text, "app", "billing", 1); Server(other) != Server(want) {
				t.Errorf("Server(%q) = %q, but %q with another login", other, Server(other), Server(want))
			}
		}
	}
}

func TestPasswordsThatBeginLikeAPortAreMasked(t *testing.T) {
	inURL := []string{"6;s3cr.=o", "4,s3cr=E~7", "1;a=b;c=s3cr"}
	inMySQL := append([]string{"6/s3cr=o", "6?s3cr=o", "6;pwd=s3cr", "6;a=@s3cr"}, inURL...)
	for form, passwords := range map[string][]string{
		"postgres://app:PW@db.test:5432/shop":          inURL,
		"mysql://app:PW@tcp(db)/shop":                  inMySQL,
		"jdbc:mysql://app:PW@db/shop":                  {"6,s3cr=+", "6;s3cr=+"},
		"app://PW@tcp(db)/shop":                        {"s3cr"},
		"postgres://app:PW@db/shop":                    {"s3cr,uid=Lm", "s3cr;pw=s3cr"},
		"redis://first.last:PW@cache":                  inURL,
		"app:PW@tcp(db.test:3306)/shop?parseTime=true": inMySQL,
		"first.last:PW@unix(/run/mysql.sock)/shop":     inMySQL,
		"app:PW@/shop":                                 inMySQL,
	} {
		for _, password := range passwords {
			text := strings.Replace(form, "PW", password, 1)
			if got, want := Public(text), strings.Replace(form, "PW", Mask, 1); got != want {
				t.Errorf("Public(%q) = %q, want %q", text, got, want)
			}
		}
	}
}

func TestIsEvident(t *testing.T) {
	for name, want := range map[string]bool{
		"AccountName=shop;AccountKey=s3crs3cr":             true,
		"Endpoint=sb://bus.test/;SharedAccessKey=s3crs3cr": true,
		"Server=db;Pwd=s3cr":                               true,
		"shard=3,key=eu":                                   false,
		"region=eu;tier=gold":                              false,
		"queue=orders;routing_key=eu":                      false,
		"model:70b@gpu-1":                                  false,
	} {
		if got := IsEvident(name); got != want {
			t.Errorf("IsEvident(%q) = %v", name, got)
		}
	}
}

func TestKeysAreMasked(t *testing.T) {
	for _, form := range []string{
		"https://rpc.test/v3/KEY", "wss://rpc.test/KEY/ws", "rpc.test:443/KEY", "https://chat.test/bot12:KEY",
		"https://rpc.test/?api-key=KEY", "https://rpc.test?code=KEY", "https://rpc.test?KEY", "https://rpc.test/#KEY",
		"https://rpc.test/token=KEY", "https://rpc.test/KEY==", "dsn=app:KEY@tcp(db)/shop", "https://KEY@errors.test/1", "https://KEY:x@api.test", "nats://KEY@mq.test",
		"postgres://a.test/shop,postgres://app:KEY@b.test/shop", "https://api.test?proxy=http://app:KEY@proxy.test", "host=db password='a b=KEY' port=1", "Pwd={a;b=KEY};Server=db",
	} {
		text, rotated := strings.Replace(form, "KEY", key, 1), strings.Replace(form, "KEY", key+"0", 1)
		for _, got := range []string{Public(text), Quote(text), Server(text)} {
			if strings.Contains(got, key[:8]) {
				t.Errorf("%q became %q", text, got)
			}
		}
		if Server(text) != Server(rotated) {
			t.Errorf("a new key changes the server of %q", form)
		}
	}
	if a := Public("https://api.test/" + key + "1"); a == Public("https://api.test/"+key+"2") {
		t.Errorf("two tenants have the name %q", a)
	}
}

func TestNamesWithoutASecretStay(t *testing.T) {
	for _, name := range []string{
		"", "eu", "payments@eu-west-1", "10.0.0.7:8443", "[fd00::1]:443", "shard=1;zone=a", key, "tasks/" + key,
		"https://api.test/api/v1/", "https://api.test/OrderProcessingServiceV2Beta", "https://npm.test:8443/@scope",
		"https://api.test/payments-7d9f8b6c5d-x2k4z", "https://api.test/deployments/gpt-4o-2024-08-06", "https://" + key + ".lb.test",
		"dns:///payments.test:8443", "dns://10.0.0.2/" + key + ".test", "unix:///run/app@1/" + key, "unix:@abstract",
		"postgres://app@db.test/shop?sslmode=disable", "postgres://db.test/tenant_" + key, "postgres://app:xxxxx@db.test/shop",
		"root@tcp(db.test)/shop?allowNativePasswords=true", "root:@tcp(db.test)/shop", "mongodb://db.test/?authSource=admin",
		"https://llm.test/Mixtral-8x7B-Instruct-v0.1", "https://soap.test/CustomerAccountManagementService", "redis://default@cache.test?auth=none",
		"https://api.test:8443/v1?contact=ops@example.test", "jdbc:sqlserver://db:1433;applicationName=shop@eu", "db.test:3306/shop?tag=a@b", "api.test:443/users/@/me",
		"amqp://mq.test?routing_key=orders", "cassandra://db.test?keyspace=shop&auth=false",
	} {
		if got := Public(name); got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
}

func TestQuoteMasksWhatIsUnknown(t *testing.T) {
	for text, want := range map[string]string{
		"htps://api.test/api/v1":       "htps://api.test/api/v1",
		"https://hooks.test/T01/s3cr":  "https://hooks.test/xxxxx/xxxxx",
		"https://api.test/?k=s3cr\n":   "https://api.test/?k=xxxxx",
		"postgres://app:s3cr;key=1@db": "postgres://app:xxxxx@db",
		"postgres://app:12;key=1@db":   "postgres://app:xxxxx",
		"db.test:5432:shop:app:s3cr":   "db.test:xxxxx",
		"postgres://app:s3cr":          "postgres://app:xxxxx",
		"https://s3cr@api.test":        "https://xxxxx@api.test",
		"https://${HOST}:${PORT}/v1\n": "https://${HOST}:${PORT}/v1\n",
	} {
		if got := Quote(text); got != want {
			t.Errorf("Quote(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestServersDiffer(t *testing.T) {
	seen := map[string]string{}
	for _, text := range []string{
		"a:b@tcp(db:1)/shop", "a:b@tcp(db:2)/shop", "a:b@tcp(db:1)/billing", "postgres:///shop?host=a", "postgres:///shop?host=b",
		"Server=a;Pwd=b", "Server=b;Pwd=b", "unix:///run/a", "unix:///run/b", "https://a/v1", "https://a/v2",
	} {
		if other, found := seen[Server(text)]; found {
			t.Errorf("%q and %q have the same server", text, other)
		}
		seen[Server(text)] = text
	}
}

func TestRandomKeysAreRecognized(t *testing.T) {
	const lower, digits, draws = "abcdefghijklmnopqrstuvwxyz", "0123456789", 2000
	r := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{digits + "abcdef", digits + lower, digits + lower + strings.ToUpper(lower) + "-_"} {
		for length, allowed := range map[int]int{20: draws / 10, 32: draws / 200} {
			missed := 0
			for range draws {
				text := make([]byte, length)
				for i := range text {
					text[i] = alphabet[r.IntN(len(alphabet))]
				}
				if !IsKey(string(text)) {
					missed++
				}
			}
			if missed > allowed {
				t.Errorf("%d of %d keys of %d characters from %q are missed", missed, draws, length, alphabet)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, form := range passwordForms {
		f.Add(form)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if a := Parse(text); a.Scheme+a.Login+a.Host+a.Path+a.Options != text {
			t.Errorf("the parts are %q", a)
		}
		for _, got := range []string{Public(text), Quote(text), Server(text)} {
			if utf8.ValidString(text) && !utf8.ValidString(got) {
				t.Errorf("%q is not UTF-8", got)
			}
		}
		if got := Public(text); len(text) <= maxName && len(got) > maxName {
			t.Errorf("%q is too long for a name", got)
		}
	})
}

func FuzzPassword(f *testing.F) {
	f.Add("@/:?#")
	f.Fuzz(func(t *testing.T, middle string) {
		if credentialsStart(middle) < len(middle) {
			return // A password with ";pwd=" cannot be told from a host with that option.
		}
		for _, form := range []string{"app:PW@tcp(db.test:3306)/shop", "postgres://app:PW@db.test/shop"} {
			text := strings.Replace(form, "PW", "s3cr"+middle+"s3cr", 1)
			if got := Public(text) + " " + Quote(text); strings.Contains(got, "s3cr") {
				t.Errorf("%q became %q", text, got)
			}
			if _, err := ParseURL(text); err != nil && strings.Contains(err.Error(), "s3cr") {
				t.Errorf("the error for %q is %v", text, err)
			}
		}
	})
}
