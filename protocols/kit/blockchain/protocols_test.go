// SPDX-License-Identifier: Apache-2.0

package blockchain_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
	"github.com/edgebft/edgebft/test/cluster"
)

// begin example
const (
	notarize blockchain.Kind = iota
	nullify
	finalize
)

var spec = blockchain.Spec{
	Name:  "mine",
	Votes: []blockchain.VoteSpec{{Name: "NOTARIZE"}, {Name: "NULLIFY", Timeout: true}, {Name: "FINALIZE"}},
	Rules: []blockchain.Rule{onCertificate, propose, vote},
}

func onCertificate(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		c.Enter(block.View + 1)
		if !c.Voted(nullify, block.View) {
			c.Vote(finalize, block)
		}
	}
	for failed := range c.Certificates(nullify) {
		c.Enter(failed.View + 1)
	}
	for block := range c.Certificates(finalize) {
		c.Commit(block)
	}
}

func propose(c *blockchain.Chain) {
	parent := c.Committed()
	for block := range c.Certificates(notarize) {
		if block.View > parent.View {
			parent = block
		}
	}
	if mayExtend(c, parent) {
		c.Propose(parent)
	}
}

func vote(c *blockchain.Chain) {
	if c.Expired(3) {
		c.Vote(nullify, blockchain.Ref{View: c.View()})
	} else if block, ok := c.Proposal(); ok && mayExtend(c, c.Parent(block)) {
		c.Vote(notarize, block)
	}
}

func mayExtend(c *blockchain.Chain, parent blockchain.Ref) bool {
	for view := c.View() - 1; view > parent.View; view-- {
		if !c.Require(nullify, blockchain.Ref{View: view}) {
			return false
		}
	}
	return true
}

// end example

func TestPackageCommentShowsTheTestedExample(t *testing.T) {
	code := func(file string) string {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.Join(strings.Fields(strings.ReplaceAll(string(text), "//", "")), " ")
	}
	_, example, _ := strings.Cut(code("protocols_test.go"), "begin example")
	example, _, found := strings.Cut(example, "end example")
	require.True(t, found)
	require.Contains(t, code("doc.go"), example)
}

// streamlet exercises the features that Simplex does not use: heights, and commits through descendants.
var streamlet = blockchain.Spec{
	Name: "streamlet", Chained: true, Votes: spec.Votes[:2],
	Rules: []blockchain.Rule{
		func(c *blockchain.Chain) {
			for failed := range c.Certificates(nullify) {
				c.Enter(failed.View + 1)
			}
			for block := range c.Certificates(notarize) {
				c.Enter(block.View + 1)
				if middle := c.Parent(block); middle.View+1 == block.View && c.Parent(middle).View+1 == middle.View {
					c.Commit(middle)
				}
			}
		},
		func(c *blockchain.Chain) {
			longest := c.Committed()
			for block := range c.Certificates(notarize) {
				if c.Height(block) > c.Height(longest) {
					longest = block
				}
			}
			c.Propose(longest)
			if block, ok := c.Proposal(); ok && c.Height(block) > c.Height(longest) {
				c.Vote(notarize, block)
			}
			if c.Expired(2) {
				c.Vote(nullify, blockchain.Ref{View: c.View()})
			}
		},
	},
}

func sentCounts(w *cluster.World) map[string]uint64 {
	counts := map[string]uint64{}
	for _, x := range w.Sim.Stats().Types {
		counts[x.Name] += x.Sent
	}
	return counts
}

func TestProtocolsSurviveFaultsAndFallIdle(t *testing.T) {
	const at = 50 * cluster.Hop
	wipe := cluster.Crash(at, cluster.Hop, 2)
	wipe.Wipe = true
	for _, s := range []blockchain.Spec{spec, streamlet} {
		for name, c := range map[string]struct {
			fault    netsim.Fault
			transfer bool
		}{
			"dead replica":  {cluster.Crash(at, 0, 1), false},
			"power failure": {cluster.Crash(at, at, 0, 1, 2, 3), false},
			"long outage":   {cluster.Crash(at, 10*time.Second, 2), true},
			"lost disk":     {wipe, true},
		} {
			t.Run(fmt.Sprintf("%s/%s", s.Name, name), func(t *testing.T) {
				var log cluster.Events
				w := cluster.New(t, cluster.Setup{
					Entry: s.Entry(), Clients: 2, PerClient: 40, Config: log.With(c.fault),
					Options: map[string]int64{"checkpoint": 2, "snapshot_every": 1},
				})
				w.Run(t, time.Minute)
				before := sentCounts(w)
				w.Run(t, 2*time.Minute)
				w.Finish(t, 0)
				require.Equal(t, before, sentCounts(w), "an idle cluster is silent")
				if c.transfer {
					require.NotEmpty(t, log.Of(protocols.EventTransfer).At(2))
				}
			})
		}
	}
}

// Leader 0 withholds its blocks from the next leader, which fetches them without waiting for any timer.
func TestLeaderFetchesItsParentAtOnce(t *testing.T) {
	withhold := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to == 1 && (m.Tag() == new(blockchain.Proposal).Tag() || m.Tag() == new(blockchain.Block).Tag()) {
			return nil
		}
		return m
	})
	w := cluster.New(t, cluster.Setup{
		Entry: spec.Entry(), Clients: 1, PerClient: 8, Liars: map[protocols.NodeID]protocols.Adversary{0: withhold},
	})
	w.Finish(t, time.Minute)
	require.EqualValues(t, 2, sentCounts(w)["ANCESTOR"])
	require.Less(t, time.Duration(w.Samples[7].Finished), 8*6*cluster.Hop)
}

func TestBlocksWithoutCommitsSlowDown(t *testing.T) {
	s := streamlet
	s.Rules = []blockchain.Rule{func(c *blockchain.Chain) {
		for block := range c.Certificates(notarize) {
			c.Enter(block.View + 1)
		}
	}, s.Rules[1]}
	w := cluster.New(t, cluster.Setup{Entry: s.Entry(), Clients: 1, PerClient: 1})
	w.Run(t, 6*time.Minute)
	before := sentCounts(w)["PROPOSE"]
	w.Run(t, 64*time.Second)
	require.EqualValues(t, 4*3, sentCounts(w)["PROPOSE"]-before, "four blocks per round_timeout_max")
}
