// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// emptyLogRecord returns an empty message of one of the table's log record types.
func emptyLogRecord(t *testing.T) protocols.WireMessage {
	for _, mt := range pbftEntry.Messages().Types() {
		if mt.Record {
			return mt.New()
		}
	}
	t.Fatal("the table has no record type")
	return nil
}

// TestOutputsWaitForDurability logs and sends in one step, and withholds the log's durability callback. Messages, posts
// and messages to the node itself must stay in the lane, in order, until the callback runs.
func TestOutputsWaitForDurability(t *testing.T) {
	c := newCluster(t, 4, nil)
	h, err := New(c.hostConfig(0))
	require.NoError(t, err)
	h.log, _, err = wal.Open(filepath.Join(t.TempDir(), "log"), wal.Options{Policy: wal.Never})
	require.NoError(t, err)
	h.durableLSN.Store(h.log.Durable())
	h.diskLostMarkerCleared.Store(true)
	l := newLane(h, 0, 0)
	l.nodeLanes, h.lanes = []*lane{l}, []*lane{l}
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return nil }}))
	e := newEnv(l, 0, 0, h.keys, "")
	queued := func(to protocols.NodeID) int { return len(h.existingLinkTo(to, protocols.ClassClient).queue) }
	m := &protocols.Request{Client: protocols.FirstClient, Timestamp: 1}

	e.Send(1, m)
	require.Equal(t, 1, queued(1), "nothing was logged yet")
	e.LogLazily(emptyLogRecord(t))
	e.Send(1, m)
	require.Equal(t, 2, queued(1), "messages do not wait for a lazy record")
	e.Log(emptyLogRecord(t))
	first := l.awaitedLSN
	e.Send(1, m)
	e.Log(emptyLogRecord(t))
	e.Multicast(protocols.Replicas(4), m)
	e.Send(0, m)
	e.Post(0, &protocols.Notice{})
	require.NoError(t, h.log.Wait(l.awaitedLSN))
	require.Equal(t, []int{2, 0, 0}, []int{queued(1), queued(2), queued(3)})
	require.Empty(t, l.queues[queueLocal])

	h.onDurable(first)
	require.Equal(t, []int{3, 0, 0}, []int{queued(1), queued(2), queued(3)})
	e.LogLazily(emptyLogRecord(t))
	e.Send(2, m) // queued after the held outputs, although it depends on no new record
	require.Equal(t, 0, queued(2))
	h.durableLSN.Store(l.awaitedLSN) // the records are durable, but the held outputs are not yet released
	e.Send(3, m)
	require.Equal(t, 0, queued(3))
	h.onDurable(l.awaitedLSN)
	require.Equal(t, []int{4, 2, 2}, []int{queued(1), queued(2), queued(3)})
	require.Len(t, l.queues[queueLocal], 2)
	require.NoError(t, h.log.Close())
}

// TestBrokenConnectionIsReportedAsGap breaks an idle connection. Earlier writes may not have arrived, so the receiver
// is notified of a gap before any further message.
func TestBrokenConnectionIsReportedAsGap(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.startAll()
	c.requireServed(0)
	var before uint64
	for _, h := range c.hosts {
		before += h.Stats().Gaps
	}
	var broken *conn
	testenv.Eventually(t, "both ends have written", func() bool {
		wrote := 0
		for i, j := range map[int]int{1: 3, 3: 1} {
			k := c.hosts[i].replicaPeers()[j].links[protocols.ClassOrder]
			k.mu.Lock()
			if k.conn != nil && k.conn.hasWritten.Load() {
				wrote++
				broken = k.conn
			}
			k.mu.Unlock()
		}
		return wrote == 2
	})
	require.NoError(t, broken.net.Close())
	testenv.Eventually(t, "both ends are notified of the gap", func() bool {
		var gaps uint64
		for _, h := range c.hosts {
			gaps += h.Stats().Gaps
		}
		return gaps >= before+2
	})
}

// TestLargeFramesHaveTimeToArrive splits the length prefix of a large frame across two writes. The frame's timeout must
// still scale with its size.
func TestLargeFramesHaveTimeToArrive(t *testing.T) {
	c := newCluster(t, 4, nil, 1, 1)
	for i := range 4 {
		c.start(i, func(cfg *Config) { cfg.Limits = Limits{Frame: 20 * time.Millisecond} })
	}
	s, err := c.dialManually(0, c.identity(protocols.FirstClient))
	require.NoError(t, err)
	require.Empty(t, s.sendHello(c.helloOf(protocols.FirstClient, 1)))
	mt := pbftEntry.Messages().Lookup(protocols.TagRequest)
	r := &protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Op: make([]byte, 300<<10), Auth: make([]byte, 4*protocols.MACSize)}
	b, err := protocols.AppendFrame(nil, protocols.FirstClient, 0, "", mt, r, nil)
	require.NoError(t, err)
	for _, piece := range [][]byte{b[:2], b[2 : 100<<10], b[100<<10:]} {
		_, err = s.tls.Write(piece)
		require.NoError(t, err)
		if len(piece) > 2 {
			<-time.After(50 * time.Millisecond) // longer than the base frame timeout
		}
	}
	testenv.Eventually(t, "the frame arrives", func() bool { return c.hosts[0].Stats().FramesIn[protocols.ClassClient] == 1 })
	require.Zero(t, c.hosts[0].Stats().BadFrame)
}
