// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// slowLinkEnv is the Env of a replica that fetches a state over a slow link.
type slowLinkEnv struct {
	clockEnv
	chunks           int
	chunkTime, delay time.Duration  // transmission time of one chunk, and one-way delay
	silentUntil      protocols.Time // no source responds before this time
	busyUntil        protocols.Time // when the link finishes its queued chunks
	inFlight         []chunkArrival // ordered by arrival time
	chunksSent       int            // number of chunks sent
	isLost           func(sent int) bool
	timerExpiry      protocols.Time // expiry of the timer; 0 if it is not set
}

type chunkArrival struct {
	at    protocols.Time
	from  protocols.NodeID
	chunk *StateChunk
}

func (e *slowLinkEnv) Rand() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

func (e *slowLinkEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if e.now < e.silentUntil {
		return
	}
	first, data := int(m.(*FetchState).Chunk), make([]byte, chunkSize)
	for c := first; c < min(first+chunksPerFetch, e.chunks); c++ {
		e.busyUntil = max(e.busyUntil, e.now.Add(2*e.delay)).Add(e.chunkTime)
		if e.chunksSent++; e.isLost == nil || !e.isLost(e.chunksSent) {
			e.inFlight = append(e.inFlight, chunkArrival{e.busyUntil, to, &StateChunk{Slot: 5, Chunk: uint32(c), Chunks: uint32(e.chunks), Data: data}})
		}
	}
}

func (e *slowLinkEnv) CancelTimer(protocols.TimerID) { e.timerExpiry = 0 }

func (e *slowLinkEnv) SetTimer(d time.Duration, _ uint32, _ uint64) protocols.TimerID {
	e.timerExpiry = e.now.Add(d)
	return 1
}

// fetch runs a transfer and reports whether it completes before end.
func (e *slowLinkEnv) fetch(end time.Duration) bool {
	x := &Transfer{env: e, timeout: time.Second, minUsefulSlot: func() uint64 { return 1 }}
	x.Fetch(5, protocols.Digest{}, []int{1, 2, 3})
	for e.now < protocols.Time(end) {
		if len(e.inFlight) > 0 && (e.timerExpiry == 0 || e.inFlight[0].at <= e.timerExpiry) {
			a := e.inFlight[0]
			e.inFlight = e.inFlight[1:]
			e.now = max(e.now, a.at)
			if _, _, s := x.OnState(a.from, a.chunk); s != nil {
				return true
			}
			continue
		}
		e.now, e.timerExpiry = e.timerExpiry, 0
		x.OnTimeout()
	}
	return false
}

// A transfer completes on slow links: the period grows until one response fits, and does not shrink when a source
// responds. A lost chunk is requested again before the source releases its snapshot.
func TestTransferCompletesOnSlowLinks(t *testing.T) {
	const chunks = 60
	for _, c := range []struct {
		silent, chunkTime time.Duration // initial silence of all sources, and transmission time of one chunk
		losses            bool
		deadline          time.Duration
	}{
		{0, 250 * time.Millisecond, false, 5 * time.Minute},
		{0, 250 * time.Millisecond, true, 5 * time.Minute},
		{100 * time.Second, 250 * time.Millisecond, false, 3 * time.Minute},
		{100 * time.Second, 250 * time.Millisecond, true, 3 * time.Minute},
		{100 * time.Second, time.Second, false, 5 * time.Minute},
		{100 * time.Second, 10 * time.Millisecond, true, 3 * time.Minute},
	} {
		e := &slowLinkEnv{chunks: chunks, chunkTime: c.chunkTime, delay: 5 * time.Millisecond, silentUntil: protocols.Time(c.silent)}
		if c.losses {
			e.isLost = func(sent int) bool { return sent%20 == 7 }
		}
		require.True(t, e.fetch(c.deadline), "%+v: %d chunks were sent, and it is not complete", c, e.chunksSent)
	}
}
