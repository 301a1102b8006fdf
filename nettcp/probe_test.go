// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// idleNode is a node that does nothing.
type idleNode struct{}

func (idleNode) Start(protocols.Env, protocols.Boot)                                {}
func (idleNode) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}
func (idleNode) Timeout(protocols.Timer)                                            {}

// TestProbe delays one of two lanes, and then the disk.
func TestProbe(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 4, nil, 1)
	c.storageDir = t.TempDir()
	cfg := c.hostConfig(0)
	require.NoError(t, cfg.Storage.Prepare())
	h, err := New(cfg)
	require.NoError(t, err)
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{idleNode{}, idleNode{}} }}))
	require.NoError(t, h.Start())
	t.Cleanup(func() { c.stop(h) })

	var released atomic.Bool
	var lsn atomic.Uint64
	release := make(chan struct{})
	h.lanes[1].push(queueLocal, item{kind: itemCall, call: func() {
		<-release
		// No sync is requested for this record, so it becomes durable only with the periodic flush.
		l := h.lanes[1]
		l.awaitedLSN = h.log.Append(wal.Record{Lane: 1, Kind: wal.Lazy, Body: []byte("x")})
		l.syncRequestedLSN = l.awaitedLSN
		lsn.Store(l.awaitedLSN)
	}})
	early, late := make(chan bool, 1), make(chan bool, 1)
	h.Probe(func() { early <- !released.Load() }, func() { late <- h.durableLSN.Load() < lsn.Load() })
	other := make(chan struct{})
	h.lanes[0].push(queueLocal, item{kind: itemCall, call: func() { close(other) }})
	<-other // lane 0 has now processed the probe
	released.Store(true)
	close(release)
	require.False(t, <-early, "answered was called before all lanes had processed the probe")
	require.False(t, <-late, "written was called before the records were durable")
	require.NotZero(t, lsn.Load())

	h.Probe(func() { early <- false }, nil)
	<-early
}
