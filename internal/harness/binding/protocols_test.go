// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// scheduleSet selects the first fault schedules that "edgebft check" generates for a protocol. An empty strategy means
// all strategies.
type scheduleSet struct {
	protocol, strategy, option string
	seeds                      int
}

func requireFieldsAuthenticated(t *testing.T, coverage *Coverage, list ...scheduleSet) {
	t.Helper()
	c := NewChecker(coverage)
	for _, s := range list {
		space, err := explore.NewSpace(run.Catalog(), s.protocol, strings.Fields(s.strategy)...)
		require.NoError(t, err)
		if s.option != "" {
			require.NoError(t, space.Fix(s.option))
		}
		require.NoError(t, c.RecordSchedules(t.Context(), run.Catalog(), space, s.seeds))
	}
	findings, err := c.Check(t.Context())
	require.NoError(t, err)
	require.Positive(t, c.Counts.Bound)
	t.Logf("%+v", c.Counts)
	report(t, findings)
}

func report(t *testing.T, findings []string) {
	t.Helper()
	if len(findings) > 0 {
		t.Errorf("fix these findings, or explain them in reasons.go:\n%s", strings.Join(findings, "\n"))
	}
}

func TestChainIsBound(t *testing.T) {
	requireFieldsAuthenticated(t, NewCoverage(nil), scheduleSet{protocol: "chain", strategy: "views", seeds: 6})
}

func TestRBFTIsBound(t *testing.T) {
	requireFieldsAuthenticated(t, NewCoverage(nil), scheduleSet{protocol: "rbft", strategy: "members", seeds: 2})
}

func TestXPaxosIsBound(t *testing.T) {
	requireFieldsAuthenticated(t, NewCoverage(nil),
		scheduleSet{protocol: "xpaxos", strategy: "views", option: "detect=true", seeds: 10})
}

func TestPackedProposalsAndRepliesAreBound(t *testing.T) {
	for _, name := range []string{"pbft", "xpaxos"} {
		requireFieldsAuthenticated(t, NewCoverage(nil), scheduleSet{protocol: name, strategy: "views", option: "edge=true", seeds: 3})
	}
}

func TestFollowersAreBound(t *testing.T) {
	requireFieldsAuthenticated(t, NewCoverage(nil), scheduleSet{protocol: "pbft", strategy: "followers", seeds: 1})
}

func TestEveryStatementIsSeenAndBound(t *testing.T) {
	testenv.Campaign(t)
	cases := map[string][]scheduleSet{
		"pag":    {{protocol: "pag", seeds: 10}},
		"xpaxos": {{protocol: "xpaxos", strategy: "traitors", option: "detect=true", seeds: 40}},
		// Only a few schedules convict a relay.
		"followers": {{protocol: "pbft", strategy: "followers", seeds: 80}},
		// Only a few schedules re-propose a value with its quorum of prevotes, so this needs many seeds.
		"tendermint": {{protocol: "tendermint", strategy: "views", seeds: 40}},
	}
	names, registry := []string{"pag", "followers"}, catalog.Protocols()
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		if e.Hosts == 0 || e.Hosts&protocols.OnSimulator != 0 {
			names = append(names, name)
			cases[name] = append(cases[name], scheduleSet{protocol: name, seeds: 20},
				scheduleSet{protocol: name, strategy: "members", seeds: 3})
		}
	}
	for _, name := range []string{"chain", "pbft", "rbft", "xpaxos"} {
		cases[name] = append(cases[name], scheduleSet{protocol: name, option: "edge=true", seeds: 20})
	}
	coverage, ran := NewCoverage(nil), 0
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			ran++
			requireFieldsAuthenticated(t, coverage, cases[name]...)
		})
	}
	if ran == len(names) {
		report(t, coverage.Unseen(func(string) bool { return true }))
	}
}
