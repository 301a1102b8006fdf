// SPDX-License-Identifier: Apache-2.0

package test

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// censor is a Byzantine replica that ignores the first victimCount clients in every protocol instance, including a
// Backup. It answers their probes as if their requests were queued. If repliesOnly is set, it handles their requests
// and only withholds the replies.
type censor struct {
	victimCount int
	repliesOnly bool
}

func (c censor) isVictim(id protocols.NodeID) bool {
	return id.IsClient() && int(id-protocols.FirstClient) < c.victimCount
}

func (c censor) Env(lane int, inner protocols.Env) protocols.Env {
	return cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if !c.isVictim(to) {
			return m
		}
		if b, ok := m.(*probe.Busy); ok {
			return &probe.Busy{Timestamp: b.Timestamp, Round: b.Round, Held: true}
		}
		return nil
	}).Env(lane, inner)
}

func (c censor) Node(_ int, inner protocols.Node) protocols.Node { return censorNode{inner, c} }

type censorNode struct {
	protocols.Node
	censor censor
}

func (n censorNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	client := e.From
	if relayed, ok := m.(*protocols.Request); ok {
		client = relayed.Client
	}
	if _, carries := m.(protocols.Bringer); !carries || !n.censor.isVictim(client) || n.censor.repliesOnly {
		n.Node.Receive(e, m, v)
	}
}

// sensorLoad is a load in which each client sends one report per period, unless its last report is still unanswered.
type sensorLoad struct {
	period     time.Duration
	maxReports uint64 // limits the total number of reports from all clients; 0 means no limit

	env          protocols.LoadEnv
	pendingSince []protocols.Time // when each client sent its unanswered report; 0 for an idle client
	reports      uint64
	maxWait      time.Duration
}

func (s *sensorLoad) Start(env protocols.LoadEnv, clients int) {
	s.env, s.pendingSince = env, make([]protocols.Time, clients)
	env.WakeAt(protocols.Time(s.period / time.Duration(clients+2)))
}

func (s *sensorLoad) Wake(now protocols.Time) {
	if client := int(s.reports) % len(s.pendingSince); s.pendingSince[client] == 0 {
		s.pendingSince[client] = now
		s.env.Invoke(client, s.reports+1, binary.LittleEndian.AppendUint64(make([]byte, 8), s.reports))
	}
	if s.reports++; s.reports != s.maxReports {
		s.env.WakeAt(now.Add(s.period / time.Duration(len(s.pendingSince))))
	}
}

func (s *sensorLoad) Completed(client int, _ protocols.Completion) {
	s.maxWait, s.pendingSince[client] = max(s.maxWait, s.env.Now().Sub(s.pendingSince[client])), 0
}

// longestWait returns the highest latency of any report, including reports that are still unanswered.
func (s *sensorLoad) longestWait(now protocols.Time) time.Duration {
	longest := s.maxWait
	for _, at := range s.pendingSince {
		if at != 0 {
			longest = max(longest, now.Sub(at))
		}
	}
	return longest
}

// addSensors adds one client process.
func addSensors(t *testing.T, w *cluster.World, first protocols.NodeID, count int, period time.Duration) *sensorLoad {
	load := &sensorLoad{period: period}
	addProcess(t, w, first, count, load)
	return load
}

// addProcess adds a client process on a host of its own.
func addProcess(t *testing.T, w *cluster.World, first protocols.NodeID, count int, load protocols.Load) {
	options, err := protocols.ResolveOptions(w.Entry.Options, w.Options)
	require.NoError(t, err)
	host, err := w.Sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	cfg := protocols.Config{Cluster: cluster.ID, N: w.N, F: w.F, Replicas: protocols.Replicas(w.N), Options: options}
	require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: first, Count: count, Load: load,
		New: func(id protocols.NodeID) protocols.Client {
			own := cfg
			own.Self = id
			return w.Entry.NewClient(&own)
		},
	}))
}

// The first f replicas ignore some devices. They serve 50 other devices per second, each of which sends only once
// during the run. The replicas therefore appear to be working through a queue.
func TestIgnoredDevicesAreServedWithinThirtySeconds(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		protocol string
		attack   censor
	}{
		{"pbft", censor{victimCount: 1}},
		{"quorum", censor{victimCount: 1, repliesOnly: true}},
		{"quorum", censor{victimCount: 20}},
		{"chain", censor{victimCount: 1}},
		{"chain", censor{victimCount: 20}},
		{"rbft", censor{victimCount: 1}},
		{"xpaxos", censor{victimCount: 1}},
		{"xpaxos", censor{victimCount: 20, repliesOnly: true}},
		{"aliph", censor{victimCount: 1, repliesOnly: true}},
	} {
		for _, v := range []struct{ f, edge int }{{1, 0}, {2, 0}, {1, 1}, {2, 1}} {
			t.Run(fmt.Sprintf("%s/%+v/%+v", c.protocol, c.attack, v), func(t *testing.T) {
				if v.edge == 1 {
					testenv.Long(t)
				}
				entry, err := catalog.Protocols().Lookup(c.protocol)
				require.NoError(t, err)
				byzantine := make(map[protocols.NodeID]protocols.Adversary)
				for _, id := range protocols.Replicas(v.f) {
					byzantine[id] = c.attack
				}
				w := cluster.New(t, cluster.Setup{
					Entry: *entry, F: v.f, Liars: byzantine, Options: map[string]int64{"edge": int64(v.edge)},
				})
				const length = 42 * time.Second
				ignored := addSensors(t, w, protocols.FirstClient, c.attack.victimCount, 10*time.Second)
				addSensors(t, w, protocols.FirstClient+protocols.NodeID(c.attack.victimCount), 2100, length)
				w.Run(t, length)
				wait := ignored.longestWait(w.Sim.Now())
				t.Log("longest wait:", wait)
				require.Positive(t, wait)
				require.LessOrEqual(t, wait, 30*time.Second)
			})
		}
	}
}
