// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Timestamps increase with each incarnation even if the clock stops, is set back, or is wrong by decades.
func TestStoredIncarnationsIncreaseDespiteTheClock(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	last := incarnationAt(now).Timestamp()
	for _, at := range []time.Time{
		now.Add(time.Microsecond), now.Add(time.Microsecond), now.Add(-time.Hour), time.Unix(0, 0), now.Add(time.Hour),
		time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC), now.Add(2 * time.Hour),
	} {
		boot, lock, err := beginStoredIncarnation(dir, at)
		require.NoError(t, err)
		require.Greater(t, boot.Timestamp(), last, "at %v", at)
		last = boot.Timestamp() + 1<<31 // even after this many requests, the next incarnation starts higher
		require.NoError(t, lock.Close())
	}
}

// Without a stored counter, an incarnation that starts one microsecond later has higher timestamps.
func TestIncarnationsFromTheClock(t *testing.T) {
	for _, at := range []time.Duration{0, time.Millisecond, incarnationUnit - time.Microsecond, incarnationUnit} {
		now := time.Date(2026, 5, 1, 12, 0, 0, int(at), time.UTC)
		require.Greater(t, incarnationAt(now.Add(time.Microsecond)).Timestamp(), incarnationAt(now).Timestamp())
		require.Less(t, incarnationAt(now).Offset, uint32(1<<30))
	}
	require.Zero(t, incarnationAt(time.Unix(0, 0)).Incarnation, "an unset clock yields the lowest incarnation")
}

// A second process with the identity of a running process is refused.
func TestIncarnationLockIsExclusive(t *testing.T) {
	dir := t.TempDir()
	_, lock, err := beginStoredIncarnation(dir, time.Now())
	require.NoError(t, err)
	_, _, err = beginStoredIncarnation(dir, time.Now())
	require.ErrorContains(t, err, "in use by another process")
	require.NoError(t, lock.Close())
	_, lock, err = beginStoredIncarnation(dir, time.Now())
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}

// An invalid counter prevents the start, because an incarnation might otherwise be reused.
func TestInvalidIncarnationFileIsRejected(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"", "many", "-1", "4294967295"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, incarnationFile), []byte(text), 0o600))
		_, _, err := beginStoredIncarnation(dir, time.Now())
		require.ErrorContains(t, err, "not a valid incarnation number")
	}
}

// Two processes use one client identity in sequence while the clock is stopped. All requests of the second process must
// be executed and answered.
func TestRestartedClientsUseNewTimestamps(t *testing.T) {
	c := newCluster(t, 4, nil, 2)
	c.startAll()
	dir, now := t.TempDir(), time.Now()
	var mu sync.Mutex
	seen := make(map[protocols.RequestKey]bool)
	c.configureClients = func(cfg *Config) {
		cfg.Identity.Dir, cfg.Clock = dir, func() time.Time { return now }
		cfg.Observer = func(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
			if ev.Kind != protocols.EventInvoked {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			k := protocols.RequestKey{Client: id, Timestamp: ev.Timestamp}
			if seen[k] {
				t.Errorf("%+v was used before", k)
			}
			seen[k] = true
		}
	}
	for range 2 {
		d := c.startClients(0, 5, 16)
		d.wait(t)
		h, err := New(c.hostConfig(protocols.FirstClient))
		require.NoError(t, err)
		require.NoError(t, h.AddClients(ClientsSpec{First: protocols.FirstClient, Count: 1, New: func(id protocols.NodeID) protocols.Client { return pbftEntry.NewClient(c.config(id)) }}))
		require.ErrorContains(t, h.Start(), "in use by another process")
		c.stop(d.host)
	}
	require.Len(t, seen, 2*2*5)
}
