// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// randomKVLoad is a load in which all clients read, write and compare-and-swap three registers. It records their
// history.
type randomKVLoad struct {
	clientHistory
	env              protocols.LoadEnv
	random           *rand.Rand
	lastOperationID  uint64
	outstandingCount int
	stop             atomic.Bool
	acked            atomic.Int64
	finished         chan struct{}
}

func (l *randomKVLoad) Start(env protocols.LoadEnv, clients int) {
	l.env, l.outstandingCount = env, clients
	for i := range clients {
		l.invokeNext(i)
	}
}

func (l *randomKVLoad) Wake(protocols.Time) {}

func (l *randomKVLoad) invokeNext(i int) {
	l.lastOperationID++
	in := kv.Input{Kind: kv.Kind(1 + l.random.IntN(3)), Key: uint32(l.random.IntN(3)), Value: l.lastOperationID}
	if in.Kind == kv.CAS {
		in.Expected = l.lastOperationID - min(l.lastOperationID, uint64(l.random.IntN(8)))
	}
	op := in.Append(nil)
	l.recordInvocation(l.env.Now(), protocols.FirstClient+protocols.NodeID(i), l.lastOperationID, op)
	l.env.Invoke(i, l.lastOperationID, op)
}

func (l *randomKVLoad) Completed(i int, c protocols.Completion) {
	l.recordCompletion(l.env.Now(), protocols.FirstClient+protocols.NodeID(i), c)
	l.acked.Add(1)
	if !l.stop.Load() {
		l.invokeNext(i)
	} else if l.outstandingCount--; l.outstandingCount == 0 {
		close(l.finished)
	}
}

// awaitAcks waits until the given number of further operations is answered.
func (l *randomKVLoad) awaitAcks(t testing.TB, more int64) {
	n := l.acked.Load() + more
	testenv.Eventually(t, fmt.Sprintf("%d operations are acknowledged", n), func() bool { return l.acked.Load() >= n })
}

// TestHistoriesUnderKillsAndPartitions kills and partitions real processes while clients share a few registers, for
// every protocol that runs over TCP. Porcupine checks that the history is linearizable.
func TestHistoriesUnderKillsAndPartitions(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("takes a minute; TestKilledReplicas runs the same processes")
	}
	program := buildDaemon(t)
	reg := catalog.Protocols()
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		if !isCoveredByCampaigns(e) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "drill", "clients=6", "protocol="+name)
			c.requireUp(t, program)
			l := &randomKVLoad{random: rand.New(rand.NewPCG(5, 6)), finished: make(chan struct{})}
			c.startLoad(t, l)
			n := len(c.Replicas)
			for round := range 2 {
				l.awaitAcks(t, 150)
				alone, rest := round%n, ""
				for i := range n {
					if i != alone {
						rest += fmt.Sprintf(",%d", i)
					}
				}
				c.applyNetworkFault(t, fmt.Sprintf("partition %d|%s", alone, rest[1:]))
				l.awaitAcks(t, 150)
				for i := range n { // kill all replicas during the partition
					require.NoError(t, c.Fault(Kill, i, ""))
				}
				for i := range n {
					require.NoError(t, c.Fault(Start, i, program))
				}
				l.awaitAcks(t, 50)
				c.applyNetworkFault(t, "heal")
				l.awaitAcks(t, 50)
				require.NoError(t, c.Fault(Kill, alone, ""))
				require.NoError(t, c.Fault(Start, alone, program))
			}
			// Compositions send a CHECKPOINT every 128 requests and never resend it. Run past another checkpoint, so that the
			// replica that was down last also has a state root to compare.
			l.awaitAcks(t, 300)
			l.stop.Store(true)
			<-l.finished
			rep := checkHistories([]*clientHistory{&l.clientHistory}, 20*time.Second)
			require.Empty(t, rep.Violations)
			require.Equal(t, observe.True, rep.Linearizable, "%v", rep.Notes)
			c.requireAgreement(t)
			t.Logf("%d operations, linearizable", l.acked.Load())
		})
	}
}
