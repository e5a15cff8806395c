package keymemory

import (
	"testing"
	"time"
)

func wantServer(t *testing.T, m *Memory[string], now time.Duration, key Key, want string) {
	t.Helper()
	if got, found := m.Server(now, key); got != want || found != (want != "") {
		t.Errorf("key %d belongs to %q (found: %v), want %q", key, got, found, want)
	}
}

func TestKeyBelongsToItsServerUntilAllClaimsAreReleased(t *testing.T) {
	var m Memory[string]
	for range 2 {
		if !m.Claim(0, 1, "one") {
			t.Fatal("the key's own server was refused")
		}
	}
	if m.Claim(0, 1, "other") {
		t.Error("a second server has got the key")
	}
	m.Finished(0, 1)
	m.Release(1)
	wantServer(t, &m, 0, 1, "one")
	m.Release(1)
	wantServer(t, &m, 0, 1, "")
}

func TestKeyExpiresAfterItsLastRequest(t *testing.T) {
	var m Memory[string]
	m.Claim(0, 1, "one")
	m.Claim(time.Hour, 1, "one")
	wantServer(t, &m, time.Hour+Lifetime, 1, "one")
	wantServer(t, &m, 2*time.Hour+Lifetime, 1, "")
	if !m.Claim(2*time.Hour+Lifetime, 1, "other") {
		t.Error("an expired key is still bound")
	}
}

func TestSuccessesDisplaceNoFailedKey(t *testing.T) {
	var m Memory[string]
	m.Claim(0, 0, "one")
	const last = 3*Capacity + 1
	for key := Key(1); key <= last; key++ {
		m.Claim(0, key, "other")
		m.Finished(0, key)
	}
	wantServer(t, &m, 0, 0, "one")
	wantServer(t, &m, 0, last-Capacity+1, "other")
	wantServer(t, &m, 0, last-2*Capacity, "")
}

func TestFailedKeysAreBounded(t *testing.T) {
	var m Memory[string]
	for key := range Key(3 * Capacity) {
		m.Claim(0, key, "one")
	}
	if kept := len(m.open.newer) + len(m.open.older); kept < Capacity || kept > 2*Capacity {
		t.Errorf("%d keys are kept, want %d to %d", kept, Capacity, 2*Capacity)
	}
}

func TestOrphanExpiresAfterTheEndOfItsLastRequest(t *testing.T) {
	for _, end := range []func(*Memory[string], time.Duration, Key){(*Memory[string]).Failed, (*Memory[string]).Finished} {
		var m Memory[string]
		m.Claim(0, 1, "one")
		end(&m, time.Hour, 1)
		m.ExpireOrphan(time.Hour+OrphanLifetime-1, 1)
		wantServer(t, &m, time.Hour+OrphanLifetime, 1, "one")
		m.ExpireOrphan(time.Hour+OrphanLifetime, 1)
		wantServer(t, &m, time.Hour+OrphanLifetime, 1, "")
	}
}
