// SPDX-License-Identifier: Apache-2.0

// Package nativeraft defines the options, messages and client of the protocol "raft". Its replica is in
// protocols/raft/native, so that client programs do not link hashicorp/raft and its storage modules.
package nativeraft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft"
)

// Options are the options of raft.
func Options() []protocols.Option {
	return []protocols.Option{
		{Name: "window", Kind: protocols.OptionInt, Default: 1024, Min: 1, Max: 65536, Doc: "maximum requests that the leader has outstanding in the library"},
		{
			Name: "batch_max", Kind: protocols.OptionInt, Default: 16, Min: 1, Max: 1024,
			Doc: "maximum requests per log entry when they arrive together; 1 disables batching",
		},
		{
			Name: "max_append_entries", Kind: protocols.OptionInt, Default: 1024, Min: 1, Max: 1024,
			Doc: "maximum entries per message (the library's MaxAppendEntries, default 64); " +
				"if this is below the window, the remaining entries wait for commit_timeout",
		},
		{Name: "batch_apply", Kind: protocols.OptionBool, Default: 1, Doc: "pass requests to the library in batches (its BatchApplyCh, default false)"},
		{
			Name: "commit_timeout", Kind: protocols.OptionDuration, Default: int64(50 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Minute),
			Doc: "time after which an idle leader sends a message anyway (the library's CommitTimeout)",
		},
		{
			Name: "rpcs_in_flight", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: 1024,
			Doc: "maximum unanswered AppendEntries messages per follower (the library's MaxRPCsInFlight)",
		},
		{
			Name: "election_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second),
			Min: int64(10 * time.Millisecond), Max: int64(time.Minute), Hops: 8,
			Doc: "minimum election timeout, also for the first election, randomized up to twice this value " +
				"(the library's HeartbeatTimeout and ElectionTimeout, and twice its LeaderLeaseTimeout)",
		},
		{
			Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 1 << 24,
			Doc: "minimum entries between snapshots (the library's SnapshotThreshold)",
		},
		{
			Name: "snapshot_interval", Kind: protocols.OptionDuration, Default: int64(time.Second),
			Min: int64(5 * time.Millisecond), Max: int64(time.Hour),
			Doc: "interval at which the library checks whether a snapshot is due; randomized up to twice this value",
		},
		{
			Name: "trailing_logs", Kind: protocols.OptionInt, Default: 10240, Min: 64, Max: 1 << 24,
			Doc: "trailing entries kept for followers that lag slightly (the library's TrailingLogs)",
		},
		{
			Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24,
			Doc: "maximum pending requests at the leader, in addition to the window; " +
				"16 more are admitted on retransmission",
		},
		{
			Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(500 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2,
			Doc: "timeout before a client retransmits to all replicas, " +
				"or four times its usual latency if that is longer; doubles on expiry",
		},
		{
			Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second),
			Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4,
			Doc: "upper bound of the client's exponential backoff",
		},
	}
}

// Entry returns the protocol's entry for client processes. The entry's NewReplica function returns no nodes. Package
// epoch takes that to mean that the protocol cannot be reconfigured, which is true of raft.
func Entry() protocols.Entry {
	return protocols.Entry{
		Name: "raft", Doc: "crash-fault baseline on TCP: Raft from hashicorp/raft, with its own goroutines and streams; authenticated by TLS only",
		Paper:      "Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, USENIX ATC 2014",
		Replicas:   func(f int) int { return 2*f + 1 },
		FaultModel: protocols.Crash, Finality: protocols.Immediate, Complete: true,
		Hosts:       protocols.OnTCP | protocols.Native,
		Outstanding: 1,
		Options:     Options(),
		Messages:    Messages,
		NewReplica:  func(*protocols.Config) []protocols.Node { return nil },
		NewClient:   func(c *protocols.Config) protocols.Client { return raft.NewClient(c) },
	}
}
