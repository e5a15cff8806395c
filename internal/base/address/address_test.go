package address

import (
	"fmt"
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
		"https://api.test/api/v1/", "https://api.test/oauth/token", "https://api.test/2010-04-01/jsonrpc", "redis://cache.test/12",
		"https://api.test?shard=7&api-version=2024-06-01", "default/payments-7d9f8b6c5d-x2k4z", "https://" + key + ".lb.test",
		"dns:///payments.test:8443", "dns://10.0.0.2/" + key + ".test", "unix:///run/app@1/" + key, "unix:@abstract",
		"postgres://app@db.test/shop?sslmode=disable", "postgres://db.test/tenant_" + key, "postgres://app:xxxxx@db.test/shop",
		"root@tcp(db.test)/shop?allowNativePasswords=true", "root:@tcp(db.test)/shop", "mongodb://db.test/?authSource=admin",
		"redis://default@cache.test?auth=none",
		"https://api.test:8443/v1?contact=ops@example.test", "jdbc:sqlserver://db:1433;applicationName=shop@eu", "db.test:3306/shop?user=ann@corp", "api.test:443/users/@/me",
		"amqp://mq.test?routing_key=orders", "cassandra://db.test?keyspace=shop&auth=false",
	} {
		if got := Public(name); got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
}

// unknownForms have a part that may be a secret in the place of PART.
var unknownForms = []string{
	"https://api.test/PART", "api.test:443/v2/PART/ws", "https://api.test?appid=PART", "https://api.test?PART", "https://api.test?PART==",
	"https://api.test/#PART", "https://api.test?host=db&PART", "https://api.test?to=ws://a.test/PART", "amqp://PART@mq.test/", "PART:pw@tcp(db)/shop",
	"postgres://db.test/shop?user=PART", "Server=db;License=PART",
}

func TestWhatIsNotKnownToBeHarmlessIsMasked(t *testing.T) {
	for _, form := range unknownForms {
		for _, secret := range []string{"k7F3", "hunter2", "Sunshine", "482913", "1234-5678-9012", "qzkxwvbnmtrp"} {
			text := strings.Replace(form, "PART", secret, 1)
			name := Public(text)
			if strings.Contains(name+Quote(text), secret) {
				t.Errorf("%q has the name %q, and is quoted as %q", text, name, Quote(text))
			}
			if again := Public(name); again != name {
				t.Errorf("%q became %q", name, again)
			}
		}
	}
	for _, text := range []string{"https://api.test/token/sunshine", "https://api.test?appid=sunshine", "amqp://sunshine@mq.test"} {
		if name := Public(text); strings.Contains(name, "sunshine") {
			t.Errorf("%q has the name %q", text, name)
		}
	}
}

func TestMaskedPartsTellEndpointsApart(t *testing.T) {
	for _, form := range unknownForms {
		a, b := strings.Replace(form, "PART", "tenant1", 1), strings.Replace(form, "PART", "tenant2", 1)
		if Public(a) == Public(b) {
			t.Errorf("%q and %q have the name %q", a, b, Public(a))
		}
	}
}

func TestFingerprintDoesNotGiveAwayAShortSecret(t *testing.T) {
	name, candidates := Public("https://api.test?pin=4821"), 0
	for pin := range 10000 {
		if Public(fmt.Sprintf("https://api.test?pin=%04d", pin)) == name {
			candidates++
		}
	}
	if candidates < 500 {
		t.Errorf("only %d numbers have the name %q", candidates, name)
	}
}

// Stored overrides and incident records may have a name in which only the known secrets are masked.
func TestPartlyMaskedNameLeadsToTheSameName(t *testing.T) {
	for whole, partly := range map[string]string{
		"app:s3cr@tcp(db)/shop?tenant=Acme":                            "app:xxxxx@tcp(db)/shop?tenant=Acme",
		"wss://a.test/" + key + "/Acme":                                "wss://a.test/xxxxx-062e55/Acme",
		"app:s3cr@tcp(orders.eu-west-1.db.test:3306)/shop?tenant=Acme": "app:xxxxx@tcp(orders.eu-west-1.db.test:3306)/shop?tenant=Acme",
	} {
		if Public(whole) != Public(partly) {
			t.Errorf("%q has the name %q, but %q has %q", whole, Public(whole), partly, Public(partly))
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
