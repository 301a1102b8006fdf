// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"

	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// loggingClient is a client that sends its operation to node 0 and completes with the
// answer.
type loggingClient struct {
	stubNode
	boots *[]protocols.Boot
}

func (a *loggingClient) Start(env protocols.Env, b protocols.Boot) {
	a.stubNode.Start(env, b)
	*a.boots = append(*a.boots, b)
}

func (a *loggingClient) Invoke(id uint64, _ []byte) {
	a.env.Log(record(id))
	a.send(0, id, 0)
}

func (a *loggingClient) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if x, ok := m.(*msg); ok {
		a.env.Complete(protocols.Completion{ID: x.Seq})
	}
}

// restartableLoad keeps one operation outstanding per client, and logs every callback.
type restartableLoad struct {
	env            protocols.LoadEnv
	lastID         uint64
	openOpByClient map[int]uint64
	log            []string
}

func (u *restartableLoad) record(what string, x any) {
	u.log = append(u.log, fmt.Sprintf("%d us: %s %v", int64(u.env.Now())/1000, what, x))
}

func (u *restartableLoad) invoke(client int) {
	u.lastID++
	u.openOpByClient[client] = u.lastID
	u.env.Invoke(client, u.lastID, nil)
}

func (u *restartableLoad) Start(env protocols.LoadEnv, clients int) {
	u.env, u.openOpByClient = env, make(map[int]uint64)
	u.record("start", clients)
	for c := range clients {
		u.invoke(c)
	}
	env.WakeAt(protocols.Time(3 * ms)) // this wake-up is due while the client process is down
}

func (u *restartableLoad) Wake(protocols.Time) { u.record("wake", u.lastID) }

func (u *restartableLoad) Completed(client int, c protocols.Completion) {
	u.record("done", c.ID)
	if u.lastID < 6 {
		u.invoke(client)
	}
}

func (u *restartableLoad) Restarted() error {
	u.record("restart", len(u.openOpByClient))
	for c := range len(u.openOpByClient) {
		u.invoke(c)
	}
	return nil
}

// A crash of a client process loses its outstanding operations and its pending wake-up. The load is notified after the
// restart, and resumes.
func TestLoadResumesAfterClientProcessCrash(t *testing.T) {
	for _, wire := range []bool{false, true} {
		s := newTestSim(t, Config{
			Wire:   wire,
			Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(2500 * us), For: 2 * ms, Nodes: ids(protocols.FirstClient + 1)}},
		})
		s.addStubNode(0, &stubNode{receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
			if x, ok := m.(*msg); ok {
				p.send(e.From, x.Seq, 0)
			}
		}})
		var boots []protocols.Boot
		u := new(restartableLoad)
		require.NoError(t, s.AddClients(ClientsSpec{
			Host: s.addHost(HostSpec{}), First: protocols.FirstClient, Count: 2, Load: u,
			New: func(protocols.NodeID) protocols.Client { return &loggingClient{boots: &boots} },
		}))
		s.run(20 * ms)
		require.Equal(t, []string{
			"0 us: start 2",
			"2000 us: done 1", "2000 us: done 2", // 3 and 4 are in flight when the clients crash
			"4500 us: restart 2",
			"6500 us: done 5", "6500 us: done 6",
		}, sortSimultaneous(u.log))
		require.Equal(t, []string{"fresh 0", "fresh 0", "recovered 2", "recovered 2"}, describeBoots(boots))
		require.Equal(t, uint32(1), boots[3].Incarnation)
		requireNoLeaks(t, s.Sim)
	}
}

// sortSimultaneous sorts the two completions of one instant.
func sortSimultaneous(lines []string) []string {
	for i := 1; i < len(lines); i++ {
		if lines[i] < lines[i-1] && lines[i][:7] == lines[i-1][:7] {
			lines[i], lines[i-1] = lines[i-1], lines[i]
		}
	}
	return lines
}

// nonRestartableLoad does not implement protocols.Restarter.
type nonRestartableLoad struct{}

func (nonRestartableLoad) Start(protocols.LoadEnv, int)        {}
func (nonRestartableLoad) Wake(protocols.Time)                 {}
func (nonRestartableLoad) Completed(int, protocols.Completion) {}

func TestClientCrashRequiresRestartableLoad(t *testing.T) {
	for want, f := range map[string]Fault{
		"does not implement protocols.Restarter": {Kind: FaultCrash},
		"so its process cannot":                  {Kind: FaultDiskError},
	} {
		f.Nodes = ids(protocols.FirstClient)
		s := newTestSim(t, Config{Faults: []Fault{f}})
		require.NoError(t, s.AddClients(ClientsSpec{
			Host: s.addHost(HostSpec{}), First: protocols.FirstClient, Count: 2, Load: nonRestartableLoad{},
			New: func(protocols.NodeID) protocols.Client { return &loggingClient{boots: new([]protocols.Boot)} },
		}))
		require.ErrorContains(t, s.Run(1), want)
	}
}

// With Amnesia, which is a Byzantine fault, a wiped node boots as if it had never run.
func TestAmnesiaBootsAsFresh(t *testing.T) {
	crash := Fault{Kind: FaultCrash, At: protocols.Time(3500 * us), For: ms, Wipe: true, Amnesia: true, Nodes: ids(0)}
	again := crash
	again.At, again.Wipe, again.Amnesia = protocols.Time(7500*us), false, false
	s := newTestSim(t, Config{Faults: []Fault{crash, again}})
	l := newLoggingNode(ms, 0)
	s.addStubNode(0, l.stubNode)
	s.addStubNode(1, &stubNode{})
	s.run(20 * ms)
	require.Equal(t, []string{"fresh 0", "fresh 0", "recovered 2"}, describeBoots(l.boots))
	require.Zero(t, l.boots[1].Incarnation)
}
