// SPDX-License-Identifier: Apache-2.0

package node_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
)

func TestClusterFileSelectsTheBatchDigestOfRBFT(t *testing.T) {
	c, id := newCluster(t, "protocol=rbft"), make([]byte, protocols.DigestSize)
	for _, version := range []int{0, 2} {
		c.BatchDigest, c.InitialVersion = version, 0
		x, err := node.NewSystem(c.Cluster, c.Resolved())
		require.NoError(t, err)
		h := scripted.NewHost(auth.NewModelled(7, 1).Keys(2), x.Table, 4)
		lanes := x.Entry.NewReplica(x.Config(2, c.Resolved()))
		const master = 4
		lanes[0].Start(h.Env(""), protocols.Boot{})
		lanes[master].Start(h.Env(""), protocols.Boot{})
		for _, p := range h.Posts {
			if p.Lane == master {
				lanes[master].Receive(&protocols.Envelope{Local: true}, p.Message, protocols.Verdicts{})
			}
		}
		released := h.Env("").Auth().Digest(slices.Concat([]byte("edgebft/pbft/batch/v1"), id, []byte{32, 0, 0, 0, 0}))
		batch := []protocols.Request{{Client: protocols.FirstClient, Ident: id}}
		h.Deliver(lanes[master], 0, "i0", &pbft.PrePrepare{Seq: 1, Digest: released, Requests: batch})
		rejected := slices.ContainsFunc(h.Events, func(e protocols.Event) bool { return e.Kind == protocols.EventSuspect })
		require.Equal(t, version == 2, rejected)
	}
}
