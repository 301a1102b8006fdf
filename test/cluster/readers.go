// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Reader is an agent that reads the certified blocks of one replica.
type Reader struct {
	smr.Reader
	Blocks []ReadBlock
}

// ReadBlock is a certified block.
type ReadBlock struct {
	smr.Certificate
	Requests []protocols.Request
}

// AgentsOf returns the IDs of n agents (auxiliary nodes), one per replica. Use them in Setup.Readers.
func AgentsOf(n int) (ids protocols.Group) {
	for i := range protocols.NodeID(n) {
		ids = append(ids, protocols.FirstAgent+i)
	}
	return ids
}

// Read attaches a reader to each replica. The argument "block" is the number of requests per block.
func (w *World) Read(t testing.TB, block uint64) []*Reader {
	t.Helper()
	readers := make([]*Reader, w.N)
	for i := range protocols.NodeID(w.N) {
		r := new(Reader)
		r.Reader = smr.Reader{
			Config: &protocols.Config{N: w.N, F: w.F}, Block: block, Beside: i, Every: 5 * time.Millisecond,
			Deliver: func(c *smr.Certificate, requests []protocols.Request, _ *smr.BlockTree) {
				r.Blocks = append(r.Blocks, ReadBlock{*c, requests})
			},
		}
		readers[i] = r
		host, err := w.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = w.Sim.AddNode(netsim.NodeSpec{ID: protocols.FirstAgent + i, Host: host, New: func() []protocols.Node { return []protocols.Node{r} }})
		require.NoError(t, err)
	}
	return readers
}

// Start implements protocols.Node.
func (r *Reader) Start(env protocols.Env, _ protocols.Boot) { r.Reader.Start(env, 0) }

// Receive implements protocols.Node.
func (r *Reader) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *smr.Block:
		r.OnBlock(e.From, m)
	case *smr.StateChunk:
		r.OnState(e.From, m)
	}
}

// Timeout implements protocols.Node.
func (r *Reader) Timeout(t protocols.Timer) { r.Reader.Timeout(t) }

// Late is a reader that starts after a delay, like a node that was offline for a long time. App is the state that it
// builds from blocks and state transfers.
type Late struct {
	smr.Reader
	App      protocols.Application
	Restored int // the number of state transfers
	Begin    time.Duration
	env      protocols.Env
}

const timerLateStart = 1

// Start implements protocols.Node.
func (r *Late) Start(env protocols.Env, _ protocols.Boot) {
	r.env = env
	env.SetTimer(r.Begin, timerLateStart, 0)
}

// Receive implements protocols.Node.
func (r *Late) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *smr.Block:
		r.OnBlock(e.From, m)
	case *smr.StateChunk:
		r.OnState(e.From, m)
	}
}

// Timeout implements protocols.Node.
func (r *Late) Timeout(t protocols.Timer) {
	if t.Kind == timerLateStart {
		r.Reader.Start(r.env, 0)
		return
	}
	r.Reader.Timeout(t)
}

// ReadLate attaches a reader to replica 0. The argument "begin" is the delay before the reader starts.
func (w *World) ReadLate(t testing.TB, block uint64, window int, begin time.Duration) *Late {
	t.Helper()
	r := &Late{Begin: begin, App: w.App()}
	r.Reader = smr.Reader{
		Config: &protocols.Config{N: w.N, F: w.F, NewApplication: w.App}, Block: block, Window: window, Every: 5 * time.Millisecond,
		Speculative: w.Entry.Finality == protocols.Speculative,
		Deliver: func(c *smr.Certificate, requests []protocols.Request, _ *smr.BlockTree) {
			require.Equal(t, c.Applied, r.App.Version()+uint64(len(requests)), "no gap")
			for i := range requests {
				r.App.Apply(requests[i].Op, r.env.Auth().VerifyApp)
			}
			require.Equal(t, c.Root, r.App.Root())
		},
		Restore: func(c *smr.Certificate, app protocols.Application) {
			require.Equal(t, c.Root, app.Root())
			require.Equal(t, c.Applied, app.Version())
			r.App, r.Restored = app, r.Restored+1
		},
	}
	host, err := w.Sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	_, err = w.Sim.AddNode(netsim.NodeSpec{ID: protocols.FirstAgent, Host: host, New: func() []protocols.Node { return []protocols.Node{r} }})
	require.NoError(t, err)
	return r
}
