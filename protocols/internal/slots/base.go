// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Protocol is the interface through which a Base calls the consensus rules. Package kit adapts a kit.Protocol to it.
type Protocol interface {
	// Start, Receive and View have the same meaning as in kit.Protocol.
	Start(votes []protocols.Record)
	Receive(from protocols.NodeID, m protocols.Message)
	View() (view uint64, leader protocols.NodeID)

	// Step applies all rules that are enabled. The Base calls it when requests arrive, the window advances, or other work
	// becomes possible.
	Step()
	// Busy reports whether work in progress depends on other replicas. Queued requests do not count.
	Busy() bool
	// Position returns the progress that STATUS reports. A replica never votes beyond its position, and the position
	// survives a restart together with the votes.
	Position() (position uint64, detail [2]uint64)
	// Help sends a peer the messages that it seems to lack, including this replica's votes.
	Help(to protocols.NodeID, s *Status)
	// Tick is called once in each retransmission period while the replica is busy.
	Tick()

	// Note returns the data that the protocol needs to resume after the slot that it has just decided. The data is stored
	// in that slot's checkpoint.
	Note() []byte
	// Skip makes the protocol resume from a later checkpoint, given the data that Note returned there. Base.Decided
	// already returns the checkpoint's slot.
	Skip(note []byte)
	// NewRecord returns an empty decision record. The method Recall replays such a record after a restart.
	NewRecord() protocols.WireMessage
	Recall(record protocols.WireMessage)
}

// Base is the part of an smr.Orderer that does not depend on how slots are decided.
type Base struct {
	Config
	// Env is the orderer's environment. Its log holds the protocol's votes.
	Env protocols.Env
	// Budget limits the bytes that this replica sends to each peer on request. Every answer to a query must be charged
	// to it.
	Budget      *budget.Budget
	protocol    Protocol
	shell       smr.Shell
	decisionLog protocols.Env // logs decisions and checkpoints

	queue
	journal
	checkpoints
	catchUpState
	roundTrips
	voteRecordCount int      // the number of vote records since the last compaction
	timerHandlers   []func() // timer handlers, indexed by kind minus FirstTimer
	refusedToRun    bool
}

// Timer kinds. A protocol's own kinds start at FirstTimer.
const (
	timerTick uint32 = iota + 1
	timerDeferredDelivery
	FirstTimer
)

// decisionLogPath is the log path under which decisions are stored, separately from votes.
const decisionLogPath = "d"

// Init initialises b with a configuration, and with the protocol whose rules b calls.
func (b *Base) Init(c Config, p Protocol) {
	b.Config, b.protocol = c, p
	b.pending = smr.NewFairPending(c.Options.Int("pending_max"), 1)
	b.peers, b.tallies = make([]peer, c.N), make(map[protocols.Digest]*tally)
	b.probes = make([]probe, c.N)
}

// Begin implements smr.Orderer.
func (b *Base) Begin(shell smr.Shell, slot uint64, _ protocols.Digest) {
	b.shell, b.delivered, b.loadedStateSlot = shell, slot, slot
}

// Open starts an incarnation: it replays the logged decisions, and returns the vote records of earlier incarnations.
// The caller completes the startup with Started.
func (b *Base) Open(env protocols.Env, boot protocols.Boot) []protocols.Record {
	b.Env, b.decisionLog, b.incarnation = env, env.Sub(decisionLogPath), boot.Incarnation
	b.Budget = budget.New(env, b.N, b.Resend)
	if boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !b.Log {
		b.recovering = true
		b.compact()
		return nil
	}
	b.replay(boot.For(b.decisionLog.Path()).Records)
	return boot.For(env.Path()).Records
}

// Started completes the startup. A restarted replica reports its view to observers and queries its peers.
func (b *Base) Started(boot protocols.Boot, view uint64, leader protocols.NodeID) {
	switch {
	case b.recovering:
		b.Env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: view, Peer: leader, Note: protocols.NoteLearns})
	case boot.Kind != protocols.Fresh:
		b.Env.Emit(protocols.Event{Kind: protocols.EventNewView, View: view, Peer: leader})
	}
	if boot.Kind != protocols.Fresh {
		b.startResync()
		b.broadcastStatus()
	}
	b.Step()
}

// Entered notifies observers of a view that started because the previous view failed.
func (b *Base) Entered(view uint64, leader protocols.NodeID) {
	if !b.recovering {
		b.Env.Emit(protocols.Event{Kind: protocols.EventNewView, View: view, Peer: leader})
	}
}

// Suspect notifies observers that this replica suspects a peer.
func (b *Base) Suspect(who protocols.NodeID, view uint64, why string) {
	b.Env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: view, Peer: who, Note: why})
}

// Step runs the protocol's rules, and keeps the tick timer running while work is pending. Every handler calls Step
// last.
func (b *Base) Step() {
	b.protocol.Step()
	b.scheduleTick()
}

// Handle consumes the messages of this package, and all messages that do not come from another replica. It reports
// whether it consumed m.
func (b *Base) Handle(e *protocols.Envelope, m protocols.Message) bool {
	if n, ok := m.(*protocols.Notice); ok && e.Local && n.Kind == protocols.Lost && n.Peer.IsReplica() {
		b.discardEstimate(n.Peer)
		b.startResync()
		b.scheduleTick()
	}
	if _, ok := m.(*recovered); ok {
		b.Env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: b.decided, Note: protocols.NoteRecovered})
	}
	if e.Local || !b.Member(e.From) || e.From == b.Self {
		return true
	}
	switch m := m.(type) {
	case *Mark:
		b.onMark(e.From, m)
	case *Status:
		b.onStatus(e.From, m)
	case *Reminder:
		b.onReminder(&m.Request)
	default:
		return false
	}
	b.Step()
	return true
}

// Expire handles this package's timers and timers registered with AddTimer. It reports whether it handled t.
func (b *Base) Expire(t protocols.Timer) bool {
	switch t.Kind {
	case timerTick:
		b.onTick()
	case timerDeferredDelivery:
		b.deliver()
	default:
		if t.Kind-FirstTimer >= uint32(len(b.timerHandlers)) {
			return false
		}
		b.timerHandlers[t.Kind-FirstTimer]()
	}
	b.Step()
	return true
}

// Member reports whether id is a replica of this cluster.
func (b *Base) Member(id protocols.NodeID) bool { return id >= 0 && int(id) < b.N }

// maxRecordsBeforeCompaction is the maximum number of vote records between compactions.
const maxRecordsBeforeCompaction = 256

// Promise logs a vote record, which becomes durable before any later message is sent. Periodically, Promise compacts
// the log instead of appending. The summary that the callback returns then replaces this record and all earlier
// records.
func (b *Base) Promise(record protocols.WireMessage, whole func() protocols.WireMessage) {
	if !b.Log {
		return
	}
	if b.voteRecordCount++; b.voteRecordCount < min(maxRecordsBeforeCompaction, 4*int(b.Interval)) {
		b.Env.Log(record)
		return
	}
	b.voteRecordCount = 0
	b.Env.Compact(whole())
}

// Keep logs a record without waiting for the disk. The record is durable no later than the next vote record.
func (b *Base) Keep(record protocols.WireMessage) {
	if b.Log {
		b.Env.LogLazily(record)
	}
}

// Timer is a protocol timer. The zero value is a stopped timer.
type Timer struct {
	id       protocols.TimerID
	duration time.Duration
}

// Set starts the timer, unless it is already running.
func (t *Timer) Set(env protocols.Env, d time.Duration, kind uint32) {
	if t.id == 0 {
		t.id, t.duration = env.SetTimer(max(d, 1), kind, 0), d
	}
}

// Stop cancels the timer. The handler of an expired timer must call it too.
func (t *Timer) Stop(env protocols.Env) {
	if t.id != 0 {
		env.CancelTimer(t.id)
		t.id = 0
	}
}

// Runs reports whether the timer has been set and not stopped.
func (t *Timer) Runs() bool { return t.id != 0 }

// Bounds implements protocols.Bounded.
func (b *Base) Bounds(dst []protocols.Bound) []protocols.Bound {
	// Skip this bound while the state that was loaded, at startup or by state transfer, is ahead of the stable
	// checkpoint.
	if b.stable.Slot >= b.loadedStateSlot {
		dst = append(dst, Bound("delivered slots that are kept", len(b.entries)-int(b.decided-min(b.decided, b.delivered)), int(b.Window+b.Interval)))
	}
	return append(
		dst,
		Bound("requests that wait to be ordered", b.pending.Len(), b.pending.Max()),
		Bound("checkpoints of others", len(b.tallies), b.N*b.checkpointsKeptPerPeer()),
		Bound("checkpoints that are vouched for", len(b.vouchedCheckpoints), maxVouchedCheckpoints),
	)
}

// Bound returns a protocols.Bound for a quantity with its current value and its limit.
func Bound(quantity string, value, limit int) protocols.Bound {
	return protocols.Bound{Quantity: quantity, Value: uint64(max(value, 0)), Max: uint64(limit)}
}
