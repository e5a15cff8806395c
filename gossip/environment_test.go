package gossip_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
)

// TestFromEnvironment checks that variables fill what is empty, and nothing else.
func TestFromEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(file, []byte("0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}
	own := gossip.Config{Cluster: "own", Seeds: []string{"own:7960"}, Keys: [][]byte{[]byte("own")}, Zone: "own", Program: "own"}
	for _, test := range []struct {
		name       string
		set        map[string]string
		into, want gossip.Config
	}{
		{name: "nothing is set"},
		{
			name: "all", set: map[string]string{"GOSSIP_CLUSTER": "shop", "GOSSIP_SEEDS": "a:7960,b:7960", "GOSSIP_KEY_FILE": file, "ZONE": "eu-1"},
			want: gossip.Config{Cluster: "shop", Seeds: []string{"a:7960", "b:7960"}, Keys: [][]byte{[]byte("0123456789abcdef")}, Zone: "eu-1"},
		},
		{
			name: "quoted, from a file of variables", set: map[string]string{"GOSSIP_CLUSTER": "shop\r", "GOSSIP_SEEDS": "\"a:7960,\r\n b:7960\"", "GOSSIP_KEY_FILE": file + " ", "ZONE": "'eu-1'"},
			want: gossip.Config{Cluster: "shop", Seeds: []string{"a:7960", "b:7960"}, Keys: [][]byte{[]byte("0123456789abcdef")}, Zone: "eu-1"},
		},
		{name: "the program", set: map[string]string{"GOSSIP_PROGRAM": "'checkout'\r"}, want: gossip.Config{Program: "checkout"}},
		{
			name: "all is there", set: map[string]string{"GOSSIP_PROGRAM": "checkout", "GOSSIP_CLUSTER": "shop", "GOSSIP_SEEDS": "a:7960", "GOSSIP_KEY_FILE": "missing", "ZONE": "eu-1"},
			into: own, want: own,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, name := range []string{"GOSSIP_CLUSTER", "GOSSIP_SEEDS", "GOSSIP_KEY_FILE", "GOSSIP_PROGRAM", "ZONE"} {
				t.Setenv(name, test.set[name])
			}
			got := test.into
			if err := got.FromEnvironment(); err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

// TestFromEnvironmentHidesKeys checks the error when the variable holds the key instead of a path.
// The error is logged, so it must name the variable and not the key.
func TestFromEnvironmentHidesKeys(t *testing.T) {
	const key = "c2VjcmV0IHNlY3JldCBzZWNyZXQ="
	t.Setenv("GOSSIP_KEY_FILE", key)
	t.Setenv("GOSSIP_CLUSTER", "shop")
	var c gossip.Config
	err := c.FromEnvironment()
	if err == nil || !strings.Contains(err.Error(), "GOSSIP_KEY_FILE") || strings.Contains(err.Error(), key) {
		t.Errorf("got %v", err)
	}
	if c.Cluster != "" {
		t.Error("it has changed the Config all the same")
	}
}

func TestFromEnvironmentLargeKeyFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(file, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOSSIP_KEY_FILE", file)
	var c gossip.Config
	if err := c.FromEnvironment(); err == nil || !strings.Contains(err.Error(), "too large") || c.Keys != nil {
		t.Errorf("got %v, and %d keys", err, len(c.Keys))
	}
}

// TestFromEnvironmentExposedKey checks that a key which every user of the host can read is used, and that the log says so.
func TestFromEnvironmentExposedKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(file, make([]byte, 32), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOSSIP_KEY_FILE", file)
	for _, exposed := range []bool{false, true} {
		var log strings.Builder
		c := gossip.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		if err := c.FromEnvironment(); err != nil || len(c.Keys) != 1 || strings.Contains(log.String(), file) != exposed {
			t.Errorf("exposed %v: %d keys, %v; logged %s", exposed, len(c.Keys), err, &log)
		}
		if err := os.Chmod(file, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFromEnvironmentMisspelt checks that a misspelt variable is an error. If it were ignored, the
// replica would lack its key and run standalone.
func TestFromEnvironmentMisspelt(t *testing.T) {
	for wrong, right := range map[string]string{
		"GOSSIP_KEYFILE": "GOSSIP_KEY_FILE", "GOSSIP_KEY": "GOSSIP_KEY_FILE", "GOSSIP_SEED": "GOSSIP_SEEDS", "gossip_cluster": "GOSSIP_CLUSTER",
		"GOSSIP_PROGRAMS": "GOSSIP_PROGRAM", "GOSSIP_SERVICE_HOST": "", "GOSSIP_PORT": "",
	} {
		t.Run(wrong, func(t *testing.T) {
			t.Setenv(wrong, "x")
			err := new(gossip.Config).FromEnvironment()
			if right == "" && err != nil || right != "" && (err == nil || !strings.Contains(err.Error(), wrong+" is set") || !strings.Contains(err.Error(), right)) {
				t.Errorf("got %v", err)
			}
		})
	}
}
