// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func TestWriteLogFindsTheOldestUnsentWrite(t *testing.T) {
	var w writeHistory
	for at := range protocols.Time(3) {
		w.firstQueuedAt = 10 * (at + 1)
		w.beginBatch(100)
	}
	for _, c := range []struct {
		writing bool
		unsent  int
		want    protocols.Time // 0 is none
	}{{false, 0, 0}, {true, 0, 30}, {false, 100, 30}, {false, 101, 20}, {true, 5000, 10}} {
		w.writing = c.writing
		since, ok := w.oldestUnsentTime(c.unsent)
		require.Equal(t, c.want, since, "%+v", c)
		require.Equal(t, c.want > 0, ok)
	}
}

func TestQueueDelayShowsASlowUplink(t *testing.T) {
	c, _ := newPartitionCluster(t, 1)
	testenv.Eventually(t, "connected", func() bool { return c.hosts[0].Connected() == 3 })
	delay := func() time.Duration {
		return c.hosts[0].existingLinkTo(1, protocols.ClassOrder).queueDelay(c.hosts[0].elapsed())
	}
	require.NoError(t, c.hosts[0].Shape(Shape{Up: 8000}))
	d := c.startClients(0, 1, 50_000)
	testenv.Eventually(t, "the proposal is queued", func() bool { return delay() > 20*time.Millisecond })
	require.NoError(t, c.hosts[0].Shape(Shape{}))
	d.wait(t)
	testenv.Eventually(t, "the queue is empty", func() bool { return delay() == 0 })
}

// The replicas support only wire version 1, so they lack later message types such as probes. The clients have a very
// short timeout, so they try to send probes immediately.
func TestNewMessageTypesAreNotSentToOlderPeers(t *testing.T) {
	c := newCluster(t, 4, map[string]int64{"client_timeout": int64(time.Millisecond), "idle_delay": int64(20 * time.Millisecond)}, 2)
	var old []protocols.MessageType
	for _, mt := range c.entry.Messages().Types() {
		if mt.Since <= 1 || mt.Tag == probe.TagEcho { // a replica of this version sends ECHO when its primary is slow
			old = append(old, *mt)
		}
	}
	require.Less(t, len(old), len(c.entry.Messages().Types()))
	for i := range c.n {
		c.start(i, func(cfg *Config) { cfg.Speaks, cfg.Table = Versions{1, 1}, protocols.NewMessageTable(old) })
	}
	c.startClients(0, 5, 64).wait(t)
	for _, h := range c.hosts {
		require.Zero(t, h.Stats().BadFrame)
	}
}
