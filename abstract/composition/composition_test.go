// SPDX-License-Identifier: Apache-2.0

package composition

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
)

func lookup(name string) (*protocols.Entry, error) {
	if name != "pbft" {
		return nil, fmt.Errorf("unknown protocol %q", name)
	}
	e := pbft.Protocol()
	return &e, nil
}

func TestNewBuildsAndValidatesCompositions(t *testing.T) {
	e, err := New([]Part{{Kind: "quorum"}, {Kind: "chain"}, {Kind: "backup", Quota: backup.Quota{First: 4}}}, lookup)
	require.NoError(t, err)
	require.Equal(t, "quorum-chain-backup(k=4)", e.Name)
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	require.Equal(t, lowLoadPeriod, options.Duration("low_load"), "Quorum can take over from Chain")

	e, err = New([]Part{{Kind: "chain"}, {Kind: "backup"}}, lookup)
	require.NoError(t, err)
	options, err = protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	require.Zero(t, options.Duration("low_load"), "no instance has lower latency than Chain")

	for want, parts := range map[string][]Part{
		"name at least one":                       {},
		`did you mean "quorum"?`:                  {{Kind: "quorun"}},
		"no instance makes progress":              {{Kind: "quorum"}, {Kind: "chain"}},
		"at most one may":                         {{Kind: "backup"}, {Kind: "backup"}},
		`unknown protocol "pbtf"`:                 {{Kind: "backup", Over: "pbtf"}},
		"quorum takes no parameters":              {{Kind: "quorum", Over: "pbft"}, {Kind: "backup"}},
		"cap is 5000; the maximum is 2048":        {{Kind: "backup", Quota: backup.Quota{Cap: 5000}}},
		"k is 9; it must be 1 to cap, which is 8": {{Kind: "backup", Quota: backup.Quota{First: 9, Cap: 8}}},
	} {
		_, err := New(parts, lookup)
		require.ErrorContains(t, err, want)
	}
}

// A protocol of several lanes works inside a Backup like one with a single lane, also after restarts.
func TestBackupOverSeveralLanes(t *testing.T) {
	e := abstract.Compose("chain-backup", "", "", chain.Kind(0), backup.Over(rbft.Protocol(), backup.DefaultQuota))
	at := func(ms int) protocols.Time { return protocols.Time(ms) * protocols.Time(time.Millisecond) }
	w := cluster.New(t, cluster.Setup{Entry: e, Clients: 3, PerClient: 40, Config: func(c *netsim.Config) {
		c.Faults = []netsim.Fault{
			{Kind: netsim.FaultCrash, At: at(100), For: time.Hour, Nodes: []protocols.NodeID{3}},
			{Kind: netsim.FaultCrash, At: at(3000), For: 100 * time.Millisecond, Nodes: []protocols.NodeID{0, 1, 2}},
		}
	}})
	w.Finish(t, time.Minute)
}

func TestClusterAndQuorumSizesFollowInnerProtocol(t *testing.T) {
	over := pbft.Protocol()
	over.Replicas, over.Quorum = func(f int) int { return 5*f + 1 }, func(n, f int) int { return n - f }
	e := Aliph(over)
	require.ErrorContains(t, e.Check(4, 1), "at least 6 replicas")
	require.Equal(t, 5, e.QuorumSize(6, 1))

	over.Replicas, over.Quorum, over.FaultModel = func(f int) int { return 2*f + 1 }, nil, protocols.Crash
	e = Aliph(over)
	require.Equal(t, 7, e.Replicas(2))
	require.Equal(t, 5, e.QuorumSize(7, 2))
}
