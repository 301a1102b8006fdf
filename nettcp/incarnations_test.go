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

// TestLivesGoByNoClock begins lives of one client while the clock stands, goes back, and is wrong
// by decades.
func TestLivesGoByNoClock(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	last := lifeAt(now).Timestamp()
	for _, at := range []time.Time{
		now.Add(time.Microsecond), now.Add(time.Microsecond), now.Add(-time.Hour), time.Unix(0, 0), now.Add(time.Hour),
		time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC), now.Add(2 * time.Hour),
	} {
		boot, lock, err := countLife(dir, at)
		require.NoError(t, err)
		require.Greater(t, boot.Timestamp(), last, "at %v", at)
		last = boot.Timestamp() + 1<<31 // so many requests leave room for the next life
		require.NoError(t, lock.Close())
	}
}

// TestLivesByTheClock has nothing but the clock: a microsecond later is above all that was sent.
func TestLivesByTheClock(t *testing.T) {
	for _, at := range []time.Duration{0, time.Millisecond, lifeUnit - time.Microsecond, lifeUnit} {
		now := time.Date(2026, 5, 1, 12, 0, 0, int(at), time.UTC)
		require.Greater(t, lifeAt(now.Add(time.Microsecond)).Timestamp(), lifeAt(now).Timestamp())
		require.Less(t, lifeAt(now).Offset, uint32(1<<30))
	}
	require.Zero(t, lifeAt(time.Unix(0, 0)).Incarnation, "no clock at all comes before every other")
}

// TestLivesAreOneAtATime refuses a second process with the identity of a running one.
func TestLivesAreOneAtATime(t *testing.T) {
	dir := t.TempDir()
	_, lock, err := countLife(dir, time.Now())
	require.NoError(t, err)
	_, _, err = countLife(dir, time.Now())
	require.ErrorContains(t, err, "in use by another process")
	require.NoError(t, lock.Close())
	_, lock, err = countLife(dir, time.Now())
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}

// TestLivesThatCannotBeRead begins none: it might repeat one.
func TestLivesThatCannotBeRead(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"", "many", "-1", "4294967295"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, livesFile), []byte(text), 0o600))
		_, _, err := countLife(dir, time.Now())
		require.ErrorContains(t, err, "not a valid incarnation number")
	}
}

// TestClientsBeginAgain runs the clients of one identity twice while their clock stands still: all
// that the second process asks for is executed and answered.
func TestClientsBeginAgain(t *testing.T) {
	c := newCluster(t, 4, nil, 2)
	c.startAll()
	dir, now := t.TempDir(), time.Now()
	var mu sync.Mutex
	seen := make(map[protocols.RequestKey]bool)
	c.ofClients = func(cfg *Config) {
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
		d := c.drive(0, 5, 16)
		d.wait(t)
		h, err := New(c.hostConfig(protocols.FirstClient))
		require.NoError(t, err)
		require.NoError(t, h.AddClients(ClientsSpec{First: protocols.FirstClient, Count: 1, New: func(id protocols.NodeID) protocols.Client { return entry.NewClient(c.config(id)) }}))
		require.ErrorContains(t, h.Start(), "in use by another process")
		c.stop(d.host)
	}
	require.Len(t, seen, 2*2*5)
}
