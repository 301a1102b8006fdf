// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Replica is a replica of a composition. It owns what instances have in common: the
// service, the local history, stopping and signing, the switch to the next instance,
// checkpoints, state transfer and the log. It is one lane.
type Replica struct {
	cfg   *protocols.Config
	kinds []Kind
	opt   options
	// proofs says what a correct replica makes of them; deliberate mistakes read them otherwise.
	proofs reading

	env      protocols.Env
	notary   *smr.Notary // changes the state
	exec     *smr.Executor
	transfer *smr.Transfer
	slots    []Instance // one per place in the composition
	inner    int        // the slot with an inner protocol, or -1

	number   uint64  // the latest instance that this replica has begun or stopped; 0: none yet
	proof    []Abort // that it began with
	stopped  bool
	streak   uint32
	lh       local    // the executed part of the local history
	pipeline pipeline // the rest of it
	// What the present instance began with: the length of its init history, its digest, and
	// the requests executed.
	begun       uint64
	initDigest  protocols.Digest
	initIndex   uint64
	answers     map[protocols.NodeID]answer
	wentOn      bool  // a client has had two requests executed in it
	place       place // in the total order of a Backup
	unlogged    unlogged
	placeLogged uint64 // place.ordered in the last record
	ending      ending
	openPanics  map[protocols.NodeID]openPanic
	panicsMax   int            // look for clients that are gone when there are so many
	sieved      protocols.Time // when that was done last
	// When the present instance began here, and when its last checkpoint became stable.
	begunAt, agreedAt protocols.Time

	progress probe.Progress
	work     uint64           // requests that were executed, or ordered in vain
	wasted   int              // bytes of requests that came too late for their instance, since the last sign of health
	wastedAt protocols.Time   // of the last one
	heard    []protocols.Time // the last message of each replica
	backupAt protocols.Time   // when the last Backup began here
	lobby    lobby
	quota    func() uint64 // of the current instance, if it is a Backup

	commander commander // nil unless switching is adaptive
	detector  detector
	handover  handover
	readiness readiness
	syncing   syncing

	former   []former // stopped instances, oldest first
	adoption *adoption
	held     []arrival
	waiting  queue
	batch    *Batch // that a request was last added to
	spare    bodies // requests that were taken back
	peers    []peer
	// completed has the last ABORT of each replica for a Backup that did not end here.
	completed []*Abort

	budget     *budget.Budget // for what peers are sent on request
	pins       []*pinned      // by replica
	pinnedSize int            // of the last snapshot made for a peer
	barrier    barrier
	rejoin     *rejoin      // nil unless the replica recovers from a disk loss
	asked      repeater     // of WHERE
	changes    *smr.Changes // of the members; nil: there are none
	gone       bool         // the epoch has ended
	executed   uint64       // requests in this life
	saved      uint64       // of them at the last Summary
	replaying  bool
}

// answer is where the last request of a client stands in the present instance.
type answer struct {
	timestamp, position uint64
	history             protocols.Digest
}

// place is where a Backup stands: what its total order had delivered, and how many fresh
// requests of the present instance were among that.
type place struct{ ordered, fresh uint64 }

// arrival is a message that waits until this replica can handle it.
type arrival struct {
	envelope protocols.Envelope
	message  protocols.Message
	verdicts protocols.Verdicts
}

// maxHeld bounds the messages that wait beside requests, maxFormer the stopped instances that a replica
// keeps its history of. Clients of older ones are led on by HERE.
const (
	maxHeld   = 4096
	maxFormer = 8
)

// options are the framework's options, resolved.
type options struct {
	interval   uint64 // between checkpoints
	historyMax uint64 // requests above the last stable checkpoint
	delta      time.Duration
	resend     time.Duration
	clientMost time.Duration // longest that a client waits before it panics again
	saveEvery  uint64
	log        bool
}

func newReplica(c *protocols.Config, kinds []Kind) *Replica {
	o := c.Options
	x := &Replica{
		cfg: c, kinds: kinds, inner: -1, proofs: correctly,
		opt: options{
			delta:    o.Duration("delta"),
			interval: uint64(o.Int("checkpoint")), historyMax: uint64(max(o.Int("history_max"), 2*o.Int("checkpoint"))),
			resend: o.Duration("resend"), clientMost: o.Duration("client_timeout_max"), saveEvery: uint64(o.Int("snapshot_every")), log: o.Bool("log"),
		},
		answers: make(map[protocols.NodeID]answer), openPanics: make(map[protocols.NodeID]openPanic), peers: make([]peer, c.N), completed: make([]*Abort, c.N), agreedAt: longAgo, sieved: longAgo,
	}
	x.heard = make([]protocols.Time, c.N)
	x.pipeline = pipeline{latest: make(map[protocols.NodeID]uint64), chunks: make(map[uint64]chunk)}
	for i := range kinds {
		if kinds[i].Inner != nil {
			x.inner = i
		}
		x.slots = append(x.slots, kinds[i].NewInstance(x))
		if b, ok := x.slots[i].(commander); ok && b.Adaptive() {
			x.commander = b
		}
	}
	x.pins, x.handover.aborts = make([]*pinned, c.N), make([]*Abort, c.N)
	x.readiness = readiness{served: longAgo, contended: longAgo, votes: make([]ready, c.N), arrived: make([]protocols.Time, c.N)}
	x.syncing = syncing{points: make([]protocols.Digest, c.N), answered: make([]protocols.Time, c.N)}
	return x
}

const longAgo protocols.Time = -1 << 62

// Config returns the configuration.
func (x *Replica) Config() *protocols.Config { return x.cfg }

// Env returns the replica's environment.
func (x *Replica) Env() protocols.Env { return x.env }

// Number returns the number of the current instance, starting at 1.
func (x *Replica) Number() uint64 { return x.number }

// Proof returns the proof that started the current instance, or nil for the first instance.
func (x *Replica) Proof() []Abort { return x.proof }

// Length is the number of requests in the local history, from genesis, whether executed or only appended.
func (x *Replica) Length() uint64 { return x.lh.len() + uint64(x.pipeline.requests) }

// History returns the digest of the local history, D(LH).
func (x *Replica) History() protocols.Digest {
	if pending := x.pipeline.batches; len(pending) > 0 {
		items := pending[len(pending)-1].items
		return items[len(items)-1].history
	}
	h, _ := x.lh.at(x.lh.len())
	return h
}

// Begun is the length of the init history of the current instance.
func (x *Replica) Begun() uint64 { return x.begun }

// Stopped reports whether the current instance has ended at this replica.
func (x *Replica) Stopped() bool { return x.stopped || x.gone }

// Stable is the length of the local history at its last stable checkpoint.
func (x *Replica) Stable() uint64 { return x.lh.last().Position }

// Executor returns the executor, for reads by tests and by queries of the host.
func (x *Replica) Executor() *smr.Executor { return x.exec }

func (x *Replica) kindOf(instance uint64) *Kind { return &x.kinds[x.slotOf(instance)] }

func (x *Replica) slotOf(instance uint64) int { return int((instance - 1) % uint64(len(x.kinds))) }

func (x *Replica) slot() Instance { return x.slots[x.slotOf(x.number)] }

func (x *Replica) log(m protocols.WireMessage) {
	x.flushOrdered()
	if x.opt.log && !x.replaying {
		x.env.Log(m)
	}
}

// Receive implements protocols.Node.
func (x *Replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	x.receive(e, m, v)
	x.tryRejoin()
	x.watchSync()
	x.flushOrdered()
}

func (x *Replica) receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	defer x.advance()
	if e.From.IsReplica() && int(e.From) < x.cfg.N {
		x.heard[e.From] = x.env.Now()
	}
	if e.Path != x.env.Path() {
		if x.inner >= 0 {
			x.slots[x.inner].Inner(e, m, v)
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
		if x.gone {
			x.late(e.From)
		}
		// Clients are helped out of earlier instances also when the epoch has ended here. Their requests make a replica that lacks the end suspect a
		// primary that keeps it back.
		if e.From.IsClient() && (!x.gone || m.Instance < x.number) {
			x.onPanic(e.From, m)
		} else if e.From.IsReplica() && int(e.From) < x.cfg.N {
			x.onPeerPanic(e.From, m)
		}
	case *rejoined:
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.number, Note: protocols.NoteRecovered})
	case *probe.Probe:
		if e.From.IsClient() {
			x.onProbe(e.From, m)
		}
	case *Here:
		x.onHere(e.From, m)
	case *protocols.Checked:
		x.onChecked(m)
	case *protocols.Notice:
		if x.inner >= 0 {
			x.slots[x.inner].Inner(e, m, v)
		}
	default:
		if e.From.IsReplica() && int(e.From) < x.cfg.N {
			x.onPeer(e, m, v)
		}
	}
}

// onPeer handles what only replicas send.
func (x *Replica) onPeer(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *Abort:
		if !v.OK(0) {
			return
		}
		if x.adaptive() {
			x.onPeerAbort(e.From, m)
		} else {
			x.onAbort(e.From, m)
		}
		x.collectAbort(e.From, m)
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
		if x.present(e, m, v, instance, init) && !x.over(2) {
			x.slot().Receive(e, m, v)
		}
	}
}

// Timeout implements protocols.Node.
func (x *Replica) Timeout(t protocols.Timer) {
	defer x.flushOrdered()
	defer x.watchSync()
	defer x.tryRejoin()
	defer x.advance()
	switch {
	case t.Path != x.env.Path():
		if x.inner >= 0 {
			x.slots[x.inner].InnerTimeout(t)
		}
	case x.notary.Timeout(t):
	case x.transfer.IsTimer(t):
		x.transfer.OnTimeout()
	case t.Kind == timerAdoption:
		x.onAdoptionTime(t.Arg)
	case t.Kind == timerCrowd:
		x.tellMore(t.Arg)
	case t.Kind == timerLobby:
		x.onLobbyTime()
	case t.Kind == timerHandover:
		x.handOver()
	case t.Kind == timerDetector:
		x.onDetectorTime(t.Arg)
	case t.Kind == timerSync:
		x.onSyncTime()
	case t.Kind == timerRejoin:
		x.onRejoinTime()
	case t.Kind == timerBarrier:
		x.askAround()
	case t.Kind == timerFlush && t.Arg == x.number && !x.stopped:
		if x.pipeline.flushDue = x.pipeline.requests > 0; !x.pipeline.flushDue {
			x.slot().Flush()
		}
	}
}

// onReq handles REQ.
func (x *Replica) onReq(e *protocols.Envelope, m *Req) {
	switch {
	case x.gone:
		x.late(e.From)
	case x.changesMembers(&m.Request):
	case x.present(e, m, protocols.Verdicts{}, m.Instance, m.Init):
		if x.busy() {
			x.hold(e, m, protocols.Verdicts{})
			return
		}
		x.slot().Request(e, m)
	case m.Instance <= x.number:
		x.noteWasted(&m.Request)
		if !x.recall(m.Request.Key()) {
			x.sendAbort(e.From, m.Instance, false)
		}
	}
}

// present reports whether a message for an instance can be handled now: the instance is the
// present one and not stopped. A proof that comes with it begins a later instance; until
// that has begun the message waits.
func (x *Replica) present(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts, instance uint64, init []Abort) bool {
	if instance > x.number {
		switch {
		case len(init) > 0 && init[0].Next == instance:
			x.begin(init)
		case x.adoption == nil || x.adoption.instance < instance:
			x.ask(e.From)
		}
		if x.adoption != nil && x.adoption.instance == instance {
			x.hold(e, m, v)
			return false
		}
	}
	return instance == x.number && !x.stopped && x.number > 0
}

// hold keeps a message until something has changed, if there is room.
func (x *Replica) hold(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*Req); ok {
		x.waiting.add(arrival{*e, m, v})
	} else if len(x.held) < maxHeld {
		x.held = append(x.held, arrival{*e, m, v})
	}
}

// release handles again what waits.
func (x *Replica) release() {
	if x.inner >= 0 {
		x.slots[x.inner].Resume()
	}
	held := x.held
	x.held = nil
	for i := range held {
		x.receive(&held[i].envelope, held[i].message, held[i].verdicts)
	}
	for n := x.waiting.len(); n > 0 && x.waiting.len() > 0 && (x.stopped || !x.busy()); n-- { // some may have to wait again
		a := x.waiting.take()
		x.onReq(&a.envelope, a.message.(*Req))
		x.advance()
	}
}

// busy reports whether the requests of clients have to wait.
func (x *Replica) busy() bool { return x.Full() || x.pipeline.requests >= maxPending }

// Full reports whether the history is too long to accept another client request. It counts requests that are not yet
// stable, and those retained for replicas that have not seen them become stable.
func (x *Replica) Full() bool { return x.over(1) }

// over reports whether the local history is longer than times its bound. A replica that gets
// its requests in an order given by another one accepts twice the bound, for what is on its way;
// beyond that it stalls, and a client ends the instance.
func (x *Replica) over(times uint64) bool {
	most := times * x.opt.historyMax
	return !x.kindOf(x.number).Final && (x.Length()-x.lh.last().Position >= most || x.Length()-x.lh.start() >= 4*most)
}

// Repeated reports whether a request is in the local history, or never will be because its client is past it. again
// indicates that the reply can be repeated, with d.
func (x *Replica) Repeated(r *protocols.Request) (d Done, again, done bool) {
	k := r.Key()
	reply, cached, done := x.exec.Lookup(k)
	if done && cached {
		a, ok := x.answerTo(k)
		return Done{Request: r, Position: a.position, History: a.history, Reply: reply}, ok, true
	}
	latest, pending := x.pipeline.latest[r.Client]
	return Done{}, false, done || pending && r.Timestamp <= latest
}

// answerTo returns what to answer a repeated request with: where it stands in this
// instance, or the whole init history if it is in that.
func (x *Replica) answerTo(k protocols.RequestKey) (answer, bool) {
	if a, ok := x.answers[k.Client]; ok && a.timestamp == k.Timestamp {
		return a, true
	}
	if at := x.exec.ExecutedAt(k); at != 0 && at <= x.initIndex {
		return answer{k.Timestamp, x.begun, x.initDigest}, true
	}
	return answer{}, false
}

// Execute appends fresh requests to the local history and executes them at once, verifying their signatures on this
// lane; Append uses the other cores. Pass all requests of one message together; they are logged as one record.
func (x *Replica) Execute(requests ...*protocols.Request) []Done {
	x.drain()
	x.logExecuted(requests)
	return x.execute(requests, nil)
}

// logExecuted logs requests as the next ones of the local history, and returns the record's copies.
func (x *Replica) logExecuted(requests []*protocols.Request) []protocols.Request {
	rec := &ExecutedRecord{Instance: x.number, Requests: make([]protocols.Request, len(requests)), Ordered: x.place.ordered}
	for i, r := range requests {
		rec.Requests[i] = *r
	}
	x.log(rec)
	x.placeLogged = rec.Ordered
	return rec.Requests
}

// Done is an executed request.
type Done struct {
	Request  *protocols.Request
	Position uint64
	History  protocols.Digest // D(LH) up to the request
	Reply    []byte
}

// execute executes logged requests. The pipeline is empty.
func (x *Replica) execute(requests []*protocols.Request, verdicts *smr.Prechecked) []Done {
	done, marked := x.executeItems(x.itemsOf(requests), verdicts)
	if marked { // not before all are executed: the log may be replaced by what is there then
		x.agreed()
	}
	return done
}

// itemsOf returns the items with which requests extend the local history.
func (x *Replica) itemsOf(requests []*protocols.Request) []item {
	items, history := make([]item, len(requests)), x.History()
	for i, r := range requests {
		items[i] = x.itemAfter(history, r)
		history = items[i].history
	}
	return items
}

func (x *Replica) itemAfter(history protocols.Digest, r *protocols.Request) item {
	auth := x.env.Auth()
	e := entryOf(r, auth)
	return item{Entry: e, request: r, history: extend(auth, history, &e)}
}

// executeItems executes requests of the present instance, and reports whether the history passed a checkpoint.
func (x *Replica) executeItems(items []item, verdicts *smr.Prechecked) (done []Done, marked bool) {
	done = make([]Done, len(items))
	final := x.kindOf(x.number).Final
	for i, it := range items {
		r := it.request
		reply := x.apply(it, final, verdicts)
		done[i] = Done{Request: r, Position: x.lh.len(), History: it.history, Reply: reply}
		x.progress.Served(x.env.Now(), r.Client, len(r.Op))
		x.work++
		_, before := x.answers[r.Client]
		x.wentOn = x.wentOn || before
		x.answers[r.Client] = answer{r.Timestamp, done[i].Position, done[i].History}
		if final {
			x.finalize()
		}
		if m := x.markHere(); m != nil {
			x.checkpoint(m)
			marked = true
		}
	}
	return done, marked
}

// append executes the next request of an init history or of a summary.
func (x *Replica) append(r *protocols.Request, final bool) {
	x.apply(x.itemAfter(x.History(), r), final, nil)
}

// apply executes the next request of the local history. One that is not executed because
// its client was past it, which an init history may contain, still has its place there. final says that it may end the epoch.
func (x *Replica) apply(it item, final bool, verdicts *smr.Prechecked) []byte {
	x.exec.Heed(final)
	x.budget.Ordered(*it.request)
	result := x.notary.Apply(it.request, verdicts)
	x.notary.EndBatch() // replicas agree on the history, not on batches
	it.index = x.exec.Executed()
	x.lh.items = append(x.lh.items, it)
	x.executed++
	return result.Reply
}

// Respond sends RESP to the client of an executed request. If all replicas must reply, one sends a long result in full
// and the others send its digest. If some may be silent, or if the client retransmits, all send the full result.
func (x *Replica) Respond(d *Done, again bool) {
	if again && !x.kindOf(x.number).Final && x.recall(d.Request.Key()) {
		return
	}
	if again && !x.budget.AllowReply(d.Request.Key(), d.Reply) {
		return
	}
	m := &Resp{Instance: x.number, Timestamp: d.Request.Timestamp, Position: d.Position, History: d.History, Result: d.Reply}
	if x.adaptive() && x.kindOf(x.number).Final {
		m.History = protocols.Digest{} // one of f+1 matching replies is correct, and its history is final
		x.commander.Reply(d.Request.Client, m)
		return
	}
	full := again || x.kindOf(x.number).Final || m.Timestamp%uint64(x.cfg.N) == uint64(x.env.Self())
	if len(d.Reply) > protocols.DigestSize && !full {
		digest := x.env.Auth().Digest(d.Reply)
		m.Short, m.Result = true, digest[:]
	}
	x.env.Send(d.Request.Client, m)
}

const timerFlush uint32 = 0x4103

// Later schedules a call of Instance.Flush for when this replica has handled and executed everything received so far.
func (x *Replica) Later() { x.env.SetTimer(1, timerFlush, x.number) }
