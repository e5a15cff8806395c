package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
)

// keySettles is how long it may take after joining until a member uses the first of its keys that all others hold.
const keySettles = 5 * time.Second

func fingerprint(key []byte) string { return hex.EncodeToString([]byte(roster.Fingerprint(key))) }

// awaitKey waits until the first key is in use, if all members hold it.
func awaitKey(ctx context.Context, m *gossip.Cluster, keys [][]byte) error {
	if len(keys) < 2 || len(m.Members()) < 2 {
		return nil
	}
	for end := time.Now().Add(keySettles); m.Health().Key != fingerprint(keys[0]) && time.Now().Before(end); {
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// noteReplaced says that a key is being replaced, if members hold several and do not use the first one yet.
func (r *checked) noteReplaced(files []string, way []reading) {
	i := slices.IndexFunc(way, func(k reading) bool { return fingerprint(k.key) == r.key })
	if i > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("the members use the key in %s, since some of them do not hold that in %s yet", files[i], files[0]))
	}
}

// judgeKeys names the members that seem to use a key that this check lacks, and returns the other faults. A mere connection
// needs no key, so these members answer by TCP and not by UDP, as if that port were closed.
func (r *checked) judgeKeys(undecrypted uint64, faults []gossip.Unreachable) (others []gossip.Unreachable) {
	var mute []string
	for _, u := range faults {
		if undecrypted > 0 && u.Protocol == "udp" && !u.Inbound && u.To == "" && u.Bytes == 0 && !isSilent(faults, u.Member) {
			mute = append(mute, u.Member)
		} else {
			others = append(others, u)
		}
	}
	if len(mute) > 0 {
		r.bad("if the key is being replaced, name the files of the old and the new one in -keys, as in -keys new.key,old.key; otherwise give all replicas the same gossip.Config.Keys. If they have the same, open UDP "+r.ports(mute)+" between this host and those members, in both directions",
			"%s: no response over UDP, while %d packets or connections could not be decrypted by this check: most likely another key is in use there", r.members(mute), undecrypted)
	}
	return others
}
