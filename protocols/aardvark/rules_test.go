// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// scriptedPrimary starts replica 0 of seven without a network.
func scriptedPrimary(t *testing.T, ring *auth.Ring) (*scripted.Host, *smr.Replica) {
	set, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	h := scripted.NewHost(ring.Keys(0), Messages(), 7)
	r := NewReplica(&protocols.Config{
		N: 7, F: 2, Replicas: protocols.Replicas(7), Options: set,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
	})
	r.Start(h.Env(""), protocols.Boot{})
	return h, r
}

func TestComplaintThresholds(t *testing.T) {
	h, r := scriptedPrimary(t, auth.NewModelled(1, 1))
	for from := protocols.NodeID(1); from <= 4; from++ {
		h.Deliver(r, from, smr.OrdererPath, &Complaint{Next: 1})
		require.Equal(t, from >= 3, len(scripted.Sent[*Complaint](h)) > 0, "joins f+1 complaints; has %d", from)
		require.Equal(t, from == 4, len(scripted.Sent[*pbft.ViewChange](h)) > 0, "leaves with 2f others; has %d", from)
	}
}

func TestForwardNeedsClientSignature(t *testing.T) {
	ring := auth.NewModelled(1, 1)
	client, backup := auth.New(ring.Keys(protocols.FirstClient), "", nil), auth.New(ring.Keys(1), "", nil)
	q := protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Op: []byte{1}}
	for name, proof := range map[string][]byte{
		"valid":                client.Sign(protocols.TagRequest, q.Digest(client)),
		"signed by the backup": backup.Sign(protocols.TagRequest, q.Digest(client)),
		"MACs":                 client.MACs(protocols.TagRequest, protocols.Replicas(7), q.Digest(client)),
	} {
		h, r := scriptedPrimary(t, ring)
		q.Signed, q.Auth = name != "MACs", proof
		h.Deliver(r, 1, smr.OrdererPath, &Forward{q})
		require.Equal(t, name == "valid", len(scripted.Sent[*pbft.PrePrepare](h)) > 0, name)
	}
}
