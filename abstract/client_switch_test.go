// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestClientWithholdsRequestsOnlyAfterWeakQuorumOfStandBy(t *testing.T) {
	for name, c := range map[string]struct {
		senders  protocols.Group
		instance uint64
		withheld bool
	}{
		"two replicas":      {protocols.Group{0, 1}, 2, true},
		"one replica":       {protocols.Group{0}, 2, false},
		"one replica twice": {protocols.Group{0, 0}, 2, false},
		"earlier instance":  {protocols.Group{0, 1}, 1, false},
	} {
		process := &probe.Host{View: 2}
		first := startStubbedClient(t, process)
		for _, from := range c.senders {
			first.deliver(from, &standBy{c.instance})
		}
		require.Equal(t, c.withheld, !hasSent(startStubbedClient(t, process).network, TagReq), name)
	}
}

func TestClientFollowsCommitOfItsProcessOnce(t *testing.T) {
	process := new(probe.Host)
	first, second := startStubbedClient(t, process), startStubbedClient(t, process)
	first.switchTo(4, nil)
	require.False(t, second.followHost())
	first.commitAfter(time.Millisecond, 1)
	require.True(t, second.followHost())
	require.EqualValues(t, 4, scripted.Sent[*Req](second.network)[1].Instance)
	require.False(t, second.followHost())
}

func TestClientIgnoresAbortWithMalformedHistory(t *testing.T) {
	c := startStubbedClient(t, nil)
	require.Empty(t, c.deliver(0, &signedProof(2, History{})[0]).Sends)
	require.True(t, hasSent(c.deliver(0, &hereAfter(t, 2, 0).Init[0]), TagPanic))
}

func TestClientIgnoresProofOfItsCurrentInstance(t *testing.T) {
	c, m := startStubbedClient(t, nil), hereAfter(t, 2, 0)
	require.True(t, hasSent(c.deliver(0, m), TagReq))
	require.Empty(t, c.deliver(1, m).Sends)
}

func TestClientSendsProofOnceToLaggingReplica(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.deliver(0, hereAfter(t, 2, 0))
	c.panicEarly()
	require.Empty(t, c.deliver(1, &Where{Instance: 2}).Sends)
	require.True(t, hasSent(c.deliver(1, &Where{Instance: 1}), TagPanic))
	require.Empty(t, c.deliver(1, &Where{Instance: 1}).Sends)
}
