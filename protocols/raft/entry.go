// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Points of the orderer.
var (
	pointSplitBatch      = protocols.Point{Name: "raft/split-batch", Doc: "an entry takes half of the requests that it has room for"}
	pointHurriedElection = protocols.Point{Name: "raft/hurried-election", Doc: "a replica waits for a leader a quarter as long, and may disturb one"}
)

// points are those of the orderer and of the shell, without those that need signed
// requests, or batches that are kept.
func points() []protocols.Point {
	all := append(smr.Points(), pointSplitBatch, pointHurriedElection)
	return slices.DeleteFunc(all, func(p protocols.Point) bool { return p.Name == "smr/relay-now" || p.Name == "smr/whole-state" })
}

// EtcdOptions are the options of etcd-raft.
func EtcdOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 64, Min: 1, Max: MaxBatch, Doc: "requests per entry"},
		{Name: "batch_bytes", Kind: protocols.OptionBytes, Default: 1 << 20, Min: 1, Max: MaxBatchBytes, Doc: "bytes of operations per entry (one larger request goes alone)"},
		{Name: "pipeline", Kind: protocols.OptionInt, Default: 8, Min: 1, Max: 1024, Doc: "entries of the leader that are not committed"},
		{Name: "checkpoint", Kind: protocols.OptionInt, Default: 128, Min: 1, Max: 1 << 16, Doc: "entries between two checkpoints; the leader goes at most two of these beyond what it has executed"},
		{Name: "trailing", Kind: protocols.OptionInt, Default: 256, Min: 0, Max: 1 << 16, Doc: "entries kept in memory below the last durable state; a leader keeps more for followers that answer and are behind"},
		{Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24, Doc: "requests that a leader keeps waiting; 16 more get in when they come again"},
		{Name: "election_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, Doc: "least wait for a leader, drawn up to twice as long; heartbeats come ten times as often"},
		{Name: "resend", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 2, Doc: "half the wait for the holder of a state"},
		{Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(500 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2, Doc: "wait before a client asks all replicas, or four times its usual latency if that is longer; doubles"},
		{Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4, Doc: "bound of the doubling"},
		{Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 100_000, Doc: "requests between two durable snapshots; the log holds what came after the last one"},
	}
}

// EtcdProtocol registers Raft by go.etcd.io/raft.
func EtcdProtocol() protocols.Entry {
	return protocols.Entry{
		Name: "etcd-raft", Doc: "crash-fault baseline: Raft by go.etcd.io/raft, with pre-vote and joint consensus; nothing is authenticated but by TLS",
		Paper:      "Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, USENIX ATC 2014",
		Replicas:   func(f int) int { return 2*f + 1 },
		FaultModel: protocols.Crash, Finality: protocols.Immediate, Complete: true,
		Throughput:  protocols.ThroughputShare{AfterGST: 60},
		Hosts:       protocols.OnSimulator | protocols.OnTCP,
		Outstanding: 1,
		Options:     EtcdOptions(),
		Messages:    Messages,
		Points:      points(),
		NewReplica:  func(c *protocols.Config) []protocols.Node { return []protocols.Node{NewReplica(c)} },
		NewClient:   func(c *protocols.Config) protocols.Client { return NewClient(c) },
	}
}

// Configure fills an OrdererConfig from the options.
func Configure(c *protocols.Config) OrdererConfig {
	o := c.Options
	return OrdererConfig{
		Self: c.Self, N: c.N, Replicas: c.Replicas,
		BatchMax: o.Int("batch_max"), BatchBytes: o.Int("batch_bytes"),
		Pipeline: o.Int("pipeline"), Window: 2 * o.Int("checkpoint"), Interval: o.Int("checkpoint"), Trailing: o.Int("trailing"),
		PendingMax: o.Int("pending_max"), Election: o.Duration("election_timeout"),
	}
}

// NewReplica returns a replica of etcd-raft.
func NewReplica(c *protocols.Config) *smr.Replica {
	oc := Configure(c)
	return smr.NewReplica(c, NewOrderer(oc), replicaOptions(c))
}

func replicaOptions(c *protocols.Config) smr.ReplicaOptions {
	return smr.ReplicaOptions{
		Window: 1, TransferTimeout: 2 * c.Options.Duration("resend"),
		SnapshotEvery: uint64(c.Options.Int("snapshot_every")),
		Trusting:      true,
	}
}

// NewClient returns a client of the baselines, this one and that of package native: one reply
// is a result.
func NewClient(c *protocols.Config) *smr.Client {
	n := uint64(c.N)
	return smr.NewClient(c, smr.ClientOptions{
		Quorum:     1,
		Timeout:    c.Options.Duration("client_timeout"),
		MaxTimeout: max(c.Options.Duration("client_timeout"), c.Options.Duration("client_timeout_max")),
		Primary:    func(view uint64) protocols.NodeID { return protocols.NodeID(view % n) },
		Trusting:   true,
		Probe:      true,
	})
}
