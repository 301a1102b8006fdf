// SPDX-License-Identifier: Apache-2.0

package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// indexPlayer is a Player whose operations hold the index of their arrival.
type indexPlayer struct {
	script
	currentArrival int
}

func (c *indexPlayer) Play(arrival int) { c.currentArrival = arrival }

func (c *indexPlayer) Next(int, protocols.Time) (uint8, []byte, bool) {
	return 0, []byte{byte(c.currentArrival), 0, 0, 0, 0, 0, 0, 1}, true
}

func (c *indexPlayer) Forget(int) {}

func mustNewReplay(t require.TestingT, c ReplayConfig) *Replay {
	c.Generator = func(protocols.LoadEnv, int) Generator { return new(indexPlayer) }
	l, err := NewReplay(c)
	require.NoError(t, err)
	return l
}

func TestReplayFollowsTheTrace(t *testing.T) {
	l := mustNewReplay(t, ReplayConfig{
		Config:   Config{Unsent: 9, Timeout: 100 * ms, Until: 900 * ms},
		Arrivals: []Arrival{{0, 1}, {5 * ms, 1}, {5 * ms, 0}, {6 * ms, 1}, {300 * ms, 0}, {900 * ms, 0}},
	})
	w := run(t, l, 2, time.Second, fixedDelay(60*ms))
	var got []invocation
	for _, x := range w.invoked {
		got = append(got, invocation{x.at - 1000, x.client, x.op[:1]})
	}
	at := func(d time.Duration) protocols.Time { return protocols.Time(d) }
	require.Equal(t, []invocation{{0, 1, "\x00"}, {at(5 * ms), 0, "\x02"}, {at(60 * ms), 1, "\x01"}, {at(300 * ms), 0, "\x04"}}, got)
	require.Equal(t, [4]int{2, 1, 2, 0}, countOutcomes(w), "the second reply is late, the third request expires in the queue, and nothing is sent after the end")
	require.Equal(t, 100*ms, w.samples[2].Finished.Sub(w.samples[2].Intended))
}

func TestEveryRequestOfATraceIsAccountedFor(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clients := rapid.IntRange(1, 4).Draw(t, "clients")
		at, arrivals := time.Duration(0), []Arrival{}
		for range rapid.IntRange(1, 60).Draw(t, "arrivals") {
			at += time.Duration(rapid.IntRange(0, 30).Draw(t, "gap")) * ms
			arrivals = append(arrivals, Arrival{at, rapid.IntRange(0, clients-1).Draw(t, "client")})
		}
		l := mustNewReplay(t, ReplayConfig{
			Config:   Config{Unsent: 9, Timeout: time.Duration(rapid.IntRange(0, 80).Draw(t, "timeout")) * ms},
			Arrivals: arrivals, Queue: rapid.IntRange(1, 9).Draw(t, "queue"),
		})
		seed := rapid.Uint64().Draw(t, "seed")
		w := run(t, l, clients, 2*time.Second, func(_ int, id uint64) time.Duration {
			return time.Duration((id+seed)*0x9e3779b97f4a7c15>>57)*ms - 3*ms // some never answer
		})
		s := l.Stats()
		late := 0
		for i := range l.users {
			if l.users[i].timedOut {
				late++
			}
		}
		require.Equal(t, len(arrivals), len(w.samples)+s.Open+s.Waiting-late)
		l.Close(w.now)
		require.Len(t, w.samples, len(arrivals))
		require.Zero(t, l.Stats().Waiting)
	})
}
