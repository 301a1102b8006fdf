// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// catchUpState tracks the proof, state and request bodies that a replica fetches in order to enter an instance.
//
// Invariant: at most one adoption is in progress, and its history comes from a verified proof or from f+1 matching
// SYNC-POINTs. Fetched data is accepted only if it matches a digest in that history.
type catchUpState struct {
	adoption      *adoption      // nil unless an init history is being adopted
	bodies        bodyCache      // fetched and rolled-back requests
	whereThrottle resendThrottle // limits how often WHERE is sent
}

// adoption is an init history that the replica cannot install yet. The replica is fetching request bodies, or the state
// at the history's last stable checkpoint.
type adoption struct {
	// instance is normally the instance that the proof starts. A replica that recovers from a disk loss may adopt the
	// init history of a Backup without starting that Backup (see awaitsBackupStart). The field then names the instance
	// before the Backup.
	instance      uint64
	proof         []Abort
	history       History
	retryInterval time.Duration
	syncPoint     *syncPoint // set if the replica is joining a running Backup
	stateHolders  []int      // replicas from which to fetch the state
}

// bodyCache is a FIFO cache of requests, keyed by digest.
type bodyCache struct {
	byDigest      map[protocols.Digest]*protocols.Request
	evictionOrder []protocols.Digest
	bundleBytes   int64
}

// put adds a request, evicting the oldest one if the cache already holds limit requests.
func (b *bodyCache) put(d protocols.Digest, r *protocols.Request, limit int) {
	if b.byDigest == nil {
		b.byDigest = make(map[protocols.Digest]*protocols.Request)
	}
	if r == nil || b.byDigest[d] != nil {
		return
	}
	if len(b.evictionOrder) >= limit {
		b.evictOldest()
	}
	b.byDigest[d], b.evictionOrder = r, append(b.evictionOrder, d)
	b.bundleBytes += int64(wrapper.BundleSize(r.Op))
}

func (b *bodyCache) evictOldest() {
	b.bundleBytes -= int64(wrapper.BundleSize(b.byDigest[b.evictionOrder[0]].Op))
	delete(b.byDigest, b.evictionOrder[0])
	b.evictionOrder = b.evictionOrder[1:]
}

const (
	timerAdoption          uint32 = 0x4101
	timerPollPeerInstances uint32 = 0x4102
	maxFetchRequests              = 1024 // maximum number of requests in one FETCH or FETCHED
	maxFetchBytes                 = 4 << 20
)

// adoptInitHistory starts the adoption of an init history.
func (x *Replica) adoptInitHistory(proof []Abort, ih History) {
	x.startAdoption(&adoption{instance: proof[0].Next, proof: proof, history: ih})
}

func (x *Replica) startAdoption(a *adoption) {
	x.cancelAdoption()
	if x.epoch.awaitsInitialState() { // the adopted state makes the transfer of the initial state unnecessary
		x.transfer.Done()
	}
	if a.stateHolders == nil {
		a.stateHolders = x.otherReplicas()
	}
	x.catchUp.adoption, a.retryInterval = a, x.opt.resendInterval
	if !x.tryAdopt() {
		x.env.SetTimer(x.catchUp.adoption.retryInterval, timerAdoption, x.catchUp.adoption.instance)
		x.scheduleHandover(0)
	}
}

// cancelAdoption cancels the adoption in progress, if any, and its state transfer.
func (x *Replica) cancelAdoption() {
	if x.catchUp.adoption != nil {
		x.catchUp.adoption = nil
		x.transfer.Done()
	}
}

// otherReplicas returns all replicas except this one. Fetches are not limited to a proof's signers: any replica may
// have the data, and a signer may have only its digests.
func (x *Replica) otherReplicas() []int {
	var ids []int
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() {
			ids = append(ids, int(r))
		}
	}
	return ids
}

// tryAdopt installs the init history if all its data is available, and otherwise fetches the missing data. It reports
// whether the adoption is complete.
func (x *Replica) tryAdopt() bool {
	a := x.catchUp.adoption
	auth := x.env.Auth()
	shared, ok := x.history.commonPrefix(auth, &a.history)
	base := a.history.Last()
	if !ok || shared < x.Stable() || x.epoch.awaitsInitialState() || x.history.conflictWith(base) != nil {
		x.transfer.Fetch(base.Position, base.State, a.stateHolders)
		return false
	}
	missing := &Fetch{}
	for p := shared + 1; p <= a.history.Len(); p++ {
		if e := a.history.At(p); x.findBody(e) == nil {
			missing.Entries = append(missing.Entries, *e)
		}
	}
	if len(missing.Entries) > 0 {
		missing.Entries = missing.Entries[:min(len(missing.Entries), maxFetchRequests)]
		x.env.Multicast(x.cfg.Replicas, missing)
		return false
	}
	x.catchUp.adoption = nil
	rec := &InitRecord{Instance: a.instance, Init: a.proof, Ordered: x.backup.cursor.position}
	if rec.Instance == 1 {
		rec.Instance = 0 // instance 1 is logged as 0; see InitRecord
	}
	for p := shared + 1; p <= a.history.Len(); p++ {
		rec.Bodies = append(rec.Bodies, *x.findBody(a.history.At(p)))
	}
	if a.syncPoint != nil {
		x.joinBackup(a.syncPoint, rec.Bodies)
		x.retryDeferred()
		return true
	}
	x.log(rec)
	x.installHistory(&a.history, rec.Bodies, a.history.Len())
	if a.instance < a.proof[0].Next {
		x.current.number, x.current.proof = a.instance, a.proof
		x.recordStop(&StoppedRecord{StoppedInstance: x.abortContents(History{}, Overtaken)})
	} else {
		x.startInstance(a.proof)
	}
	x.retryDeferred()
	return true
}

// findBody returns the request for an entry from the body cache or the local history, or nil.
func (x *Replica) findBody(e *Entry) *protocols.Request {
	if r := x.catchUp.bodies.byDigest[e.Digest]; r != nil {
		return r
	}
	return findBodyIn(x.history.items, e)
}

func findBodyIn(items []historyItem, e *Entry) *protocols.Request {
	// Search backwards, because only requests above the last stable checkpoint are fetched.
	for i := len(items) - 1; i >= 0; i-- {
		if items[i].Digest == e.Digest {
			return items[i].request
		}
	}
	return nil
}

// installHistory makes ih the local history. It rolls back to the common prefix and executes bodies, the requests of ih
// after that prefix. Requests beyond initLength belong to a running Backup and are final.
func (x *Replica) installHistory(ih *History, bodies []protocols.Request, initLength uint64) {
	shared := ih.Len() - uint64(len(bodies))
	_, index := x.history.digestAndCountAt(shared)
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.current.number, Index: shared, Note: NoteReturns})
	resizesBatch := x.history.splitsBatch(shared) || ih.At(shared+1).continuesBatch()
	x.catchUp.bodies.limitBundles(2 * int(x.opt.checkpointInterval))
	dropped := x.history.truncate(shared)
	x.wal.countBundles(dropped)
	for _, i := range dropped {
		x.catchUp.bodies.put(i.Digest, i.request, int(x.opt.historyMax))
	}
	if index < x.exec.Executed() {
		if err := x.notary.Rollback(index); err != nil {
			panic("abstract: " + err.Error()) // a rollback above the last stable checkpoint cannot fail
		}
	}
	if resizesBatch {
		x.reopenLastBatch()
	}
	for i := range bodies {
		final := x.history.len() >= initLength
		x.executeRecorded(ih, &bodies[i], final)
		// The replicas that reached this checkpoint before the abort may be too few to detect a divergence themselves.
		if m := x.takeCheckpointIfDue(); m != nil && !final && !x.inBackup() {
			x.compareStates(x.env.Self(), announcement{m.Mark, x.current.number, m.executedCount})
		}
	}
	x.markStable(ih.Last().Position, false)
	x.history.prune(ih.Start())
}

// restoreSnapshot replaces the service state and the local history with the state at the last stable checkpoint of ih.
// It caches the replaced requests, because peers may fetch them.
func (x *Replica) restoreSnapshot(ih *History, snapshot *smr.State) error {
	base := ih.Last()
	if err := x.notary.Restore(snapshot, base.State); err != nil {
		return err
	}
	if x.epoch.awaitsInitialState() {
		x.epoch.hooks.Missing = nil
	}
	auth := x.env.Auth()
	for i := range x.history.items {
		x.catchUp.bodies.put(x.history.items[i].Digest, x.history.items[i].request, int(x.opt.historyMax))
	}
	x.history = localHistory{}
	for _, m := range ih.Stable {
		x.history.checkpoints = append(x.history.checkpoints, localCheckpoint{Mark: m})
	}
	x.history.stableIndex = len(x.history.checkpoints) - 1
	last := x.history.lastStable()
	last.executedCount, last.hasState, last.stateRoot = x.exec.Executed(), true, x.exec.Application().Root()
	d := ih.Stable[0].History
	for p := ih.Start() + 1; p <= base.Position; p++ {
		e := ih.At(p)
		d = extendDigest(auth, d, e)
		x.history.items = append(x.history.items,
			historyItem{Entry: *e, historyDigest: d, executedCount: last.executedCount})
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Seq: base.Position, Index: x.exec.Executed()})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventFinal, Index: last.executedCount, Root: true, Digest: last.stateRoot,
	})
	return nil
}

// onAdoptionTimer retries the fetches of an adoption, with exponential backoff.
func (x *Replica) onAdoptionTimer(instance uint64) {
	a := x.catchUp.adoption
	if a == nil || a.instance != instance || x.tryAdopt() {
		return
	}
	x.requestLaterProof(protocols.FirstClient) // there may be a later instance by now
	a.retryInterval = min(2*a.retryInterval, 64*x.opt.resendInterval)
	x.env.SetTimer(a.retryInterval, timerAdoption, instance)
}

// onFetch handles FETCH.
func (x *Replica) onFetch(from protocols.NodeID, m *Fetch) {
	out, size := &Fetched{}, 0
	for i := range m.Entries {
		r := x.findBody(&m.Entries[i])
		if p := x.pinnedStates[from]; r == nil && p != nil {
			r = findBodyIn(p.items, &m.Entries[i])
		}
		if r != nil && size < maxFetchBytes &&
			x.budget.Allow(from, budget.Of(TagFetched, m.Entries[i].Digest), r.Msgsize()) {
			out.Requests = append(out.Requests, *r)
			size += len(r.Op)
		}
	}
	if len(out.Requests) > 0 {
		x.env.Send(from, out)
	}
}

// onFetched handles FETCHED. It accepts the bodies whose digests are in the history being adopted.
func (x *Replica) onFetched(m *Fetched) {
	a := x.catchUp.adoption
	if a == nil {
		return
	}
	wanted := make(map[protocols.Digest]bool, len(a.history.Entries))
	for i := range a.history.Entries {
		wanted[a.history.Entries[i].Digest] = true
	}
	progressed := false
	for i := range m.Requests {
		r := &m.Requests[i]
		if len(r.Ident) != 0 {
			// The request carries only a claimed digest instead of its operation, so it cannot be verified.
			continue
		}
		if d := r.Digest(x.env.Auth()); wanted[d] && x.catchUp.bodies.byDigest[d] == nil {
			x.catchUp.bodies.put(d, r, int(x.opt.historyMax)+len(a.history.Entries))
			progressed = true
		}
	}
	if progressed {
		x.backupSync.progressed = true
		x.tryAdopt()
	}
}

// onState handles STATE.
func (x *Replica) onState(from protocols.NodeID, m *smr.StateChunk) {
	if a := x.catchUp.adoption; a != nil && m.Digest == a.history.Last().State {
		x.backupSync.progressed = true
	}
	position, _, snapshot := x.transfer.OnState(from, m)
	if snapshot == nil {
		return
	}
	defer func() { snapshot.Release() }()
	a := x.catchUp.adoption
	if a == nil && x.epoch.awaitsInitialState() {
		x.onInitialState(from, snapshot)
		return
	}
	if a == nil || position != a.history.Last().Position {
		x.transfer.Done()
		return
	}
	if err := x.restoreSnapshot(&a.history, snapshot); err != nil {
		x.reportSuspect(from, err)
		x.transfer.Next()
		return
	}
	x.transfer.Done()
	rec := &RestoredRecord{History: a.history}
	rec.Snapshot, rec.Attachment = snapshot.Attach()
	// Log the state now. Later records depend on it, whichever instance starts next.
	x.log(rec)
	if a.syncPoint != nil && rec.Held() != nil && x.opt.logEnabled {
		x.wal.keepFetchedState(snapshot, a.history.Last().State)
		snapshot = nil
	}
	x.tryAdopt()
}
