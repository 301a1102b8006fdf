// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Options returns the options shared by all protocols that embed a PBFT orderer.
func Options() []protocols.Option {
	return []protocols.Option{
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 64, Min: 1, Max: MaxBatch, Tune: []int64{16, 64, 400, 1024}, Doc: "requests per batch"},
		{
			Name: "batch_bytes", Kind: protocols.OptionBytes, Default: 1 << 20, Min: 1, Max: 16 << 20,
			Doc: "maximum bytes of operations and authenticators per batch (a larger request gets its own batch)",
		},
		{
			Name: "batch_delay", Kind: protocols.OptionDuration, Default: 0,
			Min: 0, Max: int64(time.Minute), Tune: []int64{0, 2e6, 10e6},
			Doc: "how long a batch waits to fill while another is in flight",
		},
		{
			Name: "idle_delay", Kind: protocols.OptionDuration, Default: 0, Min: 0, Max: int64(time.Minute),
			Doc: "how long a batch waits to fill while no other is in flight, at most half of view_change_timeout; " +
				"adds this much latency to reduce disk writes under light load; keep it below client_timeout",
		},
		{Name: "pipeline", Kind: protocols.OptionInt, Default: 8, Min: 1, Max: MaxWindow, Tune: []int64{1, 2, 8, 32}, Doc: "slots in flight"},
		{
			Name: "checkpoint", Kind: protocols.OptionInt, Default: 128, Min: 1, Max: MaxWindow / 2,
			Doc: "checkpoint interval K in slots; the log window L is a multiple of it",
		},
		{Name: "windows", Kind: protocols.OptionInt, Default: 2, Min: 2, Max: 8, Doc: "log window L in checkpoint intervals"},
		{
			Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24,
			Doc: "maximum pending requests per replica; 16 more are admitted on retransmission",
		},
		{
			Name: "view_change_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8,
			Doc: "time without progress before the primary is suspected; " +
				"doubles while view changes bring no progress, and stays raised while progress is slow",
		},
		{
			Name: "view_change_timeout_max", Kind: protocols.OptionDuration, Default: int64(64 * time.Second),
			Min: int64(time.Millisecond), Max: int64(24 * time.Hour), Hops: 32,
			Doc: "upper bound of the view change timeout's exponential backoff",
		},
		{
			Name: "fairness", Kind: protocols.OptionInt, Default: 8, Min: 1, Max: 1000,
			Doc: "number of timeouts for which one signed request may stay pending; " +
				"longer if the queue is served in order",
		},
		{
			Name: "resend", Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 2,
			Doc: "time without progress after which a replica requests missing data; backs off",
		},
		{
			Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(500 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2,
			Doc: "client retransmission timeout, or four times the client's usual latency if that is longer; " +
				"doubles on expiry, even while the cluster reports that it is busy",
		},
		{
			Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4,
			Doc: "upper bound of the client's exponential backoff",
		},
		{
			Name: "ask_all", Kind: protocols.OptionBool,
			Doc: "clients send each request to all replicas, which relay it to the primary; " +
				"a bad path to the primary then adds no delay, at n times the request traffic",
		},
		{
			Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 100_000,
			Doc: "requests between durable snapshots, per 16 MiB of a larger state; " +
				"the log holds everything after the latest snapshot",
		},
		{Name: "block", Kind: protocols.OptionInt, Default: 1024, Min: 0, Max: 1 << 30, Doc: "executed requests per certified block; 0 disables certificates"},
		{
			Name: "certificates", Kind: protocols.OptionInt, Default: smr.CertificatesKept,
			Min: smr.CertificatesKept, Max: 16384,
			Doc: "certificates, and blocks for readers, that a replica keeps; " +
				"more for short blocks, so that readers who were away catch up",
		},
		{
			Name: "log", Kind: protocols.OptionBool, Default: 1,
			Doc: "persist votes before sending them; if false, a restarted replica is treated as having lost its disk",
		},
	}
}

const edgeChanges = "packed proposals with only the receiver's MACs, batches of n/4 times batch_max, " +
	"and fewer partial batches"

// Protocol returns the registry entry of standalone PBFT.
func Protocol() protocols.Entry {
	return protocols.Entry{
		Name: "pbft", Doc: "three-phase Byzantine agreement with MACs, batching, pipelining and a MAC-based view change",
		Paper:      "Castro, Liskov: Practical Byzantine Fault Tolerance and Proactive Recovery, TOCS 2002",
		Replicas:   func(f int) int { return 3*f + 1 },
		FaultModel: protocols.Byzantine, Finality: protocols.Immediate, Complete: true,
		Throughput:  protocols.ThroughputShare{AfterGST: 70, Byzantine: 40},
		Hosts:       protocols.OnSimulator | protocols.OnTCP,
		Outstanding: 1,
		Options:     append(Options(), edge.Option(edgeChanges), pacing.Option()),
		Messages:    Messages,
		Observers:   observers,
		Attacks:     Attacks(), ClientAttacks: ClientAttacks(),
		Points:     append(smr.Points(), Points()...),
		NewReplica: func(c *protocols.Config) []protocols.Node { return []protocols.Node{NewReplica(c)} },
		NewClient:  func(c *protocols.Config) protocols.Client { return NewClient(c) },
	}
}

// Configure fills an OrdererConfig from the options.
func Configure(c *protocols.Config) OrdererConfig {
	o := c.Options
	interval := o.Int("checkpoint")
	window := min(interval*o.Int("windows"), MaxWindow)
	batchMax := o.Int("batch_max")
	if edge.On(o) {
		batchMax = min(batchMax*max(c.N/4, 1), MaxBatch)
	}
	return OrdererConfig{
		Self: c.Self, N: c.N, F: c.F, Replicas: c.Replicas, edge: edge.On(o),
		BatchMax: batchMax, BatchBytes: o.Int("batch_bytes"), BatchDelay: o.Duration("batch_delay"),
		IdleDelay: min(o.Duration("idle_delay"), o.Duration("view_change_timeout")/2),
		Pipeline:  min(o.Int("pipeline"), window), Window: window, Interval: interval,
		PendingMax: o.Int("pending_max"), PendingPerClient: 1,
		Timeout: o.Duration("view_change_timeout"), MaxTimeout: max(o.Duration("view_change_timeout"), o.Duration("view_change_timeout_max")),
		Fairness: o.Int("fairness"), Resend: o.Duration("resend"), Log: o.Bool("log"),
	}
}

// NewReplica returns a standalone PBFT replica.
func NewReplica(c *protocols.Config) *smr.Replica {
	oc := Configure(c)
	return smr.NewReplica(c, NewOrderer(oc), replicaOptions(c, oc))
}

func replicaOptions(c *protocols.Config, oc OrdererConfig) smr.ReplicaOptions {
	return smr.ReplicaOptions{
		Window: 1, TransferTimeout: 2 * oc.Resend, RelayAfter: oc.Resend, SignFor: 10 * oc.Timeout,
		SnapshotEvery: pacing.SnapshotEvery(c.Options),
		Block:         uint64(c.Options.Int("block")), Certificates: c.Options.Int("certificates"),
		Ahead: oc.Window, BatchMax: oc.BatchMax, Recent: 8 << 20,
	}
}

// NewClient returns a client for standalone PBFT.
func NewClient(c *protocols.Config) *smr.Client { return smr.NewClient(c, clientOptions(c)) }

func clientOptions(c *protocols.Config) smr.ClientOptions {
	n := uint64(c.N)
	return smr.ClientOptions{
		Quorum:     protocols.WeakQuorum(c.F),
		Probe:      true,
		AskAll:     c.Options.Bool("ask_all"),
		Timeout:    c.Options.Duration("client_timeout"),
		MaxTimeout: max(c.Options.Duration("client_timeout"), c.Options.Duration("client_timeout_max")),
		Primary:    func(view uint64) protocols.NodeID { return protocols.NodeID(view % n) },
	}
}
