// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// options are the resolved options.
type options struct {
	delta, requestTimeout, viewChangeTimeout, maxTimeout        time.Duration
	clientTimeout, maxClientTimeout                             time.Duration
	resendInterval, batchDelay                                  time.Duration
	batchMax, batchBytes, pendingMax                            int
	pipelineDepth, checkpointInterval, logWindow, snapshotEvery uint64
	rotatePrimary, logEnabled, detectFaults, edge               bool
}

func newOptions(o protocols.Options) options {
	x := options{
		delta:              o.Duration("delta"),
		requestTimeout:     o.Duration("request_timeout"),
		viewChangeTimeout:  o.Duration("view_change_timeout"),
		maxTimeout:         o.Duration("view_change_timeout_max"),
		resendInterval:     o.Duration("resend"),
		clientTimeout:      o.Duration("client_timeout"),
		batchDelay:         o.Duration("batch_delay"),
		batchMax:           o.Int("batch_max"),
		batchBytes:         o.Int("batch_bytes"),
		pendingMax:         o.Int("pending_max"),
		pipelineDepth:      uint64(o.Int("pipeline")),
		checkpointInterval: uint64(o.Int("checkpoint")),
		snapshotEvery:      pacing.SnapshotEvery(o),
		rotatePrimary:      o.Choice("primary") == "rotating",
		logEnabled:         o.Bool("log"),
		detectFaults:       o.Bool("detect"),
		edge:               edge.On(o),
	}
	x.maxClientTimeout = max(x.clientTimeout, o.Duration("client_timeout_max"))
	x.logWindow = min(x.checkpointInterval*uint64(o.Int("windows")), MaxWindow)
	return x
}

// dropsSignatures reports whether committed batches travel without their clients' signatures. Fault detection needs
// them, because it also selects batches that only a primary has signed.
func (o *options) dropsSignatures() bool { return o.edge && !o.detectFaults }

// Options are the options of XPaxos.
func Options() []protocols.Option {
	const ms = int64(time.Millisecond)
	return append([]protocols.Option{
		{
			Name: "delta", Kind: protocols.OptionDuration, Default: 250 * ms,
			Min: ms / 10, Max: int64(time.Hour), Hops: 2,
			Doc: "the bound Δ within which correct, synchronous replicas deliver and handle a message; " +
				"a view change waits for 2Δ. With a Byzantine replica, safety depends on this bound",
		},
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 64, Min: 1, Max: MaxBatch, Tune: []int64{16, 64, 400, 1024}, Doc: "requests per batch"},
		{
			Name: "batch_bytes", Kind: protocols.OptionBytes, Default: 1 << 20, Min: 1, Max: 16 << 20,
			Doc: "maximum bytes of operations and signatures per batch; a larger request gets its own batch",
		},
		{
			Name: "batch_delay", Kind: protocols.OptionDuration, Default: 0,
			Min: 0, Max: int64(time.Minute), Tune: []int64{0, 2 * ms, 10 * ms},
			Doc: "how long a batch waits to fill while another is in flight",
		},
		{Name: "pipeline", Kind: protocols.OptionInt, Default: 8, Min: 1, Max: MaxWindow, Tune: []int64{1, 2, 8, 32}, Doc: "slots in flight"},
		{
			Name: "checkpoint", Kind: protocols.OptionInt, Default: 128, Min: 1, Max: MaxWindow / 2,
			Doc: "checkpoint interval CHK in slots; the log window is a multiple of it",
		},
		{Name: "windows", Kind: protocols.OptionInt, Default: 2, Min: 2, Max: 8, Doc: "log window in checkpoint intervals"},
		{
			Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24,
			Doc: "maximum number of pending requests at the primary; 16 more are admitted if retransmitted",
		},
		{
			Name: "request_timeout", Kind: protocols.OptionDuration, Default: 1000 * ms,
			Min: ms, Max: int64(time.Hour), Hops: 8,
			Doc: "timer_req: how long a retransmitted request may wait without progress, or be overtaken, " +
				"before the view is suspected; doubles while views commit nothing",
		},
		{
			Name: "view_change_timeout", Kind: protocols.OptionDuration, Default: 2000 * ms,
			Min: ms, Max: int64(time.Hour), Hops: 16,
			Doc: "timer_vc: how long a view may take to begin after VC-FINAL, at least 7Δ; doubles",
		},
		{
			Name: "view_change_timeout_max", Kind: protocols.OptionDuration, Default: 64_000 * ms,
			Min: ms, Max: int64(24 * time.Hour), Hops: 32,
			Doc: "upper limit of the view change timeout's exponential backoff",
		},
		{
			Name: "resend", Kind: protocols.OptionDuration, Default: 100 * ms, Min: ms, Max: int64(time.Hour), Hops: 2,
			Doc: "interval at which a stalled replica requests missing messages",
		},
		{
			Name: "client_timeout", Kind: protocols.OptionDuration, Default: 500 * ms,
			Min: ms, Max: int64(time.Hour), Hops: 4, ClientHops: 2,
			Doc: "timer_c: client retransmission timeout, at least four times the usual latency; doubles. " +
				"Clients do not retransmit to a cluster that is merely busy",
		},
		{
			Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: 8000 * ms,
			Min: ms, Max: int64(time.Hour), Hops: 8, ClientHops: 4,
			Doc: "upper limit of the client timeout's exponential backoff",
		},
		{
			Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 100_000,
			Doc: "requests between durable snapshots, per 16 MiB of a larger state; " +
				"the log holds all requests since the last snapshot",
		},
		{
			Name: "primary", Kind: protocols.OptionChoice, Choices: []string{"lowest", "rotating"},
			Doc: "primary of a synchronous group: the lowest ID (give the best sites the lowest IDs), " +
				"or a different member in each cycle through the groups",
		},
		{
			Name: "detect", Kind: protocols.OptionBool,
			Doc: "fault detection: view changes also carry prepare logs, " +
				"and prove faults that would violate safety in anarchy",
		},
		{Name: "log", Kind: protocols.OptionBool, Default: 1, Doc: "persist votes before sending them; if disabled, a restart counts as disk loss"},
		edge.Option("packed batches, fewer partial batches, short replies, " +
			"and no client signatures for passive replicas unless detect is on"),
		pacing.Option(),
	}, smr.NotaryOptions()...)
}

// Protocol registers XPaxos.
func Protocol() protocols.Entry {
	return protocols.Entry{
		Name:       "xpaxos",
		Doc:        "cross-fault tolerance (XFT): 2t+1 replicas tolerate Byzantine faults while a majority is correct and synchronous",
		Paper:      "Liu, Viotti, Cachin, Quéma, Vukolić: XFT: Practical Fault Tolerance beyond Crashes, OSDI 2016",
		Replicas:   func(f int) int { return 2*f + 1 },
		FaultModel: protocols.CrossFault, Finality: protocols.Speculative, Complete: true,
		Throughput: protocols.ThroughputShare{
			AfterGST: 60, Byzantine: 2,
			Reason: "every request waits for the whole synchronous group, and a member that stays below the timeouts is not replaced",
		},
		Hosts:       protocols.OnSimulator | protocols.OnTCP,
		Outstanding: 1,
		Options:     Options(),
		Messages:    Messages,
		Attacks:     attacks(),
		Observers:   observers,
		NewReplica:  func(c *protocols.Config) []protocols.Node { return []protocols.Node{NewReplica(c)} },
		NewClient:   func(c *protocols.Config) protocols.Client { return newClient(c) },
	}
}
