// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// stopped is an Env that has a clock only.
type stopped struct {
	protocols.Env
	now protocols.Time
}

func (e *stopped) Now() protocols.Time { return e.now }

// patient is one that notes the last timer.
type patient struct {
	stopped
	timer time.Duration
}

func (e *patient) Send(protocols.NodeID, protocols.WireMessage) {}
func (e *patient) CancelTimer(protocols.TimerID)                {}
func (e *patient) SetTimer(d time.Duration, _ uint32, _ uint64) protocols.TimerID {
	e.timer = d
	return 1
}

// Whoever was silent for long and answers at last is asked again soon when a chunk is lost: it does not keep the state for ever.
func TestPatienceEndsWithTheFirstAnswer(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{100 * time.Millisecond: time.Second, 3 * time.Second: 6 * time.Second, 40 * time.Second: (maxWait - 40) * time.Second} {
		env := new(patient)
		x := &Transfer{env: env, timeout: time.Second, wait: maxWait * time.Second, limit: leastLimit, holders: []int{1}, aims: []aim{{slot: 5}}, least: func() uint64 { return 1 }}
		x.restart()
		require.Equal(t, maxWait*time.Second, env.timer)
		env.now = env.now.Add(took)
		x.OnState(1, &StateChunk{Slot: 5, Chunks: 3, Data: make([]byte, chunkSize)})
		require.Equal(t, 2, x.missing)
		require.Equal(t, want, env.timer)
	}
}

// A state that somebody fetches stays there although newer ones come, until nobody has
// asked for it for a while; without keep it makes room at once.
func TestStatesBeingFetchedAreKept(t *testing.T) {
	for _, keep := range []bool{false, true} {
		env := &stopped{}
		x := &Replica{notary: notary{env: env, transfer: Transfer{env: env, keep: keep, timeout: time.Second}}}
		serve := func(slot uint64) { x.transfer.serve(slot, digest(byte(slot)), inMemory([]byte{byte(slot)})) }
		ask := func(from, want uint64) {
			c := x.stateFrom(from)
			require.Equal(t, want, c.slot)
			require.Equal(t, digest(byte(want)), c.digest)
			require.Equal(t, []byte{byte(want)}, c.snapshot.bytes())
			x.transfer.asked, x.transfer.askedAt = c.slot, env.now
		}
		serve(10)
		serve(20)
		ask(5, 20) // nobody had asked for 10
		for slot := uint64(30); slot < 100; slot += 10 {
			env.now = env.now.Add(time.Second)
			serve(slot)
			if keep {
				ask(5, 20)
				require.Equal(t, slot, x.stateFrom(21).slot, "who needs a newer one gets that")
			} else {
				ask(5, slot)
			}
		}
		env.now = env.now.Add((keepFor + 1) * time.Second)
		serve(100)
		ask(5, 100)
	}
}
