// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// These invariants are checked in every simulation of a composition. A commit history is the history with which a
// correct client's request committed.
const (
	// CommitOrder: of any two commit histories one is a prefix of the other, and no correct replica executes a
	// committed request at another position or rolls it back.
	CommitOrder = "commit order"
	// AbortOrder: every commit history is a prefix of each ABORT that a correct replica signs for that instance or a
	// later one, and of the abort history extracted from any 2f+1 ABORTs.
	AbortOrder = "abort order"
	// InitOrder: every commit history is a prefix of the init history of every later instance.
	InitOrder = "init order"
	// HistoryValidity: no request occurs twice in a history, every request attributed to a correct client was invoked
	// by that client, and a stopped instance executes nothing.
	HistoryValidity = "history validity"
	// StableState: correct replicas have the same state at a stable checkpoint.
	StableState = "stable state"
)

// These constants bound the memory of historyChecker.
const (
	minObservedCommits     = 1 << 15
	maxObservedUncommitted = 1 << 16 // uncommitted requests per replica
	maxObservedInstances   = maxStoppedInstances
	maxObservedAborts      = 4 // ABORTs per Byzantine replica and instance
	maxObservedInvocations = 4 // invocations kept per client
	maxObservedStates      = 1 << 8
)

// requestID identifies a request in a history. digest is truncated, and 0 if it is unknown.
type requestID struct {
	client            protocols.NodeID
	timestamp, digest uint64
}

func truncateDigest(d protocols.Digest) uint64 { return binary.BigEndian.Uint64(d[:]) | 1 }

func requestIDOf(e *Entry) requestID {
	return requestID{e.client(), e.Timestamp, truncateDigest(e.Digest)}
}

func (s requestID) matches(o requestID) bool {
	return s.client == o.client && s.timestamp == o.timestamp &&
		(s.digest == o.digest || s.digest == 0 || o.digest == 0)
}

func (s requestID) String() string { return fmt.Sprintf("%s/%d", s.client.Name(), s.timestamp) }

// committedEntry is a request in the longest commit history, with the lowest instance that committed it.
type committedEntry struct {
	requestID
	instance uint64
}

// observedReplica is the checker's copy of a correct replica's history. Its prefix of length matchedLength equals the
// commit history, and tail holds the remaining requests.
type observedReplica struct {
	lostDisk      bool   // the replica lost its disk and abstains from instances that it may have started
	instance      uint64 // the last instance started, or 0 if unknown
	stopped       bool
	matchedLength uint64
	tail          []requestID
	// appendedLength is the length of the history including logged but unexecuted requests. The replica executes those
	// before it leaves the instance, and they are checked then.
	appendedLength uint64
}

// hasPrefix reports whether the replica has the committed prefix of the given length, or may have it among the requests
// that it has not executed yet.
func (r *observedReplica) hasPrefix(length uint64) bool {
	return r.matchedLength >= length || len(r.tail) == 0 && r.appendedLength >= length
}

func (r *observedReplica) len() uint64 { return r.matchedLength + uint64(len(r.tail)) }

// instanceAborts holds the ABORTs of one instance, by replica. A Byzantine replica may have signed several.
type instanceAborts struct {
	instance uint64
	aborts   [][]*Abort
}

// historyChecker is the observer that checks the invariants of a composition. It reconstructs the correct replicas'
// histories from their events, and the committed prefix from the clients' events.
type historyChecker struct {
	n, f      int
	kinds     []Kind
	isCorrect func(protocols.NodeID) bool

	prunedLength          uint64 // number of committed positions that are pruned and assumed to match
	log                   []committedEntry
	replicas              []observedReplica
	abortsByInstance      []instanceAborts // sorted by instance
	invocations           map[protocols.NodeID][]requestID
	invokedInEarlierEpoch map[requestID]bool // invocations from an earlier epoch, which may have been executed there
	stateDigests          map[uint64]protocols.Digest
	statePositions        []uint64
	violations            []protocols.Violation
	// uncheckedCommits counts the commits whose history could not be reconstructed from any replica so far. Up to
	// maxPostponedCommits of them are in postponedCommits, and are checked when a later commit reveals their history.
	uncheckedCommits int
	postponedCommits []observedCommit
}

const maxPostponedCommits = 64

// observedCommit is a client's acceptance of a request in an instance, with a history of the given length.
type observedCommit struct {
	at               protocols.Time
	request          requestID
	instance, length uint64
}

var _ protocols.SendObserver = (*historyChecker)(nil)

func newHistoryChecker(c *protocols.Config, kinds []Kind, correct func(protocols.NodeID) bool) *historyChecker {
	return &historyChecker{
		n: c.N, f: c.F, kinds: kinds, isCorrect: correct, replicas: make([]observedReplica, c.N),
		invocations: make(map[protocols.NodeID][]requestID), invokedInEarlierEpoch: make(map[requestID]bool),
		stateDigests: make(map[uint64]protocols.Digest),
	}
}

func (o *historyChecker) reportViolation(invariant string, at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(o.violations) < 32 {
		o.violations = append(o.violations, protocols.Violation{
			Invariant: invariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...),
		})
	}
}

// len returns the length of the longest commit history.
func (o *historyChecker) len() uint64 { return o.prunedLength + uint64(len(o.log)) }

func (o *historyChecker) entryAt(position uint64) *committedEntry {
	if position <= o.prunedLength || position > o.len() {
		return nil
	}
	return &o.log[position-o.prunedLength-1]
}

// committedLengthThrough returns the number of requests committed up to and including an instance.
func (o *historyChecker) committedLengthThrough(instance uint64) uint64 {
	return o.prunedLength + uint64(sort.Search(len(o.log), func(i int) bool { return o.log[i].instance > instance }))
}

func (o *historyChecker) isFinal(instance uint64) bool {
	return o.kinds[(instance-1)%uint64(len(o.kinds))].Final
}

// Observe implements protocols.Observer.
func (o *historyChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || !o.isCorrect(node) {
		return
	}
	if node.IsClient() {
		switch ev.Kind {
		case protocols.EventInvoked:
			calls := o.invocations[node]
			if len(calls) == maxObservedInvocations {
				calls = slices.Delete(calls, 0, 1)
			}
			call := requestID{node, ev.Timestamp, truncateDigest(ev.Digest)}
			o.invocations[node] = append(calls, call)
			if ev.Note == protocols.NoteEarlier {
				o.invokedInEarlierEpoch[call] = true
			}
		case protocols.EventAccepted:
			o.onCommitted(at, node, ev)
		}
		return
	}
	if node < 0 || int(node) >= o.n {
		return
	}
	r := &o.replicas[node]
	switch ev.Kind {
	case protocols.EventExecuted:
		o.onExecuted(at, node, requestID{ev.Client, ev.Timestamp, truncateDigest(ev.Digest)})
	case protocols.EventDuplicate: // a duplicate still occupies a position in the history
		o.onExecuted(at, node, requestID{ev.Client, ev.Timestamp, 0})
	case protocols.EventTransfer:
		*r = observedReplica{instance: r.instance, matchedLength: ev.Seq, lostDisk: r.lostDisk}
	case protocols.EventCheckpoint:
		o.onStableCheckpoint(at, node, ev)
	case protocols.EventProtocol:
		switch {
		case ev.Note == appendedNote:
			r.appendedLength = ev.Index
		case ev.Note == NoteReturns:
			r.stopped = false
			if ev.Index < r.matchedLength {
				r.matchedLength, r.tail = ev.Index, r.tail[:0]
			} else {
				r.tail = r.tail[:min(ev.Index-r.matchedLength, uint64(len(r.tail)))]
			}
		case strings.HasPrefix(ev.Note, NoteBegins):
			o.onInstanceStarted(at, node, ev.View)
		case strings.HasPrefix(ev.Note, NoteStops):
			r.stopped, r.appendedLength = true, 0
		case ev.Note == NoteLost:
			r.lostDisk = true
		}
	}
}

// Restarted is called by the simulator. It resets the replica's history, which the replica then replays from its log.
func (o *historyChecker) Restarted(node protocols.NodeID) {
	if node >= 0 && int(node) < o.n {
		o.replicas[node] = observedReplica{}
	}
}

func (o *historyChecker) onExecuted(at protocols.Time, node protocols.NodeID, s requestID) {
	r := &o.replicas[node]
	if r.stopped {
		o.reportViolation(HistoryValidity, at, node, "executes request %v although it has stopped the instance", s)
	}
	o.checkInvoked(at, node, s)
	if len(r.tail) >= maxObservedUncommitted {
		r.instance = 0 // too many uncommitted requests: stop checking this replica
		return
	}
	r.tail = append(r.tail, s)
	o.matchTail(at, node)
}

// matchTail compares a replica's unmatched requests with the commit history.
func (o *historyChecker) matchTail(at protocols.Time, node protocols.NodeID) {
	r := &o.replicas[node]
	n := 0
	for ; n < len(r.tail) && r.matchedLength < o.len(); n++ {
		c := o.entryAt(r.matchedLength + 1)
		if c != nil && !c.matches(r.tail[n]) {
			if r.instance >= c.instance {
				o.reportViolation(CommitOrder, at, node,
					"has request %v at position %d in instance %d, where %v was committed in instance %d",
					r.tail[n], r.matchedLength+1, r.instance, c.requestID, c.instance)
			}
			break
		}
		r.matchedLength++
	}
	r.tail = slices.Delete(r.tail, 0, n)
}

// checkInvoked checks that a request attributed to a correct client was invoked by that client.
func (o *historyChecker) checkInvoked(at protocols.Time, node protocols.NodeID, s requestID) {
	if !o.isCorrect(s.client) {
		return
	}
	calls := o.invocations[s.client]
	if len(calls) == 0 || s.timestamp > calls[len(calls)-1].timestamp {
		o.reportViolation(HistoryValidity, at, node, "has request %v in its history, which was never invoked", s)
		return
	}
	for _, c := range calls {
		if c.timestamp == s.timestamp && !c.matches(s) {
			o.reportViolation(HistoryValidity, at, node,
				"has request %v in its history with a different operation than the client invoked", s)
		}
	}
}

// requiredPrefixLength returns how many committed requests a replica in the given instance must have. It must have the
// commits of all earlier instances. In a fast instance it must also have that instance's own commits. A Backup commits
// with only f+1 replies, so there the replica may lag.
func (o *historyChecker) requiredPrefixLength(instance uint64) uint64 {
	if o.isFinal(instance) {
		instance--
	}
	return o.committedLengthThrough(instance)
}

func (o *historyChecker) onInstanceStarted(at protocols.Time, node protocols.NodeID, instance uint64) {
	r := &o.replicas[node]
	r.instance, r.stopped, r.lostDisk = instance, false, r.lostDisk && o.isFinal(instance)
	o.matchTail(at, node)
	if need := o.requiredPrefixLength(instance); r.matchedLength < need {
		o.reportViolation(InitOrder, at, node,
			"begins instance %d with a history that has the first %d of %d committed requests",
			instance, r.matchedLength, need)
	}
}

// onCommitted handles a client's commit, which shows that the first ev.Index requests of the history are committed and
// include the client's request.
func (o *historyChecker) onCommitted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	instance, length := ev.View, ev.Index
	commit := observedCommit{at, requestID{node, ev.Timestamp, truncateDigest(ev.Digest)}, instance, length}
	if length > o.len() && !o.extendCommitted(instance, length) {
		// This happens if the replicas that have replied skipped part of the history by a state transfer.
		o.uncheckedCommits++
		if len(o.postponedCommits) < maxPostponedCommits {
			o.postponedCommits = append(o.postponedCommits, commit)
		}
		return
	}
	o.recordCommit(commit)
	earliestInstance := instance
	o.postponedCommits = slices.DeleteFunc(o.postponedCommits, func(c observedCommit) bool {
		if c.length > o.len() {
			return false
		}
		o.recordCommit(c)
		earliestInstance = min(earliestInstance, c.instance)
		o.uncheckedCommits--
		return true
	})
	for i := range o.replicas {
		r, id := &o.replicas[i], protocols.NodeID(i)
		// Skip a replica that lost its disk and has not caught up. It may have replied before the loss, and no longer
		// hold the committed history.
		if !o.isCorrect(id) || r.instance == 0 || r.lostDisk && r.instance < instance {
			continue
		}
		o.matchTail(at, id)
		if (r.instance > instance || !o.isFinal(instance)) && !r.hasPrefix(length) {
			o.reportViolation(CommitOrder, at, node,
				"accepts a result in instance %d with a history of %d requests, of which replica %d, in instance %d, "+
					"has the first %d",
				instance, length, i, r.instance, r.matchedLength)
		}
	}
	for i := range o.abortsByInstance {
		if e := &o.abortsByInstance[i]; e.instance >= earliestInstance {
			for j, list := range e.aborts {
				if id := protocols.NodeID(j); len(list) > 0 && o.isCorrect(id) {
					o.checkAbortHistory(at, id, e.instance, &list[0].History, "signed")
				}
			}
			o.checkExtractions(at, e, -1)
		}
	}
	if len(o.log) >= 2*minObservedCommits {
		n := len(o.log) - minObservedCommits
		o.prunedLength += uint64(n)
		o.log = append(o.log[:0], o.log[n:]...)
	}
}

// recordCommit marks the history of a commit as committed by its instance at the latest, and checks that the history
// contains the accepted request.
func (o *historyChecker) recordCommit(c observedCommit) {
	for p := c.length; p > o.prunedLength && o.entryAt(p).instance > c.instance; p-- {
		o.entryAt(p).instance = c.instance
	}
	in := o.prunedLength > 0 || o.invokedInEarlierEpoch[c.request]
	for p := c.length; p > o.prunedLength && !in; p-- {
		in = o.entryAt(p).matches(c.request)
	}
	if !in {
		o.reportViolation(CommitOrder, c.at, c.request.client,
			"accepts a result for request %v with a history of %d requests, which does not contain that request", c.request, c.length)
	}
}

// extendCommitted extends the commit history to the given length, copying from a correct replica that has reached the
// instance. It reports whether there is such a replica.
func (o *historyChecker) extendCommitted(instance, length uint64) bool {
	best := -1
	for i := range o.replicas {
		r := &o.replicas[i]
		if o.isCorrect(protocols.NodeID(i)) && r.instance >= instance && r.matchedLength == o.len() &&
			r.len() >= length &&
			(best < 0 || r.instance < o.replicas[best].instance) {
			best = i
		}
	}
	if best < 0 {
		return false
	}
	for _, s := range o.replicas[best].tail[:length-o.len()] {
		o.log = append(o.log, committedEntry{s, instance})
	}
	return true
}

// onStableCheckpoint checks that all correct replicas have the same state at a checkpoint.
func (o *historyChecker) onStableCheckpoint(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if have, ok := o.stateDigests[ev.Seq]; ok {
		if have != ev.Digest {
			o.reportViolation(StableState, at, node,
				"has a state after %d requests that differs from the state of other replicas", ev.Seq)
		}
		return
	}
	if len(o.statePositions) == maxObservedStates {
		delete(o.stateDigests, o.statePositions[0])
		o.statePositions = slices.Delete(o.statePositions, 0, 1)
	}
	o.stateDigests[ev.Seq], o.statePositions = ev.Digest, append(o.statePositions, ev.Seq)
}

// Sent implements protocols.SendObserver.
func (o *historyChecker) Sent(at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage) {
	a, ok := m.(*Abort)
	if !ok || path != "" || node < 0 || int(node) >= o.n || a.Replica != node || a.Instance == 0 ||
		a.History.check() != nil {
		return
	}
	i := sort.Search(len(o.abortsByInstance), func(i int) bool { return o.abortsByInstance[i].instance >= a.Instance })
	if i == len(o.abortsByInstance) || o.abortsByInstance[i].instance != a.Instance {
		if len(o.abortsByInstance) == maxObservedInstances {
			if i == 0 {
				return
			}
			o.abortsByInstance = slices.Delete(o.abortsByInstance, 0, 1)
			i--
		}
		if !o.isCorrect(node) && i == len(o.abortsByInstance) {
			return // a Byzantine replica must not evict tracked instances by inventing later ones
		}
		o.abortsByInstance = slices.Insert(o.abortsByInstance, i, instanceAborts{a.Instance, make([][]*Abort, o.n)})
	}
	e := &o.abortsByInstance[i]
	limit := maxObservedAborts
	if o.isCorrect(node) {
		limit = 1 // MessageType.Once already checks that a correct replica repeats the same ABORT
	}
	if len(e.aborts[node]) >= limit || slices.Contains(e.aborts[node], a) {
		return
	}
	e.aborts[node] = append(e.aborts[node], a)
	if o.isCorrect(node) {
		o.checkAbortHistory(at, node, a.Instance, &a.History, "signed")
	}
	o.checkExtractions(at, e, int(node))
}

// checkAbortHistory checks that an abort history contains all committed requests, no duplicates and no invented
// requests.
func (o *historyChecker) checkAbortHistory(at protocols.Time, node protocols.NodeID, instance uint64, h *History, how string) {
	need := o.committedLengthThrough(instance)
	if h.Len() < need {
		o.reportViolation(AbortOrder, at, node, "an abort history of instance %d that was %s has %d requests; %d are committed", instance, how, h.Len(), need)
		return
	}
	for p := max(h.Start(), o.prunedLength) + 1; p <= need; p++ {
		if c := o.entryAt(p); !c.matches(requestIDOf(h.At(p))) {
			o.reportViolation(AbortOrder, at, node,
				"an abort history of instance %d that was %s has request %v at position %d, "+
					"where %v was committed in instance %d",
				instance, how, requestIDOf(h.At(p)), p, c.requestID, c.instance)
			return
		}
	}
	seen := make(map[protocols.RequestKey]bool, len(h.Entries))
	for i := range h.Entries {
		s := requestIDOf(&h.Entries[i])
		if k := h.Entries[i].Key(); seen[k] {
			o.reportViolation(HistoryValidity, at, node, "an abort history of instance %d that was %s has request %v twice", instance, how, s)
		} else {
			seen[k] = true
		}
		o.checkInvoked(at, node, s)
	}
}

// checkExtractions builds sample proofs from an instance's ABORTs and checks their abort histories. It tries every set
// of 2f+1 consecutive signers, wrapping around at the end, and each of the ABORTs that a Byzantine signer has signed.
// If node is a replica id rather than negative, it tries only the sets that include this replica.
func (o *historyChecker) checkExtractions(at protocols.Time, e *instanceAborts, node int) {
	var signers []int
	for i := range o.n {
		if len(e.aborts[i]) > 0 {
			signers = append(signers, i)
		}
	}
	need := 2*o.f + 1
	if len(signers) < need {
		return
	}
	for first := range signers {
		set := make([]int, need)
		for i := range set {
			set[i] = signers[(first+i)%len(signers)]
		}
		if node >= 0 && !slices.Contains(set, node) {
			continue
		}
		for variant := range maxObservedAborts {
			if !o.checkExtraction(at, e, set, variant) || len(signers) == need && first > 0 {
				break
			}
		}
	}
}

// checkExtraction checks the proof of one set of signers, using the given variant of each Byzantine ABORT. It reports
// whether more variants exist.
func (o *historyChecker) checkExtraction(at protocols.Time, e *instanceAborts, set []int, variant int) (more bool) {
	var correct, byzantine []*History
	for _, i := range set {
		list := e.aborts[i]
		more = more || variant+1 < len(list)
		h := &list[min(variant, len(list)-1)].History
		if o.isCorrect(protocols.NodeID(i)) {
			correct = append(correct, h)
		} else {
			byzantine = append(byzantine, h)
		}
	}
	// extract copies the entries below the stable checkpoint from the first history that has them. Without a hasher it
	// cannot detect forged entries there, so put the correct replicas' histories first.
	ah, err := extract(nil, append(correct, byzantine...), o.f)
	if err != nil {
		o.reportViolation(AbortOrder, at, protocols.Nobody, "the ABORTs %v of instance %d yield no abort history: %v",
			set, e.instance, err)
		return more
	}
	o.checkAbortHistory(at, protocols.Nobody, e.instance, &ah, fmt.Sprintf("extracted from %v", set))
	return more
}

// Stopped returns the first violation, which makes the simulator stop the run, or "" if there is none.
func (o *historyChecker) Stopped() string {
	if len(o.violations) == 0 {
		return ""
	}
	return o.violations[0].Invariant + ": " + o.violations[0].Detail
}

// Finish implements protocols.Observer.
func (o *historyChecker) Finish(protocols.Time) []protocols.Violation { return o.violations }
