// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// MaxAnarchyReplicas is the largest cluster that an Anarchy can observe.
const MaxAnarchyReplicas = 64

// maxAnarchyIntervals bounds the intervals that an Anarchy keeps. At the bound, later intervals are merged into the
// last.
const maxAnarchyIntervals = 4096

// AnarchyConfig configures an Anarchy.
type AnarchyConfig struct {
	// N is the number of replicas, at most MaxAnarchyReplicas. T is the protocol's fault threshold.
	N, T int
	// Delta bounds the time from sending a message between replicas to handling it. A longer delay is a network fault.
	Delta time.Duration
	// Grace is how long a crash or network fault still counts for Anarchy.Void after it has ended; 0 means 8 Delta.
	Grace time.Duration
	// Adversary reports whether a replica is Byzantine for the whole run; nil means that none is.
	Adversary func(protocols.NodeID) bool
	// Volatile is set if replicas keep no durable log, so that every restart counts as disk loss.
	Volatile bool
	// Recovers is set if a replica that lost its log is correct again once it emits protocols.NoteRecovered.
	Recovers bool
	// Changed, if not nil, is called for every change of the fault counts, in chronological order.
	Changed func(at protocols.Time, f SystemFaults)
}

// SystemFaults counts faulty replicas by XFT fault class. Each replica is in at most one class.
type SystemFaults struct {
	// Crashed replicas are down.
	Crashed int
	// NonCrash replicas are Byzantine, or have lost their log.
	NonCrash int
	// Partitioned replicas are correct, but outside the largest set of correct replicas that all reach each other
	// within Delta.
	Partitioned int
}

// Anarchy reports whether a system that tolerates t faults is in anarchy: a replica is
// non-crash-faulty, and no majority is correct and synchronous.
func (f SystemFaults) Anarchy(t int) bool { return f.NonCrash > 0 && f.sum() > t }

func (f SystemFaults) sum() int { return f.Crashed + f.NonCrash + f.Partitioned }

// AnarchyInterval is a period of anarchy. Periods less than Delta apart are merged.
type AnarchyInterval struct {
	// To is exclusive.
	From, To protocols.Time
	// Worst holds the fault counts at the instant with the most faults.
	Worst SystemFaults
}

// Anarchy is an observer that determines, for every instant of a run, whether the system is in anarchy as defined by
// the XFT model (Liu et al., "XFT: Practical Fault Tolerance beyond Crashes", OSDI 2016).
//
// Network faults are measured rather than taken from the scenario, so their cause is irrelevant: a partition, loss, a
// slow link, a queue, a disk or a processor. A link becomes untimely when a message is sent that is not handled within
// Delta. It becomes timely again when the next timely message in that direction is sent, or when the last injected
// fault on the link ends. An idle link is timely. A message lost in a crash of either endpoint is not a network fault.
// A pause that makes messages late is a network fault, because a paused replica keeps its memory and sends nothing.
//
// Memory is bounded by the unhandled messages of the last Delta, and 4,096 intervals.
type Anarchy struct {
	cfg                AnarchyConfig
	delta              protocols.Time
	gracePeriod        protocols.Time
	links              []directedLink // indexed by sender*N + receiver
	crashedMask        uint64         // bit set of crashed replicas, as of the latest event
	nonCrashFaultyMask uint64
	nextScanAt         protocols.Time // when to next check for overdue messages
	pendingChanges     []faultChange  // fault changes that are not yet applied to Anarchy.state
	appliedUntil       protocols.Time // all changes before this time are applied
	state              faultState     // the state at appliedUntil
	faults             SystemFaults
	intervals          []AnarchyInterval
	inAnarchy          bool // the last interval is still open
	guaranteesVoidFrom protocols.Time
	finished           bool
}

var _ protocols.SystemObserver = (*Anarchy)(nil)

// directedLink tracks the timeliness of the messages from one replica to another.
type directedLink struct {
	// inFlight holds the messages in send order. Those before firstUnresolved are already classified as timely or
	// overdue.
	inFlight          []trackedMessage
	firstUnresolved   int
	untimely          bool           // a message was overdue, and no later message was timely
	lastOverdueSentAt protocols.Time // the send time of the last overdue message
}

// trackedMessage is a message in flight between two replicas. When an injected link fault ends, a dummy entry that
// counts as delivered on time is added, so that the link becomes timely again.
type trackedMessage struct {
	number uint64
	sentAt protocols.Time
	status timeliness
}

type timeliness uint8

const (
	timelinessUnknown timeliness = iota
	timely
	overdue
)

// faultChange is the start or end of a fault of a replica, or of its link to peer.
type faultChange struct {
	at         protocols.Time
	kind       changeKind
	node, peer uint8
}

type changeKind uint8

// Kinds of fault change. Their order makes the ends of faults sort before the starts within one instant.
const (
	linkHeals changeKind = iota
	nodeRestarts
	nodeRecovers
	linkFails
	nodeCrashes
	nodeTurnsByzantine
)

// faultState is the state of all replicas and links at one instant.
type faultState struct {
	replicaCount                    int
	crashedMask, nonCrashFaultyMask uint64
	// linkFaultCounts is positive for each link that is currently untimely. It is indexed by sender*replicaCount +
	// receiver.
	linkFaultCounts []int32
	// linkHealedAt and restartedAt hold when the last fault of each link and of each replica ended, or -1 if none has.
	linkHealedAt, restartedAt []protocols.Time
}

// NewAnarchy returns an observer of the model of cross-fault tolerance.
func NewAnarchy(cfg AnarchyConfig) (*Anarchy, error) {
	switch {
	case cfg.N < 1 || cfg.N > MaxAnarchyReplicas:
		return nil, fmt.Errorf("observe: %d replicas; the anarchy observer supports 1 to %d", cfg.N, MaxAnarchyReplicas)
	case cfg.T < 0 || cfg.T >= cfg.N:
		return nil, fmt.Errorf("observe: a fault threshold of %d; it must be 0 to %d with %d replicas",
			cfg.T, cfg.N-1, cfg.N)
	case cfg.Delta <= 0 || cfg.Grace < 0:
		return nil, errors.New("observe: AnarchyConfig.Delta must be positive, and Grace not negative")
	}
	if cfg.Grace == 0 {
		cfg.Grace = 8 * cfg.Delta
	}
	a := &Anarchy{
		cfg: cfg, delta: protocols.Time(cfg.Delta), gracePeriod: protocols.Time(cfg.Grace),
		links: make([]directedLink, cfg.N*cfg.N), guaranteesVoidFrom: -1, state: newFaultState(cfg.N),
	}
	for i := range cfg.N {
		if cfg.Adversary != nil && cfg.Adversary(protocols.NodeID(i)) {
			a.markNonCrashFaulty(0, uint8(i))
		}
	}
	return a, nil
}

// Observe implements protocols.Observer: see AnarchyConfig.Recovers.
func (a *Anarchy) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if !a.cfg.Recovers || ev.Note != protocols.NoteRecovered || node < 0 || int(node) >= a.cfg.N {
		return
	}
	if a.cfg.Adversary != nil && a.cfg.Adversary(node) {
		return
	}
	x := uint8(node)
	a.nonCrashFaultyMask &^= 1 << x
	a.recordChange(at, nodeRecovers, x, 0)
}

// System implements protocols.SystemObserver.
func (a *Anarchy) System(ev *protocols.SystemEvent) {
	if int(ev.Node) >= a.cfg.N || int(ev.Peer) >= a.cfg.N {
		return
	}
	a.applySettledChanges(ev.Now)
	x := uint8(ev.Node)
	switch ev.Kind {
	case protocols.SystemCrash:
		a.crashedMask |= 1 << x
		for i := range a.cfg.N { // the crash may lose any message in flight
			a.link(x, uint8(i)).reset()
			a.link(uint8(i), x).reset()
		}
		a.recordChange(ev.At, nodeCrashes, x, 0)
	case protocols.SystemRestart:
		a.crashedMask &^= 1 << x
		a.recordChange(ev.At, nodeRestarts, x, 0)
		if ev.Boot != protocols.Recovered || a.cfg.Volatile {
			a.markNonCrashFaulty(ev.At, x)
		}
	default:
		y := uint8(ev.Peer)
		if a.nonCrashFaultyMask>>x&1 != 0 || a.nonCrashFaultyMask>>y&1 != 0 {
			return // links of non-crash-faulty replicas are irrelevant
		}
		c := a.link(x, y)
		switch ev.Kind {
		case protocols.SystemSend:
			if a.crashedMask>>y&1 != 0 {
				return
			}
			c.inFlight = append(c.inFlight, trackedMessage{number: ev.Message, sentAt: ev.At})
		case protocols.SystemReceive:
			if f := c.find(ev.Message); f != nil && f.status == timelinessUnknown && ev.At-f.sentAt <= a.delta {
				f.status = timely
				a.updateLinkTimeliness(ev.Now, x, y)
			}
		case protocols.SystemHeal:
			number := uint64(0)
			if n := len(c.inFlight); n > 0 {
				number = c.inFlight[n-1].number
			}
			c.inFlight = append(c.inFlight, trackedMessage{number: number, sentAt: ev.At, status: timely})
			a.updateLinkTimeliness(ev.Now, x, y)
		}
	}
}

func (a *Anarchy) link(from, to uint8) *directedLink { return &a.links[int(from)*a.cfg.N+int(to)] }

func (a *Anarchy) markNonCrashFaulty(at protocols.Time, x uint8) {
	if a.nonCrashFaultyMask>>x&1 == 0 {
		a.nonCrashFaultyMask |= 1 << x
		a.recordChange(at, nodeTurnsByzantine, x, 0)
	}
}

// find returns the unresolved message with the given number, or nil.
func (c *directedLink) find(number uint64) *trackedMessage {
	on := c.inFlight[c.firstUnresolved:]
	i, ok := slices.BinarySearchFunc(on, number, func(f trackedMessage, number uint64) int {
		return cmp.Compare(f.number, number)
	})
	if !ok {
		return nil
	}
	return &on[i]
}

// updateLinkTimeliness records the link faults from x to y. It processes messages in send order, and stops at the first
// whose timeliness is still unknown.
func (a *Anarchy) updateLinkTimeliness(now protocols.Time, x, y uint8) {
	c := a.link(x, y)
	defer c.dropResolvedMessages()
	for ; c.firstUnresolved < len(c.inFlight); c.firstUnresolved++ {
		f := &c.inFlight[c.firstUnresolved]
		if f.status == timelinessUnknown && now-f.sentAt > a.delta {
			f.status = overdue
		}
		switch {
		case f.status == timelinessUnknown:
			return
		case f.status == overdue:
			c.lastOverdueSentAt = max(c.lastOverdueSentAt, f.sentAt)
			if !c.untimely {
				c.untimely = true
				a.recordChange(f.sentAt, linkFails, x, y)
			}
		case c.untimely && f.sentAt > c.lastOverdueSentAt:
			c.untimely = false
			a.recordChange(f.sentAt, linkHeals, x, y)
		}
	}
}

// dropResolvedMessages drops the resolved messages once they make up more than half of the list.
func (c *directedLink) dropResolvedMessages() {
	if c.firstUnresolved > len(c.inFlight)/2 {
		c.inFlight = append(c.inFlight[:0], c.inFlight[c.firstUnresolved:]...)
		c.firstUnresolved = 0
	}
}

func (c *directedLink) reset() { c.inFlight, c.firstUnresolved = c.inFlight[:0], 0 }

func (a *Anarchy) recordChange(at protocols.Time, kind changeKind, x, y uint8) {
	a.pendingChanges = append(a.pendingChanges, faultChange{at: max(at, a.appliedUntil), kind: kind, node: x, peer: y})
}

// applySettledChanges applies the fault changes that are more than Delta old. They are final, because every message of
// that age is known to be timely or overdue. All events before now must have been reported.
func (a *Anarchy) applySettledChanges(now protocols.Time) {
	if now < a.nextScanAt {
		return
	}
	a.nextScanAt = now + a.delta
	a.updateTimelinessOfAllLinks(now)
	a.applyChangesBefore(now - a.delta)
}

func (a *Anarchy) updateTimelinessOfAllLinks(now protocols.Time) {
	for i := range a.links {
		a.updateLinkTimeliness(now, uint8(i/a.cfg.N), uint8(i%a.cfg.N))
	}
}

// applyChangesBefore applies the pending changes before end, in chronological order.
func (a *Anarchy) applyChangesBefore(end protocols.Time) {
	if end <= a.appliedUntil {
		return
	}
	slices.SortStableFunc(a.pendingChanges, func(x, y faultChange) int {
		return cmp.Or(cmp.Compare(x.at, y.at), cmp.Compare(x.kind, y.kind))
	})
	i := 0
	for i < len(a.pendingChanges) && a.pendingChanges[i].at < end {
		at, worse := a.pendingChanges[i].at, false
		for ; i < len(a.pendingChanges) && a.pendingChanges[i].at == at; i++ {
			worse = a.state.apply(&a.pendingChanges[i]) || worse
		}
		a.updateAnarchyStatus(at, worse)
	}
	a.pendingChanges = append(a.pendingChanges[:0], a.pendingChanges[i:]...)
	a.appliedUntil = end
}

// updateAnarchyStatus updates the fault counts and anarchy intervals after the changes of one instant. worse is set if
// a fault started.
func (a *Anarchy) updateAnarchyStatus(at protocols.Time, worse bool) {
	if a.state.nonCrashFaultyMask == 0 && a.cfg.Changed == nil && !a.inAnarchy {
		return
	}
	f := a.state.countFaults(at, 0)
	if f != a.faults {
		a.faults = f
		if a.cfg.Changed != nil {
			a.cfg.Changed(at, f)
		}
	}
	if a.guaranteesVoidFrom < 0 && worse && a.state.nonCrashFaultyMask != 0 &&
		a.state.countFaults(at, a.gracePeriod).Anarchy(a.cfg.T) {
		a.guaranteesVoidFrom = at
	}
	last := len(a.intervals) - 1
	switch in := f.Anarchy(a.cfg.T); {
	case !in && a.inAnarchy:
		a.inAnarchy, a.intervals[last].To = false, at
	case in && !a.inAnarchy && last >= 0 && (at-a.intervals[last].To < a.delta || last+1 == maxAnarchyIntervals):
		a.inAnarchy = true
	case in && !a.inAnarchy:
		a.inAnarchy, last = true, last+1
		a.intervals = append(a.intervals, AnarchyInterval{From: at})
	}
	if a.inAnarchy && f.sum() > a.intervals[last].Worst.sum() {
		a.intervals[last].Worst = f
	}
}

// Finish implements protocols.Observer. It returns no violations, because anarchy is not the protocol's fault.
func (a *Anarchy) Finish(at protocols.Time) []protocols.Violation {
	if !a.finished {
		a.finished = true
		a.updateTimelinessOfAllLinks(at)
		a.applyChangesBefore(at + 1)
		if a.inAnarchy {
			a.intervals[len(a.intervals)-1].To = at
		}
	}
	return nil
}

// Intervals returns the periods of anarchy in chronological order. Call it after Finish.
func (a *Anarchy) Intervals() []AnarchyInterval { return a.intervals }

// Void returns the time from which the protocol's guarantees are void for the rest of the run, or false if they apply
// to the whole run. Call it after Finish.
//
// One instant of anarchy voids the guarantees, but so can faults that follow each other closely. Anarchy is defined per
// instant, whereas protocol proofs assume a constant set of faulty replicas throughout a view change. A replica that
// was crashed or partitioned lacks the messages of that period until they are retransmitted. If another replica turns
// Byzantine before then, the effect is the same as if both faults overlapped. Crashes and network faults therefore
// count for AnarchyConfig.Grace after they end. This is equivalent to extending them by half of Grace at both ends, but
// needs no lookahead.
func (a *Anarchy) Void() (protocols.Time, bool) {
	return a.guaranteesVoidFrom, a.guaranteesVoidFrom >= 0
}

func newFaultState(n int) faultState {
	c := faultState{
		replicaCount: n, linkFaultCounts: make([]int32, n*n), linkHealedAt: make([]protocols.Time, n*n),
		restartedAt: make([]protocols.Time, n),
	}
	for i := range c.linkHealedAt {
		c.linkHealedAt[i] = -1
	}
	for i := range c.restartedAt {
		c.restartedAt[i] = -1
	}
	return c
}

// apply applies one change, and reports whether it is the start of a fault.
func (c *faultState) apply(x *faultChange) (worse bool) {
	link := int(x.node)*c.replicaCount + int(x.peer)
	switch x.kind {
	case linkHeals:
		c.linkFaultCounts[link]--
		c.linkHealedAt[link] = x.at
	case nodeRestarts:
		c.crashedMask &^= 1 << x.node
		c.restartedAt[x.node] = x.at
	case nodeRecovers: // the replica has caught up, so its crash needs no grace period
		c.nonCrashFaultyMask &^= 1 << x.node
		c.restartedAt[x.node] = -1
	case linkFails:
		c.linkFaultCounts[link]++
	case nodeCrashes:
		c.crashedMask |= 1 << x.node
	case nodeTurnsByzantine:
		c.nonCrashFaultyMask |= 1 << x.node
	}
	return x.kind >= linkFails
}

// countFaults counts the faults at a given time, including those that ended within the preceding grace period.
func (c *faultState) countFaults(at, grace protocols.Time) SystemFaults {
	recent := func(since protocols.Time) bool { return since >= 0 && at-since < grace }
	var f SystemFaults
	correct := uint64(0)
	for i := range c.replicaCount {
		switch {
		case c.nonCrashFaultyMask>>i&1 != 0:
			f.NonCrash++
		case c.crashedMask>>i&1 != 0 || recent(c.restartedAt[i]):
			f.Crashed++
		default:
			correct |= 1 << i
			f.Partitioned++
		}
	}
	var storage [MaxAnarchyReplicas]uint64
	timely := storage[:c.replicaCount]
	for i := range timely {
		timely[i] = correct &^ (1 << i)
	}
	for i := range c.linkFaultCounts {
		if c.linkFaultCounts[i] > 0 || recent(c.linkHealedAt[i]) {
			x, y := i/c.replicaCount, i%c.replicaCount
			timely[x] &^= 1 << y
			timely[y] &^= 1 << x
		}
	}
	f.Partitioned -= maxCliqueSize(timely, correct)
	return f
}
