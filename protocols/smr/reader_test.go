// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// reading is the Env of a client that reads, and keeps what it sends.
type reading struct {
	patient
	sent []protocols.WireMessage
}

func (*reading) Self() protocols.NodeID { return protocols.FirstClient }

func (e *reading) Send(_ protocols.NodeID, m protocols.WireMessage) { e.sent = append(e.sent, m) }

// Replicas go on sending new blocks to a reader that has started again at an earlier one. That does not say that they lack the one that it asks for.
func TestBlocksForAnEarlierLifeAreNoGap(t *testing.T) {
	env := new(reading)
	r := &Reader{
		Config: &protocols.Config{N: 4, F: 1}, Block: 1,
		Verify: func(*Certificate) error { return nil }, Restore: func(*Certificate, protocols.Application) {},
	}
	r.Start(env, 20)
	for _, from := range []protocols.NodeID{3, 2, 1, 3, 2, 1} {
		r.OnBlock(from, &Block{Certificate: Certificate{Applied: 32}, Requests: make([]protocols.Request, 1)})
	}
	require.Equal(t, []protocols.WireMessage{&FetchBlock{After: 20}}, env.sent)
}

// The last blocks of an epoch have no certificate when it ends. The next replica keeps them for readers, and signs them.
func TestLastBlocksOfAnEpochAreSignedAgain(t *testing.T) {
	replica := func() *Replica {
		return NewReplica(&protocols.Config{N: 4, F: 1, Readers: protocols.Group{protocols.FirstClient}}, nil, ReplicaOptions{Block: 1})
	}
	old, next := replica(), replica()
	var said []*Certify
	for applied := uint64(1); applied <= 3; applied++ {
		said = append(said, &Certify{Applied: applied, Block: protocols.Digest{byte(applied)}, Root: protocols.Digest{9, byte(applied)}})
		old.blocks.extend(&protocols.Request{Timestamp: applied}, applied, true)
		old.blocks.finish()
		old.blocks.note(said[applied-1])
	}
	old.certs.kept = []Certificate{{Applied: 1, Signers: []protocols.NodeID{0, 1}}}
	next.exec = newExecutor(1)
	next.recallBlocks(old.blocksUpTo(3, true))
	require.Equal(t, old.certs.kept, next.certs.kept)
	require.Equal(t, said[1:], next.replayed)
	for applied := uint64(1); applied <= 3; applied++ {
		require.Equal(t, []protocols.Request{{Timestamp: applied}}, next.blocks.at(applied))
	}
}

// A replica cannot change the length or the content of a coalesced block.
func TestReaderAuthenticatesCoalescedBlocks(t *testing.T) {
	all := []protocols.Request{*request(0, 1), *request(1, 1), *request(2, 1), *request(3, 1)}
	hasher := newExecutor(1).env.Auth()
	cert := Certificate{Applied: 23, Block: NewBlockTree(hasher, RequestDigests(hasher, all[1:])).Root()}
	for i, requests := range [][]protocols.Request{all[1:], all, all[2:], all[3:], all[:3]} {
		var got []protocols.Request
		r := &Reader{
			Config: &protocols.Config{N: 4, F: 1}, Block: 1, Verify: func(*Certificate) error { return nil },
			Deliver: func(_ *Certificate, requests []protocols.Request, _ *BlockTree) { got = requests },
		}
		r.Start(&hashing{auth: hasher}, 20)
		r.OnBlock(0, &Block{Certificate: cert, Requests: requests})
		require.Equal(t, i == 0, got != nil, i)
	}
}

type hashing struct {
	reading
	auth protocols.Auth
}

func (h *hashing) Auth() protocols.Auth { return h.auth }
func (*hashing) Emit(protocols.Event)   {}

func TestCertifiedStateOfLargeBlocksIsHeldForReaders(t *testing.T) {
	const block = 1024
	x := newNotary(&protocols.Config{Readers: protocols.Group{protocols.FirstClient}}, ReplicaOptions{Block: block})
	x.certs.whole.Applied = stateEvery * block
	require.EqualValues(t, stateEvery*block, x.released(2*stateEvery*block))
	require.EqualValues(t, 3*stateEvery*block, x.released(3*stateEvery*block), "the hold is bounded")
}
