// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

const (
	period = 100 * time.Millisecond
	mib    = 1 << 20
)

// fakeEnv is an Env with a clock and a send queue that the test sets.
type fakeEnv struct {
	protocols.Env
	now        protocols.Time
	queueDelay time.Duration
}

func (h *fakeEnv) Now() protocols.Time                       { return h.now }
func (h *fakeEnv) QueueDelay(protocols.NodeID) time.Duration { return h.queueDelay }
func (h *fakeEnv) advanceClock(d time.Duration)              { h.now = h.now.Add(d) }

func setup() (*fakeEnv, *Budget) {
	h := new(fakeEnv)
	return h, New(h, 4, period)
}

func item(i int) Item { return Item{Tag: 1, A: uint64(i)} }

func TestFirstCopiesAreFree(t *testing.T) {
	h, b := setup()
	for i := range 2 * maxItemsPerReplica {
		h.advanceClock(time.Microsecond)
		require.True(t, b.Allow(1, item(i), mib))
	}
	require.LessOrEqual(t, len(b.accounts[1].sentItems), maxItemsPerReplica)
}

func TestFurtherCopiesArePaidByOrderingOrTime(t *testing.T) {
	h, b := setup()
	again := func(peer protocols.NodeID) bool {
		h.advanceClock(period)
		return b.Allow(peer, item(0), mib)
	}
	require.True(t, again(1), "the first copy")
	require.True(t, again(1), "the initial credit")
	for range 2 {
		require.True(t, again(1), "the reserve for repairs")
	}
	require.False(t, again(1))
	require.True(t, again(2), "another peer has its own account")
	b.Ordered(protocols.Request{Op: make([]byte, 8*mib)})
	require.False(t, again(1), "half of the debt is left")
	b.Ordered(protocols.Request{Op: make([]byte, 8*mib)})
	require.True(t, again(1))
	require.False(t, again(1))
	h.advanceClock(periodsPerTopUp * period)
	require.True(t, again(1), "an idle cluster still answers")
	require.False(t, again(1))
	require.True(t, b.Allow(1, item(1), 100), "a debt does not hold back a vote")
}

func TestDiscardedAnswerIsRepeatedFromABoundedReserve(t *testing.T) {
	const size, count = 8 << 10, 2048
	h, b := setup()
	answer := func() (sent int) {
		h.advanceClock(period)
		for sent < count && b.Allow(1, item(sent), size) {
			sent++
		}
		return sent
	}
	require.Equal(t, count, answer())
	require.Equal(t, (initialCreditBytes+repairReserveBytes)/size, answer())
}

func TestFloodPaysForFirstCopiesUntilItStops(t *testing.T) {
	h, b := setup()
	for range 2 * floodRefusalThreshold {
		h.advanceClock(time.Millisecond)
		b.Allow(1, item(0), mib)
	}
	require.False(t, b.Allow(1, item(1), mib))
	require.False(t, b.AllowState(1, 1, 0, 100))
	for range floodRefusalThreshold { // retry at the rate of a correct replica
		h.advanceClock(period)
		b.Refused(1)
	}
	require.True(t, b.Allow(1, item(1), mib))
	require.True(t, b.AllowState(1, 1, 0, 100))
}

func TestAnswersWaitForTheQueue(t *testing.T) {
	h, b := setup()
	require.True(t, b.Allow(1, item(0), maxQueuedBytes/2))
	h.advanceClock(period)
	h.queueDelay = period
	require.False(t, b.Allow(1, item(0), maxQueuedBytes/2), "its first copy is still queued")
	require.True(t, b.Allow(1, item(1), maxQueuedBytes/2))
	require.False(t, b.Allow(1, item(2), maxQueuedBytes/2), "the queue is full")
	h.advanceClock(2 * period)
	require.True(t, b.Allow(1, item(0), maxQueuedBytes/2), "only later messages are queued")
}

func TestStateTransferIsWholeOrNotStarted(t *testing.T) {
	const size = 100 * mib
	h, b := setup()
	transfer := func(slot uint64) bool {
		for chunk := uint32(0); chunk < size/StateChunk; chunk += StateChunks {
			if h.advanceClock(time.Millisecond); !b.AllowState(1, slot, chunk, size) {
				require.Zero(t, chunk)
				return false
			}
		}
		return true
	}
	slot := uint64(1)
	for ; slot < 100 && transfer(slot); slot++ {
	}
	require.Equal(t, uint64(stateReserveFactor), slot)
	h.advanceClock(periodsPerFullRefill / stateReserveFactor * period)
	require.True(t, transfer(slot))
}

func TestLargeRepliesAreLimitedAndAccountsBounded(t *testing.T) {
	h, b := setup()
	result := make([]byte, mib)
	for i := range protocols.NodeID(2 * maxAccounts) {
		k := protocols.RequestKey{Client: protocols.FirstClient + i, Timestamp: 1}
		for _, want := range []bool{true, true, true, true, false} {
			h.advanceClock(period)
			require.Equal(t, want, b.AllowReply(k, result))
		}
		require.True(t, b.AllowReply(k, result[:smallMessageAllowance]))
	}
	require.LessOrEqual(t, len(b.accounts), maxAccounts)
}

func TestReaderIsServedAgainAfterCongestion(t *testing.T) {
	for _, streamed := range []bool{false, true} {
		h, b := setup()
		allow := b.AllowReader
		if streamed {
			allow = b.AllowStream
		}
		require.True(t, allow(protocols.FirstAgent, item(0), mib))
		h.queueDelay = time.Hour
		for range 2 * floodRefusalThreshold {
			h.advanceClock(time.Microsecond)
			require.False(t, allow(protocols.FirstAgent, item(1), mib))
		}
		require.Equal(t, streamed, b.accounts[protocols.FirstAgent].refusalCount == 0)
		h.queueDelay = 0
		for i := range 3 {
			h.advanceClock(time.Microsecond)
			require.True(t, allow(protocols.FirstAgent, item(1+i), mib))
		}
	}
}
