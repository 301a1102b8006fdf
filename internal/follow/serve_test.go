// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func requireRefusal(t *testing.T, m protocols.WireMessage, reason string) {
	t.Helper()
	require.IsType(t, new(Refused), m)
	require.Contains(t, string(m.(*Refused).Reason), reason)
}

func TestServerLimitsPeers(t *testing.T) {
	w := newWorld(t)
	relay := w.addRelay()
	n := w.addLeaf(relay)
	n.cfg.MaxPeers = 2
	require.IsType(t, new(Blocks), n.ask(1, new(Pull)))
	require.IsType(t, new(Blocks), n.ask(2, new(Pull)))
	requireRefusal(t, n.ask(3, new(Pull)), "the limit of 2 peers is reached")
	require.IsType(t, new(Head), n.ask(3, new(Peek)))
	require.IsType(t, new(Blocks), n.ask(relay.id, new(Pull)), "its own peers are exempt")
	requireRefusal(t, n.ask(4, new(Peek)), "the limit of 2 peers is reached")
	w.run(subscriptionIdleTimeout + tickPeriod)
	require.IsType(t, new(Blocks), n.ask(3, new(Pull)))
	require.Equal(t, 1, n.Status().Peers)
}

func TestServerLimitsBytesPerPeer(t *testing.T) {
	for _, request := range []protocols.WireMessage{&Pull{Limit: math.MaxUint32}, &GetState{Limit: math.MaxUint32}} {
		w := newWorld(t)
		relay, served := w.addRelay(), 0
		w.publish(10, 10_000, relay)
		for range 100 {
			served += relay.ask(1, request).Msgsize()
		}
		require.InDelta(t, peerBytesPerTick, served, maxReplyBytes)
		requireRefusal(t, relay.ask(1, request), "the limit of 8 MiB per second and peer")
		require.NotEqual(t, tagRefused, relay.ask(2, request).Tag())
		w.run(tickPeriod)
		require.NotEqual(t, tagRefused, relay.ask(1, request).Tag())
	}
}

func TestSnapshotIsSharedUntilItsBlocksArePruned(t *testing.T) {
	w := newWorld(t)
	relay := w.add(Config{Retain: 1}, "")
	for _, want := range []uint64{testBlockLength, testBlockLength, 3 * testBlockLength} {
		w.publish(1, 8, relay)
		w.run(outdatedSnapshotMaxIdle)
		require.Equal(t, want, relay.ask(1, new(GetState)).(*State).Certificate.Applied)
	}
	requireRefusal(t, relay.ask(1, &GetState{Applied: testBlockLength, Offset: 1}),
		"offset 1 of state 4 is not available")
}

// A follower must answer every fuzzed request with exactly one decodable reply. No fuzzed message may make its state
// differ from the certified state.
func FuzzFollower(f *testing.F) {
	block := newWorld(f).certifyNextBlock(8)
	for _, mt := range MessageTypes() {
		f.Add(Encode(mt.New()))
	}
	f.Add(Encode(&Pull{After: math.MaxUint64, Wait: true}))
	f.Add(Encode(&GetState{Applied: testBlockLength, Offset: math.MaxUint64}))
	f.Add(Encode(&Blocks{Pieces: []Encoded{{marshal(nil, pieceOf(block, 0, 1))}, {marshal(nil, block)}, {}}}))
	f.Add(Encode(&Head{Latest: &block.Certificate, HasState: true}))
	f.Add(Encode(&Links{Links: []epoch.Link{{Record: epoch.Record{Epoch: 1}}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			return
		}
		require.Equal(t, b, Encode(m))
		w, replies := newWorld(t), 0
		relay := w.addRelay()
		w.publish(1, 8, relay)
		for range 2 {
			relay.Serve(1, m, func(reply protocols.WireMessage) {
				_, err := Decode(Encode(reply))
				require.NoError(t, err)
				replies++
			})
		}
		leaf := w.addLeaf(relay)
		leaf.upstream.call.id = 0
		leaf.onPullReply(leaf.upstream.call, m)
		if w.run(maxPullWait); m.Tag() == tagGetProof { // no replica answers
			w.run(proofTimeout)
		}
		require.Equal(t, 2, replies)
		w.requireCaughtUp(leaf)
	})
}
