// SPDX-License-Identifier: Apache-2.0

package native

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft"
)

// Options are the options of raft.
func Options() []protocols.Option {
	return []protocols.Option{
		{Name: "window", Kind: protocols.OptionInt, Default: 1024, Min: 1, Max: 65536, Doc: "requests that the leader has handed to the library and not got back"},
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 16, Min: 1, Max: 1024, Doc: "requests that share an entry of the log when they come together; 1 is one entry for each"},
		{Name: "max_append_entries", Kind: protocols.OptionInt, Default: 1024, Min: 1, Max: 1024, Doc: "entries that one message carries, MaxAppendEntries of the library (64 there); below the window what is left waits for commit_timeout"},
		{Name: "batch_apply", Kind: protocols.OptionBool, Default: 1, Doc: "the library takes requests in batches, its BatchApplyCh (false there)"},
		{Name: "commit_timeout", Kind: protocols.OptionDuration, Default: int64(50 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Minute), Doc: "a leader with nothing to send sends after this all the same, CommitTimeout of the library"},
		{Name: "rpcs_in_flight", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: 1024, Doc: "messages with entries to one follower that are not answered, MaxRPCsInFlight of the library"},
		{Name: "election_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(10 * time.Millisecond), Max: int64(time.Minute), Hops: 8, Doc: "least wait for a leader, drawn up to twice as long, also for the first one; HeartbeatTimeout and ElectionTimeout of the library, and twice its LeaderLeaseTimeout"},
		{Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 1 << 24, Doc: "least number of entries between two snapshots, SnapshotThreshold of the library"},
		{Name: "snapshot_interval", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(5 * time.Millisecond), Max: int64(time.Hour), Doc: "how often the library looks whether a snapshot is due; drawn up to twice as long"},
		{Name: "trailing_logs", Kind: protocols.OptionInt, Default: 10240, Min: 64, Max: 1 << 24, Doc: "entries kept below the last one for followers that are a little behind, TrailingLogs of the library"},
		{Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24, Doc: "requests that a leader keeps waiting beside the window; 16 more get in when they come again"},
		{Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(500 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2, Doc: "wait before a client asks all replicas, or four times its usual latency if that is longer; doubles"},
		{Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4, Doc: "bound of the doubling"},
	}
}

// Protocol registers Raft by hashicorp/raft.
func Protocol() protocols.Entry {
	return protocols.Entry{
		Name: "raft", Doc: "crash-fault baseline on TCP: Raft by hashicorp/raft with its own goroutines and streams; nothing is authenticated but by TLS",
		Paper:      "Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, USENIX ATC 2014",
		Replicas:   func(f int) int { return 2*f + 1 },
		FaultModel: protocols.Crash, Finality: protocols.Immediate, Complete: true,
		Hosts:       protocols.OnTCP | protocols.Native,
		Outstanding: 1,
		Options:     Options(),
		Messages:    Messages,
		NewReplica:  func(c *protocols.Config) []protocols.Node { return []protocols.Node{New(c)} },
		NewClient:   func(c *protocols.Config) protocols.Client { return raft.NewClient(c) },
	}
}
