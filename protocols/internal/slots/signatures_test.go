// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestCertificateRequiresAQuorumOfValidSignatures(t *testing.T) {
	r, subject := newReplica(t, protocols.Fresh), protocols.Digest{1}
	signed := func(signers ...protocols.NodeID) Signatures {
		var ballot Ballot
		for _, id := range signers {
			ballot.Add(id, auth.New(keysOf(id), smr.OrdererPath, nil).Sign(TagStatus, subject))
		}
		return ballot.Signatures(len(signers))
	}
	quorum := signed(1, 2, 3)
	require.True(t, r.Certifies(TagStatus, subject, &quorum))
	for _, c := range []struct {
		name       string
		signatures Signatures
	}{
		{"one short", signed(1, 2, 2)},
		{"non-member", signed(1, 2, 4)},
		{"missing signature", Signatures{quorum.Signers, signed(1, 2).Proof}},
		{"extra signature", Signatures{quorum.Signers, signed(1, 2, 3, 4).Proof}},
		{"forged signature", Signatures{quorum.Signers, signed(1, 2, 4).Proof}},
	} {
		require.False(t, r.Certifies(TagStatus, subject, &c.signatures), c.name)
		reports := &Reports{c.signatures, make([]uint64, Set(c.signatures.Signers).Len())}
		require.False(t, r.Reported(TagStatus, func(uint64) protocols.Digest { return subject }, reports), c.name)
	}
}

func TestRequestsMustBeSignedByTheirClient(t *testing.T) {
	const client = protocols.FirstClient
	for _, c := range []struct {
		name           string
		client, signer protocols.NodeID
		valid          bool
	}{
		{"valid", client, client, true},
		{"forged", client, client + 1, false},
		{"replica as client", 1, 1, false},
	} {
		r, a := newReplica(t, protocols.Fresh), auth.New(keysOf(c.signer), "", nil)
		request := protocols.Request{Client: c.client, Timestamp: 1, Signed: true}
		request.Auth = a.Sign(protocols.TagRequest, request.Digest(a))
		batch := []protocols.Request{request}
		require.Equal(t, c.valid, r.Fits(batch) && r.Authentic(batch), c.name)
		r.receive(&Reminder{Request: request}, 1)
		require.Equal(t, c.valid, r.Holds(request.Key()), c.name)
	}
}

func TestEmptyBatchesAndReportsAreZero(t *testing.T) {
	require.Zero(t, BatchDigest(keysOf(0), nil))
	require.Zero(t, new(Reports).Highest())
}
