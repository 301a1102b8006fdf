// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// A comparison of protocols with different fault models must carry a note.
func TestFaultNote(t *testing.T) {
	known := &scenario.Catalog{Registry: catalog.Protocols()}
	note := func(selections ...string) string {
		var groups []*Group
		for _, s := range selections {
			key := "protocol"
			if strings.HasPrefix(s, "[") {
				key = "compose"
			}
			x, err := scenario.Parse("s.yaml", []byte(key+": "+s))
			require.NoError(t, err)
			groups = append(groups, &Group{Scenario: x})
		}
		return FaultNote(known, groups, strings.ToUpper)
	}
	require.Equal(t, "The protocols do not tolerate the same faults: crashes only (ETCD-RAFT); Byzantine replicas unless the network fails, too (XPAXOS); "+
		"Byzantine replicas whatever the network does (PBFT, RBFT).", note("rbft", "xpaxos", "pbft", "etcd-raft", "pbft"))
	require.Contains(t, note("xpaxos", "[quorum, backup]"), "whatever the network does")
	require.Empty(t, note("pbft", "rbft", "aliph"))
	require.Empty(t, note("etcd-raft", "[chain, {backup: {over: etcd-raft}}]"))
	require.Empty(t, note("etcd-raft", "a protocol of another program"))
}

func TestCompositionHasTheFaultModelOfItsBackup(t *testing.T) {
	known := &scenario.Catalog{Registry: catalog.Protocols()}
	for over, want := range map[string]string{"pbft": "BFT", "etcd-raft": "CFT"} {
		s, err := scenario.Parse("s.yaml", []byte("compose: [chain, {backup: {over: "+over+"}}]"))
		require.NoError(t, err)
		require.Equal(t, want, faultModel(known, &Group{Scenario: s}), over)
	}
}
