// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// fixedOptions are the PBFT options that RBFT users cannot set. An instance never starts a view change by itself, so
// the view change timeouts only bound the backoff of retransmissions.
var fixedOptions = map[string]int64{
	"view_change_timeout": int64(time.Minute), "view_change_timeout_max": int64(10 * time.Minute),
	"fairness": 8, "batch_bytes": 16 << 20, "ask_all": 0, "idle_delay": 0,
}

// Options returns the options of RBFT, including the PBFT options that apply to its instances.
func Options() []protocols.Option {
	list := slices.DeleteFunc(pbft.Options(), func(o protocols.Option) bool {
		_, ok := fixedOptions[o.Name]
		return ok
	})
	ms, hour := int64(time.Millisecond), int64(time.Hour)
	for i := range list {
		switch o := &list[i]; o.Name {
		case "pending_max":
			o.Min = clientWindow // enough for all open requests of one client
			o.Doc = "maximum number of pending client requests per node"
		case "resend":
			// All instances retransmit over the same link, so a shorter interval could overload it.
			o.Min = 4 * ms
		}
	}
	return append(list, []protocols.Option{
		{
			Name: "instances", Kind: protocols.OptionInt, Default: 0, Min: 0, Max: 64, Weakens: true,
			Doc: "number of parallel instances; 0 means f+1, and 1 is a control with no backup to compare with",
		},
		{
			Name: "delta", Kind: protocols.OptionInt, Default: 970, Min: 0, Max: 1000,
			Doc: "minimum throughput of the master, in thousandths of the best backup's; relaxed when a period has few requests",
		},
		{
			Name: "lambda", Kind: protocols.OptionDuration, Default: 1000 * ms, Min: ms / 1000, Max: hour, Hops: 8,
			Doc: "maximum latency of a request in the master; raised to twice a backup's latency if that is longer",
		},
		{
			Name: "omega", Kind: protocols.OptionDuration, Default: 500 * ms, Min: ms / 1000, Max: hour, Hops: 4,
			Doc: "maximum amount by which a client's mean latency in the master may exceed its mean latency in a backup",
		},
		{
			Name: "omega_ratio", Kind: protocols.OptionInt, Default: 2000, Min: 1000, Max: 1 << 20,
			Doc: "maximum mean latency of the master, per client and overall, in thousandths of the best backup's",
		},
		{
			Name: "period", Kind: protocols.OptionDuration, Default: 1000 * ms, Min: ms, Max: hour, Hops: 8,
			Doc: "interval between throughput and latency comparisons",
		},
		{
			Name: "grace", Kind: protocols.OptionDuration, Default: 5000 * ms, Min: 0, Max: hour, Hops: 16,
			Doc: "time after an instance change in which the new master is not compared",
		},
		{
			Name: "new_view_timeout", Kind: protocols.OptionDuration, Default: 2000 * ms, Min: ms, Max: hour, Hops: 16,
			Doc: "timeout for replacing a new master that orders nothing, or any master that f+1 nodes keep voting against; doubles",
		},
		{
			Name: "vote_expiry", Kind: protocols.OptionDuration, Default: 10 * 60000 * ms, Min: 10 * ms, Max: 24 * hour,
			Memory: true, Doc: "lifetime of an INSTANCE_CHANGE vote that is not repeated",
		},
		{
			Name: "blacklist", Kind: protocols.OptionDuration, Default: 60000 * ms, Min: 0, Max: 24 * hour,
			Doc: "how long a client is ignored after sending an invalid signature",
		},
		{
			Name: "propagate_delay", Kind: protocols.OptionDuration, Default: ms / 20, Min: 1, Max: 1000 * ms,
			Tune: []int64{ms / 20, ms, 5 * ms},
			Doc:  "how long requests are collected for one PROPAGATE; under load, up to a 32nd of the request latency",
		},
		edge.Option("nodes announce requests and fetch only missing bodies, a request carries one MAC, and " +
			"batch_max is multiplied and pipeline divided by f, at most by 4"),
		pacing.Option(),
	}...)
}

// instanceCount returns the number of parallel instances.
func instanceCount(c *protocols.Config) int {
	if n := c.Options.Int("instances"); n > 0 {
		return min(n, c.N)
	}
	return min(c.F+1, 64, c.N)
}

// pbftConfig returns a copy of c with the options that package pbft expects.
func pbftConfig(c *protocols.Config) *protocols.Config {
	in := *c
	in.Options = c.Options.Nested("", pbft.Options(), fixedOptions)
	return &in
}

// maxBatchFactor bounds the factor by which the option "edge" enlarges batches and shortens the pipeline.
const maxBatchFactor = 4

// ordererConfig returns the configuration of an instance's orderer.
func ordererConfig(c *protocols.Config, instance int) pbft.OrdererConfig {
	oc := pbft.Configure(pbftConfig(c))
	oc.Primary = func(view uint64) protocols.NodeID { return primary(c, instance, view) }
	oc.ExternalTrigger, oc.StrictReady = true, true
	// Disable the orderer's limits on pending requests, because it must not drop any request that is dispatched to it.
	// The propagation lane already enforces one limit for all instances.
	oc.PendingMax, oc.PendingPerClient = 1<<30, 1<<30
	if edge.On(c.Options) {
		// The votes for one slot in every instance grow with n³. The number of requests in flight stays about the same.
		factor := max(1, min(c.F, maxBatchFactor, oc.Pipeline, pbft.MaxBatch/oc.BatchMax))
		oc.BatchMax, oc.Pipeline = oc.BatchMax*factor, (oc.Pipeline+factor-1)/factor
	}
	return oc
}

// Protocol registers RBFT.
func Protocol() protocols.Entry {
	return protocols.Entry{
		Name: "rbft", Doc: "f+1 PBFT instances order all requests in parallel; the master's primary is replaced if a backup instance is faster",
		Paper:      "Aublin, Ben Mokhtar, Quéma: RBFT: Redundant Byzantine Fault Tolerance, ICDCS 2013",
		Replicas:   func(f int) int { return 3*f + 1 },
		FaultModel: protocols.Byzantine, Finality: protocols.Immediate, Complete: true,
		Throughput:    protocols.ThroughputShare{AfterGST: 60, Byzantine: 30},
		Hosts:         protocols.OnSimulator | protocols.OnTCP,
		Lanes:         laneNames,
		Outstanding:   Outstanding,
		Options:       Options(),
		Messages:      Messages,
		Points:        failpoints(),
		Observers:     observers,
		Attacks:       Attacks(),
		ClientAttacks: []protocols.Attack{fewNodesAttack()},
		NewReplica:    newReplica,
		NewClient:     func(c *protocols.Config) protocols.Client { return newClient(c) },
	}
}

// unusedFailpoints belong to the parts of PBFT and package smr that RBFT does not use: relaying to the primary, the
// client, logging batches instead of snapshots, and the view change timers.
var unusedFailpoints = []string{"smr/relay-now", "smr/whole-state", "smr/forget-reply", "smr/impatient-client", "pbft/suspect-early"}

func failpoints() []protocols.Point {
	return slices.DeleteFunc(append(smr.Points(), pbft.Points()...), func(p protocols.Point) bool { return slices.Contains(unusedFailpoints, p.Name) })
}

// observers returns the checker of RBFT's own invariant and a separate PBFT checker for each instance.
func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	list := []protocols.Observer{newJustificationChecker(c, correct)}
	for k := range instanceCount(c) {
		list = append(list, pbft.Judge(ordererConfig(c, k), instancePath(k), correct))
	}
	return list
}

// newReplica returns the lanes of a node.
func newReplica(c *protocols.Config) []protocols.Node {
	x := newExecution(c)
	nodes := []protocols.Node{x, newVerification(c), newPropagation(c), newMonitor(c)}
	for k := range instanceCount(c) {
		x.instances = append(x.instances, newInstance(c, k))
		nodes = append(nodes, x.instances[k])
	}
	return nodes
}
