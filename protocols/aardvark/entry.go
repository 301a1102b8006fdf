// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Options returns PBFT's options and the monitors' options. It omits ask_all, because clients always send to all
// replicas.
func Options() []protocols.Option {
	return append(slices.DeleteFunc(pbft.Options(), func(o protocols.Option) bool { return o.Name == "ask_all" }),
		protocols.Option{Name: "heartbeat", Kind: protocols.OptionDuration, Default: int64(40 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, Doc: "maximum pause of a primary while a request is pending, in addition to batch_delay and idle_delay; doubles on expiry"},
		protocols.Option{Name: "required", Kind: protocols.OptionInt, Default: 900, Min: 0, Max: 1000, Doc: "throughput that a primary must reach, in thousandths of the best of the last n views; 0 disables the check"},
		protocols.Option{Name: "grace", Kind: protocols.OptionDuration, Default: int64(5 * time.Second), Min: int64(time.Millisecond), Max: int64(24 * time.Hour), Hops: 16, Doc: "grace period of a view, after which the required throughput starts to rise"},
		protocols.Option{Name: "rise", Kind: protocols.OptionInt, Default: 10, Min: 0, Max: 1000, Doc: "increase of the required throughput per checkpoint after the grace period, in thousandths"},
		protocols.Option{Name: "overtake", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: 1 << 30, Doc: "maximum requests of one client that may be ordered ahead of an older request known to the primary"},
	)
}

// Protocol registers Aardvark.
func Protocol() protocols.Entry {
	e := pbft.Protocol() // PBFT's observers, failpoints and attacks all apply
	e.Name, e.Doc = "aardvark", "PBFT with signed requests; replaces primaries that pause, are unfair or are slower than their predecessors"
	e.Paper = "Clement, Wong, Alvisi, Dahlin, Marchetti: Making Byzantine Fault Tolerant Systems Tolerate Byzantine Faults, NSDI 2009"
	e.Options, e.Messages = Options(), Messages
	e.Attacks = append(e.Attacks, SlowPrimary(""))
	e.NewReplica = func(c *protocols.Config) []protocols.Node { return []protocols.Node{NewReplica(c)} }
	e.NewClient = func(c *protocols.Config) protocols.Client { return NewClient(c) }
	return e
}

// NewReplica returns a replica.
func NewReplica(c *protocols.Config) *smr.Replica {
	oc := pbft.Configure(c)
	return smr.NewReplica(c, NewOrderer(c), smr.ReplicaOptions{
		Window: 1, TransferTimeout: 2 * oc.Resend,
		// Wait a long time before relaying a request to the primary, since each copy costs the primary a signature check.
		// If a backup is about to suspect the primary of ignoring a request, it sends that request sooner, in FORWARD.
		RelayAfter:    oc.Timeout / 2,
		SnapshotEvery: uint64(c.Options.Int("snapshot_every")),
		Block:         uint64(c.Options.Int("block")), Certificates: c.Options.Int("certificates"),
		Ahead: oc.Window, BatchMax: oc.BatchMax, Recent: 8 << 20,
	})
}

// NewClient returns a client, which signs each request and sends it to all replicas.
func NewClient(c *protocols.Config) *smr.Client {
	wait := c.Options.Duration("client_timeout")
	return smr.NewClient(c, smr.ClientOptions{
		Quorum: protocols.WeakQuorum(c.F), AskAll: true, Sign: true, Probe: true,
		Timeout: wait, MaxTimeout: max(wait, c.Options.Duration("client_timeout_max")),
	})
}
