// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// OrdererPath is the label of the orderer inside a Replica.
const OrdererPath = "o"

// Replica is the shell of a standalone total-order protocol. It authenticates and submits requests, executes ordered
// batches, replies, takes checkpoints and transfers state. It runs in one lane.
//
// Memory bounds: ordered batches awaiting signature verification are bounded by the orderer's watermarks, or by the log
// during replay. The simulator checks this and other bounds (Replica.Bounds). See checkpointState, certifier, blockLog
// and Transfer for the bounds on snapshots, certificates, blocks and transferred states.
type Replica struct {
	notary
	orderer     Orderer
	ordererPath string
	failpoints  *protocols.Points
	replaying   bool // the orderer is replaying its log
	unfit       bool // the replay contradicts the journal, so nothing more is executed or saved

	// Request intake.
	mustSign   signingRequirements
	relays     relayQueue
	progress   probe.Progress
	busyBudget probe.Budget

	// Execution.
	lastDeliveredSlot uint64 // last slot that the orderer delivered or a state transfer reached
	queue             executionQueue
	checks            signatureChecks

	// Checkpoints and catch-up.
	checkpoints   checkpointState
	recentBatches recentBatches
	catchUp       batchCatchUp
}

// ReplicaOptions tunes a Replica.
type ReplicaOptions struct {
	// Window is the number of cached replies, and of outstanding requests, per client.
	Window int
	// TransferTimeout is the timeout for an unresponsive source of a state transfer.
	TransferTimeout time.Duration
	// SnapshotEvery is the number of ordered requests after which the next checkpoint is made durable. It bounds the
	// log, so duplicates count too, and a null batch counts as one request. Above 16 MiB of state, it applies per 16 MiB.
	// A bundle of marketplace transactions counts as one request per 128 unpacked bytes.
	SnapshotEvery uint64
	// Recent limits the bytes of recently executed batches that are retained for lagging replicas. With 0, those
	// replicas need a full snapshot. The size of the state is a second limit. While a peer is fetching the state, eight
	// times the usual amount is retained.
	Recent int
	// Block is the number of executed requests per certified block; 0 disables certificates. It is part of the
	// replicated state: it must be equal on all replicas and never change.
	Block uint64
	// Certificates is the number of recent certificates retained, at least CertificatesKept. If there are readers, 1.5
	// times as many blocks are retained.
	Certificates int
	// RelayAfter is how long a retransmission waits before it is offered to the
	// primary; with 0 it is relayed at once.
	RelayAfter time.Duration
	// NoRelay disables relaying requests to a primary, for orderers in which every replica proposes.
	NoRelay bool
	// Ahead is the maximum number of slots that the orderer delivers above the last stable checkpoint, and BatchMax the
	// maximum requests per slot. They only determine the limits that Replica.Bounds declares; if Ahead is 0, those
	// limits are omitted.
	Ahead, BatchMax int
	// SignFor is how long the clients of an abandoned proposal must sign their requests.
	SignFor time.Duration
	// Trusting is for protocols that tolerate only crashes: requests carry no authenticator, since the host identifies
	// the sender, and only the primary replies. A snapshot that a peer is fetching is retained even after a newer one
	// is taken.
	Trusting bool
	// Spread assigns each client to one replica that sends its replies, instead of the primary sending them all. It
	// applies only if Trusting is set. The clients of a crashed replica get their replies when they retransmit.
	Spread bool
}

const (
	maxSigningClients        = 4096
	queueCompactionThreshold = 64 // minimum number of executed entries before the queue is compacted

	longAgo protocols.Time = -1 << 62
)

// NewReplica returns a replica around an orderer.
func NewReplica(cfg *protocols.Config, orderer Orderer, opt ReplicaOptions) *Replica {
	return &Replica{
		notary: newNotary(cfg, opt), orderer: orderer,
		recentBatches: recentBatches{maxBytes: opt.Recent, targetBytes: min(opt.Recent, minRecentBytes)},
		queue:         executionQueue{requestCounts: make(map[protocols.RequestKey]int)},
		checks:        signatureChecks{byDigest: make(map[protocols.Digest]*batchCheck), byID: make(map[uint64]*batchCheck)},
		mustSign:      signingRequirements{expiryByClient: make(map[protocols.NodeID]protocols.Time)},
	}
}

// Start implements protocols.Node.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.failpoints = env, protocols.PointsOf(env)
	x.budget = budget.New(env, x.cfg.N, x.opt.TransferTimeout)
	x.exec = NewExecutor(env, x.cfg.NewApplication, x.opt.Window, true, x.opt.Block)
	x.exec.size.onSize = x.cfg.OnStateSize
	x.exec.ReportState(x.cfg.OnStateChange)
	x.exec.onIncarnation = x.cfg.OnIncarnation
	x.exec.journal = x.cfg.Journal
	if x.cfg.Options.Has("client_timeout_max") {
		x.progress.ClientMax = x.cfg.Options.Duration("client_timeout_max")
	}
	if x.reconfig != nil {
		x.exec.Follow(x.reconfig)
	}
	x.transfer = Transfer{
		env: env, storage: env, failpoints: x.failpoints, timeout: x.opt.TransferTimeout,
		minUsefulSlot: x.orderer.Least, vouched: x.orderer.Vouched,
		servedSnapshots: servedSnapshots{keepPrevious: x.opt.Trusting || x.opt.Recent > 0, lastFetchAt: longAgo},
	}
	if !x.transfersLoggedStates() {
		x.transfer.DecodeFor(x.exec, x.onState)
	}
	for _, rec := range boot.For(env.Path()).Records {
		var c checkpoint
		var blocks []Block
		switch s := rec.Message.(type) {
		case *StateRecord:
			c, blocks = checkpoint{slot: s.Slot, digest: s.Digest, snapshot: s.state()}, s.Blocks
		case *StoredState:
			c, blocks = checkpoint{slot: s.Slot, digest: s.Digest, snapshot: Attached(nil, s.Attachment)}, s.Blocks
		case *BatchesRecord:
			if !x.replayBatchesRecord(s) {
				return
			}
			continue
		default:
			continue
		}
		if err := x.exec.restoreLogged(c.snapshot, c.digest); err != nil {
			env.Emit(protocols.Event{
				Kind: protocols.EventUnfit, Seq: c.slot,
				Note: fmt.Sprintf("the state at slot %d cannot be restored: %v", c.slot, err),
			})
			return
		}
		x.restoreBlocks(blocks)
		x.checkpoints.savedSlot = c.slot
		x.recentBatches.reset(c.slot)
		x.offerSnapshot(c)
		x.checkpoints.stable = checkpoint{slot: c.slot, digest: c.digest, executedCount: x.exec.Executed(), reached: true}
	}
	x.catchUp.logHasTornTail, x.catchUp.replayBuffer, x.lastDeliveredSlot = len(x.catchUp.replayBuffer) > 0, nil, x.checkpoints.stable.slot
	if x.cfg.Inherited != nil && !x.checkpoints.stable.reached && !x.lacksState() && !x.loadInheritedState() {
		return
	}
	if boot.Kind != protocols.Fresh || x.exec.Executed() > 0 { // even a fresh replica may start from an inherited state
		env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.exec.Executed()})
		x.emitRoot(0)
	}
	x.replaying = true
	if _, hasty := x.exec.Application().(Hasty); x.opt.Recent > 0 && !hasty {
		x.transfer.batches.startSlot = x.batchCatchUpStart
	}
	x.orderer.Begin(x, x.checkpoints.stable.slot, x.checkpoints.stable.digest)
	if x.lacksState() {
		if err := x.CheckJoin(); err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
		x.orderer.(stateAwaiter).AwaitState()
		x.transfer.Fetch(0, x.reconfig.Missing.State, x.reconfig.Missing.Holders)
	}
	sub := env.Sub(OrdererPath)
	x.ordererPath = sub.Path()
	boot.Records = slices.DeleteFunc(slices.Clone(boot.Records), func(r protocols.Record) bool {
		return r.Path != x.ordererPath && protocols.OuterPath(r.Path) != x.ordererPath
	})
	x.orderer.Start(sub, boot)
	x.replaying = false
	x.execute()
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path == x.ordererPath {
		x.orderer.Receive(e, m, v)
		return
	}
	if e.Path != x.env.Path() {
		if _, notice := m.(*protocols.Notice); !notice { // notices address the whole node, so their path is irrelevant
			return // addressed to another protocol instance
		}
	}
	if x.receive(e.From, m, v) {
		return
	}
	switch m := m.(type) {
	case *protocols.Request:
		// The host reports a missing authenticator as invalid, so ignore its verdict if clients send none.
		x.onRequest(e.From, m, v.OK(0) || x.opt.Trusting)
	case *probe.Probe:
		x.onProbe(e.From, m)
	case *vouch.Challenge:
		if x.admitChallenge(e.From) {
			x.challenges.Add(e.From, m.Nonce, x.Barrier())
			x.answerChallenges()
		}
	case *vouch.Forwarded:
		if x.admitChallenge(m.Reader) {
			x.challenges.Add(m.Reader, m.Nonce, x.barrierAt(max(m.Slot, x.lastDeliveredSlot)))
			x.answerChallenges()
		}
	case *probe.Offer:
		x.onOffer(e.From, m)
	case *FetchState:
		if e.From.IsReplica() && int(e.From) < x.cfg.N {
			x.onFetchState(e.From, m)
		}
	case *StateChunk:
		x.onState(e.From, m)
	case *protocols.Checked:
		x.onChecked(m)
	case *protocols.Notice:
		x.orderer.Receive(e, m, v)
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	switch {
	case t.Path == x.ordererPath:
		x.orderer.Timeout(t)
	case t.Path == x.env.Path() && t.Kind == timerTransfer:
		x.transfer.OnTimeout()
	case t.Path == x.env.Path() && t.Kind == timerRelay:
		x.onRelayTimeout()
	case t.Path == x.env.Path() && t.Kind == timerWantVotes:
		x.onWantVotesTimer()
	}
}

// onRequest handles REQUEST from a client, or relayed by a replica.
func (x *Replica) onRequest(from protocols.NodeID, r *protocols.Request, authentic bool) {
	if !authentic || !r.Client.IsClient() || len(r.Ident) != 0 ||
		x.opt.Trusting && from != r.Client && !from.IsReplica() {
		return
	}
	k := r.Key()
	if reply, cached, done := x.exec.Lookup(k); done {
		if cached && !x.failpoints.Hit(&pointSkipCachedReply) && x.budget.AllowReply(k, reply) {
			x.reply(r, reply)
		}
		return
	}
	if x.epochEnded {
		x.reconfig.Late(r.Client)
		return
	}
	if x.queue.requestCounts[k] > 0 || !x.MayPropose(r) { // an ordered request is answered when it is executed
		return
	}
	known := x.orderer.Pending(k)
	x.orderer.Submit(r)
	if from == r.Client && x.rejectedAsFull(k) {
		x.busyBudget.Refuse(x.env, r)
	}
	// Relay each request that this replica starts waiting for, so that the primary can propose it.
	isNew := known == nil || r.Signed && !known.Signed
	if isNew && from == r.Client {
		x.relay(r)
	}
	x.orderer.Recheck()
}

// Repeat resends the reply to an executed request, if the reply is still cached.
func (x *Replica) Repeat(k protocols.RequestKey) {
	if reply, cached, _ := x.exec.Lookup(k); cached && x.budget.AllowReply(k, reply) {
		x.reply(&protocols.Request{Client: k.Client, Timestamp: k.Timestamp}, reply)
	}
}

// repliesTo reports whether this replica sends a reply after executing a request of the given client.
func (x *Replica) repliesTo(client protocols.NodeID) bool {
	switch {
	case !x.opt.Trusting:
		return true
	case x.opt.Spread:
		return client%protocols.NodeID(x.cfg.N) == x.env.Self()
	}
	return x.orderer.Primary() == x.env.Self()
}

func (x *Replica) reply(r *protocols.Request, result []byte) {
	x.env.Send(r.Client, &protocols.Reply{
		View: x.orderer.View(), Client: r.Client, Timestamp: r.Timestamp, Replica: x.env.Self(), Result: result,
	})
}

// Ready implements Shell: the client's authenticator is valid at this replica, or the same request is already pending
// here.
func (x *Replica) Ready(r *protocols.Request, sealed bool) bool {
	if !r.Client.IsClient() || len(r.Ident) != 0 {
		return false
	}
	if sealed {
		return true
	}
	known := x.orderer.Pending(r.Key())
	auth := x.env.Auth()
	return known != nil && known.Known(auth) == r.Known(auth)
}

// Done implements Shell.
func (x *Replica) Done(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done || x.queue.requestCounts[k] > 0
}

// Executor returns the executor, for reads by tests and by queries of the host.
func (x *Replica) Executor() *Executor { return x.exec }
