// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// instance is this node's replica of one of the f+1 PBFT instances. It runs an orderer of request identifiers and
// implements that orderer's callbacks (smr.Shell). Instance 0 is the master, whose order is executed. A backup instance
// has no application state, so its checkpoints are digests of its order.
type instance struct {
	cfg         *protocols.Config
	number      int
	orderer     *pbft.Orderer
	env         protocols.Env
	ordererPath string
	// durable is set if the option "log" enables the write-ahead log.
	durable   bool
	boot      protocols.Boot // the argument of Start, saved for startOrderer
	started   bool
	isLearner bool // the orderer started as a learner, which may not vote yet
	// earlyPosts holds the messages that other lanes sent before the orderer started.
	earlyPosts         []protocols.Message
	checkpointInterval uint64 // slots between two checkpoints
	resendInterval     time.Duration

	// readyRequests holds the requests that f+1 nodes have propagated and that this instance has yet to order.
	readyRequests map[protocols.RequestKey][]Ident
	doneRequests  requestSet
	recentOrder   recentOrder

	// checkpoint is the last stable checkpoint. In the master, it also holds the batches ordered since the last
	// snapshot.
	checkpoint        PlaceRecord
	orderDigest       protocols.Digest
	lastDeliveredSlot uint64 // last slot delivered
	// missingRequests lists proposed requests for which this node still awaits PROPAGATE from f+1 nodes.
	missingRequests []Ident
	fetchTimer      protocols.TimerID
}

const timerFetchMissing uint32 = 0x0520

// maxMissingRequests bounds the number of missing requests that an instance fetches at a time.
const maxMissingRequests = 4096

func newInstance(c *protocols.Config, number int) *instance {
	oc := ordererConfig(c, number)
	return &instance{
		cfg: c, number: number, orderer: pbft.NewOrderer(oc), durable: oc.Log, checkpointInterval: uint64(oc.Interval),
		resendInterval: oc.Resend,
		readyRequests:  make(map[protocols.RequestKey][]Ident), doneRequests: make(requestSet),
		recentOrder: recentOrder{lastView: make(map[Ident]uint64)},
	}
}

// Backlog implements protocols.Queued. Only the master reports its pending requests, since the backups order the same
// ones.
func (x *instance) Backlog() int {
	if x.number > 0 {
		return 0
	}
	return len(x.readyRequests)
}

// primary returns the node that leads an instance in a view. No node leads two instances in the same view.
func primary(c *protocols.Config, instance int, view uint64) protocols.NodeID {
	return protocols.NodeID((view%uint64(c.N) + uint64(instance)) % uint64(c.N))
}

// Start implements protocols.Node. After a restart the instance waits for resumePost, because the execution lane
// determines for all instances whether the disk was lost.
func (x *instance) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.boot = env, boot
	if boot.Kind == protocols.Fresh {
		x.startOrderer(false)
	}
}

// startOrderer replays the log and starts the orderer. The master posts its logged batches to the execution lane, which
// skips those that it has already executed.
func (x *instance) startOrderer(lost bool) {
	env, boot := x.env, x.boot
	x.boot = protocols.Boot{}
	if lost {
		boot.Kind, boot.Records = protocols.Wiped, nil
	}
	for _, r := range boot.For(env.Path()).Records {
		switch m := r.Message.(type) {
		case *PlaceRecord:
			x.checkpoint.Slot, x.checkpoint.Digest = m.Slot, m.Digest
			if len(m.Ordered) > 0 {
				x.checkpoint.Ordered = m.Ordered
			}
		case *OrderedRecord:
			x.checkpoint.Ordered = append(x.checkpoint.Ordered, *m)
		}
	}
	x.orderDigest, x.lastDeliveredSlot = x.checkpoint.Digest, x.checkpoint.Slot
	x.checkpoint.Ordered = x.recordsUpTo(x.checkpoint.Slot)
	for _, m := range x.checkpoint.Ordered {
		x.env.Post(laneExecution, &deliverPost{&m})
	}
	if x.checkpoint.Slot > 0 && x.number == 0 {
		x.env.Post(laneExecution, &stableCheckpointPost{x.checkpoint.Slot, x.checkpoint.Digest})
	}
	x.orderer.Begin(x, x.checkpoint.Slot, x.checkpoint.Digest)
	sub := env.Sub(instancePath(x.number))
	x.ordererPath = sub.Path()
	x.orderer.Start(ordererEnv{sub, x}, boot.For(x.ordererPath))
	x.started = true
	if lost {
		x.env.Post(laneExecution, &lossLoggedPost{x.number})
	}
	if boot.Kind != protocols.Fresh && !x.isLearner {
		x.env.Post(laneExecution, &canVotePost{})
	}
	x.reportView(x.orderer.View(), true)
	for _, m := range x.earlyPosts {
		x.onPost(m)
	}
	x.earlyPosts = nil
}

// recordsUpTo returns the logged batches up to the given slot, in slot order. It removes duplicates, which arise when a
// slot is logged again after a restart. Batches after the given slot are dropped, because the orderer delivers them
// again.
func (x *instance) recordsUpTo(slot uint64) []OrderedRecord {
	list := slices.DeleteFunc(x.checkpoint.Ordered, func(m OrderedRecord) bool { return m.Slot > slot })
	slices.SortStableFunc(list, func(a, b OrderedRecord) int { return cmp.Compare(a.Slot, b.Slot) })
	return slices.CompactFunc(list, func(a, b OrderedRecord) bool { return a.Slot == b.Slot })
}

// Receive implements protocols.Node.
func (x *instance) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch b, ok := m.(*resumePost); {
	case ok && e.Local:
		x.startOrderer(b.diskLost)
	case !x.started: // drop network messages, as if the node were still down
		if e.Local {
			x.earlyPosts = append(x.earlyPosts, m)
		}
	case e.Path == x.ordererPath:
		if hasOnlyIdentifiers(m) {
			x.orderer.Receive(e, m, v)
		}
	case e.Path == x.env.Path() && e.Local:
		x.onPost(m)
	case e.Path == x.env.Path():
		if c, ok := m.(*vouch.Challenge); ok && x.cfg.Readers.Index(e.From) >= 0 {
			x.orderer.Receive(&protocols.Envelope{Local: true}, &vouch.Waiting{}, protocols.Verdicts{})
			x.env.Post(laneExecution, &vouch.Forwarded{Reader: e.From, Nonce: c.Nonce, Slot: x.orderer.LastPrepared()})
		}
	}
}

// hasOnlyIdentifiers reports whether all requests in a message are identifiers. If bodies were accepted, a faulty
// primary could fill the memory of all nodes.
func hasOnlyIdentifiers(m protocols.Message) bool {
	var list []protocols.Request
	switch m := m.(type) {
	case *pbft.PrePrepare:
		list = m.Requests
	case *pbft.Batch:
		list = m.Requests
	}
	return !slices.ContainsFunc(list, func(r protocols.Request) bool {
		return len(r.Op)+len(r.Auth) > 0 || len(r.Ident) != protocols.DigestSize
	})
}

// onPost handles a message from another lane.
func (x *instance) onPost(m protocols.Message) {
	switch m := m.(type) {
	case *dispatchPost:
		x.onDispatched(m)
	case *prunePost:
		for _, id := range m.idents {
			x.doneRequests.add(id.key())
			delete(x.readyRequests, id.key())
		}
	case *restoredPost:
		x.doneRequests.merge(m.executedRequests)
	case *changeViewPost:
		x.orderer.Leave(m.view)
	case *checkpointPost:
		x.onCheckpointDigest(m)
	case *fetchFailedPost:
		if c, holders := x.orderer.Proven(m.slot); c.Seq > 0 {
			x.env.Post(laneExecution, &stateTransferPost{slot: c.Seq, digest: c.Digest, holders: holders})
		}
	case *snapshotSavedPost:
		x.onSnapshotSaved(m.slot)
	case *skipToCheckpointPost:
		x.skipTo(m.slot, m.digest)
	case *protocols.Notice:
		x.orderer.Receive(&protocols.Envelope{Local: true}, m, protocols.Verdicts{})
	}
}

// Timeout implements protocols.Node.
func (x *instance) Timeout(t protocols.Timer) {
	if t.Path == x.ordererPath {
		x.orderer.Timeout(t)
		return
	}
	x.fetchTimer = 0
	missing := x.missingRequests[:0]
	for _, id := range x.missingRequests {
		if !x.isReady(id) && !x.doneRequests.has(id.key()) {
			missing = append(missing, id)
		}
	}
	x.missingRequests = nil
	if len(missing) > 0 {
		x.env.Post(lanePropagation, &missingRequestsPost{idents: missing})
		// Recheck calls Ready, which adds the requests that are still missing to x.missingRequests again.
		x.orderer.Recheck()
	}
}

func (x *instance) onDispatched(m *dispatchPost) {
	for i := range m.idents {
		k := m.idents[i].key()
		held := x.readyRequests[k]
		if x.doneRequests.has(k) || slices.Contains(held, m.idents[i]) {
			continue
		}
		// This append allocates only if the client has signed several bodies for one timestamp.
		x.readyRequests[k] = append(m.idents[i:i+1:i+1], held...)
		x.orderer.Submit(&m.requests[i])
	}
	x.orderer.Recheck()
}

func (x *instance) isReady(id Ident) bool { return slices.Contains(x.readyRequests[id.key()], id) }

// Ready implements smr.Shell. It allows PREPARE for a request once f+1 nodes have propagated the request (step 4).
//
// A request that was ordered in an earlier view is allowed at once: a lagging new primary may propose it again, and it
// needs no body because it is not executed twice. A request that was already ordered in the current view is rejected.
func (x *instance) Ready(r *protocols.Request, _ bool) bool {
	if len(r.Ident) != protocols.DigestSize || len(r.Op) != 0 || !r.Client.IsClient() {
		return false
	}
	id := Ident{r.Client, r.Timestamp, protocols.Digest(r.Ident)}
	if x.doneRequests.has(id.key()) {
		return !x.recentOrder.wasOrderedInView(x.orderer.View(), id)
	}
	if x.isReady(id) {
		return true
	}
	if len(x.missingRequests) < maxMissingRequests && !slices.Contains(x.missingRequests, id) {
		x.missingRequests = append(x.missingRequests, id)
	}
	if x.fetchTimer == 0 {
		x.fetchTimer = x.env.SetTimer(x.resendInterval, timerFetchMissing, 0)
	}
	return false
}

// Accepted implements smr.Shell.
func (x *instance) Accepted(uint64, protocols.Digest, []protocols.Request) {}

// Deliver implements smr.Shell. It posts the batch to the monitor, and the master also posts it to the execution lane.
func (x *instance) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	x.lastDeliveredSlot = slot
	m := &OrderedRecord{Slot: slot, View: view, Digest: digest, Idents: make([]Ident, 0, len(batch))}
	for i := range batch {
		r := &batch[i]
		id := Ident{r.Client, r.Timestamp, r.Known(x.env.Auth())}
		m.Idents = append(m.Idents, id)
		x.doneRequests.add(id.key())
		delete(x.readyRequests, id.key())
	}
	x.recentOrder.batches = append(x.recentOrder.batches, m)
	x.env.Post(laneMonitor, &orderedPost{x.number, slot, m.Idents})
	if x.number > 0 {
		x.orderDigest = x.env.Auth().Digest(append(append(make([]byte, 0, 2*len(digest)), x.orderDigest[:]...), digest[:]...))
		return
	}
	if x.durable {
		x.env.LogLazily(m)
	}
	x.checkpoint.Ordered = append(x.checkpoint.Ordered, *m)
	x.env.Post(laneExecution, &deliverPost{m})
}

// CheckpointDue implements smr.Shell. For the master, the execution lane supplies the digest in a checkpointPost.
func (x *instance) CheckpointDue(slot uint64) {
	if x.number > 0 {
		x.orderer.Checkpoint(slot, x.orderDigest)
	}
}

// onCheckpointDigest passes a state digest from the execution lane to the orderer. After a state transfer it skips to
// that slot.
func (x *instance) onCheckpointDigest(m *checkpointPost) {
	if m.transferred && m.slot >= x.orderer.Least() {
		x.skipTo(m.slot, m.digest)
		return
	}
	x.orderer.Checkpoint(m.slot, m.digest)
}

// Stable implements smr.Shell. It always returns true: an instance's only state is its order, which is already logged.
func (x *instance) Stable(slot uint64, digest protocols.Digest) bool {
	x.recordStable(slot, digest)
	if x.number == 0 {
		x.env.Post(laneExecution, &stableCheckpointPost{slot, digest})
	}
	return true
}

func (x *instance) recordStable(slot uint64, digest protocols.Digest) {
	x.recentOrder.prune(slot)
	x.checkpoint.Slot, x.checkpoint.Digest = slot, digest
	if !x.durable {
		return
	}
	rec := &PlaceRecord{Slot: slot, Digest: digest}
	if x.number == 0 {
		x.env.LogLazily(rec)
	} else {
		x.env.Compact(rec)
	}
}

// onSnapshotSaved prunes the batches that a durable snapshot covers.
func (x *instance) onSnapshotSaved(slot uint64) {
	n := 0
	for n < len(x.checkpoint.Ordered) && x.checkpoint.Ordered[n].Slot <= slot {
		n++
	}
	x.checkpoint.Ordered = append(make([]OrderedRecord, 0, len(x.checkpoint.Ordered)-n), x.checkpoint.Ordered[n:]...)
	if x.durable {
		rec := x.checkpoint
		x.env.Compact(&rec)
	}
}

// Save implements smr.Shell.
func (x *instance) Save(slot uint64) bool { return slot <= x.checkpoint.Slot }

// Behind implements smr.Shell. The master needs a state transfer, whereas a backup simply skips to the checkpoint.
func (x *instance) Behind(slot uint64, digest protocols.Digest, holders []int) {
	if x.number == 0 {
		m := &stateTransferPost{slot: slot, digest: digest, holders: slices.Clone(holders)}
		if least := x.orderer.Least(); least <= x.lastDeliveredSlot {
			m.divergedAt = least
		}
		x.env.Post(laneExecution, m)
		return
	}
	x.env.Post(laneFirstInstance+x.number, &skipToCheckpointPost{slot, digest})
}

func (x *instance) skipTo(slot uint64, digest protocols.Digest) {
	if slot < x.orderer.Least() {
		return
	}
	x.orderDigest, x.lastDeliveredSlot = digest, slot
	if x.number == 0 {
		x.checkpoint.Ordered = slices.DeleteFunc(x.checkpoint.Ordered, func(m OrderedRecord) bool { return m.Slot <= slot })
	}
	x.recordStable(slot, digest)
	x.orderer.Jump(slot, digest)
}

// Done implements smr.Shell.
func (x *instance) Done(k protocols.RequestKey) bool { return x.doneRequests.has(k) }

// MayPropose implements smr.Shell. It always returns true, because the node has already verified the client's
// signature.
func (x *instance) MayPropose(*protocols.Request) bool { return true }

// Abandoned implements smr.Shell.
func (x *instance) Abandoned([]protocols.Request) {}

// reportView reports the orderer's view to the monitor.
func (x *instance) reportView(view uint64, active bool) {
	x.env.Post(laneMonitor, &viewStatusPost{x.number, view, active})
}

// ordererEnv wraps the orderer's environment to report its view changes to the monitor.
type ordererEnv struct {
	protocols.Env
	instance *instance
}

// Emit implements protocols.Env.
func (w ordererEnv) Emit(ev protocols.Event) {
	if ev.Note == protocols.NoteRecovered { // the execution lane emits one such event for the whole node
		w.instance.env.Post(laneExecution, &canVotePost{recovered: true})
		return
	}
	if ev.Note == vouch.NoteOverdue { // the monitor emits the event if it votes
		w.instance.env.Post(laneMonitor, &slotOverduePost{ev.View, ev.Seq})
		return
	}
	if ev.Kind == protocols.EventNewView || ev.Kind == protocols.EventViewChange {
		ev.Index = uint64(w.instance.number)
	}
	w.Env.Emit(ev)
	switch ev.Kind {
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			w.instance.isLearner = true
			// This instance only became a learner. The other instances need not follow, so no view change is reported.
			break
		}
		w.instance.reportView(ev.View, false)
	case protocols.EventNewView:
		w.instance.reportView(ev.View, true)
	case protocols.EventSuspect:
		if ev.Note == protocols.NoteLost {
			w.instance.env.Post(laneMonitor, &primaryDiskLostPost{w.instance.number, ev.View})
		}
	}
}

// Points implements protocols.PointEnv.
func (w ordererEnv) Points() *protocols.Points { return protocols.PointsOf(w.Env) }

// NewState implements protocols.StateEnv.
func (w ordererEnv) NewState() protocols.State { return protocols.NewState(w.Env) }

// QueueDelay implements protocols.QueueEnv.
func (w ordererEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(w.Env, to)
}

// recentOrder detects a request that is proposed twice in one view (see decision 4 in doc.go).
//
// Invariant: lastView indexes batches[:indexedBatchCount]. The index is built on demand, because repeated proposals are
// rare.
type recentOrder struct {
	batches           []*OrderedRecord // batches ordered after the last stable checkpoint
	lastView          map[Ident]uint64 // view in which each request was last ordered
	indexedBatchCount int
}

// prune drops the batches up to a stable checkpoint.
func (r *recentOrder) prune(slot uint64) {
	n := 0
	for n < len(r.batches) && r.batches[n].Slot <= slot {
		n++
	}
	clear(r.lastView)
	r.indexedBatchCount = 0
	r.batches = append(r.batches[:0], r.batches[n:]...)
}

// wasOrderedInView reports whether a request above the last stable checkpoint was last ordered in this view.
func (r *recentOrder) wasOrderedInView(view uint64, id Ident) bool {
	for _, m := range r.batches[r.indexedBatchCount:] {
		for _, id := range m.Idents {
			r.lastView[id] = m.View
		}
	}
	r.indexedBatchCount = len(r.batches)
	last, ordered := r.lastView[id]
	return ordered && last == view
}
