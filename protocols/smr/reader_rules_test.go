// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// testReader is a Reader that starts after the first block of certifiedReplica and queries replica 0 first.
type testReader struct {
	Reader
	host      *scripted.Host
	delivered []Certificate
}

func newTestReader() *testReader {
	h, cfg := newHost(readerID)
	r := &testReader{Reader: Reader{Config: cfg, Block: 2, Every: time.Second}, host: h}
	r.Deliver = func(c *Certificate, _ []protocols.Request, _ *BlockTree) { r.delivered = append(r.delivered, *c) }
	r.Start(h.Env(""), 2)
	return r
}

// reportGap has all replicas answer with a later block than the next one.
func (r *testReader) reportGap(later Block) {
	for id := range protocols.NodeID(4) {
		r.OnBlock(id, &later)
	}
	r.host.Sends = nil
}

func TestReaderDeliversOnlyTheNextCertifiedBlock(t *testing.T) {
	source := certifiedReplica()
	for name, spoil := range map[string]func(*Block){
		"valid":                         func(*Block) {},
		"already delivered":             func(m *Block) { *m = source.blockAfter(0, 0) },
		"after a gap":                   func(m *Block) { *m = source.blockAfter(4, 0) },
		"wrong offset":                  func(m *Block) { m.From = 1 },
		"forged root":                   func(m *Block) { m.Certificate.Root[0]++ },
		"other request":                 func(m *Block) { m.Requests[0] = *request(9, 1) },
		"identifier in place of a body": func(m *Block) { m.Requests[0] = *identifierOf(&m.Requests[0]) },
	} {
		r, m := newTestReader(), source.blockAfter(2, 0)
		m.Requests = slices.Clone(m.Requests)
		spoil(&m)
		r.OnBlock(0, &m)
		require.Equal(t, name == "valid", len(r.delivered) > 0, name)
	}
}

func TestReaderDeliversTheCertificateThatItVerified(t *testing.T) {
	r, m := newTestReader(), certifiedReplica().blockAfter(2, 0)
	forged := m.Certificate
	forged.Root[0]++
	r.OnBlock(0, &Block{Certificate: m.Certificate, Requests: m.Requests[:1]})
	r.OnBlock(0, &Block{Certificate: forged, From: 1, Requests: m.Requests[1:]})
	require.Equal(t, []Certificate{m.Certificate}, r.delivered)
}

func TestEmptyPieceDoesNotExtendTheReaderTimeout(t *testing.T) {
	r, later := newTestReader(), certifiedReplica().blockAfter(4, 0)
	r.reportGap(later)
	timers := slices.Clone(r.host.Timers)
	r.OnBlock(0, &Block{Certificate: later.Certificate})
	require.Empty(t, r.host.Sends)
	require.Equal(t, timers, r.host.Timers)
	r.OnBlock(0, &later)
	require.Len(t, r.delivered, 1)
}

func TestLaggingReaderFetchesOnlyAStateThatItCanResumeFrom(t *testing.T) {
	later := certifiedReplica().blockAfter(4, 0)
	for name, m := range map[string]Certify{
		"valid":               {Applied: 32, Block: digest(1), State: digest(2)},
		"not newer":           {Applied: 2, Block: digest(1), State: digest(2)},
		"no state digest":     {Applied: 32, Block: digest(1)},
		"signed for a backup": {Applied: 32, State: digest(2)},
	} {
		r := newTestReader()
		r.Restore = func(*Certificate, protocols.Application) {}
		r.reportGap(later)
		r.OnBlock(0, &Block{Certificate: Certificate{
			Applied: m.Applied, Block: m.Block, State: m.State,
			Signers: []protocols.NodeID{0, 1}, Signatures: [][]byte{certifyBy(0, m).Signature, certifyBy(1, m).Signature},
		}})
		require.Equal(t, name == "valid", len(r.host.Sends) > 0, name)
	}
}

func TestLaggingReaderRestoresTheStateOfItsSource(t *testing.T) {
	r, source := newTestReader(), certifiedReplica()
	var root protocols.Digest
	r.Restore = func(_ *Certificate, app protocols.Application) { root = app.Root() }
	r.reportGap(source.blockAfter(4, 0))
	answer := source.handle(readerID, &FetchState{Slot: 3})
	r.OnBlock(0, answer[0].(*Block))
	r.OnState(1, answer[1].(*StateChunk))
	require.Zero(t, root, "not from the source")
	r.OnState(0, answer[1].(*StateChunk))
	require.Equal(t, source.Executor().Application().Root(), root)
	require.EqualValues(t, 2*stateCertInterval, r.After())
}

func TestReaderThatStartsFromAStateTakesNoEarlierBlock(t *testing.T) {
	h, cfg := newHost(readerID)
	source, restored := certifiedReplica(), false
	r := Reader{
		Config: cfg, Block: 2, Every: time.Second,
		Deliver: func(*Certificate, []protocols.Request, *BlockTree) { t.Error("a block was delivered") },
		Restore: func(*Certificate, protocols.Application) { restored = true },
	}
	r.StartFromState(h.Env(""))
	r.OnBlock(0, new(source.blockAfter(0, 0)))
	answer := source.handle(readerID, &FetchState{Slot: 1})
	r.OnBlock(0, answer[0].(*Block))
	r.OnState(0, answer[1].(*StateChunk))
	require.True(t, restored)
}

func TestReaderKeepsPollingAfterASearchEndsAtASilentReplica(t *testing.T) {
	r := newTestReader()
	r.OnBlock(0, &Block{Certificate: certifiedReplica().blockAfter(2, 0).Certificate})
	for range 2 * r.Config.N {
		require.Len(t, r.host.Timers, 1)
		r.host.Timers, r.host.Sends = nil, nil
		r.Timeout(protocols.Timer{ID: r.timer, Kind: timerReader})
	}
	require.NotEmpty(t, r.host.Sends)
}

func TestLaggingReaderAcceptsALargeStateOnceAWeakQuorumOffersIt(t *testing.T) {
	const large = 400 << 20 / chunkSize
	for _, offers := range [][]uint32{{large, large + 1}, {large, maxChunks, large}} {
		for _, data := range [][]byte{nil, make([]byte, chunkSize)} { // a busy notice, or the first chunk
			r, source := newTestReader(), certifiedReplica()
			r.Restore = func(*Certificate, protocols.Application) {}
			r.reportGap(source.blockAfter(4, 0))
			answer := source.handle(readerID, &FetchState{Slot: 3})
			m := *answer[1].(*StateChunk)
			for i, chunks := range offers {
				require.EqualValues(t, i, r.source, "skipped without a timeout")
				m.Chunks, m.Data = chunks, data
				r.OnBlock(r.source, answer[0].(*Block))
				r.OnState(r.source, &m)
			}
			require.EqualValues(t, len(offers)-1, r.source)
			require.Equal(t, len(data)/chunkSize, r.catchUp.transfer.download.writtenCount)
		}
	}
}

func TestLaggingReaderDecodesInTheBackground(t *testing.T) {
	r, source, restored := newTestReader(), certifiedReplica(), false
	newApplication := r.Config.NewApplication
	r.Config.NewApplication = func() protocols.Application { return viewingApp{newApplication()} }
	r.Restore = func(*Certificate, protocols.Application) { restored = true }
	r.reportGap(source.blockAfter(4, 0))
	answer := source.handle(readerID, &FetchState{Slot: 3})
	r.OnBlock(0, answer[0].(*Block))
	chunk, transfer, host := answer[1].(*StateChunk), r.catchUp.transfer, &manualState{newDiskEnv(t).NewState(), true}
	transfer.resetDownload(chunk.Slot, chunk.Digest, chunk.Chunks)
	transfer.download.state.stored = host // as for a large state
	r.OnState(0, chunk)
	require.NotNil(t, transfer.download.state.decoded)
	for range 2 * maxIdlePolls {
		r.tick()
	}
	require.False(t, restored)
	host.busy = false
	r.tick()
	require.True(t, restored)
}

func TestReaderAcceptsBlocksOnlyFromMembers(t *testing.T) {
	m := certifiedReplica().blockAfter(2, 0)
	for _, from := range []protocols.NodeID{protocols.Nobody, 3, 4} {
		r := newTestReader()
		r.OnBlock(from, &m)
		require.Equal(t, from == 3, len(r.delivered) > 0, "from %d", from)
	}
}

func TestReaderOfASingleReplicaPollsAtEveryTimeout(t *testing.T) {
	r := newTestReader()
	r.Config.N, r.Config.F, r.host.Sends = 1, 0, nil
	for range 2 * pollsPerProbe {
		r.tick()
		require.Equal(t, []*FetchBlock{{After: 2}}, takeSent[*FetchBlock](r.host))
	}
}

func TestDeliveredBlockIsNotEvidenceOfAGap(t *testing.T) {
	x := certifiedReplica()
	for _, after := range []uint64{0, 4} {
		r, m := newTestReader(), &Block{Certificate: x.blockAfter(after, 0).Certificate}
		r.OnBlock(1, m)
		r.OnBlock(2, m)
		require.Equal(t, after == 4, r.gapConfirmed())
	}
}

func TestReaderIsOutrunOnlyIfTheOfferedBlockWasPruned(t *testing.T) {
	x := certifiedReplica()
	for _, after := range []uint64{4, 6} {
		r := newTestReader()
		r.startSearch(1)
		for range r.Config.N {
			r.OnBlock(r.source, new(x.blockAfter(4, 0)))
		}
		r.OnBlock(1, new(x.blockAfter(after, 0)))
		require.Equal(t, after+2, r.After())
		require.Equal(t, after == 6, r.outrunByPruning)
	}
}

func TestLaggingReaderRepeatsItsRequestBeforeItChangesTheSource(t *testing.T) {
	r, _ := newLaggingReader()
	for range maxIdlePolls + 1 {
		r.tick()
	}
	require.Equal(t, protocols.Group{0}, r.host.Sends[maxIdlePolls-1].To)
	require.Equal(t, protocols.Group{1}, r.host.Sends[maxIdlePolls].To)
}

func TestLaggingReaderAcceptsAStateUpToTheSizeLimit(t *testing.T) {
	for extra := range uint32(2) {
		r, c := newLaggingReader()
		r.OnBlock(0, &Block{Certificate: c})
		r.OnState(0, &StateChunk{Slot: c.Applied, Digest: c.State, Chunks: initialChunkLimit + extra})
		require.EqualValues(t, extra, r.source)
		require.Equal(t, extra == 1, r.catchUp.offeredChunks != nil, "only larger offers count towards a higher limit")
	}
}
