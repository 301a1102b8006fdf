// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// phase is the stage that an active replica has reached in its view. A passive replica is always in phase running.
type phase uint8

const (
	changingView phase = iota // the view change is in progress
	recommitting              // the replica is committing the batches that the view change selected
	running
)

// Replica is an XPaxos replica. It runs on a single lane.
type Replica struct {
	cfg    *protocols.Config
	opt    options
	groups Groups
	order  viewOrder
	env    protocols.Env
	notary *smr.Notary    // performs all writes to the application state, and certifies blocks
	exec   *smr.Executor  // used only to read the application state and the client table
	budget *budget.Budget // limits the data that each peer can request

	view  uint64
	group *Group // the synchronous group of the current view
	phase phase

	// Normal case and checkpoints.
	log          slotLog
	normal       normalCase
	resends      resendTable
	requestTimer requestTimer
	checkpoints  checkpointState

	// View change.
	views      viewHistory
	viewChange *viewChangeState // nil if this replica has no VIEW-CHANGE for the current view
	deferred   deferredQueue
	detection  faultDetection

	// Timeouts and detection of absent replicas.
	timing   timingState
	detector failureDetector
	pings    pingState

	// Catch-up and state transfer.
	catchUp     catchUpState
	lazyBuffer  lazyBuffer
	vouching    vouchState
	fetch       stateFetch
	servedState servedSnapshot

	// Recovery and reconfiguration.
	wal      walState
	diskLoss diskLoss
	epoch    epochState
}

// Timers.
const (
	timerNet        uint32 = 0x0600 + iota // timer_net: the wait of 2Δ for VIEW-CHANGEs
	timerViewChange                        // timer_vc
	timerRequest                           // timer_req of the oldest re-sent request
	timerBatch
	timerStatus
	timerForkQuery // the wait of 2Δ for answers to FORK-II-QUERY
	timerEpochEnd  // the deadline for the last checkpoint of an epoch
	timerSilence   // extends the wait for silent replicas if silenceTimeout exceeds 2Δ
	timerVouch     // the next poll of a passive replica that owes a VOUCH
)

// NewReplica returns a replica.
func NewReplica(c *protocols.Config) *Replica {
	opt := newOptions(c.Options)
	return &Replica{
		cfg: c, opt: opt, groups: Groups{N: c.N, T: c.F, Rotate: opt.rotatePrimary},
		log: slotLog{batches: make(map[protocols.Digest]*storedBatch), batchByCheckID: make(map[uint64]*storedBatch)},
		normal: normalCase{
			pending:       smr.NewFairPending(opt.pendingMax, 1),
			inFlight:      make(map[protocols.RequestKey]bool),
			earlyPrepares: make(map[uint64]*Prepare),
		},
		resends:     resendTable{byClient: make(map[protocols.NodeID]*resentRequest)},
		checkpoints: checkpointState{votes: make(map[uint64]*checkpointVotes)},
		views:       viewHistory{futureSuspects: make(map[uint64]*Suspect), peerViews: make([]uint64, c.N)},
		deferred:    deferredQueue{perSender: make([]int, c.N)},
		detection: faultDetection{
			accusations: make(map[accusationKey]bool), accusationCounts: make(map[protocols.NodeID]int),
		},
		timing: timingState{
			adaptiveTimeout: backoff.Timeout{Base: opt.requestTimeout, Max: max(opt.requestTimeout, opt.maxTimeout)},
		},
		detector: newFailureDetector(c.N),
		pings:    pingState{unansweredSince: make([]protocols.Time, c.N)},
		catchUp:  catchUpState{lastSentAt: make([]protocols.Time, c.N)},
	}
}

// singleFollower reports whether t = 1, for which the paper has a special normal case.
func (x *Replica) singleFollower() bool { return x.cfg.F == 1 }

// active reports whether this replica belongs to the synchronous group and may act in it.
func (x *Replica) active() bool { return x.group.Has(x.env.Self()) && !x.diskLoss.barredFrom(x.view) }

func (x *Replica) isPrimary() bool { return x.group.Primary == x.env.Self() && x.active() }

func (x *Replica) send(to protocols.NodeID, m protocols.WireMessage) {
	if !x.wal.replaying && to != x.env.Self() {
		x.env.Send(to, m)
	}
}

// sendBudgeted sends m if the peer's response budget allows it, and reports whether it did. a and b identify m among
// the messages of its type.
func (x *Replica) sendBudgeted(to protocols.NodeID, m protocols.WireMessage, a, b uint64) bool {
	return !x.wal.replaying && to != x.env.Self() && x.budget.Send(to, m, a, b)
}

func (x *Replica) multicast(to protocols.Group, m protocols.WireMessage) {
	if !x.wal.replaying && len(to) > 0 {
		x.env.Multicast(to, m)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path == x.env.Path() {
		x.pings.recordMessage(e.From)
		if !x.notary.Receive(e.From, m, v) {
			x.handle(e, m, v)
		}
		x.drainLazyBuffer()
		x.armStatusTimer()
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
	case *rejoinedSignal:
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.view, Seq: x.log.stable.Seq, Index: m.unexecutedSlot,
			Note: protocols.NoteRecovered,
		})
		return
	case *protocols.Checked:
		x.onChecked(m)
		return
	case *Suspect: // clients forward SUSPECTs too
		if v.OK(0) {
			x.detector.noteView(e.From, x.order.after(m.View, 1))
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
	case edge.Packed:
		x.handle(e, m.Unpack(), v)
	case *Prepare:
		if v.OK(0) && x.acceptOrDefer(e, m, v, m.View, true) {
			x.onPrepare(m, v)
		}
	case *Commit:
		if v.OK(0) && x.acceptOrDefer(e, m, v, m.View, true) {
			x.onCommit(m)
		}
	case *replyMACs:
		x.onReplyMACs(e.From, m)
	case *Signed:
		if v.OK(0) && m.View == x.view {
			x.onSigned(m)
		}
	case *probe.Echo:
		x.onEcho(e.From, m)
	case *probe.Offer:
		x.onOffer(e.From, m)
	case *ViewChange:
		// A relayed message may be from an earlier incarnation of its signer, and would displace the current one.
		if !v.All() || e.From != m.Replica {
			return
		}
		x.notePeerView(m.Replica, m.View)
		if x.acceptOrDefer(e, m, v, m.View, false) {
			x.onViewChange(m)
		}
	case *VCFinal:
		if v.OK(0) && x.acceptOrDefer(e, m, v, m.View, false) {
			x.onVCFinal(m)
		}
	case *NewView:
		if v.All() && e.From == m.Primary && x.acceptOrDefer(e, m, v, m.View, false) {
			x.onNewView(m)
		}
	case *Confirm:
		if v.OK(0) && x.acceptOrDefer(e, m, v, m.View, false) {
			x.onConfirm(m)
		}
	case *Accusation:
		x.onAccusation(m)
	case *ForkQuery:
		if v.All() && x.opt.detectFaults {
			x.onForkQuery(e.From, m)
		}
	case *PreCheck:
		if x.acceptOrDefer(e, m, v, m.View, true) {
			x.onPreCheck(e.From, m)
		}
	case *Checkpoint:
		if v.OK(0) && x.acceptOrDefer(e, m, v, m.View, true) {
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
				x.detector.noteView(e.From, x.order.after(m.Suspects[n-1].View, 1))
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
		if v.All() || x.opt.dropsSignatures() {
			x.onFetched(m)
		}
	case *smr.FetchState:
		x.onFetchState(e.From, m)
	case *smr.StateChunk:
		x.onState(e.From, m)
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	if t.Path != x.env.Path() {
		return
	}
	x.sampleQueueDelay()
	switch {
	case x.notary.Timeout(t):
	case x.fetch.transfer.IsTimer(t):
		x.fetch.transfer.OnTimeout() // may install a decoded state
		x.drainLazyBuffer()
	case t.Kind == timerNet && t.Arg == x.view && x.viewChange != nil:
		x.viewChange.netTimerExpired = true
		x.onSilenceTimeout()
		x.trySendVCFinal()
	case t.Kind == timerSilence && t.Arg == x.view:
		x.onSilenceTimeout()
	case t.Kind == timerViewChange && t.Arg == x.view && x.phase != running:
		x.onViewChangeTimeout()
	case t.Kind == timerEpochEnd && t.Arg == x.view && x.exec.Ended() && !x.epoch.ended && x.phase != changingView:
		x.suspect("the last checkpoint takes too long", protocols.Nobody)
	case t.Kind == timerForkQuery && t.Arg == x.view:
		x.sendConfirm()
	case t.Kind == timerRequest:
		x.onRequestTimeout()
	case t.Kind == timerBatch:
		x.normal.batchTimer = 0
		x.propose(true)
	case t.Kind == timerVouch:
		x.onVouchTimeout()
	case t.Kind == timerStatus:
		x.catchUp.timer = 0
		x.onStatusTimeout()
	}
	x.armStatusTimer()
	x.notary.Flush()
}

// Executor returns the executor, for reads by tests and by queries of the host.
func (x *Replica) Executor() *smr.Executor { return x.exec }
