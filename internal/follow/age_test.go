// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestNonceTreeProvesEachLeaf(t *testing.T) {
	var nonces []protocols.Digest
	for n := range byte(20) {
		nonces = append(nonces, protocols.Digest{n})
		tree := newNonceTree(signer(0), nonces)
		for i, nonce := range nonces {
			require.Equal(t, tree.root(), nonceRoot(signer(0), nonce, tree.path(i)))
			require.NotEqual(t, tree.root(), nonceRoot(signer(0), protocols.Digest{99}, tree.path(i)))
		}
	}
}

func TestAgeBoundAdvancesFarBehindTheLedger(t *testing.T) {
	const lag = 3 * maxPendingGuarantees
	var b ageBound
	for now := range uint64(10 * lag) {
		b.add(ageGuarantee{protocols.Time(now), 1 << 60})
		b.add(ageGuarantee{protocols.Time(now), now + lag})
		b.advance(now)
		require.LessOrEqual(t, len(b.pending), maxPendingGuarantees)
		if now >= lag {
			require.InDelta(t, 1.5*lag, now-uint64(b.vouchedAt.at), 0.5*lag)
		}
	}
}

func TestFullAgeBoundKeepsTheOldestGuaranteesAndTheNewest(t *testing.T) {
	var b ageBound
	var want []ageGuarantee
	for i := range uint64(maxPendingGuarantees) {
		want = append(want, ageGuarantee{protocols.Time(i), i})
		b.add(want[i])
	}
	require.Equal(t, want, b.pending)
	newest := ageGuarantee{maxPendingGuarantees, maxPendingGuarantees}
	b.add(newest)
	require.Equal(t, append(want[:maxPendingGuarantees-1], newest), b.pending)
}

// addProvingLeaf adds a relay, and a leaf that requests proofs of age from that relay. No replica answers the relay.
func (w *world) addProvingLeaf() (leaf, relay *testNode) {
	relay = w.addRelay()
	peers := func(*epoch.Record) (_, _ protocols.Group) { return protocols.Group{relay.id}, nil }
	return w.add(Config{Peers: peers, ProveAge: true}, ""), relay
}

func TestProofOfAgeNeedsAQuorumForTheFollowersNonce(t *testing.T) {
	for name, falsify := range map[string]func(*AgeProof){
		"valid":            func(*AgeProof) {},
		"too few signers":  func(p *AgeProof) { p.Vouchers = p.Vouchers[:2] },
		"repeated signer":  func(p *AgeProof) { p.Vouchers[2] = p.Vouchers[0] },
		"unknown signer":   func(p *AgeProof) { p.Vouchers[2].Rank = -1 },
		"lowered position": func(p *AgeProof) { p.Vouchers[1].Position = 0 },
		"another nonce":    func(p *AgeProof) { p.Path = make([]protocols.Digest, 1) },
	} {
		w := newWorld(t)
		leaf, relay := w.addProvingLeaf()
		c := leaf.prover.challenges[0]
		p := &AgeProof{ID: c.calls[usualRoute].id}
		for rank, position := range []uint64{0, testBlockLength, 0} {
			s := signer(protocols.NodeID(rank))
			signature := s.Sign(smr.TagCertify, vouch.Statement(s, 0, position, c.nonce))
			p.Vouchers = append(p.Vouchers, Voucher{protocols.NodeID(rank), position, signature})
		}
		falsify(p)
		w.run(3 * time.Second)
		leaf.Deliver(relay.id, p)
		require.Nil(t, leaf.Status().ProvedAgeMS, "%s: the block is missing", name)
		w.publish(1, 8, relay)
		w.run(time.Second)
		if s := leaf.Status(); name == "valid" {
			require.EqualValues(t, 4000, *s.ProvedAgeMS, "the delay of the proof counts")
			require.ErrorContains(t, s.CheckAge(time.Second), "for 4 s")
		} else {
			require.Nil(t, s.ProvedAgeMS, name)
			require.Equal(t, []protocols.NodeID{relay.id}, s.Suspects, name)
		}
	}
}

func TestMissingProofIsAcceptedOnlyBeforeTheUpgrade(t *testing.T) {
	for _, version := range []uint32{minClusterVersionForVouch - 1, minClusterVersionForVouch} {
		w := newWorld(t)
		w.ledger.Founding.Version = version
		leaf, _ := w.addProvingLeaf()
		w.run(time.Minute)
		s := leaf.Status()
		require.Nil(t, s.ProvedAgeMS)
		require.Equal(t, version == minClusterVersionForVouch, s.CheckAge(time.Hour) != nil)
	}
}

func TestValidatorWithoutQuorumDoesNotCountAsContact(t *testing.T) {
	w, connected := newWorld(t), true
	leaf := w.addLeaf(w.add(Config{HasQuorum: func() bool { return connected }}, ""))
	w.run(time.Second)
	connected = false
	w.run(time.Minute)
	require.Greater(t, *leaf.Status().ContactAgeMS, int64(59_000))
}

func TestSecondPeerIsAskedIfTheUpstreamGivesNoProofs(t *testing.T) {
	w := newWorld(t)
	upstream, other := w.addRelay(), w.addRelay()
	w.addLeaf(upstream, other).cfg.ProveAge = true
	w.run(secondRouteAgeThreshold - tickPeriod)
	require.Positive(t, upstream.prover.unansweredCount)
	require.Zero(t, other.prover.unansweredCount)
	w.run(2 * challengePeriod)
	require.Positive(t, other.prover.unansweredCount)
}
