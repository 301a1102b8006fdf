// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// MaxBatch is the maximum number of requests in a batch.
const MaxBatch = 8192

// Values of the option "requests", which selects how requests are authenticated.
const (
	Signed    = "signed"
	MACs      = "macs"
	Unchecked = "unchecked"
)

// Values of the option "replier", which selects the replica that replies to a client.
const (
	replierLeader = "leader"
	replierSpread = "spread"
)

// Options returns the options common to all protocols built on this package, followed by the given extra options. The
// first argument is the help text of the option "round_timeout".
func Options(timeout string, more ...protocols.Option) []protocols.Option {
	return append([]protocols.Option{
		{Name: "batch_max", Kind: protocols.OptionInt, Default: 400, Min: 1, Max: MaxBatch, Tune: []int64{4, 16, 64, 400, 1024}, Doc: "requests per batch"},
		{Name: "batch_bytes", Kind: protocols.OptionBytes, Default: 1 << 20, Min: 1, Max: 4 << 20, Doc: "maximum bytes of operations and authenticators per batch (a larger request gets its own batch)"},
		{
			Name: "requests", Kind: protocols.OptionChoice, Choices: []string{Signed, MACs, Unchecked}, Weakens: true,
			Doc: "request authentication; with macs a Byzantine client can invalidate proposals; unchecked matches published prototypes: requests are not verified and one replica replies",
		},
		{
			Name: "replier", Kind: protocols.OptionChoice, Choices: []string{replierLeader, replierSpread}, Weakens: true,
			Doc: "which replica replies to unchecked requests: the leader, or each replica to its share of the clients, which relieves the leader's uplink but makes the clients of a crashed replica wait for client_timeout",
		},
		{Name: "checkpoint", Kind: protocols.OptionInt, Default: 128, Min: 1, Max: 4096, Doc: "checkpoint interval in blocks, heights or rounds"},
		{Name: "pending_max", Kind: protocols.OptionInt, Default: 65536, Min: 1, Max: 1 << 24, Doc: "maximum pending requests per replica; 16 more are admitted on retransmission"},
		{Name: "round_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, Doc: timeout},
		{Name: "round_timeout_max", Kind: protocols.OptionDuration, Default: int64(64 * time.Second), Min: int64(time.Millisecond), Max: int64(24 * time.Hour), Hops: 32, Doc: "upper bound of the round timeout, unless three measured round trips are longer; set it to round_timeout for a fixed timeout"},
		{Name: "resend", Kind: protocols.OptionDuration, Default: int64(250 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 2, Doc: "time without progress after which a replica requests missing data from all others, or two measured round trips if that is longer"},
		{Name: "client_timeout", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 4, ClientHops: 2, Doc: "client retransmission timeout, or four times the client's usual latency if that is longer; doubles on expiry"},
		{Name: "client_timeout_max", Kind: protocols.OptionDuration, Default: int64(8 * time.Second), Min: int64(time.Millisecond), Max: int64(time.Hour), Hops: 8, ClientHops: 4, Doc: "upper bound of the client's exponential backoff"},
		{Name: "snapshot_every", Kind: protocols.OptionInt, Default: 16384, Min: 1, Max: 100_000, Doc: "requests between durable snapshots, per 16 MiB of a larger state; the log holds everything after the latest snapshot"},
		{Name: "block", Kind: protocols.OptionInt, Default: 1024, Min: 0, Max: 1 << 30, Doc: "executed requests per certified block; 0 disables certificates"},
		{Name: "certificates", Kind: protocols.OptionInt, Default: smr.CertificatesKept, Min: smr.CertificatesKept, Max: 16384, Doc: "number of certificates and blocks that a replica retains for readers"},
		{Name: "log", Kind: protocols.OptionBool, Default: 1, Doc: "persist votes before sending them; if false, a restarted replica is treated as having lost its disk"},
	}, more...)
}

// Values of the option "leaders".
const (
	Reputation = "reputation"
	RoundRobin = "round-robin"
)

// Config is the configuration of a Base.
type Config struct {
	*protocols.Config
	Quorum               int
	BatchMax, BatchBytes int
	// SlotMax is the maximum number of requests in a slot.
	SlotMax  int
	Requests string
	// Interval is the number of slots between checkpoints. Window is the maximum number of slots delivered above the
	// stable checkpoint. The field Slack is the number of empty slots that may be decided beyond the window. Without
	// them, a protocol that commits a slot only through later slots would stall.
	Interval, Window, Slack uint64
	// TurnSlots is how many slots are decided in the turn of one leader.
	TurnSlots int
	// NoteMax is the maximum size of the protocol's data in a checkpoint, in bytes.
	NoteMax                       int
	Patience, MaxPatience, Resend time.Duration // options round_timeout, round_timeout_max and resend
	Log                           bool
	// Relay makes a replica forward client requests to the primary.
	Relay bool
}

// Configure builds a Config from the options. The second argument is the number of slots per protocol round.
func Configure(c *protocols.Config, unit int) Config {
	o, u := c.Options, uint64(unit)
	interval := uint64(o.Int("checkpoint"))
	return Config{
		Config: c, Quorum: protocols.Quorum(c.N, c.F), BatchMax: o.Int("batch_max"), BatchBytes: o.Int("batch_bytes"), SlotMax: o.Int("batch_max"),
		Requests: o.Choice("requests"), Interval: interval * u, Window: max(2*interval, 16) * u, Slack: 64 * u, TurnSlots: 1,
		Patience: o.Duration("round_timeout"), MaxPatience: max(o.Duration("round_timeout"), o.Duration("round_timeout_max")),
		Resend: o.Duration("resend"), Log: o.Bool("log"),
	}
}

// Doubled returns the round timeout after the given number of doublings.
func (c *Config) Doubled(times uint64) time.Duration {
	d := c.Patience
	for ; times > 0 && d < c.MaxPatience; times-- {
		d *= 2
	}
	return min(d, c.MaxPatience)
}

// Replica returns an smr.Replica that serves clients and executes the requests that o orders.
func (c *Config) Replica(o smr.Orderer) *smr.Replica {
	return smr.NewReplica(c.Config, o, smr.ReplicaOptions{
		Window: 1, TransferTimeout: c.Resend, RelayAfter: c.Resend, NoRelay: !c.Relay,
		Trusting: c.Requests == Unchecked, Spread: c.Options.Choice("replier") == replierSpread,
		SnapshotEvery: uint64(c.Options.Int("snapshot_every")), Block: uint64(c.Options.Int("block")), Certificates: c.Options.Int("certificates"),
		Ahead: int(c.Window), BatchMax: c.SlotMax, Recent: 8 << 20,
	})
}

// NewClient returns a client that sends each new request to replica first(view), or to all replicas if first is nil.
func NewClient(c *protocols.Config, first func(view uint64) protocols.NodeID) protocols.Client {
	return smr.NewClient(c, clientOptions(c, first))
}

// NewHomedClient returns a client that sends new requests to one replica, and moves to the next replica after a
// timeout. Clients are spread evenly over the replicas.
func NewHomedClient(c *protocols.Config) protocols.Client {
	opt := clientOptions(c, func(moves uint64) protocols.NodeID { return protocols.NodeID((uint64(c.Self) + moves) % uint64(c.N)) })
	opt.Moves = true
	return smr.NewClient(c, opt)
}

func clientOptions(c *protocols.Config, first func(uint64) protocols.NodeID) smr.ClientOptions {
	o := c.Options
	opt := smr.ClientOptions{
		Quorum: protocols.WeakQuorum(c.F), Primary: first, AskAll: first == nil, Probe: true, Sign: o.Choice("requests") == Signed,
		Timeout: o.Duration("client_timeout"), MaxTimeout: max(o.Duration("client_timeout"), o.Duration("client_timeout_max")),
	}
	if o.Choice("requests") == Unchecked {
		opt.Quorum, opt.Trusting = 1, true
	}
	return opt
}
