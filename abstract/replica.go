// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a replica of a composition. It implements everything that instances have in common: execution, the local
// history, aborting, switching, checkpoints, state transfer and the log. It runs on one lane.
type Replica struct {
	cfg        *protocols.Config
	opt        options
	proofRules proofRules
	env        protocols.Env

	kinds           []Kind
	instances       []Instance // the replica side of each kind of instance, indexed like kinds
	backupKindIndex int        // index of the Backup in kinds, or -1 if there is no Backup

	// Normal case.
	current     currentInstance
	history     localHistory // the executed part of the local history
	pipeline    pipeline     // requests that are logged but not executed yet
	batch       *Batch       // the batch to which a request was last added
	deferred    deferredInput
	checkpoints checkpointVotes
	comparison  stateComparison
	backup      backupState
	notary      *smr.Notary // performs all writes to the application state, and certifies blocks
	exec        *smr.Executor

	// Aborting and switching.
	stoppedInstances []retainedInstance // oldest first
	panics           panicTable
	admission        admissionQueue
	load             loadStats
	lastReceivedAt   []protocols.Time // arrival of each replica's latest message

	// Adaptive switching.
	adaptiveBackup adaptiveBackup // nil unless switching is adaptive
	detector       crashDetector
	handover       handover
	endVoting      backupEndVoting
	backupSync     backupSync

	// Fetching data from peers, and serving it to them.
	catchUp           catchUpState
	transfer          *smr.Transfer
	budget            *budget.Budget // limits the bytes that each node can request
	pinnedStates      []*pinnedState // the snapshot that each replica is fetching
	lastSnapshotBytes int            // size of the last snapshot taken for a peer

	// Recovery and reconfiguration.
	wal     walState
	barrier diskLossBarrier
	rejoin  *rejoinState // nil unless the replica is recovering from a disk loss
	epoch   epochState
}

// options holds the values of the framework's options; see Options.
type options struct {
	checkpointInterval uint64 // number of requests between checkpoints
	historyMax         uint64 // maximum requests above the last stable checkpoint
	delta              time.Duration
	resendInterval     time.Duration
	maxClientTimeout   time.Duration // maximum time between two PANICs of a client
	snapshotInterval   uint64
	logEnabled         bool
	edge               bool
	recordsBatches     bool // histories include batch boundaries
}

func newReplica(c *protocols.Config, kinds []Kind) *Replica {
	o := c.Options
	x := &Replica{
		cfg: c, kinds: kinds, backupKindIndex: -1, proofRules: standardProofRules,
		opt: options{
			checkpointInterval: uint64(o.Int("checkpoint")),
			historyMax:         uint64(max(o.Int("history_max"), 2*o.Int("checkpoint"))),
			delta:              o.Duration("delta"),
			resendInterval:     o.Duration("resend"),
			maxClientTimeout:   o.Duration("client_timeout_max"),
			snapshotInterval:   pacing.SnapshotEvery(o),
			logEnabled:         o.Bool("log"),
			edge:               edge.On(o),
		},
		current:        currentInstance{lastExecuted: make(map[protocols.NodeID]replyPosition)},
		checkpoints:    checkpointVotes{peers: make([]peerCheckpoints, c.N), stableAt: distantPast},
		backup:         backupState{peerAborts: make([]*Abort, c.N)},
		panics:         panicTable{byClient: make(map[protocols.NodeID]pendingPanic), sweptAt: distantPast},
		lastReceivedAt: make([]protocols.Time, c.N),
	}
	x.pipeline = pipeline{lastTimestamp: make(map[protocols.NodeID]uint64), chunks: make(map[uint64]signatureChunk)}
	for i := range kinds {
		if kinds[i].Inner != nil {
			x.backupKindIndex = i
		}
		x.instances = append(x.instances, kinds[i].NewInstance(x))
		if b, ok := x.instances[i].(adaptiveBackup); ok && b.Adaptive() {
			x.adaptiveBackup, x.opt.recordsBatches = b, b.RecordsBatches()
		}
	}
	x.pinnedStates, x.handover.aborts = make([]*pinnedState, c.N), make([]*Abort, c.N)
	x.endVoting = backupEndVoting{
		lastExecutedAt: distantPast, lastContentionAt: distantPast, votes: make([]ready, c.N),
		receivedAt: make([]protocols.Time, c.N),
	}
	x.backupSync = backupSync{syncPointDigests: make([]protocols.Digest, c.N), answeredAt: make([]protocols.Time, c.N)}
	return x
}

const distantPast protocols.Time = -1 << 62

// Config returns the configuration.
func (x *Replica) Config() *protocols.Config { return x.cfg }

// Env returns the replica's environment.
func (x *Replica) Env() protocols.Env { return x.env }

// Number returns the number of the current instance, starting at 1.
func (x *Replica) Number() uint64 { return x.current.number }

// Proof returns the proof that started the current instance, or nil for the first instance.
func (x *Replica) Proof() []Abort { return x.current.proof }

// Length is the number of requests in the local history, from genesis, whether executed or only appended.
func (x *Replica) Length() uint64 { return x.history.len() + uint64(x.pipeline.requestCount) }

// History returns the digest of the local history, D(LH) in the paper.
func (x *Replica) History() protocols.Digest {
	if pending := x.pipeline.batches; len(pending) > 0 {
		items := pending[len(pending)-1].items
		return items[len(items)-1].historyDigest
	}
	h, _ := x.history.digestAndCountAt(x.history.len())
	return h
}

// Begun is the length of the init history of the current instance.
func (x *Replica) Begun() uint64 { return x.current.initLength }

// Stopped reports whether the current instance has ended at this replica.
func (x *Replica) Stopped() bool { return x.current.stopped || x.epoch.ended }

// Stable is the length of the local history at its last stable checkpoint.
func (x *Replica) Stable() uint64 { return x.history.lastStable().Position }

// Executor returns the executor, for read-only use by tests and host queries.
func (x *Replica) Executor() *smr.Executor { return x.exec }

func (x *Replica) kindOf(instance uint64) *Kind { return &x.kinds[x.kindIndex(instance)] }

func (x *Replica) kindIndex(instance uint64) int { return int((instance - 1) % uint64(len(x.kinds))) }

// inBackup reports whether the current instance is a Backup.
func (x *Replica) inBackup() bool { return x.kindOf(x.current.number).Final }

// instance returns the replica side of the current instance.
func (x *Replica) instance() Instance { return x.instances[x.kindIndex(x.current.number)] }

func (x *Replica) log(m protocols.WireMessage) {
	x.flushOrdered()
	if x.opt.logEnabled && !x.wal.replaying {
		x.env.Log(m)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	x.receive(e, m, v)
	x.tryRejoin()
	x.scheduleSync()
	x.flushOrdered()
}

func (x *Replica) receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	defer x.executeVerified()
	if e.From.IsReplica() && int(e.From) < x.cfg.N {
		x.lastReceivedAt[e.From] = x.env.Now()
	}
	if e.Path != x.env.Path() {
		if x.backupKindIndex >= 0 {
			x.instances[x.backupKindIndex].Inner(e, m, v)
		}
		return
	}
	if x.notary.Receive(e.From, m, v) {
		return
	}
	switch m := m.(type) {
	case *Req:
		if v.OK(0) && e.From == m.Request.Client && e.From.IsClient() {
			x.onReq(e, m)
		}
	case *Panic:
		if x.epoch.ended {
			x.epoch.deferClient(e.From)
		}
		// Answer PANICs for earlier instances even after the epoch has ended, so that their clients reach the Backup. A
		// lagging replica may depend on these clients: if the primary withholds the epoch's last request from it, their
		// unserved requests make it suspect the primary.
		if e.From.IsClient() && (!x.epoch.ended || m.Instance < x.current.number) {
			x.onPanic(e.From, m)
		} else if e.From.IsReplica() && int(e.From) < x.cfg.N {
			x.onPeerPanic(e.From, m)
		}
	case *rejoinedSignal:
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.current.number, Note: protocols.NoteRecovered,
		})
	case *probe.Probe:
		if e.From.IsClient() {
			x.onProbe(e.From, m)
		}
	case *Here:
		x.onHere(e.From, m)
	case *protocols.Checked:
		x.onChecked(m)
	case *protocols.Notice:
		if x.backupKindIndex >= 0 {
			x.instances[x.backupKindIndex].Inner(e, m, v)
		}
	default:
		if e.From.IsReplica() && int(e.From) < x.cfg.N {
			x.onPeerMessage(e, m, v)
		}
	}
}

// onPeerMessage dispatches the messages that only replicas may send.
func (x *Replica) onPeerMessage(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *Abort:
		if !v.OK(0) {
			return
		}
		x.compareAbort(e.From, m)
		if x.adaptive() {
			x.onPeerAbort(e.From, m)
		} else {
			x.onBackupAbort(e.From, m)
		}
		x.onRejoinAbort(e.From, m)
	case *ready:
		if v.OK(0) && x.adaptive() {
			x.onReady(e.From, m)
		}
	case *ping:
		if !m.Reply {
			x.env.Send(e.From, &ping{Reply: true})
		}
	case *syncPoint:
		x.onSyncPoint(e.From, m)
	case *Checkpoint:
		x.onCheckpoint(e.From, m)
	case *Fetch:
		x.onFetch(e.From, m)
	case *Fetched:
		x.onFetched(m)
	case *Where:
		x.onWhere(e.From, m)
	case *smr.FetchState:
		x.onFetchState(e.From, m)
	case *smr.StateChunk:
		x.onState(e.From, m)
	case Carrier:
		instance, init := m.Of()
		if x.enterInstance(e, m, v, instance, init) && !x.historyReachesLimit(2) {
			x.instance().Receive(e, m, v)
		}
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	defer x.flushOrdered()
	defer x.scheduleSync()
	defer x.tryRejoin()
	defer x.executeVerified()
	switch {
	case t.Path != x.env.Path():
		if x.backupKindIndex >= 0 {
			x.instances[x.backupKindIndex].InnerTimeout(t)
		}
	case x.notary.Timeout(t):
	case x.transfer.IsTimer(t):
		x.transfer.OnTimeout()
	case t.Kind == timerAdoption:
		x.onAdoptionTimer(t.Arg)
	case t.Kind == timerAbortThrottle:
		x.onAbortThrottleTimer(t.Arg)
	case t.Kind == timerAdmission:
		x.onAdmissionTimer()
	case t.Kind == timerHandover:
		x.handOver()
	case t.Kind == timerDetector:
		x.onDetectorTimer(t.Arg)
	case t.Kind == timerDiverged && t.Arg == x.current.number:
		x.Stop(Panicked)
	case t.Kind == timerSync:
		x.onSyncTimer()
	case t.Kind == timerRejoin:
		x.onRejoinTimer()
	case t.Kind == timerPollPeerInstances:
		x.pollPeerInstances()
	case t.Kind == timerFlush && t.Arg == x.current.number && !x.current.stopped:
		if x.pipeline.flushDue = x.pipeline.requestCount > 0; !x.pipeline.flushDue {
			x.instance().Flush()
		}
	}
}

// onReq handles REQ.
func (x *Replica) onReq(e *protocols.Envelope, m *Req) {
	switch {
	case x.epoch.ended:
		x.epoch.deferClient(e.From)
	case x.epoch.isReconfiguration(&m.Request):
	case x.enterInstance(e, m, protocols.Verdicts{}, m.Instance, m.Init):
		if x.mustDeferRequests() {
			x.deferred.add(e, m, protocols.Verdicts{})
			return
		}
		x.instance().Request(e, m)
	case m.Instance <= x.current.number:
		x.load.recordStale(&m.Request, x.env.Now())
		if !x.resendCommittedReply(m.Request.Key()) {
			x.sendAbort(e.From, m.Instance, false)
		}
	}
}

// enterInstance reports whether a message for the given instance can be handled now, that is, whether the instance is
// current and running. For a later instance, it starts that instance from the attached proof or requests a proof. The
// message is deferred while the init history is being fetched.
func (x *Replica) enterInstance(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts, instance uint64, init []Abort) bool {
	if instance > x.current.number {
		switch {
		case len(init) > 0 && init[0].Next == instance:
			x.initFastInstance(init)
		case x.catchUp.adoption == nil || x.catchUp.adoption.instance < instance:
			x.requestLaterProof(e.From)
		}
		if x.catchUp.adoption != nil && x.catchUp.adoption.instance == instance {
			x.deferred.add(e, m, v)
			return false
		}
	}
	return instance == x.current.number && !x.current.stopped && x.current.number > 0
}

const timerFlush uint32 = 0x4103

// Later schedules a call of Instance.Flush for when this replica has handled and executed everything received so far.
func (x *Replica) Later() { x.FlushAfter(1) }

// FlushAfter is like Later, but first waits for d.
func (x *Replica) FlushAfter(d time.Duration) { x.env.SetTimer(d, timerFlush, x.current.number) }

// reportSuspect emits an EventSuspect for an error, such as an invalid proof or snapshot.
func (x *Replica) reportSuspect(from protocols.NodeID, err error) {
	x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
}
