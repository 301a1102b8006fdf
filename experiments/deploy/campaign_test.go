// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

var campaignRounds = flag.Int("rounds", 1, "rounds of TestKillCampaign; each kills one replica and then all")

var scenarioOverrides = flag.String("set", "", "keys of the scenario for TestKillCampaign, with commas between them: topology=ec2,options.delta=1250ms")

var withBaselines = flag.Bool("rivals", testenv.IsLong(), "run the campaigns for the BFT baselines and for quorum, chain and zlight too")

// isCoveredByCampaigns reports whether the campaigns cover a protocol. The campaigns of aliph and azyzzyva already exercise the
// instances of quorum, chain and zlight.
func isCoveredByCampaigns(e *protocols.Entry) bool {
	return e.Complete && e.Hosts&protocols.OnTCP != 0 && (*withBaselines || !catalog.IsSingleInstance(e) && !catalog.IsRival(e.Name))
}

// logStatusOnFailure logs the replicas' status and log tails if the test has failed.
func (c *Cluster) logStatusOnFailure(t testing.TB) {
	if !t.Failed() {
		return
	}
	list, err := c.Status(context.Background())
	t.Log(err)
	for _, st := range list {
		t.Logf("%+v, and its log ends with\n%s", st, readLastLines(filepath.Join(c.Path(ReplicaName(st.Replica)), logFile)))
	}
}

// shortLogOptions cause frequent log truncation, in the protocols that have these options.
var shortLogOptions = map[string]int{"checkpoint": 8, "snapshot_every": 100, "block": 64}

// TestKillCampaign repeatedly kills one replica and then all replicas under load, for every protocol that runs over
// TCP. For more rounds:
//
//	go test ./experiments/deploy -run TestKillCampaign -rounds 20 -v
//
// With fsync always, a killed process loses its unwritten data. With drill it also loses unsynced writes, and logs are
// short. Each client increments its own register by compare-and-swap, so a lost or repeated operation makes the next
// operation fail.
func TestKillCampaign(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	reg := catalog.Protocols()
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		if !isCoveredByCampaigns(e) {
			continue
		}
		for _, fsync := range []string{"always", "drill"} {
			t.Run(name+"/"+fsync, func(t *testing.T) {
				set := []string{"clients=8", "protocol=" + name}
				for _, o := range e.Options { // so that kills coincide with log truncation
					if v, ok := shortLogOptions[o.Name]; ok && fsync == "drill" {
						set = append(set, fmt.Sprintf("options.%s=%d", o.Name, v))
					}
				}
				if *scenarioOverrides != "" {
					set = append(set, strings.Split(*scenarioOverrides, ",")...)
				}
				newCluster(t, fsync, set...).runKillCampaign(t, program)
			})
		}
	}
}

// The keys for aggregate signatures come from the cluster file.
func TestKillCampaignWithBLS(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	newCluster(t, "drill", "clients=32", "protocol=jolteon", "options.votes=bls",
		"options.checkpoint=4").runKillCampaign(t, buildDaemon(t))
}

func (c *Cluster) runKillCampaign(t *testing.T, program string) {
	c.requireUp(t, program)
	t.Cleanup(func() { c.logStatusOnFailure(t) })
	l := c.startCounterLoad(t, 1<<60)
	random := rand.New(rand.NewPCG(1, 2))
	kills := 0
	kill := func(replicas ...int) {
		// Kill at a random moment, not right after a reply.
		l.awaitAcks(t, l.acked.Load()+int64(20+random.IntN(200)))
		for _, i := range replicas {
			require.NoError(t, c.Fault(Kill, i, ""))
			kills++
		}
		for _, i := range replicas {
			require.NoError(t, c.Fault(Start, i, program))
		}
	}
	var all []int
	for i := range c.Replicas {
		all = append(all, i)
	}
	for round := range *campaignRounds {
		kill(round % len(c.Replicas))
		kill(all...)
	}
	l.awaitAcks(t, l.acked.Load()+200)
	c.stopAfterCheckpoint(t, l)
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
	t.Logf("%d rounds, %d kills: %d operations acknowledged, none lost, none executed twice, replicas agree",
		*campaignRounds, kills, l.acked.Load())
}
