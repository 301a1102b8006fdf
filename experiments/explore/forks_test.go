// SPDX-License-Identifier: Apache-2.0

package explore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// commitRule returns the block that a certified block commits, or the zero Ref.
type commitRule func(c *blockchain.Chain, block blockchain.Ref) blockchain.Ref

// consecutiveViewsRule returns a commit rule that commits a block's parent if the block ends a chain of the given
// number of blocks from consecutive views.
func consecutiveViewsRule(views int) commitRule {
	return func(c *blockchain.Chain, block blockchain.Ref) blockchain.Ref {
		for i, b := 1, block; i < views; i, b = i+1, c.Parent(b) {
			if c.Parent(b).View+1 != b.View {
				return blockchain.Ref{}
			}
		}
		return c.Parent(block)
	}
}

// longestChainProtocol returns a protocol whose leaders extend the longest certified chain. With anyParent, replicas
// also vote for blocks on shorter chains. The protocol is Streamlet if the commit rule is consecutiveViewsRule(3) and
// anyParent is false.
func longestChainProtocol(commits commitRule, anyParent bool) protocols.Entry {
	const vote, timeout = 0, 1
	advance := func(c *blockchain.Chain) {
		for view := range c.Certificates(timeout) {
			c.Enter(view.View + 1)
		}
		for block := range c.Certificates(vote) {
			c.Enter(block.View + 1)
			c.Commit(commits(c, block))
		}
	}
	extend := func(c *blockchain.Chain) {
		tip := c.Committed()
		for block := range c.Certificates(vote) {
			if c.Height(block) > c.Height(tip) {
				tip = block
			}
		}
		c.Propose(tip)
		if block, ok := c.Proposal(); ok && (anyParent || c.Height(block) > c.Height(tip)) {
			c.Vote(vote, block)
		}
		if c.Expired(3) {
			c.Vote(timeout, blockchain.Ref{View: c.View()})
		}
	}
	return blockchain.Spec{
		Name: "longest-chain", Chained: true, Rules: []blockchain.Rule{advance, extend},
		Votes: []blockchain.VoteSpec{vote: {Name: "VOTE"}, timeout: {Name: "TIMEOUT", Timeout: true}},
	}.Entry()
}

// Each broken commit rule must lead to conflicting commits in a schedule that the correct protocol passes. The generic
// checkers have to find this without a protocol-specific observer.
func TestForksFindBrokenCommitRules(t *testing.T) {
	testenv.Campaign(t)
	for name, broken := range map[string]protocols.Entry{
		"one-block":  longestChainProtocol(func(_ *blockchain.Chain, b blockchain.Ref) blockchain.Ref { return b }, false),
		"two-views":  longestChainProtocol(consecutiveViewsRule(2), false),
		"any-views":  longestChainProtocol((*blockchain.Chain).Parent, false),
		"any-parent": longestChainProtocol(consecutiveViewsRule(3), true),
	} {
		t.Run(name, func(t *testing.T) {
			h := newHunt(t, &zoo.Mistake{Name: name, Of: longestChainProtocol(consecutiveViewsRule(3), false), NewReplica: broken.NewReplica})
			h.Seeds, h.Shrink = 2000, 0
			got, err := h.Run(t.Context())
			require.NoError(t, err)
			require.Equal(t, "agreement", got.Shows, got.Detail)
			t.Logf("found after %d schedules, by strategy %s", got.Schedules, got.Strategy)
		})
	}
}

func TestForksNeedTheBlockchainLayer(t *testing.T) {
	_, err := explore.NewSpace(run.Catalog(), "pbft", "forks")
	require.ErrorContains(t, err, "not built on package kit/blockchain")
}

func TestInvalidForkSchedules(t *testing.T) {
	c := run.Catalog()
	c.Explores = true
	for override, want := range map[string]string{
		"schedule.partitions=xaa": "for each of the 4 replicas",
		"schedule.phases=true":    "belong to kind: rounds",
		"transport=stream":        "forks needs transport: datagram",
	} {
		const text = "{protocol: simplex, transport: datagram, schedule: {kind: forks, tick: 1s, partitions: xaaa}}"
		s, err := scenario.Parse("scenario", []byte(text), override)
		require.NoError(t, err)
		require.ErrorContains(t, s.Resolve(c), want)
	}
}

func TestInjectedBugsOfSimplexAndMinimmit(t *testing.T) {
	testenv.Long(t)
	for _, m := range catalog.Mistakes() {
		if m.Of.Name == "simplex" || m.Of.Name == "minimmit" {
			h := newHunt(t, &m)
			h.Seeds, h.Shrink = 1000, 0
			got, err := h.Run(t.Context())
			require.NoError(t, err)
			require.True(t, got.Found, m.Name)
			t.Logf("%s: found by %s after %d schedules", m.Name, got.Shows, got.Schedules)
		}
	}
}
