package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// keySwitchTimeout is how long a new member may take to switch to the first of its keys that all
// other members hold.
const keySwitchTimeout = 5 * time.Second

func fingerprint(key []byte) string { return hex.EncodeToString([]byte(roster.Fingerprint(key))) }

// awaitKey waits until the first key is in use, if all members hold it.
func awaitKey(ctx context.Context, m *gossip.Cluster, keys [][]byte) error {
	if len(keys) < 2 || len(m.Members()) < 2 {
		return nil
	}
	for end := time.Now().Add(keySwitchTimeout); m.Health().Key != fingerprint(keys[0]) && time.Now().Before(end); {
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// noteRotation notes that a key rotation is in progress, if the members do not use the first key
// yet.
func (r *checkResult) noteRotation(files []string, decodings []keyDecoding) {
	i := slices.IndexFunc(decodings, func(k keyDecoding) bool { return fingerprint(k.key) == r.key })
	if i > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("the members use the key in %s, since some of them do not hold that in %s yet", files[i], files[0]))
	}
}

// diagnoseKeys reports the members that seem to use a key that this check lacks, and returns the
// remaining failures. Opening a TCP connection needs no key, so such members respond over TCP but
// not over UDP, as if the UDP port were blocked.
func (r *checkResult) diagnoseKeys(undecrypted uint64, faults []diagnostics.Unreachable) (others []diagnostics.Unreachable) {
	var suspects []string
	for _, u := range faults {
		onlyUDPFails := blocksOutbound(&u, "udp") && u.To == "" && !isUnreachable(faults, u.Member)
		if undecrypted > 0 && onlyUDPFails {
			suspects = append(suspects, u.Member)
		} else {
			others = append(others, u)
		}
	}
	if len(suspects) > 0 {
		r.addProblem("if the key is being replaced, name the files of the old and the new one in -keys, as in -keys new.key,old.key; otherwise give all replicas the same gossip.Config.Keys. If they have the same, open UDP "+r.ports(suspects)+" between this host and those members, in both directions",
			"%s: no response over UDP, while %d packets or connections could not be decrypted by this check: most likely another key is in use there", r.members(suspects), undecrypted)
	}
	return others
}
