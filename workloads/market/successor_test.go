// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// A ledger restored under a new chain id rejects transactions signed for its predecessor, but honours earlier
// agreements.
func TestSuccessor(t *testing.T) { underAllRules(t, testSuccessor) }

func testSuccessor(t testing.TB) {
	world := []func(*Genesis){withDevice("d1"), withDevice("d2")}
	old := newKit(t, world...)
	a := &auctionFixture{kit: old}
	topic := fill32(9)
	old.mustSend("alice", &TopicPut{Device: old.deviceID("d1"), Topic: topic, Kind: Live, UnitPrice: 5, UnitMS: 5})
	feed := old.resultID()
	old.mustSend("alice", &ChannelOpen{Payee: accountNamed("bob"), Deposit: 600, SettleMS: 100})
	channel := old.resultID()
	old.mustSend("bob", &AuctionOpen{Device: old.deviceID("d2"), Kind: FirstPrice, Mode: Full, Reserve: 1000, Term: 1, CommitUntil: 100, RevealUntil: 200})
	a.id = old.resultID()
	a.commit(OK, "carol", 2000, 2000)
	var backup bytes.Buffer
	require.NoError(t, old.s.Snapshot(&backup))
	root := old.s.Root()
	require.Equal(t, OK, old.do("dave", &Transfer{To: accountNamed("bob"), Amount: 7}))
	lost := old.lastTx

	snapshot := backup.Bytes()
	for _, successors := range [][]uint32{{8}, {9, 10}} { // the second ledger was restored once more
		k := newKit(t, append(world, func(g *Genesis) { g.Successors = successors })...)
		require.NoError(t, k.s.Restore(bytes.NewReader(snapshot)))
		require.Equal(t, root, k.s.Root())
		require.Equal(t, successors[len(successors)-1], k.s.Chain())
		require.Equal(t, ErrChain, k.apply(lost), "a transaction of the old ledger must not be replayable")
		k.mustSend("dave", &Transfer{To: accountNamed("bob"), Amount: 7})

		k.mustSend("alice", &TopicPut{Device: k.deviceID("d1"), Topic: topic, Kind: Live, UnitPrice: 6, UnitMS: 5})
		require.Equal(t, TopicID(k.s.Chain(), k.deviceID("d1"), topic), k.resultID())
		_, sold := k.s.Topic(feed)
		require.True(t, sold, "existing access must remain")
		promise := SignPromise(k.scheme, seedOf("alice"), kitChain, channel, 250)
		k.mustSend("bob", promise.Claim())
		k.mustSend("alice", &ChannelOpen{Payee: accountNamed("bob"), Deposit: 600, SettleMS: 100})
		require.NotEqual(t, ChannelID(kitChain, accountNamed("alice"), accountNamed("bob"), k.account("alice").Nonce), k.resultID(), "promises for channels of the old ledger must not be valid for the new channel")
		k.advanceTo(100)
		k.mustSend("carol", &BidReveal{a.id, 2000, fill32(3)})
		chain := k.s.OwnerChain(k.deviceID("d1"))
		_, owner, err := chain.Verify()
		require.NoError(t, err)
		require.Equal(t, accountNamed("alice"), owner)

		var later bytes.Buffer
		require.NoError(t, k.s.Snapshot(&later))
		again := newKit(t, append(world, func(g *Genesis) { g.Successors = append(successors[:len(successors):len(successors)], 77) })...)
		require.NoError(t, again.s.Restore(bytes.NewReader(later.Bytes())))
		other := newKit(t, world...)
		require.ErrorContains(t, other.s.Restore(bytes.NewReader(later.Bytes())), "snapshot is of genesis")
	}
	for _, bad := range [][]uint32{{kitChain}, {0}, {8, 8}} {
		_, err := New(kitGenesis(modelledScheme, func(g *Genesis) { g.Successors = bad }))
		require.ErrorContains(t, err, "needs a new chain id")
	}
}
