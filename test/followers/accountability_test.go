// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
)

// startByzantine starts relay-0 with an attack.
func (c *cluster) startByzantine(attack string) {
	// drop the measurement window, because a gossip scenario has its own default
	scenario, _, _ := strings.Cut(c.readFile("scenario.yaml"), "window:")
	c.writeFile("adversaries.yaml", fmt.Sprintf("%sgossip: {content: blocks, nodes: 12}\n"+
		"adversaries: [{nodes: [m0], attack: %s}]\n", scenario, attack))
	c.writeFile("load-start", fmt.Sprintln(time.Now().UnixNano()))
	c.start("relay-0", "--adversaries", c.path("adversaries.yaml"))
}

// requireExcluded checks that exactly the given relays are barred from gossip. With -full, it also checks that no relay
// is suspended. That check needs an idle machine, because a stalled relay looks like a relay that refuses blocks.
func (c *cluster) requireExcluded(ids ...protocols.NodeID) {
	for _, name := range c.replicas {
		r := c.relayReport(name)
		require.ElementsMatch(c.t, ids, r.Barred, name)
		require.Empty(c.t, smallOrFull(nil, r.Suspended), name)
	}
}

// isRelayBarredWithin reports whether any relay is excluded from gossip during the next n terms of the gossip protocol.
func (c *cluster) isRelayBarredWithin(n int) bool {
	r := c.relayReport(c.replicas[0])
	for ; n > 0 && len(r.Barred) == 0; n-- {
		term := r.Term
		c.await("the next term begins", func() bool {
			r = c.relayReport(c.replicas[0])
			return r.Term != term || len(r.Barred) > 0
		})
	}
	return len(r.Barred) > 0
}

func (c *cluster) awaitGossipStatus(standing string, names ...string) {
	c.t.Helper()
	c.awaitEach(names, "has the standing "+standing, func(s follow.Status) bool { return s.Standing == standing })
}

func TestFreeRiderIsExcluded(t *testing.T) {
	markCampaignTest(t)
	c, rider := newCluster(t, "pbft", "--relays", smallOrFull("7", "12")), enrol.RelayID(0)
	c.startByzantine("hoard")
	c.startRemainingNodes()
	c.addLeaves("leaf-a", smallOrFull(2, 20))
	c.startLoad(smallOrFull([]string{"--rate", "5/s"}, nil)...)
	// The gossip protocol PAG stalls if messages take more than a fraction of a round. On a busy machine, lengthen the
	// round, as an operator would.
	for round := time.Second; !c.isRelayBarredWithin(6); round *= 2 {
		require.True(t, !*fullSize && round <= 4*time.Second, "no relay was barred with rounds of %v", round/2)
		t.Logf("raising the round to %v", round)
		var args []string
		for _, id := range c.relayReport(c.replicas[0]).Suspended {
			args = append(args, enrol.Name(id), "--readmit")
		}
		if args == nil {
			args = c.relays[:1]
		}
		c.run("cluster follower add --force --round "+round.String(), args...)
	}
	for _, name := range c.replicas {
		c.await(name+" has excluded the free rider", func() bool {
			r := c.relayReport(name)
			return slices.Contains(r.Barred, rider) && !slices.Contains(r.Members, rider)
		})
	}
	c.awaitGossip(smallOrFull(0, 11))
	c.pauseLoad()
	c.awaitEqualRoots()
	c.requireExcluded(rider)
	gossiped := func(name string) bool { return c.status(name).Offered > 0 }
	require.True(t, slices.ContainsFunc(c.relays, gossiped), "PAG has carried blocks")

	c.run("cluster follower list --evidence proofs")
	c.kill(slices.Concat(c.replicas, c.followers())...)
	report := c.run("evidence proofs/replica-0/relay-0")
	require.Contains(t, report, "relay-0")
	t.Log(report)
}

func TestHonestRelaysAreNotExcluded(t *testing.T) {
	skipUnlessFull(t)
	c := newCluster(t, "pbft", "--relays", "12")
	c.start("relay-0", "--clock-offset=5s")
	c.start("relay-1", "--clock-offset=-5s")
	c.start("relay-2", fmt.Sprint("--clock-offset=", time.Until(time.Unix(0, 0))))
	c.startRemainingNodes()
	// fix the length of a gossip round, which by default grows automatically
	c.run("cluster follower add relay-0 --round 500ms")
	c.addLeaves("leaf-a", 20)
	c.startLoad()
	check := func(condition string, members int) {
		require.False(t, c.isRelayBarredWithin(4), condition)
		c.awaitGossip(members)
		c.awaitProgress()
		c.requireExcluded()
		t.Logf("%s: no relay is excluded, and %d gossip", condition, len(c.relayReport(c.replicas[0]).Members))
	}
	c.awaitGossipStatus(relay.Clock, c.relays[:3]...)
	check("clocks 5 s ahead, 5 s behind and at 1970", 9)

	c.run("cluster fault shape m3 delay=200ms")
	c.awaitGossipStatus(relay.Delay, "relay-3")
	check("200 ms on the links of one member", 8)

	c.run("cluster fault shape all<->all delay=200ms")
	c.awaitGossipStatus(relay.Delay, c.relays...)
	check("200 ms on all links", 0)

	c.run("cluster fault clear")
	check("without delays again", 9)
	c.pauseLoad()
	c.awaitEqualRoots()
}

func TestLeavesAbandonByzantineRelays(t *testing.T) {
	skipUnlessFull(t)
	for attack, forges := range map[string]bool{
		"withhold-blocks": false, "trickle": false,
		"forge-block": true, "forge-certificate": true, "forge-link": true, "forge-state": true,
	} {
		t.Run(attack, func(t *testing.T) {
			c, byzantine := newCluster(t, "xpaxos", "--relays", "2"), enrol.RelayID(0)
			c.startByzantine(attack)
			c.startRemainingNodes()
			c.kill("relay-1") // so that all leaves begin with relay-0
			c.orderBlocks(150)
			c.addLeaves("leaf-a", 4)
			c.awaitEach(c.leaves, "has heard from relay-0", func(s follow.Status) bool {
				return slices.Contains(s.Suspects, byzantine) || !forges && s.Upstream == byzantine
			})
			if forges {
				require.Regexp(t, `is suspected.*"peer":"relay-0"`, c.readFile(c.leaves[0], "log"))
			}
			c.startRemainingNodes()
			c.awaitEqualRoots()
			for _, name := range c.leaves {
				require.NotContains(t, c.status(name).Suspects, enrol.RelayID(1))
			}
		})
	}
}
