// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// clockEnv is an Env that implements only a manually advanced clock.
type clockEnv struct {
	protocols.Env
	now protocols.Time
}

func (e *clockEnv) Now() protocols.Time { return e.now }

// timerEnv is a clockEnv that records the duration of the last timer.
type timerEnv struct {
	clockEnv
	lastTimerDuration time.Duration
}

func (e *timerEnv) Send(protocols.NodeID, protocols.WireMessage) {}
func (e *timerEnv) CancelTimer(protocols.TimerID)                {}
func (e *timerEnv) SetTimer(d time.Duration, _ uint32, _ uint64) protocols.TimerID {
	e.lastTimerDuration = d
	return 1
}

// Once a source responds after a long backoff, lost chunks are requested again promptly, before the source releases its
// snapshot.
func TestTransferRetransmitsSoonerOnceSourceResponds(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{100 * time.Millisecond: time.Second, 3 * time.Second: 6 * time.Second, 40 * time.Second: (maxBackoffFactor - 40) * time.Second} {
		env := new(timerEnv)
		x := &Transfer{
			env: env, timeout: time.Second, minUsefulSlot: func() uint64 { return 1 },
			period:  transferPeriod{length: maxBackoffFactor * time.Second},
			sources: transferSources{ids: []int{1}, chunkLimit: initialChunkLimit},
			target:  transferTarget{acceptedCheckpoints: []checkpointID{{slot: 5}}},
		}
		x.restart()
		require.Equal(t, maxBackoffFactor*time.Second, env.lastTimerDuration)
		env.now = env.now.Add(took)
		x.OnState(1, &StateChunk{Slot: 5, Chunks: 3, Data: make([]byte, chunkSize)})
		require.Equal(t, 2, x.download.missingCount)
		require.Equal(t, want, env.lastTimerDuration)
	}
}

// With keepPrevious, a snapshot that is being fetched outlives newer ones until the requests stop. Otherwise it is
// replaced at once.
func TestStatesBeingFetchedAreKept(t *testing.T) {
	for _, keep := range []bool{false, true} {
		env := &clockEnv{}
		x := &Replica{notary: notary{env: env, transfer: Transfer{env: env, servedSnapshots: servedSnapshots{keepPrevious: keep}, timeout: time.Second}}}
		serve := func(slot uint64) {
			x.transfer.setServedSnapshot(slot, digest(byte(slot)), newMemoryState([]byte{byte(slot)}))
		}
		ask := func(from, want uint64) {
			c := x.oldestCheckpointFrom(from)
			require.Equal(t, want, c.slot)
			require.Equal(t, digest(byte(want)), c.digest)
			require.Equal(t, []byte{byte(want)}, c.snapshot.bytes())
			x.transfer.servedSnapshots.lastFetchSlot, x.transfer.servedSnapshots.lastFetchAt = c.slot, env.now
		}
		serve(10)
		serve(20)
		ask(5, 20) // slot 10 was never requested, so it was released
		for slot := uint64(30); slot < 100; slot += 10 {
			env.now = env.now.Add(time.Second)
			serve(slot)
			if keep {
				ask(5, 20)
				require.Equal(t, slot, x.oldestCheckpointFrom(21).slot, "the newest state is also served")
			} else {
				ask(5, slot)
			}
		}
		env.now = env.now.Add((timeoutsToKeepSnapshot + 1) * time.Second)
		serve(100)
		ask(5, 100)
	}
}
