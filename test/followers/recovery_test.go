// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
)

func TestFollowersConvergeAndRecover(t *testing.T) {
	markCampaignTest(t)
	// The outage spans more blocks than the replicas retain. The small cluster has too few relays to gossip;
	// TestFreeRiderIsExcluded covers gossip at that size.
	outage := smallOrFull(60, 1000)
	// The test needs the followers to use state transfer, so the replicas must not be able to supply the old blocks. A
	// restarted RBFT replica certifies its whole log again. Frequent snapshots therefore remove the old blocks from that
	// log.
	c := newCluster(t, "rbft", "--relays", smallOrFull("2", "12"), "--set",
		"options.certificates="+smallOrFull("32", "256"),
		"--set", "options.checkpoint="+smallOrFull("16", "128"), "--set", "options.snapshot_every=16")
	c.startRemainingNodes()
	c.addLeaves("leaf-a", smallOrFull(4, 200))
	c.startLoad()
	c.awaitGossip(smallOrFull(0, 12))
	c.awaitEach(c.leaves, "follows the load",
		func(s follow.Status) bool { return s.Applied > smallOrFull[uint64](20, 1000) })
	for group := range slices.Chunk(c.leaves, leavesPerProcess) {
		c.requireNoListener(group[0])
	}
	c.pauseLoad()
	c.awaitEqualRoots()

	t.Logf("killing all followers, ordering %d blocks, restarting with disks", outage)
	for _, name := range c.followers() {
		c.await(name+" has saved a state", func() bool {
			_, err := os.Stat(filepath.Join(c.dataDir(name), "state"))
			return err == nil
		})
	}
	c.kill(c.followers()...)
	c.orderBlocks(outage)
	c.startRemainingNodes()
	c.startLeaves(c.leaves)
	c.awaitEqualRoots()
	for _, process := range []string{c.relays[0], c.leaves[0]} {
		require.Regexp(t, `"msg":"up".*"height":[1-9]`, c.readFile(process, "log"), "it resumes from its disk")
	}

	t.Logf("killing all followers, ordering %d blocks, restarting without disks", outage)
	c.kill(c.followers()...)
	for _, name := range c.followers() {
		require.NoError(t, os.RemoveAll(c.dataDir(name)))
	}
	c.orderBlocks(outage)
	c.kill(c.replicas...) // restart the replicas, whose processes still have all blocks in memory
	c.startRemainingNodes()
	c.startLeaves(c.leaves)
	c.awaitEqualRoots()
	for _, name := range c.followers() {
		require.Positive(t, c.status(name).Transfers, name)
		require.Zero(t, c.status(name).Rejected, name)
	}
}

func TestFollowersSleepUntilAllValidatorsAreReplaced(t *testing.T) {
	skipUnlessFull(t)
	c := newCluster(t, "pbft", "--relays", "2")
	c.startRemainingNodes()
	c.addLeaves("leaf-a", 2)
	c.orderBlocks(20)
	c.awaitEqualRoots()
	c.kill("load", "relay-0", c.leaves[0]) // relay-1 is the only relay that keeps running
	stale := c.copyRelayFiles()
	n := len(c.replicas)
	for _, name := range c.replicas {
		c.run("cluster member replace", name[len("replica-"):])
	}
	c.replicas = numberedNames("replica", 2*n)[n:]
	c.startLoad()
	c.spawnDaemon("relay-0", "--config", filepath.Join(stale, "relay-0", "node.yaml"))
	c.startLeaves(c.leaves)
	c.awaitProgress()
	c.pauseLoad()
	c.awaitEqualRoots()
	require.GreaterOrEqual(t, c.status(c.leaves[0]).Epoch, uint64(n))
}

func TestIdleLedgerGetsABlockAfterAKeyRetires(t *testing.T) {
	markCampaignTest(t)
	for protocol, block := range map[string]string{"xpaxos": "1", "chain": "2"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, protocol, "--relays", "1", "--set", "options.block="+block)
			c.run("cluster up")
			c.addLeaves("leaf-a", 1)
			for _, member := range []string{"2", "0"} {
				c.run("cluster member replace", member)
			}
			c.awaitEach(c.followers(), "the new validators confirm the state", func(s follow.Status) bool {
				return s.Epoch >= 2 && s.Applied > 2 && s.Unconfirmed == ""
			})
		})
	}
}

// copyRelayFiles copies the relays' files to a new directory. As on a relay's own machine, later cluster commands do
// not update them.
func (c *cluster) copyRelayFiles() string {
	dir := c.t.TempDir()
	files := []string{"cluster.yaml", "scenario.yaml", "ca.crt"}
	for _, name := range c.relays {
		require.NoError(c.t, os.Mkdir(filepath.Join(dir, name), 0o700))
		require.NoError(c.t, os.Symlink(c.dataDir(name), filepath.Join(dir, name, "data")))
		files = append(files, name+"/node.yaml", name+"/seed", name+"/tls.crt")
	}
	for _, name := range files {
		require.NoError(c.t, os.WriteFile(filepath.Join(dir, name), []byte(c.readFile(name)), 0o600))
	}
	return dir
}
