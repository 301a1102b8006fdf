// SPDX-License-Identifier: Apache-2.0

package test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// saturatingLoad keeps one request of each client open, until it is stopped.
type saturatingLoad struct {
	env       protocols.LoadEnv
	sentAt    []protocols.Time
	sent      uint64
	openCount int
	stopped   bool
	maxWait   time.Duration
}

func (l *saturatingLoad) Start(env protocols.LoadEnv, clients int) {
	l.env, l.sentAt = env, make([]protocols.Time, clients)
	for client := range clients {
		l.invoke(client)
	}
}

func (l *saturatingLoad) invoke(client int) {
	l.sent++
	l.openCount++
	l.sentAt[client] = l.env.Now()
	l.env.Invoke(client, l.sent, binary.BigEndian.AppendUint64(make([]byte, 8), l.sent))
}

func (*saturatingLoad) Wake(protocols.Time) {}

func (l *saturatingLoad) Completed(client int, _ protocols.Completion) {
	l.openCount--
	l.maxWait = max(l.maxWait, l.env.Now().Sub(l.sentAt[client]))
	if !l.stopped {
		l.invoke(client)
	}
}

func newTrickler(t *testing.T, e *protocols.Entry) protocols.Adversary {
	attacks := stealth.Attacks(e)
	attack := attacks[slices.IndexFunc(attacks, func(a protocols.Attack) bool { return a.Name == stealth.Trickle })]
	options, err := protocols.ResolveOptions(attack.Options, map[string]int64{"ramp": int64(500 * time.Second)})
	require.NoError(t, err)
	return attack.New(nil, options, nil)
}

// Replica 0 serves 1,000 waiting clients in order, and slows down to five requests per second. It does the same as the
// primary of a Backup. Quorum starts in its Backup because of contention, so that primary is already slow when the
// backstop aborts the next fast instance. Requests then also wait for PBFT's fairness limit of 8 s.
func TestTricklingLeaderIsReplaced(t *testing.T) {
	testenv.Slow(t)
	const clients = 1000
	for protocol, limit := range map[string]time.Duration{
		"pbft": 45 * time.Second, "xpaxos": 45 * time.Second, "chain": 70 * time.Second, "quorum": (70 + 8) * time.Second,
	} {
		for _, processes := range []int{1, 8} {
			t.Run(fmt.Sprintf("%s/%d processes", protocol, processes), func(t *testing.T) {
				entry, err := catalog.Protocols().Lookup(protocol)
				require.NoError(t, err)
				var events cluster.Events
				w := cluster.New(t, cluster.Setup{
					Entry: *entry, Config: events.Watch, Liars: map[protocols.NodeID]protocols.Adversary{0: newTrickler(t, entry)},
				})
				loads := make([]*saturatingLoad, processes)
				for i := range loads {
					loads[i] = new(saturatingLoad)
					addProcess(t, w, protocols.FirstClient+protocols.NodeID(i*clients/processes), clients/processes, loads[i])
				}
				for replaced := false; !replaced; events = events[:0] {
					require.Less(t, time.Duration(w.Sim.Now()), 15*time.Minute, "the leader stays")
					w.Run(t, 100*time.Millisecond)
					for _, e := range events {
						replaced = replaced || e.Node != 0 && e.Kind == protocols.EventViewChange && e.View > 0
					}
				}
				for _, l := range loads {
					l.stopped = true
				}
				w.Run(t, limit)
				var maxWait time.Duration
				for _, l := range loads {
					require.Zero(t, l.openCount)
					maxWait = max(maxWait, l.maxWait)
				}
				t.Log("longest wait:", maxWait)
				require.LessOrEqual(t, maxWait, limit)
			})
		}
	}
}
