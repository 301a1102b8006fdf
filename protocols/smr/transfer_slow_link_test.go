// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// thinLink is the Env of a replica that fetches a state through a link which takes a while for each chunk.
type thinLink struct {
	stopped
	chunks   int
	per, far time.Duration  // a chunk takes per on the link; a message is under way for far
	silent   protocols.Time // nobody answers before
	busy     protocols.Time // the link, until then
	coming   []arrival      // ascending
	sent     int            // chunks
	lost     func(sent int) bool
	timer    protocols.Time // 0 is none
}

type arrival struct {
	at   protocols.Time
	from protocols.NodeID
	m    *StateChunk
}

func (e *thinLink) Rand() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

func (e *thinLink) Send(to protocols.NodeID, m protocols.WireMessage) {
	if e.now < e.silent {
		return
	}
	first, data := int(m.(*FetchState).Chunk), make([]byte, chunkSize)
	for c := first; c < min(first+chunksPerFetch, e.chunks); c++ {
		e.busy = max(e.busy, e.now.Add(2*e.far)).Add(e.per)
		if e.sent++; e.lost == nil || !e.lost(e.sent) {
			e.coming = append(e.coming, arrival{e.busy, to, &StateChunk{Slot: 5, Chunk: uint32(c), Chunks: uint32(e.chunks), Data: data}})
		}
	}
}

func (e *thinLink) CancelTimer(protocols.TimerID) { e.timer = 0 }

func (e *thinLink) SetTimer(d time.Duration, _ uint32, _ uint64) protocols.TimerID {
	e.timer = e.now.Add(d)
	return 1
}

// fetch reports whether the state was complete before the end.
func (e *thinLink) fetch(end time.Duration) bool {
	x := &Transfer{env: e, timeout: time.Second, least: func() uint64 { return 1 }}
	x.Fetch(5, protocols.Digest{}, []int{1, 2, 3})
	for e.now < protocols.Time(end) {
		if len(e.coming) > 0 && (e.timer == 0 || e.coming[0].at <= e.timer) {
			a := e.coming[0]
			e.coming = e.coming[1:]
			e.now = max(e.now, a.at)
			if _, _, s := x.OnState(a.from, a.m); s != nil {
				return true
			}
			continue
		}
		e.now, e.timer = e.timer, 0
		x.OnTimeout()
	}
	return false
}

// A state comes through however thin the link is: periods grow until one is long enough for what is asked for at a time, and
// stay so long when somebody answers. A lost chunk is asked for again before the holder forgets the state.
func TestThinLinks(t *testing.T) {
	const chunks = 60
	for _, c := range []struct {
		silent, per time.Duration // nobody answers at first; what a chunk takes
		losses      bool
		most        time.Duration
	}{
		{0, 250 * time.Millisecond, false, 5 * time.Minute},
		{0, 250 * time.Millisecond, true, 5 * time.Minute},
		{100 * time.Second, 250 * time.Millisecond, false, 3 * time.Minute},
		{100 * time.Second, 250 * time.Millisecond, true, 3 * time.Minute},
		{100 * time.Second, time.Second, false, 5 * time.Minute},
		{100 * time.Second, 10 * time.Millisecond, true, 3 * time.Minute},
	} {
		e := &thinLink{chunks: chunks, per: c.per, far: 5 * time.Millisecond, silent: protocols.Time(c.silent)}
		if c.losses {
			e.lost = func(sent int) bool { return sent%20 == 7 }
		}
		require.True(t, e.fetch(c.most), "%+v: %d chunks were sent, and it is not complete", c, e.sent)
	}
}
