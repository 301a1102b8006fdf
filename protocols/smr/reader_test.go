// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// readerEnv is the Env of a reading client. It records the sent messages.
type readerEnv struct {
	timerEnv
	sent []protocols.WireMessage
}

func (*readerEnv) Self() protocols.NodeID { return protocols.FirstClient }

func (*readerEnv) Now() protocols.Time { return 0 }

func (e *readerEnv) Send(_ protocols.NodeID, m protocols.WireMessage) { e.sent = append(e.sent, m) }

// Replicas keep pushing new blocks to a reader that has restarted at an earlier position. The reader must not conclude
// that its next block is pruned.
func TestRestartedReaderIgnoresPushedLaterBlocks(t *testing.T) {
	env := new(readerEnv)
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

func TestOnlyTheFirstBlockCancelsACatchUp(t *testing.T) {
	env := &hashingReaderEnv{auth: newExecutor(1).env.Auth()}
	r := &Reader{
		Config: &protocols.Config{N: 4, F: 1}, Block: 1, Deliver: func(*Certificate, []protocols.Request, *BlockTree) {},
		Verify: func(*Certificate) error { return nil }, Restore: func(*Certificate, protocols.Application) {},
	}
	requests := []protocols.Request{*request(0, 1)}
	root := NewBlockTree(env.Auth(), RequestDigests(env.Auth(), requests)).Root()
	r.Start(env, 20)
	for range 2 {
		for range 2 * r.Config.N {
			r.OnBlock(r.source, &Block{Certificate: Certificate{Applied: 32, Block: root, Root: root}, Requests: requests})
		}
		require.True(t, r.catchUp.active)
		r.OnBlock(1, &Block{Certificate: Certificate{Applied: r.After() + 1, Block: root}, Requests: requests})
		require.EqualValues(t, 21, r.After())
	}
}

// The last blocks of an epoch have no certificate when it ends. The next epoch's replicas retain and sign them.
func TestLastBlocksOfAnEpochAreSignedAgain(t *testing.T) {
	replica := func() *Replica {
		return NewReplica(&protocols.Config{N: 4, F: 1, Readers: protocols.Group{protocols.FirstClient}}, nil, ReplicaOptions{Block: 1})
	}
	old, next := replica(), replica()
	var votes []*Certify
	for applied := uint64(1); applied <= 3; applied++ {
		votes = append(votes, &Certify{Applied: applied, Block: protocols.Digest{byte(applied)}, Root: protocols.Digest{9, byte(applied)}})
		old.blocks.appendRequest(&protocols.Request{Timestamp: applied}, applied, true)
		old.blocks.finishOpenBlock()
		old.blocks.setOwnVote(votes[applied-1])
	}
	old.certs.retainedCerts = []Certificate{{Applied: 1, Signers: []protocols.NodeID{0, 1}}}
	next.exec = newExecutor(1)
	next.restoreBlocks(old.blocksUpTo(3, true))
	require.Equal(t, old.certs.retainedCerts, next.certs.retainedCerts)
	require.Equal(t, votes[1:], next.unsignedReplayedVotes)
	for applied := uint64(1); applied <= 3; applied++ {
		require.Equal(t, []protocols.Request{{Timestamp: applied}}, next.blocks.requestsEndingAt(applied))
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
		r.Start(&hashingReaderEnv{auth: hasher}, 20)
		r.OnBlock(0, &Block{Certificate: cert, Requests: requests})
		require.Equal(t, i == 0, got != nil, i)
	}
}

type hashingReaderEnv struct {
	readerEnv
	auth protocols.Auth
}

func (h *hashingReaderEnv) Auth() protocols.Auth { return h.auth }
func (*hashingReaderEnv) Emit(protocols.Event)   {}

func TestCertifiedStateOfLargeBlocksIsHeldForReaders(t *testing.T) {
	const block = 1024
	x := newNotary(&protocols.Config{Readers: protocols.Group{protocols.FirstClient}}, ReplicaOptions{Block: block})
	x.certs.lastStateCert.Applied = stateCertInterval * block
	x.exec = new(Executor)
	require.EqualValues(t, stateCertInterval*block, x.releasableIndex(2*stateCertInterval*block))
	require.EqualValues(t, 3*stateCertInterval*block, x.releasableIndex(3*stateCertInterval*block), "the hold is bounded")
}
