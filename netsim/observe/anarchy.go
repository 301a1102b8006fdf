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

// MaxAnarchyReplicas bounds the clusters that an Anarchy can watch.
const MaxAnarchyReplicas = 64

// maxAnarchies bounds the intervals that an Anarchy keeps. The last one lasts until the end
// of all that would follow.
const maxAnarchies = 4096

// AnarchyConfig says what an Anarchy watches.
type AnarchyConfig struct {
	// N replicas, 0..N-1, and the fault threshold T of the protocol. At most
	// MaxAnarchyReplicas.
	N, T int
	// Delta is the longest time from sending to handling a message between two replicas that
	// is no network fault.
	Delta time.Duration
	// Grace is for how long a crash or a network fault still counts when it is over, as far as
	// guarantees are concerned; 0 means 8 Delta. See Anarchy.Void.
	Grace time.Duration
	// Adversary says which replicas are Byzantine for the whole run; nil means none.
	Adversary func(protocols.NodeID) bool
	// Volatile says that replicas keep no log, so that whatever restarts has lost it.
	Volatile bool
	// Recovers says that a replica that lost its log is correct again once it emits protocols.NoteRecovered.
	Recovers bool
	// Changed, if not nil, is told of every change of the number of faulty replicas, in the
	// order of time.
	Changed func(at protocols.Time, f SystemFaults)
}

// SystemFaults counts faulty replicas as XFT does, each once.
type SystemFaults struct {
	// Crashed replicas are down.
	Crashed int
	// NonCrash replicas are Byzantine, or restarted without the log that they had.
	NonCrash int
	// Partitioned replicas are correct, but in no way among the largest number of correct
	// replicas that all reach each other within Delta.
	Partitioned int
}

// Anarchy reports whether a system that tolerates t faults is in anarchy: a replica is
// non-crash-faulty, and no majority is correct and synchronous.
func (f SystemFaults) Anarchy(t int) bool { return f.NonCrash > 0 && f.sum() > t }

func (f SystemFaults) sum() int { return f.Crashed + f.NonCrash + f.Partitioned }

// AnarchyInterval is a time in anarchy. What lies less than Delta apart is one.
type AnarchyInterval struct {
	// To is excluded.
	From, To protocols.Time
	// Worst is what the faults were when they were most.
	Worst SystemFaults
}

// Anarchy is an observer that knows at every instant of a run whether the system is in
// anarchy as the XFT model has it (Liu et al., "XFT: Practical Fault Tolerance beyond
// Crashes", OSDI 2016).
//
// Network faults are measured, not read off the scenario: whether a partition, a loss, a slow
// link, a queue, a disk or a processor is the reason, a pair of replicas is untimely from the
// sending of a message that is not handled within Delta to the sending of the next one in
// the same direction that is, or until the last known fault between them is over. A message
// that a crash of either end takes away is no network fault. A pause is one, if it is long
// enough to make messages late: a paused replica keeps its memory, and sends nothing. A link on
// which nothing is sent is timely.
//
// It holds the messages of the last Delta that are not handled yet, and 4,096 intervals.
type Anarchy struct {
	cfg    AnarchyConfig
	delta  protocols.Time
	grace  protocols.Time
	links  []channel // by sender and receiver
	down   uint64    // as last told
	liars  uint64
	next   protocols.Time // when messages are looked at again
	ahead  []change       // that are known and have not been applied
	past   protocols.Time // up to which they have
	now    condition      // then
	faults SystemFaults
	list   []AnarchyInterval
	in     bool // the last interval goes on
	void   protocols.Time
	done   bool
}

var _ protocols.SystemObserver = (*Anarchy)(nil)

// channel is one direction between two replicas.
type channel struct {
	flying []flight // in the order of sending; those in front of first are done with
	first  int
	late   bool           // since a message was that is not followed by a timely one
	bad    protocols.Time // when the last message was sent that was not timely
}

// flight is a message on its way, or the end of what was in the way.
type flight struct {
	number uint64
	sent   protocols.Time
	fate   fate
}

type fate uint8

const (
	unknown fate = iota
	timely
	overdue
)

// change is one of the condition.
type change struct {
	at   protocols.Time
	kind changeKind
	a, b uint8
}

type changeKind uint8

const ( // ends come first
	linkWorks changeKind = iota
	nodeStarts
	nodeRecovers
	linkFails
	nodeStops
	nodeLies
)

// condition is how replicas and links are at an instant.
type condition struct {
	n           int
	down, liars uint64
	late        []int32 // by sender and receiver: messages that make the direction untimely
	// When links and replicas were last seen to work again.
	linkSince, nodeSince []protocols.Time
}

// NewAnarchy returns an observer of the model of cross-fault tolerance.
func NewAnarchy(cfg AnarchyConfig) (*Anarchy, error) {
	switch {
	case cfg.N < 1 || cfg.N > MaxAnarchyReplicas:
		return nil, fmt.Errorf("observe: %d replicas; anarchy is recognised among 1 to %d", cfg.N, MaxAnarchyReplicas)
	case cfg.T < 0 || cfg.T >= cfg.N:
		return nil, fmt.Errorf("observe: a fault threshold of %d; it must be 0 to %d with %d replicas", cfg.T, cfg.N-1, cfg.N)
	case cfg.Delta <= 0 || cfg.Grace < 0:
		return nil, errors.New("observe: AnarchyConfig.Delta must be positive, and Grace not negative")
	}
	if cfg.Grace == 0 {
		cfg.Grace = 8 * cfg.Delta
	}
	a := &Anarchy{cfg: cfg, delta: protocols.Time(cfg.Delta), grace: protocols.Time(cfg.Grace), links: make([]channel, cfg.N*cfg.N), void: -1, now: newCondition(cfg.N)}
	for i := range cfg.N {
		if cfg.Adversary != nil && cfg.Adversary(protocols.NodeID(i)) {
			a.lies(0, uint8(i))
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
	a.liars &^= 1 << x
	a.change(at, nodeRecovers, x, 0)
}

// System implements protocols.SystemObserver.
func (a *Anarchy) System(ev *protocols.SystemEvent) {
	if int(ev.Node) >= a.cfg.N || int(ev.Peer) >= a.cfg.N {
		return
	}
	a.advance(ev.Now)
	x := uint8(ev.Node)
	switch ev.Kind {
	case protocols.SystemCrash:
		a.down |= 1 << x
		for i := range a.cfg.N { // whatever is under way may be lost
			a.link(x, uint8(i)).forget()
			a.link(uint8(i), x).forget()
		}
		a.change(ev.At, nodeStops, x, 0)
	case protocols.SystemRestart:
		a.down &^= 1 << x
		a.change(ev.At, nodeStarts, x, 0)
		if ev.Boot != protocols.Recovered || a.cfg.Volatile {
			a.lies(ev.At, x)
		}
	default:
		y := uint8(ev.Peer)
		if a.liars>>x&1 != 0 || a.liars>>y&1 != 0 {
			return // no link to it counts
		}
		switch c := a.link(x, y); ev.Kind {
		case protocols.SystemSend:
			if a.down>>y&1 != 0 {
				return
			}
			c.flying = append(c.flying, flight{number: ev.Message, sent: ev.At})
		case protocols.SystemReceive:
			if f := c.find(ev.Message); f != nil && f.fate == unknown && ev.At-f.sent <= a.delta {
				f.fate = timely
				a.follow(ev.Now, x, y)
			}
		case protocols.SystemHeal:
			number := uint64(0)
			if n := len(c.flying); n > 0 {
				number = c.flying[n-1].number
			}
			c.flying = append(c.flying, flight{number: number, sent: ev.At, fate: timely})
			a.follow(ev.Now, x, y)
		}
	}
}

func (a *Anarchy) link(from, to uint8) *channel { return &a.links[int(from)*a.cfg.N+int(to)] }

func (a *Anarchy) lies(at protocols.Time, x uint8) {
	if a.liars>>x&1 == 0 {
		a.liars |= 1 << x
		a.change(at, nodeLies, x, 0)
	}
}

// find returns a message that is on its way, or nil.
func (c *channel) find(number uint64) *flight {
	on := c.flying[c.first:]
	i, ok := slices.BinarySearchFunc(on, number, func(f flight, number uint64) int { return cmp.Compare(f.number, number) })
	if !ok {
		return nil
	}
	return &on[i]
}

// follow goes through the messages of a direction, in the order of sending, as far as it
// is known at a time whether they were handled in time.
func (a *Anarchy) follow(now protocols.Time, x, y uint8) {
	c := a.link(x, y)
	defer c.trim()
	for ; c.first < len(c.flying); c.first++ {
		f := &c.flying[c.first]
		if f.fate == unknown && now-f.sent > a.delta {
			f.fate = overdue
		}
		switch {
		case f.fate == unknown:
			return
		case f.fate == overdue:
			if c.bad = max(c.bad, f.sent); !c.late {
				c.late = true
				a.change(f.sent, linkFails, x, y)
			}
		case c.late && f.sent > c.bad:
			c.late = false
			a.change(f.sent, linkWorks, x, y)
		}
	}
}

// trim forgets what is done with.
func (c *channel) trim() {
	if c.first > len(c.flying)/2 {
		c.flying = append(c.flying[:0], c.flying[c.first:]...)
		c.first = 0
	}
}

func (c *channel) forget() { c.flying, c.first = c.flying[:0], 0 }

func (a *Anarchy) change(at protocols.Time, kind changeKind, x, y uint8) {
	a.ahead = append(a.ahead, change{at: max(at, a.past), kind: kind, a: x, b: y})
}

// advance looks back from a time, before which nothing happens any more that it has not been
// told of: until Delta ago all is known.
func (a *Anarchy) advance(now protocols.Time) {
	if now < a.next {
		return
	}
	a.next = now + a.delta
	a.followAll(now)
	a.apply(now - a.delta)
}

func (a *Anarchy) followAll(now protocols.Time) {
	for i := range a.links {
		a.follow(now, uint8(i/a.cfg.N), uint8(i%a.cfg.N))
	}
}

// apply goes through the changes before a time.
func (a *Anarchy) apply(end protocols.Time) {
	if end <= a.past {
		return
	}
	slices.SortStableFunc(a.ahead, func(x, y change) int { return cmp.Or(cmp.Compare(x.at, y.at), cmp.Compare(x.kind, y.kind)) })
	i := 0
	for i < len(a.ahead) && a.ahead[i].at < end {
		at, worse := a.ahead[i].at, false
		for ; i < len(a.ahead) && a.ahead[i].at == at; i++ {
			worse = a.now.apply(&a.ahead[i]) || worse
		}
		a.judge(at, worse)
	}
	a.ahead = append(a.ahead[:0], a.ahead[i:]...)
	a.past = end
}

// judge looks at the condition that begins at a time.
func (a *Anarchy) judge(at protocols.Time, worse bool) {
	if a.now.liars == 0 && a.cfg.Changed == nil && !a.in {
		return
	}
	f := a.now.faults(at, 0)
	if f != a.faults {
		a.faults = f
		if a.cfg.Changed != nil {
			a.cfg.Changed(at, f)
		}
	}
	if a.void < 0 && worse && a.now.liars != 0 && a.now.faults(at, a.grace).Anarchy(a.cfg.T) {
		a.void = at
	}
	last := len(a.list) - 1
	switch in := f.Anarchy(a.cfg.T); {
	case !in && a.in:
		a.in, a.list[last].To = false, at
	case in && !a.in && last >= 0 && (at-a.list[last].To < a.delta || last+1 == maxAnarchies):
		a.in = true
	case in && !a.in:
		a.in, last = true, last+1
		a.list = append(a.list, AnarchyInterval{From: at})
	}
	if a.in && f.sum() > a.list[last].Worst.sum() {
		a.list[last].Worst = f
	}
}

// Finish implements protocols.Observer. It finds nothing wrong: anarchy is no fault of the
// protocol.
func (a *Anarchy) Finish(at protocols.Time) []protocols.Violation {
	if !a.done {
		a.done = true
		a.followAll(at)
		a.apply(at + 1)
		if a.in {
			a.list[len(a.list)-1].To = at
		}
	}
	return nil
}

// Intervals returns when the system was in anarchy, in the order of time. Call it after
// Finish.
func (a *Anarchy) Intervals() []AnarchyInterval { return a.list }

// Void returns from when on the protocol promises nothing any more, for the rest of the run;
// false if it keeps its promises to the end. Call it after Finish.
//
// One instant of anarchy is enough. But this is not only where Intervals begins: the
// definition looks at instants, and the proofs of protocols at whole changes of view, during
// which the set of faulty replicas is taken to be constant. A replica that was down or cut off lacks
// the messages of that time until others repeat them. If another replica begins to lie before, the
// result is that of both faults at once. Therefore crashes and network faults count for
// AnarchyConfig.Grace longer than they last. (That is the same as to widen them by half as
// much at both ends, and looks at nothing that is still to come.)
func (a *Anarchy) Void() (protocols.Time, bool) { return a.void, a.void >= 0 }

func newCondition(n int) condition {
	c := condition{n: n, late: make([]int32, n*n), linkSince: make([]protocols.Time, n*n), nodeSince: make([]protocols.Time, n)}
	for i := range c.linkSince {
		c.linkSince[i] = -1
	}
	for i := range c.nodeSince {
		c.nodeSince[i] = -1
	}
	return c
}

// apply makes one change, and reports whether things are worse after it.
func (c *condition) apply(x *change) (worse bool) {
	link := int(x.a)*c.n + int(x.b)
	switch x.kind {
	case linkWorks:
		c.late[link]--
		c.linkSince[link] = x.at
	case nodeStarts:
		c.down &^= 1 << x.a
		c.nodeSince[x.a] = x.at
	case nodeRecovers: // it has caught up, so its crash needs no grace
		c.liars &^= 1 << x.a
		c.nodeSince[x.a] = -1
	case linkFails:
		c.late[link]++
	case nodeStops:
		c.down |= 1 << x.a
	case nodeLies:
		c.liars |= 1 << x.a
	}
	return x.kind >= linkFails
}

// faults counts the faults at a time, with those that are over for less than a grace.
func (c *condition) faults(at, grace protocols.Time) SystemFaults {
	recent := func(since protocols.Time) bool { return since >= 0 && at-since < grace }
	var f SystemFaults
	correct := uint64(0)
	for i := range c.n {
		switch {
		case c.liars>>i&1 != 0:
			f.NonCrash++
		case c.down>>i&1 != 0 || recent(c.nodeSince[i]):
			f.Crashed++
		default:
			correct |= 1 << i
			f.Partitioned++
		}
	}
	var storage [MaxAnarchyReplicas]uint64
	timely := storage[:c.n]
	for i := range timely {
		timely[i] = correct &^ (1 << i)
	}
	for i := range c.late {
		if c.late[i] > 0 || recent(c.linkSince[i]) {
			x, y := i/c.n, i%c.n
			timely[x] &^= 1 << y
			timely[y] &^= 1 << x
		}
	}
	f.Partitioned -= largest(timely, correct)
	return f
}
