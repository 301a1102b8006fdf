// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Priorities orders deliveries by random priorities instead of delays (PCTCP). The messages in flight are partitioned
// online into chains of the happened-before order: at most w(w+1)/2 chains if at most w messages are unordered. Every
// chain has a random priority, and of the messages that may be delivered the one whose chain has the highest goes
// first. Depth-1 messages, drawn among the first Messages, lower their chain below all others when it is their turn. So
// a bug that needs Depth messages in a certain order, regardless of the others, is found with a probability of at least
// 1/(w(w+1)/2 * Messages^(Depth-1)).
//
// One message is delivered per Tick. Timers, disk syncs and clients keep their timing, so a Tick much shorter than the
// timeouts lets a burst of messages finish before a timer fires, and a long Tick interleaves them. Connections stay in
// order with Transport Stream. Messages within a host are not affected.
//
// At Until, or earlier if more than 512 messages wait, in-flight and later messages revert to the delays of the
// topology.
//
// It is for finding bugs, not for measuring: hosts have no CPU costs and links no rate.
type Priorities struct {
	// Depth is 1 to MaxDepth.
	Depth int
	// Messages estimates the number of messages sent before Until; at least Depth, at most 1,000,000.
	Messages int
	// Tick is at least a microsecond.
	Tick  time.Duration
	Until protocols.Time
}

// MaxDepth bounds Priorities.Depth. Few bugs need more than 3, and the probability of detection falls with each
// increment.
const MaxDepth = 8

// maxHeld bounds the messages that wait for their turn.
const maxHeld = 512

// There is one event of each of these kinds at most. At their time they come behind
// faults and before messages.
const (
	keyPick = 1<<42 + iota
	keyCalm
)

func (p *Priorities) check(c *Config) error {
	switch {
	case p.Depth < 1 || p.Depth > MaxDepth:
		return fmt.Errorf("netsim: priorities of depth %d; allowed are 1 to %d", p.Depth, MaxDepth)
	case p.Messages < p.Depth || p.Messages > 1_000_000:
		return fmt.Errorf("netsim: priorities for %d messages; allowed are the depth, %d, to 1000000", p.Messages, p.Depth)
	case p.Tick < time.Microsecond:
		return fmt.Errorf("netsim: priorities with a tick of %v; it must be at least 1us", p.Tick)
	case p.Until < 1 || int64(p.Until) > endOfTime:
		return fmt.Errorf("netsim: priorities until %d ns; allowed are 1 to %d", p.Until, endOfTime)
	case c.Transport == TCP:
		return errors.New("netsim: priorities decide when messages arrive, which transport \"tcp\" would do: choose \"stream\" or \"datagram\"")
	case c.Datagram.ReorderPPM > 0:
		return errors.New("netsim: priorities decide the order of messages: leave Datagram.ReorderPPM out")
	case c.Mode == Fast || c.Streams == StreamsOn:
		return errors.New("netsim: priorities apply to individual messages and cannot be combined with mode Fast or forced streams; choose Auto")
	}
	return nil
}

// ordered reports whether a fault says when messages arrive.
func (k FaultKind) ordered() bool {
	return k == FaultDelay || k == FaultReorder || k == FaultClog || k == FaultCapacity
}

// startPriorities turns the scheduler on when all hosts are there.
func (s *Sim) startPriorities() error {
	p := s.cfg.Priorities
	if s.cfg.Manual {
		s.scheduler = new(scheduler)
	}
	if p == nil {
		return nil
	}
	for _, h := range s.hosts {
		if !cpuFree(h.prof) || h.tx.rate > 0 || h.rx.rate > 0 {
			return fmt.Errorf("netsim: %s has CPU costs or a link with a rate, and priorities decide when messages arrive: leave the profile out and give it a Link without rates", h.name)
		}
	}
	c := &scheduler{Priorities: *p, clocks: make([][]uint32, len(s.eps)), conns: make(map[connLife]*connOrder), last: s.now}
	for i := uint64(0); len(c.points) < p.Depth-1; i++ {
		x := 1 + int(below(s.draw(drawPoint, 0, 0, i), uint64(p.Messages)))
		if !slices.Contains(c.points, x) {
			c.points = append(c.points, x)
		}
	}
	s.scheduler = c
	s.q.push(event{at: int64(p.Until), key: keyCalm, kind: evCalm})
	return nil
}

// scheduler holds the messages under way.
type scheduler struct {
	Priorities
	chains []chainOfCopies
	sets   antichains
	points []int      // numbers of messages that lower their chain; 0 is spent
	clocks [][]uint32 // by endpoint: what happened before it now; never written to
	conns  map[connLife]*connOrder
	held   int
	made   int   // messages ever held
	last   int64 // when a message was delivered last
	armed  bool
	manual []heldCopy // with Config.Manual
}

// chainOfCopies is a chain of the happened-before order; only what is still under way
// is kept.
type chainOfCopies struct {
	priority uint64
	count    uint32 // messages ever in it
	queue    []heldCopy
}

// heldCopy is a copy that has left its sender.
type heldCopy struct {
	key      uint64
	src, dst int32
	ref      uint32
	flags    uint32
	number   int // from 1, in the order of being sent
	place    uint32
	clock    []uint32 // of each chain, how many messages are before or equal to it
	conn     *connOrder
}

// connLife names a connection between two lives of processes.
type connLife struct {
	conn  uint64
	lives uint32
}

// connOrder keeps a connection in order.
type connOrder struct {
	sent, delivered uint32
	clock           []uint32 // of the last one sent
}

// hold takes a copy that leaves for the network.
func (s *Sim) hold(e event, pl *payload) {
	c := s.scheduler
	x := heldCopy{key: e.key, src: e.src, dst: e.dst, ref: e.ref, flags: e.kind &^ 0xff}
	if s.cfg.Manual {
		c.made++
		x.number = c.made
		c.manual = append(c.manual, x)
		return
	}
	before := c.clocks[e.src]
	if s.cfg.Transport != Datagram {
		k := connLife{s.connectionKey(pl, e.dst), x.flags >> 16}
		if x.conn = c.conns[k]; x.conn == nil {
			x.conn = new(connOrder)
			c.conns[k] = x.conn
		}
		x.conn.sent++
		x.place = x.conn.sent
		before = joined(before, x.conn.clock, len(c.chains))
	}
	i := c.sets.place(before, func(chain int) uint32 { return c.chains[chain].count })
	if i == len(c.chains) {
		// Above all priorities of points.
		c.chains = append(c.chains, chainOfCopies{priority: s.draw(drawPriority, int32(i), 0, 0) | 1<<63})
	}
	ch := &c.chains[i]
	ch.count++
	x.clock = joined(before, nil, i+1)
	x.clock[i] = ch.count
	if x.conn != nil {
		x.conn.clock = x.clock
	}
	c.made++
	c.held++
	x.number = c.made
	ch.queue = append(ch.queue, x)
	if c.held > maxHeld {
		s.calm()
		return
	}
	s.arm()
}

// joined returns the maximum of two clocks, with room for n chains, as a new one.
func joined(a, b []uint32, n int) []uint32 {
	out := make([]uint32, max(n, len(a), len(b)))
	copy(out, a)
	for i, x := range b {
		out[i] = max(out[i], x)
	}
	return out
}

// arm asks for the next delivery: not in this instant, for what happens in it may
// send something with a higher priority.
func (s *Sim) arm() {
	c := s.scheduler
	if c.armed {
		return
	}
	c.armed = true
	s.q.push(event{at: max(s.now+1, later(c.last, int64(c.Tick))), key: keyPick, kind: evPick})
}

// onPick delivers a message.
func (s *Sim) onPick() {
	c := s.scheduler
	if c == nil || c.held == 0 {
		return // calm came first
	}
	c.armed = false
	i := c.choose()
	ch := &c.chains[i]
	x := ch.queue[0]
	ch.queue = slices.Delete(ch.queue, 0, 1)
	if x.conn != nil {
		x.conn.delivered++
	}
	c.clocks[x.dst] = joined(c.clocks[x.dst], x.clock, 0)
	c.held--
	c.last = s.now
	if c.held > 0 {
		s.arm()
	}
	s.arrive(x.ref, x.src, x.dst, x.key, x.flags)
}

// choose returns the chain with the highest priority whose first message may be
// delivered, when the points have had their say.
func (c *scheduler) choose() int {
	for {
		best := -1
		for i := range c.chains {
			ch := &c.chains[i]
			if len(ch.queue) == 0 || best >= 0 && ch.priority <= c.chains[best].priority {
				continue
			}
			if x := &ch.queue[0]; x.conn == nil || x.place == x.conn.delivered+1 {
				best = i
			}
		}
		ch := &c.chains[best]
		p := slices.Index(c.points, ch.queue[0].number)
		if p < 0 {
			return best
		}
		c.points[p] = 0
		ch.priority = uint64(p)
	}
}

// calm ends the scheduling: the messages under way go on in the order in which they
// were sent.
func (s *Sim) calm() {
	c := s.scheduler
	if c == nil {
		return
	}
	s.scheduler = nil
	var all []heldCopy
	for i := range c.chains {
		all = append(all, c.chains[i].queue...)
	}
	slices.SortFunc(all, func(a, b heldCopy) int { return a.number - b.number })
	for i := range all {
		x := &all[i]
		pl := s.payloads.get(x.ref)
		path := s.pathAt(x.src, x.dst, s.now)
		at := later(s.now, path.Floor+s.jitter(path, x.src, x.dst, s.now, pl.counter))
		if s.cfg.Transport != Datagram {
			at = s.inOrder(pl, x.dst, at)
		}
		s.pushArrive(x.ref, pl, x.dst, at, x.flags, uint32(x.key)&(1<<seqBits-1))
	}
}

// antichains partitions an order that is revealed from below into chains. Of the
// chains in its i-th set (from 1), which are at most i, the last elements are pairwise
// unordered. So there is always room in one of the first w sets if no more than w
// elements are unordered: w(w+1)/2 chains do.
type antichains struct {
	sets   [][]int
	chains int
}

// place returns the chain that an element is appended to; the number of all chains is
// a new one. before tells how many elements of each chain are below it, counts
// how many there are.
func (a *antichains) place(before []uint32, count func(chain int) uint32) int {
	for i := 0; ; i++ {
		if i == len(a.sets) {
			a.sets = append(a.sets, nil)
		}
		set := a.sets[i]
		at := slices.IndexFunc(set, func(c int) bool { return c < len(before) && before[c] >= count(c) })
		if at < 0 && len(set) > i {
			continue
		}
		chosen := a.chains
		if at >= 0 {
			chosen = set[at]
			set = slices.Delete(set, at, at+1)
		} else {
			a.chains++
		}
		// Nothing in the set below is below the element: with it, they are unordered.
		if i == 0 {
			a.sets[0] = append(set, chosen)
		} else {
			a.sets[i-1], a.sets[i] = set, append(a.sets[i-1], chosen)
		}
		return chosen
	}
}
