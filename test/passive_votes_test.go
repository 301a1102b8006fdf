// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// The Byzantine replica signs no block. It sends its CONFIRM only to the other active replica, which therefore does not
// suspect it. The passive replica must sign without that CONFIRM.
func TestPassiveReplicaSignsWithoutAByzantineConfirm(t *testing.T) {
	const passive, requests = 2, 5
	withhold := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		_, confirm := m.(*smr.Confirm)
		if m.Tag() == smr.TagCertify || m.Tag() == smr.TagBlock || confirm && to == passive {
			return nil
		}
		return m
	})
	for _, active := range protocols.Replicas(2) {
		x := newSite(t, "xpaxos", cluster.Setup{
			Plan: []cluster.Shift{{Ops: requests}}, Liars: map[protocols.NodeID]protocols.Adversary{active: withhold},
		}, 1)
		x.Run(t, 10*time.Second)
		require.EqualValues(t, requests, x.followers[0].Status().Applied, "replica %d is Byzantine", active)
	}
}
