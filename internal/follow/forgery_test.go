// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"encoding/binary"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestMerkleNodeIsNotARequest(t *testing.T) {
	w, h := newWorld(t), signer(0)
	n, block := w.addRelay(), w.certifyNextBlock(8)
	leaves := smr.RequestDigests(h, block.Requests)
	left, right := smr.NewBlockTree(h, leaves[:2]).Root(), smr.NewBlockTree(h, leaves[2:]).Root()
	node := slices.Concat([]byte("edgebft/block/v2"), left[:], right[:])
	forged := protocols.Request{
		Client: protocols.NodeID(binary.BigEndian.Uint32(node)), Timestamp: binary.BigEndian.Uint64(node[4:]), Op: node[12:],
	}
	require.Equal(t, block.Certificate.Block, forged.Digest(h))

	n.OfferPiece(1, pieceOf(block, 0, testBlockLength-1))
	n.OfferPiece(1, &Piece{Certificate: block.Certificate, Requests: []protocols.Request{forged}})
	require.False(t, n.stopped, "the forged request was executed")
	require.Equal(t, []protocols.NodeID{1}, n.Status().Suspects)
	n.OfferPiece(0, block)
	w.requireCaughtUp(n)
}

// panickingApp is an application that panics on a snapshot instead of rejecting it.
type panickingApp struct{ journal }

func (*panickingApp) Restore(io.Reader) error { panic("index out of range") }

func TestForgedStateCannotPanicAFollower(t *testing.T) {
	w := newWorld(t)
	w.ledger.Config(nil).NewApplication = func() protocols.Application { return new(panickingApp) }
	relay := w.add(Config{}, "forge-state")
	w.publish(2, 8, relay)
	leaf := w.addLeaf(relay)
	require.NotPanics(t, func() { w.run(tickPeriod) })
	require.Zero(t, leaf.Status().Applied)
	require.Equal(t, []protocols.NodeID{relay.id}, leaf.Status().Suspects)
}

// A piece must be copied out of its message. Otherwise a small piece would keep a large message in memory, while only
// its own size counts towards the bounds.
func TestOfferedPieceDoesNotRetainItsMessage(t *testing.T) {
	w := newWorld(t)
	n, piece := w.addRelay(), marshal(nil, w.certifyNextBlock(8))
	n.Offer(0, piece)
	require.Equal(t, piece, n.store.pieces[0].encoded)
	require.NotSame(t, &piece[0], &n.store.pieces[0].encoded[0])
}
