// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// handoverLink returns a link that ends the first epoch at a position and installs the given members.
func (w *world) handoverLink(position uint64, members ...protocols.NodeID) epoch.Link {
	hasher, link := signer(0), epoch.Link{Record: *w.ledger.Founding, Applied: position, Signers: protocols.Replicas(3)}
	r := &link.Record
	r.Epoch, r.Former, r.Next, r.Members = 1, w.ledger.Founding.Digest(hasher), slices.Max(members)+1, nil
	for _, id := range members {
		r.Members = append(r.Members, epoch.Member{ID: id})
	}
	statement, err := binary.Append([]byte("edgebft/epoch/handover/v1"), binary.BigEndian, struct {
		Epoch, Applied uint64
		State, Next    protocols.Digest
	}{Applied: position, Next: r.Digest(hasher)})
	require.NoError(w.t, err)
	for _, id := range link.Signers {
		key := auth.New(ring.Keys(id), epoch.Path, nil)
		link.Signatures = append(link.Signatures, key.Sign(epoch.TagHandover, hasher.Digest(statement)))
	}
	return link
}

// signAgain signs a changed certificate with the first two members of a record.
func signAgain(p *Piece, r *epoch.Record) *Piece {
	c := &p.Certificate
	c.Epoch = r.Epoch
	for i := range c.Signatures {
		key := auth.New(ring.Keys(r.Members[i].ID), []string{"", "e1"}[r.Epoch], nil)
		c.Signatures[i] = key.Sign(smr.TagCertify, c.Digest(signer(0)))
	}
	return p
}

func TestFollowerRecoversFromRetiredKeys(t *testing.T) {
	const trueBlocks = 3 // the number of genuine blocks in the first epoch
	forge := func(blocks int) func(*world, *testNode) {
		return func(w *world, leaf *testNode) { w.publish(blocks, 5, leaf) }
	}
	for name, attack := range map[string]func(*world, *testNode){
		"a short history":              forge(1),
		"a history up to the handover": forge(trueBlocks),
		"a history beyond the ledger":  forge(50),
		"half a block": func(w *world,
			leaf *testNode,
		) {
			leaf.OfferPiece(0, pieceOf(w.certifyNextBlock(5), 0, 2))
		},
		"a distant block": func(w *world, leaf *testNode) { w.publish(50, 5); w.publish(1, 5, leaf) },
		"a block with a wrong root": func(w *world, leaf *testNode) {
			p := w.certifyNextBlock(5)
			p.Certificate.Root[0]++
			leaf.OfferPiece(0, signAgain(p, w.ledger.Founding))
		},
	} {
		for files, known := range map[string]int{"old files": 0, "current files": 1} {
			t.Run(name+"/"+files, func(t *testing.T) {
				w := newWorld(t)
				w.ledger.Reconfigurable = true
				links := []epoch.Link{w.handoverLink(trueBlocks*testBlockLength, 2, 3, 4, 5)}
				relay := w.add(Config{Retain: 1 << 30, Known: func() []epoch.Link { return links }}, "")
				leaf := w.add(Config{
					Known:   func() []epoch.Link { return links[:known] },
					Peers:   func(*epoch.Record) (_, _ protocols.Group) { return protocols.Group{relay.id}, nil },
					OnError: func(err error) { t.Errorf("the leaf stopped: %v", err) },
				}, "")
				attack(w, leaf)
				if known > 0 && leaf.stateCert.Applied > 0 {
					require.Error(t, leaf.Confirmed())
				}
				w.state = journal{}
				w.publish(trueBlocks, 8, relay)
				w.run(5 * time.Second)
				require.Error(t, leaf.Confirmed(), "current validators have certified nothing")
				for range 2 {
					relay.OfferPiece(0, signAgain(w.certifyNextBlock(8), &links[0].Record))
					w.run(10 * time.Second)
					w.requireCaughtUp(leaf)
				}
				require.NoError(t, leaf.Confirmed())
				require.Equal(t, w.state.version, leaf.Status().Head)
				require.LessOrEqual(t, leaf.Status().Discarded, uint64(1))
				require.NotContains(t, leaf.Status().Suspects, relay.id)
			})
		}
	}
}

func TestFollowerRecoversFromABlockWithOneForgedPiece(t *testing.T) {
	w := newWorld(t)
	w.ledger.Reconfigurable = true
	links := []epoch.Link{w.handoverLink(testBlockLength, 2, 3, 4, 5)}
	relay := w.add(Config{Retain: 1 << 30, Known: func() []epoch.Link { return links }}, "")
	leaf := w.add(Config{
		Peers:   func(*epoch.Record) (_, _ protocols.Group) { return protocols.Group{relay.id}, nil },
		OnError: func(err error) { t.Errorf("the leaf stopped: %v", err) },
	}, "")
	leaf.OfferPiece(0, pieceOf(w.certifyNextBlock(5), 0, 2))
	w.state = journal{}
	genuine := w.certifyNextBlock(8)
	c := &genuine.Certificate
	c.Signers = protocols.Group{2, 3} // these replicas remain members in the next epoch
	for i, id := range c.Signers {
		c.Signatures[i] = signer(id).Sign(smr.TagCertify, c.Digest(signer(0)))
	}
	relay.OfferPiece(0, genuine)
	leaf.OfferPiece(0, genuine)
	w.run(20 * time.Second)
	w.requireCaughtUp(leaf)
}

func TestFollowerWithoutPeersWaitsForLinksBeforeItStops(t *testing.T) {
	for _, retired := range []bool{false, true} {
		w, stopped := newWorld(t), false
		w.ledger.Reconfigurable = true
		n := w.add(Config{OnError: func(error) { stopped = true }}, "")
		p := w.certifyNextBlock(5)
		p.Certificate.Root[0]++
		n.OfferPiece(0, signAgain(p, w.ledger.Founding))
		w.run(tickPeriod)
		if retired {
			links := &epoch.Links{Links: []epoch.Link{w.handoverLink(testBlockLength, 2, 3, 4, 5)}}
			n.Follower.Receive(&protocols.Envelope{From: 2}, links, protocols.Verdicts{})
		}
		w.run(10 * time.Second)
		require.Equal(t, !retired, stopped)
		require.Equal(t, retired, n.Status().Discarded == 1)
	}
}

func TestStateStaysConfirmedWhileItsSignersAreMembers(t *testing.T) {
	for _, c := range []struct {
		members   protocols.Group
		confirmed bool
	}{{protocols.Group{0, 1, 4, 5}, true}, {protocols.Group{1, 2, 3, 4}, false}} {
		w := newWorld(t)
		n := w.addRelay()
		w.publish(1, 8, n)
		require.NoError(t, n.learnLinks([]epoch.Link{w.handoverLink(testBlockLength, c.members...)}))
		require.Equal(t, c.confirmed, n.Confirmed() == nil, c.members)
	}
}

func TestDivergenceStopsTheFollowerIfNoPeerKnowsALaterEpoch(t *testing.T) {
	w := newWorld(t)
	w.ledger.Reconfigurable = true
	relay, stops := w.addRelay(), 0
	leaf := w.add(Config{
		Machine: NewMachine(&journal{data: []byte("another genesis")}, smr.Certificate{}, nil),
		Peers:   func(*epoch.Record) (_, _ protocols.Group) { return protocols.Group{relay.id}, nil },
		OnError: func(error) { stops++ },
	}, "")
	w.publish(2, 8, relay)
	w.run(10 * time.Second)
	require.Equal(t, 1, stops)
	require.Zero(t, leaf.Status().Applied)
}
