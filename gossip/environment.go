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

// FromEnvironment takes the settings that are still empty from these variables, which the manifests in
// examples/kubernetes set:
//
//	GOSSIP_CLUSTER   Cluster
//	GOSSIP_SEEDS     Seeds, separated by commas or white space
//	GOSSIP_KEY_FILE  the name of a file with the only one of Keys
//	ZONE             Zone
//
// White space and quotes around a value, as a file of variables may have them, do not count.
//
// It logs a warning if every user of the host can read the file. It fails, and changes nothing, if
// the file cannot be read or is larger than 16 kB, or if a variable has nearly one of these names,
// such as GOSSIP_KEYFILE. Join checks the values.
func (c *Config) FromEnvironment() error {
	if err := misspelt(os.Environ()); err != nil {
		return err
	}
	if file := variable("GOSSIP_KEY_FILE"); len(c.Keys) == 0 && file != "" {
		key, exposed, err := keychain.ReadFile(file)
		if err != nil {
			if at := (*fs.PathError)(nil); errors.As(err, &at) {
				err = at.Err // without the name, since that is the key itself if somebody has put it there
			}
			return fmt.Errorf("gossip: the file that GOSSIP_KEY_FILE names cannot be read: %w", err)
		}
		c.Keys = [][]byte{key}
		if exposed {
			cmp.Or(c.Logger, slog.Default()).Warn("gossip: every user of this host can read the file with the key", "file", file)
		}
	}
	if seeds := variable("GOSSIP_SEEDS"); len(c.Seeds) == 0 && seeds != "" {
		c.Seeds = textutil.SplitList(seeds)
	}
	if c.Cluster == "" {
		c.Cluster = variable("GOSSIP_CLUSTER")
	}
	if c.Zone == "" {
		c.Zone = variable("ZONE")
	}
	return nil
}

func variable(name string) string { return textutil.TrimVariable(os.Getenv(name)) }

// misspelt finds a variable that stands in the place of one of ours. Others may begin with GOSSIP_ too: Kubernetes sets
// GOSSIP_SERVICE_HOST where a Service is called gossip.
func misspelt(environ []string) error {
	plain := func(name string) string {
		return strings.TrimSuffix(strings.ReplaceAll(strings.ToUpper(name), "_", ""), "S")
	}
	ours := map[string]string{"GOSSIPKEY": "GOSSIP_KEY_FILE"}
	for _, name := range []string{"GOSSIP_CLUSTER", "GOSSIP_SEEDS", "GOSSIP_KEY_FILE"} {
		ours[plain(name)] = name
	}
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		if is := ours[plain(name)]; is != "" && is != name && value != "" && os.Getenv(is) == "" {
			return fmt.Errorf("gossip: %s is set, but the variable is called %s", name, is)
		}
	}
	return nil
}
