// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestSlotRangeEncodingRoundTrips(t *testing.T) {
	for _, s := range []slotRange{{0, 1}, {1, 2}, {1000, 1 << 20}, {1<<rangeLengthShift - 2, 1<<rangeLengthShift - 1}} {
		require.NotZero(t, s.encode())
		require.Equal(t, s, decodeSlotRange(s.encode()))
	}
	for _, s := range []slotRange{{}, {5, 5}, {6, 5}, {1, 1 << rangeLengthShift}, {0, 1 << (64 - rangeLengthShift)}} {
		require.Zero(t, s.encode(), "%v", s)
	}
}

// recentBatches.between succeeds exactly when both bounds are at the boundaries of retained entries.
func TestRecentBatchesReturnsOnlyRetainedRanges(t *testing.T) {
	x := recentBatches{maxBytes: 1 << 20, targetBytes: 1 << 20, baseSlot: 7}
	for slot := uint64(8); slot < 40; slot++ {
		x.add(slot, make([]protocols.Request, slot%3))
	}
	x.trim(x.bytes / 2)
	require.Greater(t, x.baseSlot, uint64(20))
	for after := uint64(0); after < 45; after++ {
		for to := after; to < 45; to++ {
			list, ok := x.between(after, to)
			require.Equal(t, after >= x.baseSlot && to < 40, ok, "%d to %d", after, to)
			if ok {
				require.Len(t, list, int(to-after))
			}
		}
	}
	x.add(50, nil) // one entry that covers slots 40 to 50
	_, ok := x.between(39, 50)
	require.True(t, ok)
	_, ok = x.between(39, 45)
	require.False(t, ok)
}

// FuzzBatches checks that accepted input re-encodes to the same bytes and stays within the memory limit.
func FuzzBatches(f *testing.F) {
	head := binary.BigEndian.AppendUint64([]byte(batchesMagic), 5)
	f.Add(head)
	f.Add(appendRequest(appendRequest(head[:len(head):len(head)], request(1, 2)), &protocols.Request{Client: 9, Timestamp: 1, Ident: make([]byte, 32)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		const most = 2000
		after, requests, err := readBatches(newMemoryState(b), most)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(requests), most/requestOverhead)
		again := binary.BigEndian.AppendUint64(append([]byte(nil), b[:len(batchesMagic)]...), after)
		for i := range requests {
			again = appendRequest(again, &requests[i])
		}
		require.Equal(t, b, again)
	})
}
