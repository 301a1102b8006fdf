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

// deviceTimeout bounds a device's wait for an answer. It is generous, because the test machine may be busy.
const deviceTimeout = 30 * time.Second

// Each replica in turn is killed and restarted. The replica stays down until a third of the devices have been served,
// so a stuck request cannot succeed merely because the replica returns. The other devices are idle throughout the
// outage.
func TestIdleDevicesSurviveKillOfEachReplica(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes; run without -short")
	}
	program := buildDaemon(t)
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, "always", "protocol="+protocol, "clients=300", "workload.keys=300")
			c.requireUp(t, program)
			t.Cleanup(func() { c.logStatusOnFailure(t) })
			l := &idleDeviceLoad{openRequests: make(map[int]deviceRequest)}
			c.startLoad(t, l)
			l.awaitAnswers(t, 300)
			for i := range c.Replicas {
				require.NoError(t, c.Fault(Kill, i, ""))
				t.Logf("replica %d is down: slowest request %v", i, l.awaitAnswers(t, 100))
				require.NoError(t, c.Fault(Start, i, program))
				ctx, cancel := context.WithTimeout(context.Background(), testenv.Hang)
				err := c.CaughtUp(ctx, i)
				cancel()
				require.NoError(t, err)
				t.Logf("replica %d is back: slowest request %v", i, l.awaitAnswers(t, 100))
			}
		})
	}
}

// idleDeviceLoad is an open loop of 50 requests per second, in which the devices take turns. Each increments its own
// register by compare-and-swap, which reveals lost and repeated operations.
type idleDeviceLoad struct {
	env        protocols.LoadEnv
	values     []uint64
	nextDevice int

	mu                     sync.Mutex
	openRequests           map[int]deviceRequest // by device
	sentCount              uint64
	maxLatency             time.Duration
	devicesWithWrongResult []int // devices that got a wrong result
}

type deviceRequest struct {
	number uint64
	sentAt time.Time
}

func (l *idleDeviceLoad) Start(env protocols.LoadEnv, devices int) {
	l.env, l.values = env, make([]uint64, devices)
	env.WakeAt(env.Now())
}

func (l *idleDeviceLoad) incrementOperation(device int) []byte {
	return kv.Input{Kind: kv.CAS, Key: uint32(device), Expected: l.values[device], Value: l.values[device] + 1}.Append(nil)
}

func (l *idleDeviceLoad) Wake(now protocols.Time) {
	l.env.WakeAt(now.Add(20 * time.Millisecond))
	device := l.nextDevice
	l.nextDevice = (l.nextDevice + 1) % len(l.values)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, waiting := l.openRequests[device]; !waiting {
		l.sentCount++
		l.openRequests[device] = deviceRequest{l.sentCount, time.Now()}
		l.env.Invoke(device, l.sentCount, l.incrementOperation(device))
	}
}

func (l *idleDeviceLoad) Completed(device int, c protocols.Completion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, out, err := kv.Decode(l.incrementOperation(device), c.Result)
	if err != nil || out.Status != kv.OK || out.Previous != l.values[device] {
		l.devicesWithWrongResult = append(l.devicesWithWrongResult, device)
	}
	l.values[device]++
	l.maxLatency = max(l.maxLatency, time.Since(l.openRequests[device].sentAt))
	delete(l.openRequests, device)
}

// awaitAnswers waits until all outstanding requests and n further requests are answered. It returns the longest latency
// since the last call.
func (l *idleDeviceLoad) awaitAnswers(t *testing.T, n uint64) (slowest time.Duration) {
	l.mu.Lock()
	last := l.sentCount + n
	l.mu.Unlock()
	testenv.Eventually(t, "the devices are served", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		slowest, l.maxLatency = max(slowest, l.maxLatency), 0
		served := l.sentCount >= last
		for _, r := range l.openRequests {
			served, slowest = served && r.number > last, max(slowest, time.Since(r.sentAt))
		}
		require.Empty(t, l.devicesWithWrongResult)
		require.Less(t, slowest, deviceTimeout, "a request timed out; %d are open", len(l.openRequests))
		return served
	})
	return slowest
}
