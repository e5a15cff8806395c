package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// FromEnvironment fills the fields that are still empty from these variables:
//
//	GOSSIP_CLUSTER   Cluster
//	GOSSIP_SEEDS     Seeds, separated by commas or white space
//	GOSSIP_KEY_FILE  the path of a file that holds the single entry of Keys
//	GOSSIP_PROGRAM   Program
//	ZONE             Zone
//
// White space and quotes around a value, as found in env files, are ignored.
//
// FromEnvironment logs a warning if the key file is world-readable. It fails without changing
// anything if the file cannot be read or is larger than 16 kB, or if a variable's name looks like a
// misspelling of one of these, such as GOSSIP_KEYFILE. Join validates the values.
func (c *Config) FromEnvironment() error {
	if err := checkSpelling(os.Environ()); err != nil {
		return err
	}
	if file := getenv("GOSSIP_KEY_FILE"); len(c.Keys) == 0 && file != "" {
		key, exposed, err := keychain.ReadFile(file)
		if err != nil {
			if at := (*fs.PathError)(nil); errors.As(err, &at) {
				err = at.Err // omit the path, which may be the key itself, set by mistake
			}
			return fmt.Errorf("gossip: the file that GOSSIP_KEY_FILE names cannot be read: %w", err)
		}
		c.Keys = [][]byte{key}
		if exposed {
			cmp.Or(c.Logger, slog.Default()).Warn("gossip: every user of this host can read the file with the key", "file", file)
		}
	}
	if seeds := getenv("GOSSIP_SEEDS"); len(c.Seeds) == 0 && seeds != "" {
		c.Seeds = textutil.SplitList(seeds)
	}
	if c.Cluster == "" {
		c.Cluster = getenv("GOSSIP_CLUSTER")
	}
	if c.Program == "" {
		c.Program = getenv("GOSSIP_PROGRAM")
	}
	if c.Zone == "" {
		c.Zone = getenv("ZONE")
	}
	return nil
}

func getenv(name string) string { return textutil.TrimVariable(os.Getenv(name)) }

// checkSpelling returns an error if a variable looks like a misspelling of one of ours that is
// unset. It cannot reject all unknown GOSSIP_ variables: Kubernetes sets GOSSIP_SERVICE_HOST if a
// Service is named gossip.
func checkSpelling(environ []string) error {
	plain := func(name string) string {
		return strings.TrimSuffix(strings.ReplaceAll(strings.ToUpper(name), "_", ""), "S")
	}
	ours := map[string]string{"GOSSIPKEY": "GOSSIP_KEY_FILE"}
	for _, name := range []string{"GOSSIP_CLUSTER", "GOSSIP_SEEDS", "GOSSIP_KEY_FILE", "GOSSIP_PROGRAM"} {
		ours[plain(name)] = name
	}
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		meant := ours[plain(name)]
		misspelled := meant != "" && meant != name
		if misspelled && value != "" && os.Getenv(meant) == "" {
			return fmt.Errorf("gossip: %s is set, but the variable is called %s", name, meant)
		}
	}
	return nil
}
