package address

import (
	"strings"
	"testing"
)

// checkAll compares the result of a function for each text with the wanted one.
func checkAll[T comparable](t *testing.T, f func(string) T, cases map[string]T) {
	t.Helper()
	for text, want := range cases {
		if got := f(text); got != want {
			t.Errorf("%q: got %#v, want %#v", text, got, want)
		}
	}
}

// Each case has a bar between the scheme, the login, the host, the path and the options.
func TestPartsOfAnAddress(t *testing.T) {
	for name, want := range map[string]string{
		"a file has no login":                          "unix://|||/run/app@1|?mode=ro",
		"a file's path may look like an option":        "sqlite://|||/data/a=b;c|",
		"a relative file is parsed like a host":        "file://||shop.db||?mode=ro",
		"a list of pairs has no host":                  "||||User Id=app;Server=db",
		"a name is no scheme":                          "||eu||",
		"a token may be the whole login":               "|app@|db||",
		"a login may be empty":                         "|@|db||",
		"a placeholder is a port":                      "https://||db:${PORT}||;user=ann@corp",
		"a URL's host may have a user as an option":    "jdbc:sqlserver://||db||;user=a:b@corp",
		"without a scheme an option may have an @":     "||db:x||;user=ann@corp",
		"a password needs an @ after it":               "https://|ann@|db:x||",
		"a MySQL password may begin with an @":         "|app:@;pwd=@|tcp(db)|/shop|",
		"it may have several in a row":                 "|app:1;pwd=@@|tcp(db)|/shop|",
		"it may end with a slash before tcp":           "|app:1;pwd=/@|tcp(db)|/shop|",
		"it may end with a slash before unix":          "|app:1;pwd=/@|unix(/run/db)|/shop|",
		"it may precede any network":                   "|app:1;pwd=@|cloud(db)|/shop|",
		"it may precede a network without an address":  "|app:1;pwd=@|tcp|/shop|",
		"an @ before another word is in an option":     "||db:1||;user=ann@corp/eu",
		"an @ that begins a segment is in the path":    "||api.test:443|/@team(eu)|",
		"an option before a colon is no MySQL user":    "||db||?user=a:b@tcp(db)",
		"a URL's path is no Oracle login":              "https://||npm|/pkg@1|",
		"nor is an absolute path":                      "|||/run/app@1|",
		"nor is an option":                             "||db||?tag=a/b@c",
		"a number may be a password":                   "|first.last:1234@|db||",
		"so may a word with a slash":                   "|first.last:a/b@|db||",
		"a JDBC password may have a comma":             "jdbc:sqlserver://|app:1,a=b@|db||",
		"a port with options is no password":           "||db.test:1||,tag=a@b",
		"a segment of the path may be an option":       "https://||api.test||/token=a",
		"Base64 in a path is none":                     "https://||api.test|/YQ==|",
		"an option without a value follows its comma":  "||db||,ssl=",
		"a socket's path belongs to the host":          "||unix(/run/db.sock)|/shop|",
		"an equals sign without a name begins no pair": "|||| =a",
	} {
		a := Parse(strings.ReplaceAll(want, "|", ""))
		if got := strings.Join([]string{a.Scheme, a.Login, a.Host, a.Path, a.Options}, "|"); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestWhichNamesAreAddresses(t *testing.T) {
	checkAll(t, IsEvident, map[string]bool{
		"https://api":            true,
		"app:pw@db.test":         true,
		"db.test?ssl=true":       true,
		"db.test":                false,
		"prod/orders@eu":         false,
		"region=europe-west-one": false,
	})
}

func TestErrorOfParseURL(t *testing.T) {
	const advice = "; special characters in a user name or a password must be percent-encoded"
	message := func(text string) string {
		if _, err := ParseURL(text); err != nil {
			return err.Error()
		}
		return ""
	}
	checkAll(t, message, map[string]string{
		"https://app:pw@api.test":     "",
		"https://app:s3cr/t@api.test": "invalid port after host" + advice,
		"https://api.test:s3cr":       "invalid port after host",
		"https://api.test:-1":         `invalid port ":-1" after host`,
		"://app:s3cr@api.test":        "missing protocol scheme" + advice,
	})
}

func TestWhichOptionsAreSecret(t *testing.T) {
	checkAll(t, Public, map[string]string{
		"https://api.test?dsn=app:S3cretPw@db":                         "https://api.test?dsn=xxxxx",
		"https://api.test?server=postgres%3A%2F%2Fapp%3AS3cretPw%40db": "https://api.test?server=xxxxx",
		"https://api.test?password2=hunter2":                           "https://api.test?password2=xxxxx",
		"https://api.test?SecretId=hunter2":                            "https://api.test?SecretId=xxxxx",
		"https://api.test?token=true":                                  "https://api.test?token=true",
		"https://api.test?auth=hunter2":                                "https://api.test?auth=xxxxx",
		"https://api.test?token=basic":                                 "https://api.test?token=xxxxx",
		"https://api.test?bypass=cache":                                "https://api.test?bypass=xxxxx-3",
		"https://api.test?password=" + key:                             "https://api.test?password=xxxxx",
		"https://api.test?host=" + key:                                 "https://api.test?host=" + key,
		"https://api.test?next=ws://a.test?b=c":                        "https://api.test?next=ws://a.test?b=c",
	})
}

func TestWhereASecretEnds(t *testing.T) {
	checkAll(t, Public, map[string]string{
		"db?password=a;b=c&ssl=1":   "db?password=xxxxx&ssl=1",
		"host=db; pwd=a b=c;ssl=1":  "host=db; pwd=xxxxx;ssl=1",
		"db;;pwd=a,b=c;ssl=1":       "db;;pwd=xxxxx;ssl=1",
		"a=0, pwd=a b=c,ssl=1":      "a=0, pwd=xxxxx,ssl=1",
		"pwd=a,b=c ssl=1":           "pwd=xxxxx ssl=1",
		"pwd={a;b=c};ssl=1":         "pwd=xxxxx;ssl=1",
		"pwd={a}};b=c};ssl=1":       "pwd=xxxxx;ssl=1",
		`pwd="a"";b=c";ssl=1`:       "pwd=xxxxx;ssl=1",
		`pwd='a\' b=c' ssl=1`:       "pwd=xxxxx ssl=1",
		"pwd='abc' ssl=1":           "pwd=xxxxx ssl=1",
		"pwd='a b=c'":               "pwd=xxxxx",
		"pwd='without an end ssl=1": "pwd=xxxxx",
		"pwd=a'b ssl=1":             "pwd=xxxxx ssl=1",
		"host=db pwd=":              "host=db pwd=",
	})
}

func TestUserNameThatMayBeAToken(t *testing.T) {
	checkAll(t, Public, map[string]string{
		"nats://s3cr@mq.test":        "nats://xxxxx@mq.test",
		"https://S3cr@api.test":      "https://xxxxx@api.test",
		"https://deploy@api.test":    "https://xxxxx-22@api.test",
		"postgres://App1@db.test":    "postgres://xxxxx-6@db.test",
		"postgres://app@db.test":     "postgres://app@db.test",
		"mysql://app@tcp(db)/shop":   "mysql://app@tcp(db)/shop",
		"postgres://a,b:s3cr@db":     "postgres://xxxxx-e:xxxxx@db",
		"mq://s3cr@a.test,mq://b@mq": "mq://xxxxx:xxxxx@mq",
	})
}

func TestWhichPathsMayHoldAKey(t *testing.T) {
	masked := func(prefix string) bool { return !strings.Contains(Public(prefix+"/"+key), key) }
	checkAll(t, masked, map[string]bool{"https://api": true, "localhost": true, "api.test": true, "tasks": false, "tcp(db.test)": false})
}

func TestMaskFitsIntoAName(t *testing.T) {
	login := func(length int) string {
		const form = "https://app:p@"
		return Parse(Public(form + strings.Repeat("h", length-len(form)))).Login
	}
	for length, want := range map[int]string{maxName - 4: "app:xxxxx@", maxName - 3: "app:*@", maxName: "app:*@", maxName + 1: "app:xxxxx@"} {
		if got := login(length); got != want {
			t.Errorf("an address of %d characters has the login %q, want %q", length, got, want)
		}
	}
}

func TestMaskedSecretStays(t *testing.T) {
	stays := func(secret string) bool { return Public("db?token="+secret) == "db?token="+secret }
	checkAll(t, stays, map[string]bool{
		"xxxxx": true, "*": true, "xxxxx12": true, "xxxxx-0a1b2c": true,
		"xxxxx123": false, "xxxxx-0a1b2c3": false, "xxxxx-secret": false,
	})
	if got, want := Numbered("https://app:s3cr@db", 2), "https://app:xxxxx2@db"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhatQuoteShows(t *testing.T) {
	checkAll(t, Quote, map[string]string{
		` {"user": "app"}`:                 " xxxxx",
		"amqp://app@mq":                    "amqp://xxxxx@mq",
		"https://api.test/a@b":             "https://api.test/xxxxx",
		"db://app:pw@db:1?user=ann@corp":   "db://app:xxxxx@db:1?user=ann@corp",
		"fd00::1":                          "fd00::1",
		key:                                "xxxxx",
		key + ".test":                      key + ".test",
		key + ":443":                       key + ":443",
		"api.test:https":                   "api.test:https",
		"api/S3cr":                         "api/xxxxx",
		"https://api.test/${TENANT_ID}":    "https://api.test/${TENANT_ID}",
		"https://api.test?a=${B}&c=def":    "https://api.test?a=${B}&c=xxxxx",
		"https://api.test?host=db":         "https://api.test?host=db",
		"https://api.test?bypass=S3cr":     "https://api.test?bypass=xxxxx",
		"https://api.test?to=ws://a/v1":    "https://api.test?to=ws://a/v1",
		"https://api.test?s3cr.s3cr":       "https://api.test?xxxxx",
		"a.test:443;b.test:443":            "a.test:443;b.test:443",
		"a.test:443;s3cr":                  "a.test:443;xxxxx",
		"https://api.test/v1beta1/2024-01": "https://api.test/v1beta1/2024-01",
	})
}

func TestWithoutPassword(t *testing.T) {
	checkAll(t, WithoutPassword, map[string]string{
		"https://app:s3cr@api.test/v1?token=a": "https://app:xxxxx@api.test/v1?token=a",
		"https://app@api.test":                 "https://app@api.test",
		"model:70b@gpu-1":                      "model:70b@gpu-1",
	})
}

func TestWhatIdentifiesAServer(t *testing.T) {
	checkAll(t, Server, map[string]string{
		"https://app:pw@API.test:443/v1/?a=b":  "api.test:443/v1",
		"https://api.test/a%20b":               "api.test/a b",
		"jdbc:mysql://DB:3306/shop":            "db:3306/shop",
		"postgres:///shop?port=1&host=db":      "postgres:///shop;host=db;port=1",
		"unix:///run/db?mode=ro":               "unix:///run/db;mode=ro",
		"tcp(db)/shop?parseTime=true":          "tcp(db)/shop",
		"host=db sslmode=require user=app":     ";host=db",
		"region=eu;cluster=a;user=app;pwd=abc": ";cluster=a;region=eu",
	})
}

func TestWhatLooksLikeAKey(t *testing.T) {
	checkAll(t, IsKey, map[string]bool{
		"123e4567-e89b-12d3-a456-426614174000": true, // a UUID
		"12345678-1234-1234-1234-123456789012": true,
		"12345678-1234-1234-1234-12345678901":  false,
		"aaaaaaaabbbbbbbb":                     true, // 64 bits in hexadecimal
		"aaaaaaaabbbbbbb-":                     false,
		"1234567890123456":                     false,
		"z1y2x3w4v5u6t7s":                      false,
		"z1y2x3w4v5u6t7s8":                     true,
		strings.Repeat("z", maxWordLength+1):   true,
		strings.Repeat("z", maxWordLength):     false,
		"zY1x-zY1x-z1y-zzz":                    true, // eight changes of the class
		"zY1x-zY1x-z1-zzzz":                    false,
		"Z1Y2X-Z1Y2X-Z1Y2X":                    false,
		"HTTPSProxyURLForXMLAPI":               false,
	})
}

func TestIsPlainPath(t *testing.T) {
	checkAll(t, IsPlainPath, map[string]bool{
		"/order-api/v1": true, "/v2alpha1": true, "/2010-04-01": true, "/fifteenlettersx": true,
		"/sixteenlettersxx": false, "/12345": false, "/v1x": false, "/Orders": false, "/a~b": false,
		"/api-key": false, "/secret": false, "/token": false,
	})
}

func TestIsVariable(t *testing.T) {
	checkAll(t, isVariable, map[string]bool{
		"${HOST}": true, "$(DB_HOST)": true, "{{.db-host}}": true,
		"$HOST": false, "HOST}": false, "${}": false, "${a!b}": false,
	})
}
