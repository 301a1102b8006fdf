// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestNodeHasLanesForTheLargestFaultThreshold(t *testing.T) {
	inner := stubProtocol()
	inner.Lanes = func(c *protocols.Config) []string { return make([]string, c.F+1) }
	e, err := Of(&inner, newFixture(4, 1).founding, Options{MaxFaults: 2})
	require.NoError(t, err)
	require.Len(t, e.Lanes(&protocols.Config{F: 1}), 3)
	require.Len(t, e.Lanes(&protocols.Config{F: 3}), 4)
}

func TestOnlyFormerMembersAreListedAsHavingLeft(t *testing.T) {
	r := &Record{Members: []Member{{ID: 1, Address: "a"}}, Next: 3}
	require.Equal(t, []protocols.Peer{{ID: 1, Address: "a"}, {ID: 0, Left: true}, {ID: 2, Left: true}}, currentPeers(r))
}
