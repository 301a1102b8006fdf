// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"bytes"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Sizes of a state on its way: chunks of so many bytes, so many for each question, so many at most.
const (
	chunkBytes  = 64 << 10
	chunksAsked = 16
	maxChunks   = 1 << 14
)

// snapshotTicks is how long a node gives out the same snapshot, so that others can fetch all of it.
const snapshotTicks = 60

// transfer is a state that an edge node fetches, because nobody has the next block any more, and
// the one that it gives to others.
type transfer struct {
	from   protocols.NodeID
	on     bool
	silent int // ticks
	at     smr.Certificate
	got    []byte
	chunks uint32 // got

	own     []byte
	ownAt   smr.Certificate
	ownTick uint64
}

func (t *transfer) active() bool { return t.on }

func (t *transfer) begin(e *Edge, from protocols.NodeID) {
	if t.on {
		return
	}
	t.on, t.from = true, from
	t.again(e)
}

// again asks for the first chunk, or goes on.
func (t *transfer) again(e *Edge) {
	e.env.Send(t.from, &FetchState{After: e.state.at.Applied, Chunk: t.chunks})
}

// tick gives up a node that is silent.
func (t *transfer) tick(e *Edge) {
	if t.silent++; t.silent > quiet {
		t.end(e)
		return
	}
	t.again(e)
}

func (t *transfer) end(e *Edge) {
	t.on, t.silent, t.chunks, t.got = false, 0, 0, nil
	e.gone = 0
}

// onFetchState handles FETCH-STATE.
func (e *Edge) onFetchState(from protocols.NodeID, m *FetchState) {
	t := &e.fetch
	if e.state.at.Applied <= m.After || !e.store.may(from) {
		return
	}
	if t.own == nil || t.ownAt.Applied <= m.After || m.Chunk == 0 && e.tick > t.ownTick+snapshotTicks {
		var w bytes.Buffer
		if err := e.state.app.Snapshot(&w); err != nil {
			e.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: err.Error()})
			return
		}
		e.env.Auth().Charge(protocols.OpSnapshot, w.Len())
		t.own, t.ownAt, t.ownTick = w.Bytes(), e.state.at, e.tick
	}
	all := uint32(len(t.own)/chunkBytes + 1)
	for i := m.Chunk; i < min(all, m.Chunk+chunksAsked) && i >= m.Chunk; i++ {
		data := t.own[int(i)*chunkBytes:]
		e.env.Send(from, &State{Certificate: t.ownAt, Chunk: i, Chunks: all, Data: data[:min(len(data), chunkBytes)]})
	}
}

// onState handles STATE. Chunks come in their order.
func (e *Edge) onState(from protocols.NodeID, m *State) {
	t := &e.fetch
	if !t.on || from != t.from || m.Chunks > maxChunks || m.Chunk >= m.Chunks {
		return
	}
	if m.Chunk == 0 && (t.chunks == 0 || m.Certificate.Applied != t.at.Applied) {
		if err := e.judge.certificate(e.env.Auth(), &m.Certificate); err != nil {
			e.refuse(from, err)
			t.end(e)
			return
		}
		t.at, t.got, t.chunks = m.Certificate, nil, 0
	}
	if m.Chunk != t.chunks {
		return
	}
	if m.Certificate.Applied != t.at.Applied { // it has a newer one by now
		t.chunks = 0
		t.again(e)
		return
	}
	t.got = append(t.got, m.Data...)
	t.silent = 0
	if t.chunks++; t.chunks < m.Chunks {
		if t.chunks%chunksAsked == 0 {
			t.again(e)
		}
		return
	}
	at, got := t.at, t.got
	t.end(e)
	if at.Applied <= e.state.at.Applied {
		return
	}
	if err := e.state.restore(e.cfg.NewApplication(), &at, got); err != nil {
		e.suspect(from, err)
		return
	}
	e.reached(&block{Certificate: at})
	e.advance()
}
