// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Failpoints of the orderer.
var (
	pointSplitBatch      = protocols.Point{Name: "raft/split-batch", Doc: "an entry is filled to only half its capacity"}
	pointHurriedElection = protocols.Point{Name: "raft/hurried-election", Doc: "a replica uses a quarter of its election timeout and may disrupt a leader"}
)

// failpoints returns the failpoints of this package and of package smr. It omits the failpoints that need signed
// requests or retained batches.
func failpoints() []protocols.Point {
	all := append(smr.Points(), pointSplitBatch, pointHurriedElection)
	return slices.DeleteFunc(all, func(p protocols.Point) bool { return p.Name == "smr/relay-now" || p.Name == "smr/whole-state" })
}

// EtcdOptions are the options of etcd-raft.
func EtcdOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 64, Min: 1, Max: MaxBatch, Tune: []int64{16, 64, 400, 1024}, Doc: "requests per entry"},
		{Name: "batch_bytes", Kind: protocols.OptionBytes, Default: 1 << 20, Min: 1, Max: MaxBatchBytes, Doc: "maximum bytes of operations per entry (a larger request gets its own entry)"},
		{Name: "pipeline", Kind: protocols.OptionInt, Default: 8, Min: 1, Max: 1024, Tune: []int64{1, 2, 8, 32}, Doc: "maximum uncommitted entries at the leader"},
		{Name: "checkpoint", Kind: protocols.OptionInt, Default: 128, Min: 1, Max: 1 << 16, Doc: "entries between checkpoints; the leader runs at most two intervals ahead of its execution"},
		{Name: "trailing", Kind: protocols.OptionInt, Default: 256, Min: 0, Max: 1 << 16, Doc: "entries kept in memory below the latest durable snapshot; a leader keeps more for responsive followers that lag"},
		{Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24, Doc: "maximum pending requests at the leader; 16 more are admitted on retransmission"},
		{Name: "election_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, Doc: "minimum election timeout, randomized up to twice this value; the heartbeat interval is a tenth of it"},
		{Name: "resend", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 2, Doc: "half the timeout for a peer that serves a state transfer"},
		{Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(500 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2, Doc: "timeout before a client retransmits to all replicas, or four times its usual latency if that is longer; doubles on expiry"},
		{Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4, Doc: "upper bound of the client's exponential backoff"},
		{Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 100_000, Doc: "requests between durable snapshots, per 16 MiB of a larger state; the log holds everything after the latest snapshot"},
	}
}

// EtcdProtocol returns the registry entry of Raft as implemented by go.etcd.io/raft.
func EtcdProtocol() protocols.Entry {
	return protocols.Entry{
		Name: "etcd-raft", Doc: "crash-fault baseline: Raft from go.etcd.io/raft, with pre-vote and joint consensus; authenticated by TLS only",
		Paper:      "Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, USENIX ATC 2014",
		Replicas:   func(f int) int { return 2*f + 1 },
		FaultModel: protocols.Crash, Finality: protocols.Immediate, Complete: true,
		Throughput:  protocols.ThroughputShare{AfterGST: 60},
		Hosts:       protocols.OnSimulator | protocols.OnTCP,
		Outstanding: 1,
		Options:     EtcdOptions(),
		Messages:    Messages,
		Points:      failpoints(),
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

// NewClient returns a client for etcd-raft or for package native. A single reply completes a request.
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
