// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Copy is a copy of the state of a cluster, with its certificate.
type Copy struct {
	Certificate smr.Certificate
	State       *Memory
}

// Memory is a protocols.State that is held in memory.
type Memory struct{ bytes.Buffer }

// ReadAt implements io.ReaderAt.
func (m *Memory) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(m.Bytes()).ReadAt(b, at)
}

// Size implements protocols.State.
func (m *Memory) Size() int64 { return int64(m.Len()) }

// Release implements protocols.State.
func (*Memory) Release() {}

// Copy adds a node that copies the cluster's state. The node starts after the given delay, and retries until accept
// returns true for a copy.
func (w *World) Copy(t testing.TB, begin time.Duration, holder protocols.NodeID, accept func(*Copy) bool) *[]Copy {
	t.Helper()
	var list []Copy
	k := &delayedCopier{startDelay: begin}
	k.Copier = smr.Copier{
		Config: &protocols.Config{N: w.N, F: w.F, Replicas: protocols.Replicas(w.N)}, Holder: holder,
		NewState: func() protocols.State { return new(Memory) },
		Done: func(c *smr.Certificate, state protocols.State) {
			x := Copy{*c, state.(*Memory)}
			if accept(&x) {
				list = append(list, x)
			} else {
				k.Again()
			}
		},
	}
	host, err := w.Sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	_, err = w.Sim.AddNode(netsim.NodeSpec{ID: w.Keepers[0], Host: host, New: func() []protocols.Node { return []protocols.Node{k} }})
	require.NoError(t, err)
	return &list
}

// delayedCopier is a Copier that starts after a delay.
type delayedCopier struct {
	smr.Copier
	startDelay time.Duration
	env        protocols.Env
}

// Start implements protocols.Node.
func (k *delayedCopier) Start(env protocols.Env, _ protocols.Boot) {
	k.env = env
	env.SetTimer(k.startDelay, timerLateStart, 0)
}

// Timeout implements protocols.Node.
func (k *delayedCopier) Timeout(t protocols.Timer) {
	if t.Kind == timerLateStart {
		k.Copier.Start(k.env, protocols.Boot{})
		return
	}
	k.Copier.Timeout(t)
}
