// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/system/proc"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

func TestDurations(t *testing.T) {
	var d histogram
	for _, tc := range []struct {
		took  time.Duration
		class int
	}{{0, 0}, {100 * time.Microsecond, 0}, {100*time.Microsecond + 1, 1}, {time.Millisecond, 6}, {10 * time.Second, numBounds - 1}, {time.Hour, numBounds}} {
		before := d.read()
		d.add(tc.took)
		after := d.read()
		require.Equal(t, before.Classes[tc.class]+1, after.Classes[tc.class], tc.took)
		require.Equal(t, before.Sum+tc.took, after.Sum)
	}
	for i := 1; i < numBounds; i++ {
		require.Greater(t, DurationBounds[i], DurationBounds[i-1])
	}
}

func count(d *histogram) (n uint64) {
	r := d.read()
	for _, c := range r.Classes {
		n += c
	}
	return n
}

// The first arrival of a request counts, and the slot of a request that is never executed expires.
func TestRequestTimes(t *testing.T) {
	r := new(requestTimes)
	k := protocols.RequestKey{Client: protocols.FirstClient, Timestamp: 7}
	r.recordArrival(k, 1000)
	r.recordArrival(k, 2000)
	at, ok := r.take(k)
	require.True(t, ok)
	require.Equal(t, uint32(1000), at)
	_, ok = r.take(k)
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
	_, ok = r.take(rival)
	require.False(t, ok, "the slot was occupied")
	r.recordArrival(rival, 1000+uint32(slotExpiry.Microseconds()))
	_, ok = r.take(rival)
	require.True(t, ok)
	_, ok = r.take(k)
	require.False(t, ok, "the expired entry was evicted")
}

// A request counts when the records that its answer depends on are durable.
func TestRequestTimesWaitForTheDisk(t *testing.T) {
	h := &Host{createdAt: time.Now(), log: new(wal.Log), requests: new(requestTimes)}
	h.durable.Store(5)
	h.requests.answered(h, []executed{{lsn: 5}, {lsn: 6}, {lsn: 7}})
	require.EqualValues(t, 1, count(&h.requests.took))
	h.requests.released(h, 6)
	require.EqualValues(t, 2, count(&h.requests.took))
	h.requests.released(h, 9)
	require.EqualValues(t, 3, count(&h.requests.took))
	require.Empty(t, h.requests.awaitingSync)
}

// BenchmarkRequestTimes measures the overhead per request of recording its arrival, execution and latency. It reports
// CPU time, which is independent of other load on the machine.
func BenchmarkRequestTimes(b *testing.B) {
	h := &Host{createdAt: time.Now(), requests: new(requestTimes)}
	const batch = 16 // requests that arrive and are executed together
	var done []executed
	spent := func() int64 { return int64(proc.CPUTime()) }
	began, n := spent(), 0
	for ; b.Loop(); n++ {
		k := protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(n&1023), Timestamp: uint64(n >> 10)}
		h.requests.recordArrival(k, uint32(n))
		at, _ := h.requests.take(k)
		if done = append(done, executed{arrivedAt: at}); len(done) == batch {
			h.requests.answered(h, done)
			done = done[:0]
		}
	}
	b.ReportMetric(float64(spent()-began)/float64(n), "cpu-ns/op")
}
