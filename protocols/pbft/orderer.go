// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// OrdererConfig configures an [Orderer].
type OrdererConfig struct {
	Self protocols.NodeID
	N, F int
	// Replicas is the group 0..N-1.
	Replicas protocols.Group
	// Primary returns the primary of a view. If it is nil, the primary is view mod N.
	Primary func(view uint64) protocols.NodeID
	// ExternalTrigger lets the shell decide when to change views, as in RBFT. The orderer then never suspects a primary
	// itself, but still joins a view change that f+1 other replicas have started.
	ExternalTrigger bool
	// StrictReady requires smr.Shell.Ready to accept every request, even if f+1 PREPAREs vouch for the batch. RBFT
	// needs this so that a faulty primary cannot inflate its throughput with requests that other instances lack.
	StrictReady bool
	// LegacyBatchDigest omits the client and timestamp of identifier-form requests from batch digests, like releases
	// up to 0.2. A Byzantine replica can then alter both, so set it only for compatibility with those releases.
	LegacyBatchDigest bool
	// A batch holds at most BatchMax requests and, unless it is a single request, at most BatchBytes of operations and
	// authenticators. It waits to fill for up to BatchDelay while another batch is in flight, and for up to IdleDelay
	// otherwise.
	BatchMax, BatchBytes  int
	BatchDelay, IdleDelay time.Duration
	// Pipeline is the maximum number of slots in flight. Window is the log size L and Interval the checkpoint interval
	// K, both in slots; Window must be at least 2*Interval.
	Pipeline, Window, Interval int
	// PendingMax limits the queued requests in total, and PendingPerClient limits them per client.
	PendingMax, PendingPerClient int
	// Timeout is the initial time without progress after which the primary is suspected. It doubles with every view
	// change that brings no progress, up to MaxTimeout, and stays raised while progress is slow. While other requests
	// are being ordered, a single request may stay pending for Fairness times the timeout.
	Timeout, MaxTimeout time.Duration
	Fairness            int
	// Resend is the initial period at which a stalled replica sends STATUS to request retransmissions.
	Resend time.Duration
	// Log makes votes durable before they are sent.
	Log bool

	// edge is the option of that name; see the package comment.
	edge bool
}

// Kinds of timer.
const (
	timerProgress uint32 = 0x0201 + iota
	timerNewView
	timerResend
	timerBatch
	timerCheckpoint
	timerAwaitedSlot
)

// Orderer runs PBFT's agreement on the order of request batches. It has no application: an [smr.Shell] executes the
// batches, replies to clients and transfers state.
type Orderer struct {
	cfg OrdererConfig
	// executionLayer is the shell that contains this orderer. It executes batches, replies and transfers state.
	executionLayer smr.Shell
	env            protocols.Env
	failpoints     *protocols.Points
	quorum         int // size of a quorum certificate: 2f+1 if n = 3f+1
	weakQuorum     int // size of a weak certificate: f+1
	// decide is the view change's decision procedure. It is a field so that injected bugs can replace it.
	decide    func(s []*ViewChange, quorum, weak, window int) (newViewContent, bool)
	digestBuf []byte // reused by BatchDigest

	// view is the current view, or the target of a view change. active is true once the replica has entered it.
	// voteView is the view whose votes the slots hold; it equals view while the replica is active.
	view     uint64
	active   bool
	voteView uint64

	lowWatermark  uint64           // low watermark: the slot of the last stable checkpoint
	stableDigest  protocols.Digest // state digest at h
	log           slotLog
	deliveredSlot uint64 // last slot passed to the shell or covered by a fetched state

	normal      normalCase
	futureViews futureViewBuffer
	checkpoints checkpointState
	viewChange  viewChangeState
	catchUp     catchUpState
	progress    progressMonitor
	awaited     awaitedSlot
	resend      resendState
	peers       peerState
	storage     storageState

	// diskLoss describes this replica's last disk loss. Its field Life is 0 if the disk was never lost.
	diskLoss LearnerRecord
	learner  *learner // non-nil while a disk loss keeps this replica from voting
}

// NewOrderer returns an orderer. It panics if the configuration is invalid, which the bounds on [Options] rule out for
// user input.
func NewOrderer(cfg OrdererConfig) *Orderer {
	if cfg.Primary == nil {
		n := uint64(cfg.N)
		cfg.Primary = func(view uint64) protocols.NodeID { return protocols.NodeID(view % n) }
	}
	if cfg.N < 3*cfg.F+1 || cfg.Window < 2*cfg.Interval || cfg.Interval < 1 || cfg.BatchMax < 1 || cfg.Pipeline < 1 {
		panic("pbft: need N >= 3F+1, Window >= 2*Interval >= 2, BatchMax >= 1 and Pipeline >= 1")
	}
	return &Orderer{
		cfg:         cfg,
		quorum:      protocols.Quorum(cfg.N, cfg.F),
		weakQuorum:  protocols.WeakQuorum(cfg.F),
		decide:      decide,
		active:      true,
		log:         newSlotLog(cfg.Window),
		normal:      newNormalCase(cfg.PendingMax, cfg.PendingPerClient),
		futureViews: newFutureBuffer(cfg.N),
		checkpoints: newCheckpointState(cfg.N),
		viewChange:  newViewChangeState(cfg.N),
		progress: progressMonitor{
			timeouts:       backoff.Timeout{Base: cfg.Timeout, Max: cfg.MaxTimeout},
			lastReceivedAt: make([]protocols.Time, cfg.N),
		},
		resend: newResendState(cfg.N),
		peers:  newPeerState(cfg.N),
	}
}

// Begin implements smr.Orderer. The shell's initial state is treated like the result of a state transfer: its
// checkpoint is not assumed to be stable until log replay shows that it is.
func (o *Orderer) Begin(shell smr.Shell, slot uint64, digest protocols.Digest) {
	o.executionLayer = shell
	o.deliveredSlot, o.normal.lastAssignedSlot, o.normal.highestSlotInUse, o.storage.snapshotSlot = slot, slot, slot, slot
	if slot > 0 {
		o.catchUp.fetchedCheckpoint = CheckpointEntry{slot, digest}
		o.checkpoints.ownEntries = append(o.checkpoints.ownEntries, o.catchUp.fetchedCheckpoint)
	}
}

// EachPending calls f for every request that waits to be delivered.
func (o *Orderer) EachPending(f func(*protocols.Request)) {
	o.log.each(o.deliveredSlot, func(s *slot) {
		for i := range s.batch {
			f(&s.batch[i])
		}
	})
	o.normal.pending.Each(func(r *protocols.Request) bool {
		f(r)
		return true
	})
}

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	o.env, o.failpoints = env, protocols.PointsOf(env)
	o.resend.budget = budget.New(env, o.cfg.N, o.cfg.Resend)
	o.progress.rttMeter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: o.cfg.Replicas, F: o.cfg.F,
		Min: o.cfg.Resend / minRoundTripsPerResend, Max: o.cfg.MaxTimeout - o.cfg.Timeout,
		// With an external trigger, as in RBFT, all replicas disseminate requests, not only the primary.
		Symmetric: o.cfg.ExternalTrigger,
	})
	o.checkpoints.monitor = divergence.NewMonitor(env, o.cfg.F)
	o.recover(boot)
	if boot.Kind != protocols.Fresh {
		o.emitView()
		o.forceStatus()
		o.sendStatus()
	}
	o.armResendTimer()
}

// View implements smr.Orderer.
func (o *Orderer) View() uint64 { return o.view }

// Primary implements smr.Orderer.
func (o *Orderer) Primary() protocols.NodeID { return o.cfg.Primary(o.view) }

// Active reports whether the replica has entered its current view. It is false during a view change.
func (o *Orderer) Active() bool { return o.active }

func (o *Orderer) isPrimary() bool { return o.Primary() == o.cfg.Self }

// Pending implements smr.Orderer.
func (o *Orderer) Pending(k protocols.RequestKey) *protocols.Request { return o.normal.pending.Get(k) }

// Holds reports whether a request is awaiting ordering, either in the queue or in a slot proposed by this replica.
func (o *Orderer) Holds(k protocols.RequestKey) bool {
	_, proposed := o.normal.inFlight[k]
	return proposed || o.normal.pending.Get(k) != nil
}

// Submit implements smr.Orderer.
func (o *Orderer) Submit(r *protocols.Request) {
	if _, ok := o.normal.inFlight[r.Key()]; ok {
		return
	}
	o.progress.rttMeter.NoteRequest(len(r.Op))
	// After an idle period, the round-trip estimate may be outdated.
	if o.progress.rttMeter.Trip() > 0 && o.resend.timer == 0 && !o.isPrimary() {
		o.progress.rttMeter.Measure()
	}
	o.normal.pending.Add(r, o.env.Now())
	o.tryPropose()
	o.watchProgress()
	o.armResendTimer()
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*rejoinedNotice); ok {
		o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.lowWatermark, Note: protocols.NoteRecovered})
		return
	}
	if _, ok := m.(*vouch.Waiting); ok {
		o.onChallenge()
		return
	}
	if n, ok := m.(*protocols.Notice); ok && e.Local {
		if n.Kind == protocols.Lost && n.Peer.IsReplica() {
			// A message was lost. In an idle cluster, no later message would reveal the gap.
			o.forceStatus()
			o.armResendTimer()
		}
		return
	}
	if e.Local || !e.From.IsReplica() || int(e.From) >= o.cfg.N {
		return
	}
	o.progress.lastReceivedAt[e.From] = o.env.Now()
	switch m := m.(type) {
	case *PrePrepare:
		o.onPrePrepare(e.From, m, v)
	case *packedPrePrepare:
		if o.cfg.edge {
			o.onPrePrepare(e.From, m.Unpack().(*PrePrepare), v)
		}
	case *Prepare:
		o.onPrepare(e.From, m)
	case *Commit:
		o.onCommit(e.From, m)
	case *Checkpoint:
		o.onCheckpoint(e.From, m)
	case *ViewChange:
		o.onViewChange(e.From, m)
	case *ViewChangeAck:
		o.onViewChangeAck(e.From, m)
	case *NewView:
		o.onNewView(e.From, m)
	case *Status:
		o.onStatus(e.From, m)
	case *FetchBatch:
		o.onFetchBatch(e.From, m)
	case *Batch:
		o.onBatch(m)
	case *FetchViewChange:
		o.onFetchViewChange(e.From, m)
	case *ViewChangeCopy:
		o.onViewChangeCopy(e.From, m)
	case *QueryStable:
		o.onQueryStable(e.From, m)
	case *ReplyStable:
		o.onReplyStable(e.From, m)
	case *probe.Echo:
		o.onEcho(e.From, m)
	}
}

// Timeout implements protocols.Node.
func (o *Orderer) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerProgress:
		o.progress.timer = 0
		o.onProgressTimeout(t.Arg == halvedTimeoutMarker)
	case timerNewView:
		if t.Arg == o.view && !o.active {
			o.onNewViewTimeout()
		}
	case timerResend:
		o.resend.timer = 0
		o.onResendTimeout()
	case timerBatch:
		o.normal.batchTimer = 0
		o.propose(true)
	case timerCheckpoint:
		o.onCheckpointTimeout()
	case timerAwaitedSlot:
		o.onAwaitedSlotTimeout()
	}
}

// inWindow reports whether seq is between the watermarks: h < seq <= h+L.
func (o *Orderer) inWindow(seq uint64) bool {
	return seq > o.lowWatermark && seq <= o.lowWatermark+uint64(o.cfg.Window)
}

func (o *Orderer) peekInWindow(seq uint64) *slot {
	if !o.inWindow(seq) {
		return nil
	}
	return o.log.peek(seq)
}

func (o *Orderer) cancelTimer(t *protocols.TimerID) {
	o.env.CancelTimer(*t)
	*t = 0
}

func (o *Orderer) digestOf(m protocols.WireMessage) protocols.Digest {
	b, err := m.MarshalMsg(nil)
	if err != nil {
		return protocols.Digest{}
	}
	return o.env.Auth().Digest(b)
}
