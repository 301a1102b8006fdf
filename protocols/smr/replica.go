// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// OrdererPath is the label of the orderer inside a Replica.
const OrdererPath = "o"

// Replica is the shell of a total-order protocol that is used alone: it
// authenticates and submits requests, executes what is ordered, replies, takes
// checkpoints and transfers state. It is one lane.
//
// Memory bounds: ordered batches awaiting signature verification are bounded by the orderer's watermarks, or by the log
// during replay, and mustSign by mustSignMax clients. The simulator checks these and other bounds (Replica.Bounds). A
// replica keeps at most two snapshots of unstable checkpoints: one to be persisted and one that a peer requested. See
// certifier, blockLog and transfer for the bounds on certificates, blocks and states.
type Replica struct {
	notary
	orderer Orderer

	points *protocols.Points
	inner  string // path of the orderer

	slot      uint64      // the last one delivered
	queue     []delivered // ordered, not yet executed
	head      int
	ordered   map[protocols.RequestKey]int     // how often in queue, where execution waits for checks
	checks    map[protocols.Digest]*batchCheck // by batch digest
	checkIDs  map[uint64]*batchCheck
	nextCheck uint64

	checkpoints []checkpoint // ascending slots, not stable yet
	stable      checkpoint   // the last stable one; index is right if known
	work        uint64       // requests ordered in this life, a null batch counts as one
	saved       uint64       // work at the durable snapshot
	savedSlot   uint64       // the slot of that
	recent      recent
	astray      int                 // holders whose batches led elsewhere, since the last state came
	logged      []protocols.Request // read from the log, and not executed yet: see recall
	torn        bool                // the log ends with an incomplete sequence of BatchesRecords
	mustSign    map[protocols.NodeID]protocols.Time
	signFIFO    []protocols.NodeID
	relays      relays
	progress    probe.Progress
	replaying   bool
}

// ReplicaOptions tunes a Replica.
type ReplicaOptions struct {
	// Window is the number of cached replies, and of outstanding requests, per client.
	Window int
	// TransferTimeout is the timeout for an unresponsive source of a state transfer.
	TransferTimeout time.Duration
	// SnapshotEvery is how many requests may be ordered between two durable snapshots,
	// at the next checkpoint. Duplicates count, and a null batch as one: the log holds
	// all that was ordered after the last snapshot.
	SnapshotEvery uint64
	// Recent is the maximum size in bytes of the recent batches retained for lagging replicas. With 0, those replicas
	// need a full snapshot. The amount retained is capped at the size of the state, and is eight times larger while a
	// peer fetches the state.
	Recent int
	// Block is the number of executed requests per certified block, the B of the package comment; 0 disables
	// certificates. It is part of the replicated state: it must be equal on all replicas and never change.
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
	// SignFor is how long the clients of an abandoned proposal have to sign.
	SignFor time.Duration
	// Trusting is for protocols that tolerate only crashes: requests carry no authenticator, since the host identifies
	// the sender, and only the primary replies. A state that another replica is fetching is kept although there is a
	// newer one.
	Trusting bool
	// Spread divides the clients of a Trusting protocol among the replicas, so that the primary does not send all
	// replies. The clients of a crashed replica get their replies when they retransmit.
	Spread bool
}

type delivered struct {
	slot, view uint64
	digest     protocols.Digest
	batch      []protocols.Request
	checkpoint bool
	waits      bool // its keys are in ordered
	replayed   bool // from the log: the earlier life has replied
}

type batchCheck struct {
	id      uint64
	slot    uint64
	known   *Prechecked
	pending bool
}

const (
	mustSignMax = 4096
	queueSlack  = 64 // executed entries that the queue may carry along

	longAgo protocols.Time = -1 << 62
)

// NewReplica returns a replica around an orderer.
func NewReplica(cfg *protocols.Config, orderer Orderer, opt ReplicaOptions) *Replica {
	return &Replica{
		notary: newNotary(cfg, opt), orderer: orderer,
		recent:   recent{limit: opt.Recent, most: min(opt.Recent, leastRecent)},
		ordered:  make(map[protocols.RequestKey]int),
		checks:   make(map[protocols.Digest]*batchCheck),
		checkIDs: make(map[uint64]*batchCheck),
		mustSign: make(map[protocols.NodeID]protocols.Time),
	}
}

// Start implements protocols.Node.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.points = env, protocols.PointsOf(env)
	x.budget = budget.New(env, x.cfg.N, x.opt.TransferTimeout)
	x.exec = NewExecutor(env, x.cfg.NewApplication, x.opt.Window, true, x.opt.Block)
	if x.changes != nil {
		x.exec.Follow(x.changes)
	}
	x.transfer = Transfer{env: env, place: env, points: x.points, keep: x.opt.Trusting || x.opt.Recent > 0, askedAt: longAgo, timeout: x.opt.TransferTimeout, least: x.orderer.Least, vouched: x.orderer.Vouched}
	for _, rec := range boot.For(env.Path()).Records {
		var c checkpoint
		var blocks []Block
		switch s := rec.Message.(type) {
		case *StateRecord:
			c, blocks = checkpoint{slot: s.Slot, digest: s.Digest, snapshot: s.state()}, s.Blocks
		case *StoredState:
			c, blocks = checkpoint{slot: s.Slot, digest: s.Digest, snapshot: Attached(nil, s.Attachment)}, s.Blocks
		case *BatchesRecord:
			if !x.recall(s) {
				return
			}
			continue
		default:
			continue
		}
		if err := x.exec.RestoreFrom(c.snapshot, c.digest); err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: c.slot, Note: fmt.Sprintf("the state at slot %d cannot be restored: %v", c.slot, err)})
			return
		}
		x.transfer.serve(c.slot, c.digest, c.snapshot)
		x.recallBlocks(blocks)
		x.savedSlot = c.slot
		x.recent.begin(c.slot)
		x.recent.fit(c.snapshot)
		x.stable = checkpoint{slot: c.slot, digest: c.digest, index: x.exec.Executed(), known: true}
	}
	x.torn, x.logged, x.slot = len(x.logged) > 0, nil, x.stable.slot
	if x.cfg.Inherited != nil && !x.stable.known && !x.lacksState() && !x.inherit() {
		return
	}
	if boot.Kind != protocols.Fresh || x.exec.Executed() > 0 { // a new replica may begin with the state of others
		env.Emit(protocols.Event{Kind: protocols.EventTransfer, Index: x.exec.Executed()})
		x.emitRoot(0)
	}
	x.replaying = true
	if _, hasty := x.exec.Application().(Hasty); x.opt.Recent > 0 && !hasty {
		x.transfer.lacks = x.lacks
	}
	x.orderer.Begin(x, x.stable.slot, x.stable.digest)
	if x.lacksState() {
		if err := x.CheckJoin(); err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
		x.orderer.(awaiter).AwaitState()
		x.transfer.Fetch(0, x.changes.Missing.State, x.changes.Missing.Holders)
	}
	sub := env.Sub(OrdererPath)
	x.inner = sub.Path()
	boot.Records = slices.DeleteFunc(slices.Clone(boot.Records), func(r protocols.Record) bool {
		return r.Path != x.inner && protocols.OuterPath(r.Path) != x.inner
	})
	x.orderer.Start(sub, boot)
	x.replaying = false
	x.execute()
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path == x.inner {
		x.orderer.Receive(e, m, v)
		return
	}
	if e.Path != x.env.Path() {
		if _, notice := m.(*protocols.Notice); !notice { // those are for the whole node, however deep this replica is in it
			return // of an instance that is not here
		}
	}
	if x.receive(e.From, m, v) {
		return
	}
	switch m := m.(type) {
	case *protocols.Request:
		x.onRequest(e.From, m, v.OK(0) || x.opt.Trusting) // no authenticator is a bad one to admission
	case *probe.Probe:
		x.onProbe(e.From, m)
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
	case t.Path == x.inner:
		x.orderer.Timeout(t)
	case t.Path == x.env.Path() && t.Kind == timerTransfer:
		x.transfer.OnTimeout()
	case t.Path == x.env.Path() && t.Kind == timerRelay:
		x.onRelayTime()
	}
}

// onRequest handles REQUEST from a client, or relayed by a replica.
func (x *Replica) onRequest(from protocols.NodeID, r *protocols.Request, authentic bool) {
	if !authentic || !r.Client.IsClient() || len(r.Ident) != 0 || x.opt.Trusting && from != r.Client && !from.IsReplica() {
		return
	}
	k := r.Key()
	if reply, cached, done := x.exec.Lookup(k); done {
		if cached && !x.points.Hit(&pointForgetReply) && x.budget.AllowReply(k, reply) {
			x.reply(r, reply)
		}
		return
	}
	if x.over {
		x.changes.Late(r.Client)
		return
	}
	if x.ordered[k] > 0 || !x.MayPropose(r) { // its execution is the answer
		return
	}
	known := x.orderer.Pending(k)
	x.orderer.Submit(r)
	if from == r.Client && x.refuses(k) {
		x.env.Send(from, &probe.Busy{Timestamp: r.Timestamp, Full: true})
	}
	// The primary has to learn of every request that this replica begins to wait for.
	news := known == nil || r.Signed && !known.Signed
	if news && from == r.Client {
		x.relay(r)
	}
	x.orderer.Recheck()
}

// Repeat sends the reply to an executed request once more, if it is still kept.
func (x *Replica) Repeat(k protocols.RequestKey) {
	if reply, cached, _ := x.exec.Lookup(k); cached && x.budget.AllowReply(k, reply) {
		x.reply(&protocols.Request{Client: k.Client, Timestamp: k.Timestamp}, reply)
	}
}

// Waiting is the number of delivered batches that are not executed yet.
func (x *Replica) Waiting() int { return len(x.queue) - x.head }

// answers reports whether this replica replies to a client when it executes its request.
func (x *Replica) answers(client protocols.NodeID) bool {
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

// Ready implements Shell: the client's authenticator is valid at this replica, or the client has shown the same request
// to this replica before.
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

// Accepted implements Shell.
func (x *Replica) Accepted(slot uint64, digest protocols.Digest, batch []protocols.Request) {
	x.check(slot, digest, batch)
}

func (x *Replica) check(slot uint64, digest protocols.Digest, batch []protocols.Request) *batchCheck {
	if c := x.checks[digest]; c != nil {
		c.slot = max(c.slot, slot)
		return c
	}
	known := x.exec.Precheck(batch)
	if len(known.Checks()) == 0 {
		return nil
	}
	x.nextCheck++
	c := &batchCheck{id: x.nextCheck, slot: slot, known: known, pending: true}
	x.checks[digest], x.checkIDs[c.id] = c, c
	x.env.Check(c.id, known.Checks())
	return c
}

func (x *Replica) onChecked(m *protocols.Checked) {
	c := x.checkIDs[m.ID]
	if c == nil {
		return
	}
	delete(x.checkIDs, m.ID)
	c.pending = false
	c.known.Answer(m.Bad)
	x.execute()
}

// Deliver implements Shell.
func (x *Replica) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	if x.over {
		for i := range batch {
			x.changes.Late(batch[i].Client)
		}
		return
	}
	if len(batch) > 0 {
		x.check(slot, digest, batch)
	}
	x.slot = slot
	x.budget.Ordered(batch...)
	x.queue = append(x.queue, delivered{slot: slot, view: view, digest: digest, batch: batch, replayed: x.replaying})
	x.execute()
	if n := len(x.queue); n > x.head {
		d := &x.queue[n-1]
		d.waits = true
		for i := range d.batch {
			x.ordered[d.batch[i].Key()]++
		}
	}
}

// executed says that the batch of d does not wait for its execution any more.
func (x *Replica) executed(d *delivered) {
	if !d.waits {
		return
	}
	for i := range d.batch {
		k := d.batch[i].Key()
		if x.ordered[k]--; x.ordered[k] == 0 {
			delete(x.ordered, k)
		}
	}
}

// CheckpointDue implements Shell.
func (x *Replica) CheckpointDue(slot uint64) {
	if x.over {
		return
	}
	if x.head < len(x.queue) {
		x.queue[len(x.queue)-1].checkpoint = true
		return
	}
	x.takeCheckpoint(slot)
}

// execute applies delivered batches in order, as far as their signature checks
// have been answered.
func (x *Replica) execute() {
	for x.head < len(x.queue) {
		d := &x.queue[x.head]
		c := x.checks[d.digest]
		if c != nil && c.pending {
			return
		}
		var known *Prechecked
		if c != nil {
			if known = c.known; x.points.Hit(&pointForgetChecks) {
				known = nil
			}
			delete(x.checks, d.digest)
		}
		for i := range d.batch {
			r := &d.batch[i]
			x.makeRoom(r, d.replayed)
			res := x.exec.Apply(r, known)
			if !d.replayed && (!res.Duplicate || res.Reply != nil) && x.answers(r.Client) {
				x.reply(r, res.Reply)
			}
			if !res.Duplicate {
				if !d.replayed {
					x.progress.Served(x.env.Now(), r.Client, len(r.Op))
				}
				x.extendBlock(r, d.replayed)
				if x.exec.Ended() {
					x.end(d, i+1)
					return
				}
			}
		}
		x.endCoalesced(d.replayed)
		x.work += uint64(max(len(d.batch), 1))
		slot, due := d.slot, d.checkpoint
		x.executed(d)
		x.remember(slot, d.batch)
		x.queue[x.head] = delivered{}
		if x.head++; x.head == len(x.queue) || x.head >= queueSlack && 2*x.head >= len(x.queue) {
			n := copy(x.queue, x.queue[x.head:]) // so that a queue that never runs dry does not grow
			clear(x.queue[n:])
			x.queue, x.head = x.queue[:n], 0
		}
		if due {
			x.takeCheckpoint(slot)
		}
	}
	if !x.replaying {
		x.certifyReplayed()
	}
}

// Done implements Shell.
func (x *Replica) Done(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done || x.ordered[k] > 0
}

// MayPropose implements Shell: the client has signed, or it need not.
func (x *Replica) MayPropose(r *protocols.Request) bool {
	until, must := x.mustSign[r.Client]
	return r.Signed || !must || x.env.Now() >= until
}

// Abandoned implements Shell: the clients of a proposal that no quorum prepared may have sent authenticators that are
// valid at this replica only.
func (x *Replica) Abandoned(batch []protocols.Request) {
	until := x.env.Now().Add(x.opt.SignFor)
	for i := range batch {
		c := batch[i].Client
		if batch[i].Signed {
			continue
		}
		if _, ok := x.mustSign[c]; !ok {
			if len(x.signFIFO) >= mustSignMax {
				delete(x.mustSign, x.signFIFO[0])
				x.signFIFO = x.signFIFO[1:]
			}
			x.signFIFO = append(x.signFIFO, c)
		}
		x.mustSign[c] = until
	}
}

// Executor returns the executor, for reads by tests and by queries of the host.
func (x *Replica) Executor() *Executor { return x.exec }
