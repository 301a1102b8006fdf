// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

func TestDurations(t *testing.T) {
	var d histogram
	for _, tc := range []struct {
		took  time.Duration
		class int
	}{{0, 0}, {100 * time.Microsecond, 0}, {100*time.Microsecond + 1, 1}, {time.Millisecond, 6}, {10 * time.Second, numBucketBounds - 1}, {time.Hour, numBucketBounds}} {
		before := d.snapshot()
		d.add(tc.took)
		after := d.snapshot()
		require.Equal(t, before.Classes[tc.class]+1, after.Classes[tc.class], tc.took)
		require.Equal(t, before.Sum+tc.took, after.Sum)
	}
	for i := 1; i < numBucketBounds; i++ {
		require.Greater(t, DurationBounds[i], DurationBounds[i-1])
	}
}

func sampleCount(d *histogram) (n uint64) {
	r := d.snapshot()
	for _, c := range r.Classes {
		n += c
	}
	return n
}

// Latency is measured from a request's first arrival. If a request is never executed, its table slot expires.
func TestRequestTimes(t *testing.T) {
	r := new(requestTimes)
	k := protocols.RequestKey{Client: protocols.FirstClient, Timestamp: 7}
	r.recordArrival(k, 1000)
	r.recordArrival(k, 2000)
	at, ok := r.takeArrival(k)
	require.True(t, ok)
	require.Equal(t, uint32(1000), at)
	_, ok = r.takeArrival(k)
	require.False(t, ok, "it was executed before")

	rival := k
	place := func(k protocols.RequestKey) int {
		i, _ := slotOf(k)
		return i
	}
	for rival.Timestamp++; place(rival) != place(k); rival.Timestamp++ {
	}
	r.recordArrival(k, 1000)
	r.recordArrival(rival, 1001)
	_, ok = r.takeArrival(rival)
	require.False(t, ok, "the slot was occupied")
	r.recordArrival(rival, 1000+uint32(slotExpiry.Microseconds()))
	_, ok = r.takeArrival(rival)
	require.True(t, ok)
	_, ok = r.takeArrival(k)
	require.False(t, ok, "the expired entry was evicted")
}

// A request's latency is recorded only once the log records on which its reply depends are durable.
func TestRequestTimesWaitForTheDisk(t *testing.T) {
	h := &Host{createdAt: time.Now(), log: new(wal.Log), requestTimes: new(requestTimes)}
	h.durableLSN.Store(5)
	h.requestTimes.onExecuted(h, []executedRequest{{lsn: 5}, {lsn: 6}, {lsn: 7}})
	require.EqualValues(t, 1, sampleCount(&h.requestTimes.latencies))
	h.requestTimes.onDurable(h, 6)
	require.EqualValues(t, 2, sampleCount(&h.requestTimes.latencies))
	h.requestTimes.onDurable(h, 9)
	require.EqualValues(t, 3, sampleCount(&h.requestTimes.latencies))
	require.Empty(t, h.requestTimes.awaitingSync)
}

// BenchmarkRequestTimes measures the overhead per request of recording its arrival, execution and latency. It reports
// CPU time, which is independent of other load on the machine.
func BenchmarkRequestTimes(b *testing.B) {
	h := &Host{createdAt: time.Now(), requestTimes: new(requestTimes)}
	const batch = 16 // requests that arrive and are executed together
	var done []executedRequest
	spent := func() int64 { return int64(proc.CPUTime()) }
	began, n := spent(), 0
	for ; b.Loop(); n++ {
		k := protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(n&1023), Timestamp: uint64(n >> 10)}
		h.requestTimes.recordArrival(k, uint32(n))
		at, _ := h.requestTimes.takeArrival(k)
		if done = append(done, executedRequest{arrivedAtMicros: at}); len(done) == batch {
			h.requestTimes.onExecuted(h, done)
			done = done[:0]
		}
	}
	b.ReportMetric(float64(spent()-began)/float64(n), "cpu-ns/op")
}
