// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// readerTimerNode passes the timers of a host to a reader.
type readerTimerNode struct {
	protocols.Node
	reader *Reader
}

func (n readerTimerNode) Timeout(t protocols.Timer) { n.reader.Timeout(t) }

func (r *testReader) tick() { r.host.Advance(readerTimerNode{reader: &r.Reader}, r.Every) }

// newLaggingReader returns a reader that has asked replica 0 for a state, and the certificate of such a state.
func newLaggingReader() (*testReader, Certificate) {
	r, source := newTestReader(), certifiedReplica()
	r.Restore = func(*Certificate, protocols.Application) {}
	r.reportGap(source.blockAfter(4, 0))
	return r, source.handle(readerID, &FetchState{Slot: 3})[0].(*Block).Certificate
}

func TestOnlyACompleteNextBlockChangesTheSourceOfAReader(t *testing.T) {
	source := certifiedReplica()
	for name, spoil := range map[string]func(*Block){
		"valid":             func(*Block) {},
		"already delivered": func(m *Block) { *m = source.blockAfter(0, 0) },
		"after a gap":       func(m *Block) { *m = source.blockAfter(4, 0) },
		"wrong offset":      func(m *Block) { m.From = 1 },
		"first piece":       func(m *Block) { m.Requests = m.Requests[:1] },
		"no requests":       func(m *Block) { m.Requests = nil },
		"forged root":       func(m *Block) { m.Certificate.Root[0]++ },
		"forged request":    func(m *Block) { m.Requests[0] = *request(9, 1) },
	} {
		r, m := newTestReader(), source.blockAfter(2, 0)
		m.Requests, r.host.Sends = slices.Clone(m.Requests), nil
		spoil(&m)
		r.OnBlock(2, &m)
		require.Equal(t, name == "valid", len(r.delivered) > 0, name)
		require.Equal(t, name == "valid", r.source != 0, name)
		require.Equal(t, name == "forged root" || name == "forged request", hasEmitted(r.host, protocols.EventSuspect), name)
		require.Empty(t, r.host.Sends, name)
	}
}

func TestLaggingReaderIgnoresBlocksOfOtherReplicas(t *testing.T) {
	for _, after := range []uint64{0, 2} {
		r, c := newLaggingReader()
		r.deliveredBlock = true // see TestOnlyTheFirstBlockCancelsACatchUp
		m := certifiedReplica().blockAfter(after, 0)
		r.OnBlock(2, &m)
		r.OnBlock(2, &Block{Certificate: c})
		require.Empty(t, r.host.Sends)
		r.OnBlock(0, &Block{Certificate: c})
		require.Len(t, scripted.Sent[*FetchState](r.host), 1)
	}
}

func TestReaderLeavesASourceThatAbandonsABlock(t *testing.T) {
	r, source := newTestReader(), certifiedReplica()
	first, other := source.blockAfter(2, 0), source.blockAfter(4, 1)
	first.Requests = first.Requests[:1]
	r.OnBlock(0, &first)
	r.OnBlock(0, &other)
	require.EqualValues(t, 1, r.source)
}

func TestReaderSkipsSourceThatWithholdsOfferedBlock(t *testing.T) {
	source := certifiedReplica()
	bait, later := source.blockAfter(4, 0), source.blockAfter(6, 0)
	bait.Requests = later.Requests
	for _, silent := range []bool{false, true} {
		r := newTestReader()
		for range 10 { // two rounds of offers, each followed by a fetch
			switch {
			case r.source != 0:
				r.OnBlock(r.source, &later)
			case silent && r.search.skippingGap:
				r.tick()
			default:
				r.OnBlock(0, &bait)
			}
		}
		require.Equal(t, []Certificate{later.Certificate}, r.delivered, "silent: %v", silent)
	}
}

func TestLaggingReaderLeavesASourceThatMakesNoProgress(t *testing.T) {
	data := make([]byte, chunkSize)
	for name, send := range map[string]func(r *testReader, m StateChunk, tick uint32){
		"silence":                 func(*testReader, StateChunk, uint32) {},
		"junk":                    func(r *testReader, _ StateChunk, _ uint32) { r.OnState(0, &StateChunk{}) },
		"junk of another replica": func(r *testReader, m StateChunk, _ uint32) { r.OnState(2, &m) },
		"duplicates":              func(r *testReader, m StateChunk, _ uint32) { r.OnState(0, &m) },
		"trickle":                 func(r *testReader, m StateChunk, tick uint32) { m.Chunk = tick / maxIdlePolls; r.OnState(0, &m) },
	} {
		r, c := newLaggingReader()
		r.OnBlock(0, &Block{Certificate: c})
		for tick := uint32(0); r.source == 0; tick++ {
			require.Less(t, int(tick), 2*initialSlowPeriods*maxIdlePolls, name)
			send(r, StateChunk{Slot: c.Applied, Digest: c.State, Chunks: initialChunkLimit, Data: data}, tick)
			r.tick()
		}
	}
}

func TestLaggingReaderEventuallyAcceptsALargeState(t *testing.T) {
	r, c := newLaggingReader()
	m := &StateChunk{Slot: c.Applied, Digest: c.State, Chunks: 8 * initialChunkLimit, Data: make([]byte, chunkSize)}
	for range 20 * maxIdlePolls {
		for _, asked := range takeSent[*FetchState](r.host) {
			if asked.Chunk > 0 {
				return
			}
			r.OnBlock(r.source, &Block{Certificate: c})
			r.OnState(r.source, m)
		}
		r.tick()
	}
	t.Fatal("the reader never asked for the second chunk")
}

func TestClientCannotBecomeTheSourceOfAReader(t *testing.T) {
	r, m := newTestReader(), certifiedReplica().blockAfter(2, 0)
	r.OnBlock(clientID, &m)
	require.Zero(t, r.source)
}
