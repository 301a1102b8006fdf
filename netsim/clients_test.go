// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// timerClient keeps its lane busy from 100 µs after an invocation, and completes the operation when the lane is free
// again.
type timerClient struct {
	env protocols.Env
	id  uint64
}

func (p *timerClient) Start(env protocols.Env, _ protocols.Boot) { p.env = env }
func (p *timerClient) Invoke(id uint64, _ []byte) {
	p.id = id
	p.env.SetTimer(100*time.Microsecond, 0, 0)
	p.env.SetTimer(140*time.Microsecond, 1, 0)
}

func (p *timerClient) Timeout(t protocols.Timer) {
	if t.Kind == 1 {
		p.env.Complete(protocols.Completion{ID: p.id})
	}
}

func (p *timerClient) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {
}

// reschedulingLoad postpones its wake-up when its operation completes.
type reschedulingLoad struct {
	env   protocols.LoadEnv
	wakes []protocols.Time
}

func (l *reschedulingLoad) Start(env protocols.LoadEnv, _ int) {
	l.env = env
	env.Invoke(0, 1, nil)
	env.WakeAt(env.Now().Add(150 * time.Microsecond))
}

func (l *reschedulingLoad) Wake(now protocols.Time) { l.wakes = append(l.wakes, now) }

func (l *reschedulingLoad) Completed(int, protocols.Completion) {
	l.env.WakeAt(l.env.Now().Add(20 * time.Millisecond))
}

// WakeAt cancels the previous wake-up even if that has expired and waits in the inbox. Handling it anyway would free
// its timer slot twice, so that two timers share the slot and one of them never fires.
func TestWakeAtCancelsAnExpiredWakeUp(t *testing.T) {
	sim, err := New(Config{
		Table:    protocols.NewMessageTable([]protocols.MessageType{protocols.RequestType()}),
		Topology: &topology.Topology{Places: []topology.Place{{}}, Paths: [][]topology.Path{{{Floor: 1000, Burst: 1}}}},
		Profile:  &profile.Profile{ScalePermille: 1000, Cores: 1, StepTimer: int64(time.Millisecond) * 1000},
	})
	require.NoError(t, err)
	host, err := sim.AddHost(HostSpec{})
	require.NoError(t, err)
	l := &reschedulingLoad{}
	require.NoError(t, sim.AddClients(ClientsSpec{
		Host: host, First: protocols.FirstClient, Count: 1, Load: l,
		New: func(protocols.NodeID) protocols.Client { return &timerClient{} },
	}))
	// The first timer's step keeps the lane busy from 0.1 to 1.1 ms, so the second timer and the wake-up both wait. The
	// second timer completes the operation, and the load then requests a later wake-up.
	require.NoError(t, sim.Run(protocols.Time(time.Second)))
	require.Len(t, l.wakes, 1)
	require.GreaterOrEqual(t, l.wakes[0], protocols.Time(20*time.Millisecond))
}
