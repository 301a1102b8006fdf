// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Protocol is what a Base asks of the consensus rules. Package kit adapts a kit.Protocol to it.
type Protocol interface {
	// Start, Receive and View are the methods of kit.Protocol.
	Start(votes []protocols.Record)
	Receive(from protocols.NodeID, m protocols.Message)
	View() (view uint64, leader protocols.NodeID)

	// Step does whatever is possible now. The Base calls it when requests, room or a reason to work have come.
	Step()
	// Busy reports whether something is under way that needs the others, apart from requests in the queue.
	Busy() bool
	// Position is what STATUS says. What a replica has promised is bounded by its position, which survives a restart with the promise.
	Position() (position uint64, detail [2]uint64)
	// Help sends another replica what it seems to lack, own votes included.
	Help(to protocols.NodeID, s *Status)
	// Tick is called once in each period while the replica is busy.
	Tick()

	// Note returns what the protocol needs to go on after the slot that it has just decided.
	Note() []byte
	// Skip goes on after a later slot, whose note this is. Base.Decided is that slot already.
	Skip(note []byte)
	// NewRecord returns an empty record of a decision, and Recall decides its slot again, after a restart.
	NewRecord() protocols.WireMessage
	Recall(record protocols.WireMessage)
}

// Base is the part of an smr.Orderer that does not depend on how slots are decided.
type Base struct {
	Config
	// Env is that of the orderer; its records are the protocol's promises.
	Env protocols.Env
	// Budget limits what each replica is sent on request. Every answer to a question goes through it.
	Budget *budget.Budget
	p      Protocol
	shell  smr.Shell
	log    protocols.Env // of decisions and checkpoints

	queue
	journal
	checkpoints
	status
	roundTrips
	promises int      // records since the last compaction
	onExpiry []func() // by kind of timer, from FirstTimer
	refused  bool
}

// Kinds of timer. Those of a protocol begin at FirstTimer.
const (
	timerTick uint32 = iota + 1
	timerSoon
	FirstTimer
)

// logPath is the label of the decisions in the log.
const logPath = "d"

// Init prepares the Base of a protocol.
func (b *Base) Init(c Config, p Protocol) {
	b.Config, b.p = c, p
	b.pending = smr.NewFairPending(c.Options.Int("pending_max"), 1)
	b.peers, b.tallies = make([]peer, c.N), make(map[protocols.Digest]*tally)
	b.probes = make([]probe, c.N)
}

// Begin implements smr.Orderer.
func (b *Base) Begin(shell smr.Shell, slot uint64, _ protocols.Digest) {
	b.shell, b.delivered, b.floor = shell, slot, slot
}

// Open begins a life: it decides again what the log holds, and returns the promises of earlier lives. Started ends it.
func (b *Base) Open(env protocols.Env, boot protocols.Boot) []protocols.Record {
	b.Env, b.log, b.life = env, env.Sub(logPath), boot.Incarnation
	b.Budget = budget.New(env, b.N, b.Resend)
	if boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !b.Log {
		b.learns = true
		b.compact()
		return nil
	}
	b.replay(boot.For(b.log.Path()).Records)
	return boot.For(env.Path()).Records
}

// Started tells observers where a replica is that ran before, and has it ask the others.
func (b *Base) Started(boot protocols.Boot, view uint64, leader protocols.NodeID) {
	switch {
	case b.learns:
		b.Env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: view, Peer: leader, Note: protocols.NoteLearns})
	case boot.Kind != protocols.Fresh:
		b.Env.Emit(protocols.Event{Kind: protocols.EventNewView, View: view, Peer: leader})
	}
	if boot.Kind != protocols.Fresh {
		b.doubt()
		b.askAll()
	}
	b.Step()
}

// Entered tells observers of a view that began because the one before it failed.
func (b *Base) Entered(view uint64, leader protocols.NodeID) {
	if !b.learns {
		b.Env.Emit(protocols.Event{Kind: protocols.EventNewView, View: view, Peer: leader})
	}
}

// Suspect tells observers that this replica blames another one.
func (b *Base) Suspect(who protocols.NodeID, view uint64, why string) {
	b.Env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: view, Peer: who, Note: why})
}

// Step lets the protocol act, and keeps the period running while there is work. Every handler ends with it.
func (b *Base) Step() {
	b.p.Step()
	b.watch()
}

// Handle takes the messages of this package, and those that no replica has sent. It reports whether m was one of these.
func (b *Base) Handle(e *protocols.Envelope, m protocols.Message) bool {
	if n, ok := m.(*protocols.Notice); ok && e.Local && n.Kind == protocols.Lost && n.Peer.IsReplica() {
		b.probeLost(n.Peer)
		b.doubt()
		b.watch()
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

// Expire handles the timers of this package and those of AddTimer, and reports whether t was one.
func (b *Base) Expire(t protocols.Timer) bool {
	switch t.Kind {
	case timerTick:
		b.onTick()
	case timerSoon:
		b.deliver()
	default:
		if t.Kind-FirstTimer >= uint32(len(b.onExpiry)) {
			return false
		}
		b.onExpiry[t.Kind-FirstTimer]()
	}
	b.Step()
	return true
}

// Member reports whether a number is that of a replica.
func (b *Base) Member(id protocols.NodeID) bool { return id >= 0 && int(id) < b.N }

// compactAfter is how many records of promises are replaced by one.
const compactAfter = 256

// Promise makes a record durable before anything leaves that is sent later. Now and then whole takes the place of it and of all earlier ones.
func (b *Base) Promise(record protocols.WireMessage, whole func() protocols.WireMessage) {
	if !b.Log {
		return
	}
	if b.promises++; b.promises < min(compactAfter, 4*int(b.Interval)) {
		b.Env.Log(record)
		return
	}
	b.promises = 0
	b.Env.Compact(whole())
}

// Keep logs a record on which the next promise may depend.
func (b *Base) Keep(record protocols.WireMessage) {
	if b.Log {
		b.Env.LogLazily(record)
	}
}

// Timer is one timer of a protocol. The zero value does not run.
type Timer struct {
	id       protocols.TimerID
	duration time.Duration
}

// Set starts it, unless it runs.
func (t *Timer) Set(env protocols.Env, d time.Duration, kind uint32) {
	if t.id == 0 {
		t.id, t.duration = env.SetTimer(max(d, 1), kind, 0), d
	}
}

// Stop ends it; so does the handler of one that has fired.
func (t *Timer) Stop(env protocols.Env) {
	if t.id != 0 {
		env.CancelTimer(t.id)
		t.id = 0
	}
}

// Runs reports whether it was set and not stopped.
func (t *Timer) Runs() bool { return t.id != 0 }

// Bounds implements protocols.Bounded.
func (b *Base) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b.stable.Slot >= b.floor { // otherwise it waits for the note of its state
		dst = append(dst, Bound("delivered slots that are kept", len(b.entries)-int(b.decided-min(b.decided, b.delivered)), int(b.Window+b.Interval)))
	}
	return append(
		dst,
		Bound("requests that wait to be ordered", b.pending.Len(), b.pending.Max()),
		Bound("checkpoints of others", len(b.tallies), b.N*b.marksKept()),
		Bound("checkpoints that are vouched for", len(b.vouched), vouchedKept),
	)
}

// Bound returns a bound of a protocol.
func Bound(quantity string, value, most int) protocols.Bound {
	return protocols.Bound{Quantity: quantity, Value: uint64(max(value, 0)), Max: uint64(most)}
}
