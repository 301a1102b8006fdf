// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// phase is where an active replica stands in its view.
type phase uint8

const (
	changing phase = iota // it gathers what the view begins with
	resuming              // it commits again what the view change has selected
	running
)

// Replica is a replica of XPaxos. It is one lane.
type Replica struct {
	cfg    *protocols.Config
	opt    options
	groups Groups

	env      protocols.Env
	points   *protocols.Points
	notary   *smr.Notary // changes the state
	exec     *smr.Executor
	transfer *smr.Transfer

	view    uint64
	group   *Group
	phase   phase // of an active replica
	change  *change
	chain   []Suspect // one for each view before this one, as far back as may be of use
	future  map[uint64]*Suspect
	start   Proof    // of the view that the chain begins with
	met     []uint64 // by replica: the last view that it is known to have been in
	pre     uint64   // the view that the prepare log is of
	fails   uint64   // views in a row that committed nothing new
	lost    lost
	silence silence
	pings   pings

	base      Proof // last stable checkpoint
	baseIndex uint64
	log       []*slot // above base
	bodies    map[protocols.Digest]*body
	checks    map[uint64]*body // by id of Env.Check
	nextCheck uint64
	// sn, ex and what is committed in this view, each without a gap. resumed is the last slot
	// that the view began with.
	prepared, executed, committed, resumed uint64

	pending *smr.Pending
	flight  map[protocols.RequestKey]bool // proposed here, and not committed
	early   map[uint64]*Prepare
	resent  resends
	marks   []mark // ascending
	tallies map[uint64]*tally
	target  Proof // a checkpoint that others have
	held    []arrival
	holds   []int // how many of them each replica has sent

	watched             watchList
	progress            probe.Progress
	progressAt          protocols.Time // when a new request was last executed
	lag                 time.Duration  // the longest delay in the own send queues since a view failed; see sampleLag
	lagAt               protocols.Time // when it last changed
	timeouts            backoff.Timeout
	pacer               backoff.Pacer
	meter               probe.Meter
	enteredAt, changeAt protocols.Time // when timer_net and timer_vc of the current view began
	statusAt            protocols.Time // when onWake last asked

	batchTimer, wakeTimer protocols.TimerID
	news                  uint64 // counts what brings this replica on
	heard                 uint64 // news when it last looked
	quiet                 uint   // looks in a row without any
	statusLeft            int    // STATUS to send although nothing seems to be missing
	answered              []protocols.Time
	budget                *budget.Budget // for what peers are sent on request
	replaying             bool
	work, saved           uint64 // requests executed in this life, and at the last Summary
	// The state that was handed out last, and when somebody asked for it.
	served   Proof
	snapshot *smr.State
	askedAt  protocols.Time
	aims     []Proof // checkpoints whose state this replica would take
	fetching bool
	ahead    ahead

	changes *smr.Changes     // nil: there are none
	first   protocols.Digest // of the state at slot 0, zero if that is the genesis
	over    bool             // the epoch has ended

	origins []Origin // with fault detection, ascending views
	charges map[accusationKey]bool
}

// slot is what is known of a sequence number.
type slot struct {
	seq uint64
	// The pair (req, PREPARE) of the highest view; proposal is the primary's signature.
	proposed bool
	view     uint64
	digest   protocols.Digest
	proposal []byte
	// votes are the COMMITs of that view, or of the present one if they came before the
	// proposal, by the place of the follower.
	votes []*Commit
	entry *Entry // CommitLog[seq], of the highest view
	bare  bool   // the own log has the entry, and not its batch
	// When the proposal and the entry were made or arrived: what this replica sends for them is queued from then on.
	sentAt, enteredAt protocols.Time
	// What was executed here, if anything: the batch, the requests up to its end, and, where
	// t = 1, the tree over its replies.
	ran     bool
	did     protocols.Digest
	index   uint64
	replies [][]protocols.Digest
}

// root is what the only follower vouches for.
func (s *slot) root() protocols.Digest {
	if len(s.replies) == 0 {
		return protocols.Digest{}
	}
	return s.replies[len(s.replies)-1][0]
}

// body is a batch that some slot refers to, the last one of them at seq.
type body struct {
	requests []protocols.Request
	seq      uint64
	known    *smr.Prechecked
	waits    bool // for the answers to its signature checks
}

// arrival is a message that waits until this replica can handle it.
type arrival struct {
	envelope protocols.Envelope
	message  protocols.Message
	verdicts protocols.Verdicts
}

const (
	maxHeld   = 1024
	maxFuture = 1024
	longAgo   = protocols.Time(-1 << 62)
)

// Timers.
const (
	timerNet     uint32 = 0x0600 + iota // 2 delta of a view change
	timerChange                         // timer_vc
	timerRequest                        // timer_req of the oldest request that was sent again
	timerBatch
	timerWake
	timerFork    // 2 delta for answers to FORK-II-QUERY
	timerLast    // the checkpoint at the end of an epoch
	timerSilence // what everybody has to speak of a view, beyond 2 delta
)

// NewReplica returns a replica.
func NewReplica(c *protocols.Config) *Replica {
	opt := newOptions(c.Options)
	return &Replica{
		cfg: c, opt: opt, groups: Groups{N: c.N, T: c.F, Rotate: opt.rotate},
		timeouts: backoff.Timeout{Base: opt.request, Max: max(opt.request, opt.most)},
		pings:    pings{unanswered: make([]protocols.Time, c.N)},
		future:   make(map[uint64]*Suspect), bodies: make(map[protocols.Digest]*body), checks: make(map[uint64]*body),
		pending: smr.NewFairPending(opt.pendingMax, 1), flight: make(map[protocols.RequestKey]bool), early: make(map[uint64]*Prepare),
		resent: resends{by: make(map[protocols.NodeID]*resend)}, tallies: make(map[uint64]*tally), answered: make([]protocols.Time, c.N), met: make([]uint64, c.N), silence: newSilence(c.N), holds: make([]int, c.N), charges: make(map[accusationKey]bool),
	}
}

// fast reports whether the special case of a single follower applies.
func (x *Replica) fast() bool { return x.cfg.F == 1 }

// active reports whether this replica belongs to the synchronous group and may act in it.
func (x *Replica) active() bool { return x.group.Has(x.env.Self()) && !x.lost.bars(x.view) }

func (x *Replica) leads() bool { return x.group.Primary == x.env.Self() && x.active() }

// at returns the slot with a number above the last stable checkpoint, or nil.
func (x *Replica) at(seq uint64) *slot {
	if seq <= x.base.Seq || seq-x.base.Seq > uint64(len(x.log)) {
		return nil
	}
	return x.log[seq-x.base.Seq-1]
}

// reach is the highest slot that this replica keeps something about. Others may be a
// checkpoint further.
func (x *Replica) reach() uint64 { return x.base.Seq + 2*x.opt.window }

// open returns the slot with a number from base+1 to reach.
func (x *Replica) open(seq uint64) *slot {
	for x.base.Seq+uint64(len(x.log)) < seq {
		x.log = append(x.log, &slot{seq: x.base.Seq + uint64(len(x.log)) + 1})
	}
	return x.at(seq)
}

func (x *Replica) record(m protocols.WireMessage) {
	if x.opt.log && !x.replaying {
		x.env.Log(m)
	}
}

func (x *Replica) send(to protocols.NodeID, m protocols.WireMessage) {
	if !x.replaying && to != x.env.Self() {
		x.env.Send(to, m)
	}
}

// serve is send within the budget of the peer. a and b identify m among the messages of its type.
func (x *Replica) serve(to protocols.NodeID, m protocols.WireMessage, a, b uint64) bool {
	return !x.replaying && to != x.env.Self() && x.budget.Send(to, m, a, b)
}

func (x *Replica) multicast(to protocols.Group, m protocols.WireMessage) {
	if !x.replaying && len(to) > 0 {
		x.env.Multicast(to, m)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path == x.env.Path() {
		x.pings.received(e.From)
		if !x.notary.Receive(e.From, m, v) {
			x.handle(e, m, v)
		}
		x.takeUp()
		x.wake()
		x.notary.Flush()
	}
}

func (x *Replica) handle(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *protocols.Request:
		if v.OK(0) {
			x.onReplicate(e.From, m)
		}
		return
	case *ReSend:
		if v.OK(0) {
			x.onReSend(m)
		}
		return
	case *probe.Probe:
		x.onProbe(e.From, m)
		return
	case *rejoined:
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.view, Seq: x.base.Seq, Note: protocols.NoteRecovered})
		return
	case *protocols.Checked:
		x.onChecked(m)
		return
	case *Suspect: // clients forward them
		if v.OK(0) {
			x.silence.speaks(e.From, m.View+1)
			x.onSuspect(e.From, m)
		}
		return
	case *protocols.Notice:
		return
	}
	if !e.From.IsReplica() || int(e.From) >= x.cfg.N {
		return
	}
	switch m := m.(type) {
	case *Prepare:
		if v.OK(0) && x.due(e, m, v, m.View, true) {
			x.onPrepare(m, v)
		}
	case *Commit:
		if v.OK(0) && x.due(e, m, v, m.View, true) {
			x.onCommit(m)
		}
	case *Signed:
		if v.OK(0) && m.View == x.view {
			x.onSigned(m)
		}
	case *probe.Echo:
		x.onEcho(e.From, m)
	case *probe.Offer:
		x.onOffer(e.From, m)
	case *ViewChange:
		if !v.All() {
			return
		}
		x.meet(m.Replica, m.View)
		if x.due(e, m, v, m.View, false) {
			x.onViewChange(m)
		}
	case *VCFinal:
		if v.OK(0) && x.due(e, m, v, m.View, false) {
			x.onVCFinal(m)
		}
	case *NewView:
		if v.All() && e.From == m.Primary && x.due(e, m, v, m.View, false) {
			x.onNewView(m)
		}
	case *Confirm:
		if v.OK(0) && x.due(e, m, v, m.View, false) {
			x.onConfirm(m)
		}
	case *Accusation:
		x.onAccusation(m)
	case *ForkQuery:
		if v.All() && x.opt.detect {
			x.onForkQuery(e.From, m)
		}
	case *PreCheck:
		if x.due(e, m, v, m.View, true) {
			x.onPreCheck(e.From, m)
		}
	case *Checkpoint:
		if v.OK(0) && x.due(e, m, v, m.View, true) {
			x.onCheckpoint(m)
		}
	case *LazyCheckpoint:
		if v.All() {
			x.onLazyCheckpoint(&m.Proof)
		}
	case *Lazy:
		if v.All() {
			x.onLazy(e.From, m)
		}
	case *Status:
		x.onStatus(e.From, m)
	case *Chain:
		if v.All() {
			if n := len(m.Suspects); n > 0 {
				x.silence.speaks(e.From, m.Suspects[n-1].View+1)
			}
			x.onChain(m)
		}
	case *Recall:
		if v.All() {
			x.onRecall(e.From, m)
		}
	case *Fetch:
		x.onFetch(e.From, m)
	case *Fetched:
		if v.All() {
			x.onFetched(m)
		}
	case *smr.FetchState:
		x.onFetchState(e.From, m)
	case *smr.StateChunk:
		x.onState(e.From, m)
	}
}

// due reports whether a message of a view can be handled now. What is early waits: that of a
// later view, if the view has to have started, that of a view that has not, and all of it while this
// replica has not recovered from a lost disk. A sender whose message comes too late is told which view the
// others are in.
func (x *Replica) due(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts, view uint64, started bool) bool {
	x.silence.speaks(e.From, view)
	switch {
	case view < x.view:
		x.tellChain(e.From, view)
		return false
	case view > x.view || x.lost.awaits(view) && x.group.Has(x.env.Self()) || started && x.phase == changing && x.active():
		if x.holds[e.From] < maxHeld/x.cfg.N { // each sender has a share
			x.holds[e.From]++
			x.held = append(x.held, arrival{*e, m, v})
		}
		if view > x.view {
			x.statusLeft = max(x.statusLeft, 1)
		}
		return false
	}
	return true
}

// release handles again what has waited.
func (x *Replica) release() {
	held := x.held
	x.held = nil
	clear(x.holds)
	for i := range held {
		x.handle(&held[i].envelope, held[i].message, held[i].verdicts)
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	if t.Path != x.env.Path() {
		return
	}
	x.sampleLag()
	switch {
	case x.notary.Timeout(t):
	case x.transfer.IsTimer(t):
		x.transfer.OnTimeout()
	case t.Kind == timerNet && t.Arg == x.view && x.change != nil:
		x.change.expired = true
		x.onSilenceTime()
		x.collect()
	case t.Kind == timerSilence && t.Arg == x.view:
		x.onSilenceTime()
	case t.Kind == timerChange && t.Arg == x.view && x.phase != running:
		x.onChangeTime()
	case t.Kind == timerLast && t.Arg == x.view && x.exec.Ended() && !x.over && x.phase != changing:
		x.suspect("the last checkpoint takes too long", protocols.Nobody)
	case t.Kind == timerFork && t.Arg == x.view:
		x.confirm()
	case t.Kind == timerRequest:
		x.onRequestTime()
	case t.Kind == timerBatch:
		x.batchTimer = 0
		x.propose(true)
	case t.Kind == timerWake:
		x.wakeTimer = 0
		x.onWake()
	}
	x.wake()
	x.notary.Flush()
}

// Executor returns the executor, for reads by tests and by queries of the host.
func (x *Replica) Executor() *smr.Executor { return x.exec }
