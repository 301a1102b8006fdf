// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Mode chooses whether the simulator may call a message's handler ahead of time, which saves one event per message.
type Mode uint8

// Simulation modes. Traces of Exact and Fast are equal wherever Fast is allowed, as long as no bounded queue overflows.
const (
	// Auto chooses per host: Fast if that gives the same result as Exact, and otherwise Exact. In runs with faults,
	// Fast is limited to the periods in which no fault can interfere. Setting Config.Sink, or a Config.Inbox below the
	// default, selects Exact for all hosts.
	Auto Mode = iota
	// Exact: a message waits in the inbox of its lane until the lane is free.
	Exact
	// Fast calls a message's handler early, as soon as the message reaches the NIC. The run must have no faults. Each
	// host must have one lane, and either one core or no CPU costs. A busy lane handles up to Config.Inbox messages
	// early and then queues as many again, so it accepts up to twice the limit.
	Fast
)

func (m Mode) String() string { return [...]string{"auto", "exact", "fast", "?"}[min(m, 3)] }

// Streams selects how a broadcast is stored in the event queue: as one entry per recipient, or as one entry (a
// broadcast stream) for all recipients at the same place. The choice does not affect the trace.
type Streams uint8

// Ways to store a broadcast in the event queue.
const (
	// StreamsAuto uses broadcast streams, where possible, in runs with at least StreamsFrom nodes. The exception is
	// runs that are simulated in lookahead windows (see Modes in the package comment).
	StreamsAuto Streams = iota
	// StreamsOff queues one event per copy.
	StreamsOff
	// StreamsOn queues one entry per broadcast and destination place. It requires the transport Stream and a run
	// without faults, because faults and the other transports treat each recipient separately.
	StreamsOn
)

// StreamsFrom is the smallest number of nodes at which StreamsAuto queues broadcasts per place instead of per
// recipient.
const StreamsFrom = 256

func (m Streams) String() string { return [...]string{"auto", "off", "on", "?"}[min(m, 3)] }

// Transport is how messages travel between hosts.
type Transport uint8

// Transports.
const (
	// Stream delivers in order per connection, without loss and with an unlimited window. It rejects topologies with
	// lossy paths.
	Stream Transport = iota
	// Datagram: messages may be lost, duplicated and overtake each other.
	Datagram
	// TCP: in order per connection, simulated packet by packet with acknowledgements, congestion control and loss
	// recovery. Shared channels require it. Every Mode then behaves like Exact.
	TCP
)

func (t Transport) String() string {
	return [...]string{"stream", "datagram", "tcp", "?"}[min(t, 3)]
}

// Forward selects when the receiving NIC may start receiving a message of several packets.
type Forward uint8

// Values of Forward: when a NIC starts to receive a message of several packets.
const (
	// Cut starts receiving when the first packet arrives (cut-through).
	Cut Forward = iota
	// Store starts receiving when the last packet arrives (store-and-forward).
	Store
)

// Sched selects how the copies of one broadcast share the sender's NIC.
type Sched uint8

// NIC scheduling disciplines.
const (
	// FIFO sends the copies in sequence; the k-th completes after k serialisation delays.
	FIFO Sched = iota
	// Fair sends the copies' packets round-robin, like equal connections on one link, so that all copies finish at
	// nearly the same time. It is computed in closed form for one multi-packet broadcast; other messages wait for the
	// whole broadcast. It requires hosts with one lane. A pause that begins during the broadcast does not hold back the
	// remaining copies.
	Fair
)

// Default size limits of inboxes, logs and NIC queues.
const (
	DefaultInbox = 1 << 20 // items waiting in one lane
	DefaultLog   = 1 << 20 // records in the log of one lane
	DefaultQueue = 1 << 30 // bytes queued per direction of a NIC, if Link.Queue is 0
)

// Config describes a run. The zero value of every optional field is its default.
type Config struct {
	// Seed determines all random choices. Equal seeds and configurations give equal trace hashes.
	Seed uint64
	// Cluster is bound into every MAC and signature.
	Cluster uint64
	// Table holds the message types of the protocol. Required.
	Table *protocols.MessageTable
	// Topology places hosts and connects them. Required.
	Topology *topology.Topology
	// Profile is the default CPU profile of hosts; nil costs nothing
	// (network-only model).
	Profile *profile.Profile

	Mode      Mode
	Streams   Streams
	Transport Transport
	Forward   Forward
	Sched     Sched

	// Datagram configures the duplication and reordering of messages. It requires Transport Datagram.
	Datagram Impairments

	// Wire encodes and decodes every message and every log record.
	Wire bool
	// RealCrypto uses SHA-256, HMAC and Ed25519 instead of modelled tokens. The
	// trace is the same.
	RealCrypto bool
	// Federated gives nodes with modelled cryptography public keys, so that other simulations can verify their signatures.
	Federated bool
	// Ledger is set if the replicated application is the marketplace ledger. Hosts then also pay the costs in
	// profile.Ledger.
	Ledger bool

	// Observers receive every event in virtual-time order.
	Observers []protocols.Observer
	// Points names the enabled failpoints (protocols.Point). Each fires with probability PointPPM when it is reached.
	Points []string
	// BoundsEvery is the number of steps of a lane between two reports of its node's memory use to observers
	// (protocols.BoundObserver); 0 means DefaultBoundsEvery.
	BoundsEvery int
	// Faults is the fault plan.
	Faults []Fault
	// Leader resolves the placeholder Leader when a fault begins. It returns the current leader, and any nodes on the
	// same machine that fail with it.
	Leader func() []protocols.NodeID
	// Priorities, if not nil, determine the delivery order instead of delays.
	Priorities *Priorities
	// Manual holds all messages between processes until Sim.Release delivers them, one at a time; other events keep
	// their timing. It is for tests that compare nodes in the simulator with nodes on another host.
	Manual bool
	// Interactive allows Inject during the run; it selects the settings that faults need (Exact, no streams) even if
	// Faults is empty.
	Interactive bool
	// Filter, if set, is called for every copy of a message when it departs, and drops the copy by returning false. It
	// needs Interactive and the transport Datagram.
	Filter func(Transit) bool
	// OnStep, if set, is called after every handler, with the message that the handler received. For a timer, a start
	// or a local message, only At and To are set.
	OnStep func(Transit)
	// Tap, if set, decorates every node and client that has no adversary. They still count as correct.
	Tap protocols.Adversary

	// CriticalPathHorizon, if positive, enables Sim.CriticalPath for operations that take up to this long. It does not
	// change the trace.
	CriticalPathHorizon time.Duration

	// Sink receives the full trace of the window [SinkFrom, SinkTo); SinkTo 0
	// means the end.
	Sink             TraceSink
	SinkFrom, SinkTo protocols.Time
	// NoRing turns the ring of recent records off.
	NoRing bool

	// Epoch is the wall clock reading at time 0, in nanoseconds.
	Epoch protocols.Time
	// Inbox bounds the items waiting in one lane, and Log the records in the log of one lane; 0 means the default. A
	// message for a full inbox is dropped with a notice; a full log stops the run with an error. A lane also blocks
	// while Inbox of its outputs are waiting for the disk.
	Inbox, Log    int
	useBinaryHeap bool // for tests: replaces the radix heap with the reference implementation
	windows       windowsMode
}

// windowsMode lets tests override whether hosts are simulated in lookahead windows.
type windowsMode uint8

const (
	windowsAuto windowsMode = iota
	windowsNever
	windowsAlways // use windows whenever they are permitted, even with few hosts
)

// Impairments are probabilities per message, in parts per million.
type Impairments struct {
	// DuplicatePPM is the probability that a second copy arrives later, and ReorderPPM the probability that the message
	// is delayed. Both delays are at most Window.
	DuplicatePPM, ReorderPPM int64
	Window                   time.Duration
}

// HostID names a host of a Sim.
type HostID int32

// HostSpec describes a machine.
type HostSpec struct {
	// Name identifies the host in traces. The default is "host" followed by its id.
	Name string
	// Place is an index into Topology.Places.
	Place int
	// Link, if set, replaces the access link of the place. The host is then wired, even if the place has a Wi-Fi
	// channel.
	Link *topology.Link
	// Cores is the number of cores that the host's processes share. 0 means the profile's number, or 1.
	Cores int
	// Profile replaces Config.Profile.
	Profile *profile.Profile
	// Clock is the error of the host's wall clock.
	Clock ClockSpec
}

// NodeSpec describes a replica or an agent: a process of its own.
type NodeSpec struct {
	ID   protocols.NodeID
	Host HostID
	// New returns the lanes of a fresh node; it is called again at every restart.
	New func() []protocols.Node
	// Adversary makes the node Byzantine; nil means a correct node.
	Adversary protocols.Adversary
	// Lanes names the lanes for traces (see Sim.Nodes); may be nil.
	Lanes []string
	// Index is the node's position in MAC authenticators; nil means ID.
	Index *int
	// Twin allows a second endpoint with an ID that is already taken. Messages to
	// the ID reach all its endpoints.
	Twin bool
}

// ClientsSpec describes a process that runs many clients on one event loop.
type ClientsSpec struct {
	Host HostID
	// First is the id of the first client; ids count up from there.
	First protocols.NodeID
	Count int
	New   func(id protocols.NodeID) protocols.Client
	// Load drives the clients; may be nil.
	Load protocols.Load
	// Record receives the Load's measurements; may be nil.
	Record func(protocols.Sample)
	// Outstanding bounds the open operations per client; 0 means 1.
	Outstanding int
	// OnComplete, if set, is also called for every completion.
	OnComplete func(at protocols.Time, client protocols.NodeID, c protocols.Completion)
	// Adversary makes all clients of the process Byzantine; nil means correct clients. It receives the client's index
	// as its lane argument.
	Adversary protocols.Adversary
}

func (c *Config) check() error {
	if c.Table == nil {
		return errors.New("netsim: Config.Table is missing; pass the protocol's message table")
	}
	t := c.Topology
	if t == nil {
		return errors.New("netsim: Config.Topology is missing; load one from netsim/topology")
	}
	if len(t.Places) == 0 || len(t.Paths) != len(t.Places) {
		return fmt.Errorf("netsim: topology %q has %d places and %d rows of paths; both must be equal and at least 1",
			t.Name, len(t.Places), len(t.Paths))
	}
	if c.Mode > Fast || c.Streams > StreamsOn || c.Transport > TCP || c.Forward > Store || c.Sched > Fair {
		return fmt.Errorf("netsim: mode %d, streams %d, transport %d, forward %d or sched %d is out of range", c.Mode,
			c.Streams, c.Transport, c.Forward, c.Sched)
	}
	for i, row := range t.Paths {
		if len(row) != len(t.Places) {
			return fmt.Errorf("netsim: topology %q: row %d has %d paths for %d places", t.Name, i, len(row),
				len(t.Places))
		}
		for j := range row {
			if err := c.checkPath(i, j, &row[j]); err != nil {
				return err
			}
		}
	}
	for i := range t.Changes {
		x := &t.Changes[i]
		if x.At < 0 || i > 0 && x.At < t.Changes[i-1].At || min(x.From, x.To) < 0 ||
			max(x.From, x.To) >= len(t.Places) {
			return fmt.Errorf("netsim: topology %q: change %d, at %d ns from place %d to %d; changes ascend in time, and there are %d places",
				t.Name, i, x.At, x.From, x.To, len(t.Places))
		}
		if err := c.checkPath(x.From, x.To, &x.Path); err != nil {
			return err
		}
	}
	if err := c.checkChannels(); err != nil {
		return err
	}
	if err := c.checkUplinks(); err != nil {
		return err
	}
	d := c.Datagram
	if d.DuplicatePPM < 0 || d.DuplicatePPM > 1_000_000 || d.ReorderPPM < 0 || d.ReorderPPM > 1_000_000 {
		return fmt.Errorf("netsim: duplicates of %d ppm, reordering of %d ppm; allowed are 0 to 1000000",
			d.DuplicatePPM, d.ReorderPPM)
	}
	if (d.DuplicatePPM > 0 || d.ReorderPPM > 0) && c.Transport != Datagram {
		return fmt.Errorf("netsim: duplication or reordering needs transport \"datagram\", not %q", c.Transport)
	}
	if (d.DuplicatePPM > 0 || d.ReorderPPM > 0) && d.Window < 1 {
		return errors.New("netsim: Config.Datagram.Window must be at least 1 ns when messages are duplicated or reordered")
	}
	if c.Inbox < 0 || c.Log < 0 {
		return fmt.Errorf("netsim: bounds of inbox %d and log %d must not be negative", c.Inbox, c.Log)
	}
	if c.BoundsEvery < 0 {
		return fmt.Errorf("netsim: Config.BoundsEvery is %d; it must be 0 (%d) or more", c.BoundsEvery,
			DefaultBoundsEvery)
	}
	if c.BoundsEvery == 0 {
		c.BoundsEvery = DefaultBoundsEvery
	}
	if c.Inbox == 0 {
		c.Inbox = DefaultInbox
	}
	if c.Log == 0 {
		c.Log = DefaultLog
	}
	if c.Streams == StreamsOn {
		switch {
		case c.Transport != Stream:
			return fmt.Errorf("netsim: streams of broadcasts need transport \"stream\", not %q; choose Streams Auto",
				c.Transport)
		case len(c.Faults) > 0 || c.Interactive:
			return errors.New("netsim: faults apply to individual messages, so streams of broadcasts cannot be forced on; choose Streams Auto")
		}
	}
	if c.Priorities != nil {
		if err := c.Priorities.check(c); err != nil {
			return err
		}
	}
	if err := c.checkManual(); err != nil {
		return err
	}
	if c.Sched == Fair && c.Forward == Store {
		return errors.New("netsim: sched Fair is modelled with forward Cut; choose FIFO")
	}
	if c.Filter != nil && (!c.Interactive || c.Transport != Datagram) {
		return errors.New("netsim: Filter needs Interactive and the transport Datagram")
	}
	if c.Mode == Fast && (len(c.Faults) > 0 || c.Interactive) {
		return errors.New("netsim: mode Fast handles messages ahead of time and cannot be combined with faults; choose Auto or Exact")
	}
	return nil
}
