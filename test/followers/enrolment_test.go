// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
)

func TestEnrolReplaceAndRevoke(t *testing.T) {
	markCampaignTest(t)
	c := newCluster(t, "chain", "--set", "options.block=1")
	c.startRemainingNodes()
	c.startLoad()
	c.await("the ledger has a history", func() bool { return c.height() > 3 })
	c.pauseLoad()

	t.Log("enrolling the first relay on an idle ledger")
	c.relays = []string{"relay-0"}
	c.run("cluster follower add relay-0")
	kept, revoked := c.addLeaves("leaf-a", smallOrFull(2, 20)), c.addLeaves("leaf-b", 1)
	c.awaitEqualRoots()

	t.Log("enrolling and revoking under load")
	c.startLoad()
	c.relays = numberedNames("relay", smallOrFull(2, 7))[1:]
	c.run("cluster follower add", c.relays...)
	c.awaitProgress()
	seed := c.readFile("relay-0", "seed")
	c.run("cluster follower remove relay-0", revoked...)
	c.leaves = kept
	c.await("the leaf learns why", func() bool { return strings.Contains(c.readFile(revoked[0], "log"), "is revoked") })
	c.awaitProgress()

	t.Log("replacing the relay under load")
	c.run("cluster follower add relay-0")
	require.NotEqual(t, seed, c.readFile("relay-0", "seed"))
	c.relays = append(c.relays, "relay-0")
	c.awaitGossip(smallOrFull(0, 7))
	replaced := c.height()
	c.awaitProgress()
	c.pauseLoad()
	c.awaitEqualRoots()
	require.Less(t, c.status(revoked[0]).Applied, replaced)
}

func TestRelaysPadDefaultBlocksAndAreUpgraded(t *testing.T) {
	markCampaignTest(t)
	c := newCluster(t, "rbft", "--set", "options.block=1024", "--cluster-version", "1")
	c.run("cluster up")
	c.relays = numberedNames("relay", 1)
	c.run("cluster follower add relay-0")
	c.awaitEach(c.relays, "the enrolment is visible", func(s follow.Status) bool { return s.Applied > 0 })

	before := c.readFile("relay-0", "pid")
	c.run("cluster upgrade")
	require.NotEqual(t, before, c.readFile("relay-0", "pid"))
	c.get("relay-0", "/healthz")
}

func TestBlocksAreEnabledAndDisabledWithTheRelays(t *testing.T) {
	markCampaignTest(t)
	for _, protocol := range []string{"chain", "quorum", "xpaxos"} { // RBFT cannot disable its blocks
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, protocol, "--set", "options.block=0", "--cluster-version", "1")
			c.run("cluster up")
			c.relays = numberedNames("relay", 1)
			for _, block := range []string{"1", "7"} {
				c.run("cluster follower add relay-0 --block " + block)
				c.startLoad()
				c.awaitProgress()
				c.pauseLoad()
				c.awaitEqualRoots()
				c.run("cluster backup", filepath.Join(t.TempDir(), "backup"))
				c.run("cluster follower remove relay-0")
			}
		})
	}
}

func TestFollowersCrossChangesOfTheBlockLength(t *testing.T) {
	markCampaignTest(t)
	c := newCluster(t, "rbft", "--relays", smallOrFull("1", "5"))
	c.startRemainingNodes()
	c.addLeaves("leaf", 1)
	c.startLoad()
	c.awaitProgress()
	for _, options := range []string{"options.block=16 --set options.edge=true", "options.block=1"} {
		c.run("cluster upgrade --set " + options)
		c.awaitProgress()
		c.awaitGossip(smallOrFull(0, 5))
	}
	c.pauseLoad()
	c.awaitEqualRoots()
}
