// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// deviceTimeout leaves room for a loaded machine.
const deviceTimeout = 30 * time.Second

// Each replica in turn is killed and restarted. It stays down until a third of the devices have been served, so its
// return cannot rescue a starving request, and the other devices sleep through the outage.
func TestIdleDevicesSurviveKillOfEachReplica(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes; run without -short")
	}
	program := daemon(t)
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "always", "protocol="+protocol, "clients=300", "workload.keys=300")
			c.up(t, program)
			t.Cleanup(func() { c.logStatusOnFailure(t) })
			l := &idleDevices{open: make(map[int]deviceRequest)}
			c.startLoad(t, l)
			l.serve(t, 300)
			for i := range c.Replicas {
				require.NoError(t, c.Fault(Kill, i, ""))
				t.Logf("replica %d is down: slowest request %v", i, l.serve(t, 100))
				require.NoError(t, c.Fault(Start, i, program))
				ctx, cancel := context.WithTimeout(context.Background(), testenv.Hang)
				err := c.CaughtUp(ctx, i)
				cancel()
				require.NoError(t, err)
				t.Logf("replica %d is back: slowest request %v", i, l.serve(t, 100))
			}
		})
	}
}

// idleDevices is an open loop of 50 requests per second, in which the devices take turns. Each increments its own
// register by compare-and-swap, which reveals lost and repeated operations.
type idleDevices struct {
	env    protocols.LoadEnv
	values []uint64
	next   int

	mu      sync.Mutex
	open    map[int]deviceRequest // by device
	sent    uint64
	slowest time.Duration
	wrong   []int // devices that got a wrong result
}

type deviceRequest struct {
	number uint64
	sent   time.Time
}

func (l *idleDevices) Start(env protocols.LoadEnv, devices int) {
	l.env, l.values = env, make([]uint64, devices)
	env.WakeAt(env.Now())
}

func (l *idleDevices) increment(device int) []byte {
	return kv.Input{Kind: kv.CAS, Key: uint32(device), Expected: l.values[device], Value: l.values[device] + 1}.Append(nil)
}

func (l *idleDevices) Wake(now protocols.Time) {
	l.env.WakeAt(now.Add(20 * time.Millisecond))
	device := l.next
	l.next = (l.next + 1) % len(l.values)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, waiting := l.open[device]; !waiting {
		l.sent++
		l.open[device] = deviceRequest{l.sent, time.Now()}
		l.env.Invoke(device, l.sent, l.increment(device))
	}
}

func (l *idleDevices) Completed(device int, c protocols.Completion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, out, err := kv.Decode(l.increment(device), c.Result)
	if err != nil || out.Status != kv.OK || out.Previous != l.values[device] {
		l.wrong = append(l.wrong, device)
	}
	l.values[device]++
	l.slowest = max(l.slowest, time.Since(l.open[device].sent))
	delete(l.open, device)
}

// serve waits until the open requests and the next n are answered. It returns the longest latency since the last call.
func (l *idleDevices) serve(t *testing.T, n uint64) (slowest time.Duration) {
	l.mu.Lock()
	last := l.sent + n
	l.mu.Unlock()
	testenv.Eventually(t, "the devices are served", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		slowest, l.slowest = max(slowest, l.slowest), 0
		served := l.sent >= last
		for _, r := range l.open {
			served, slowest = served && r.number > last, max(slowest, time.Since(r.sent))
		}
		require.Empty(t, l.wrong)
		require.Less(t, slowest, deviceTimeout, "a request timed out; %d are open", len(l.open))
		return served
	})
	return slowest
}
