// SPDX-License-Identifier: Apache-2.0

package spinning

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

func TestProposalValidation(t *testing.T) {
	ring, e := auth.NewModelled(1, 1), Protocol()
	client := auth.New(ring.Keys(protocols.FirstClient), "", nil)
	valid := protocols.Request{Client: protocols.FirstClient, Timestamp: 1, Signed: true}
	valid.Auth = client.Sign(protocols.TagRequest, valid.Digest(client))
	forged := protocols.Request{Client: protocols.FirstClient, Timestamp: 2, Signed: true, Auth: valid.Auth}
	options, err := protocols.ResolveOptions(e.Options, map[string]int64{"batch_max": 1})
	require.NoError(t, err)
	for _, tc := range []struct {
		name     string
		value    phases.Value
		prepares int
	}{
		{"valid", phases.Value{Requests: []protocols.Request{valid}}, 1},
		{"extra bytes", phases.Value{Requests: []protocols.Request{valid}, Extra: []byte{0}}, 0},
		{"oversized batch", phases.Value{Requests: []protocols.Request{valid, valid}}, 0},
		{"forged request", phases.Value{Requests: []protocols.Request{forged}}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			node := e.NewReplica(&protocols.Config{
				Self: 1, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
				NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
			})[0]
			h := scripted.NewHost(ring.Keys(1), e.Messages(), 4)
			node.Start(h.Env(""), protocols.Boot{})
			h.Deliver(node, 0, smr.OrdererPath, &phases.PrePrepare{Slot: 1, Value: tc.value})
			require.Len(t, scripted.Sent[*phases.Prepare](h), tc.prepares)
		})
	}
}
