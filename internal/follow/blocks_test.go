// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestForgedPieceIsRejectedAndItsSenderNamed(t *testing.T) {
	for name, forge := range map[string]func(p *Piece){
		"operation":     func(p *Piece) { p.Requests[0].Op[0]++ },
		"client":        func(p *Piece) { p.Requests[0].Client++ },
		"order":         func(p *Piece) { slices.Reverse(p.Requests) },
		"offset":        func(p *Piece) { p.From-- },
		"huge offset":   func(p *Piece) { p.From = math.MaxUint32 },
		"no requests":   func(p *Piece) { p.Requests = nil },
		"no proof":      func(p *Piece) { p.From, p.Proof = 0, nil },
		"padding":       func(p *Piece) { p.Requests[0].Auth = []byte{1} },
		"root":          func(p *Piece) { p.Certificate.Root[0]++ },
		"position":      func(p *Piece) { p.Certificate.Applied += testBlockLength },
		"signature":     func(p *Piece) { p.Certificate.Signatures[1][0]++ },
		"double signer": func(p *Piece) { p.Certificate.Signers[1] = 0 },
		"identifier": func(p *Piece) {
			d := p.Requests[0].Digest(signer(0))
			p.Requests[0] = protocols.Request{Ident: d[:]}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			n, block := w.addRelay(), w.certifyNextBlock(8)
			n.Offer(1, marshal(nil, pieceOf(block, 0, 2)))
			forged, err := new(Cache).decode(marshal(nil, pieceOf(block, 2, 2)))
			require.NoError(t, err)
			forge(forged)
			n.Offer(7, marshal(nil, forged))
			require.Zero(t, n.cfg.Machine.Application().Version())
			require.Len(t, n.host.Events, 1)
			require.Equal(t, protocols.EventSuspect, n.host.Events[0].Kind)
			require.EqualValues(t, 7, n.host.Events[0].Peer)

			n.Offer(1, marshal(nil, pieceOf(block, 2, 2)))
			w.requireCaughtUp(n)
		})
	}
}

func TestPiecesMayOverlapAndComeInAnyOrder(t *testing.T) {
	for seed := range uint64(20) {
		w, r := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		relay := w.addRelay()
		var pieces []*Piece
		for range 5 {
			block := w.certifyNextBlock(r.IntN(targetPieceBytes))
			for from := range testBlockLength {
				pieces = append(pieces, pieceOf(block, from, 1+r.IntN(testBlockLength-from)))
			}
		}
		for _, i := range r.Perm(len(pieces)) {
			relay.Offer(0, marshal(nil, pieces[i]))
		}
		w.requireCaughtUp(relay)
		require.Zero(t, relay.nextBlock.waitingBytes)
		require.Less(t, relay.store.bytes, len(w.state.data)+len(pieces)*400, "no overlap is retained")

		leaf := w.addLeaf(relay)
		w.run(time.Second)
		w.requireCaughtUp(leaf)
		require.Zero(t, leaf.Status().Transfers)
	}
}

func TestLargestOperationsPassAndWaitingPiecesAreBounded(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	leaf := w.addLeaf(relay)
	w.publish(1, 1, relay)
	w.publish(4, protocols.MaxOperation, relay, leaf)
	require.Len(t, leaf.nextBlock.waitingPieces, 3)
	w.run(time.Second)
	w.requireCaughtUp(leaf)
}

func TestDivergenceStopsTheFollower(t *testing.T) {
	w := newWorld(t)
	var errs []error
	n := w.add(Config{
		Machine: NewMachine(&journal{data: []byte("another genesis")}, smr.Certificate{}, nil),
		OnError: func(err error) { errs = append(errs, err) },
	}, "")
	w.publish(2, 8, n, n)
	require.Len(t, errs, 1)
	require.ErrorContains(t, errs[0], "but the certified root is")
	require.Zero(t, n.Status().Applied)
	require.Empty(t, n.Status().Suspects)
	require.IsType(t, new(Refused), n.ask(1, new(Pull)))
}

func TestDivergenceNamesAnUnsupportedClusterVersion(t *testing.T) {
	w := newWorld(t)
	w.ledger.Founding.Version = 1000
	var failure error
	n := w.add(Config{OnError: func(err error) { failure = err }}, "")
	w.state.data = []byte("later rules")
	w.publish(1, 8, n)
	require.ErrorContains(t, failure, "the cluster has version 1000")
}

func TestDuplicatePieceDoesNotForceReencoding(t *testing.T) {
	w := newWorld(t)
	n, piece := w.addRelay(), marshal(nil, pieceOf(w.certifyNextBlock(8), 0, 2))
	n.Offer(1, piece)
	n.Offer(2, piece)
	require.Len(t, n.nextBlock.pieces, 1)
	require.False(t, n.nextBlock.needsEncoding)
}
