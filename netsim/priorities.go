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
// chain has a random priority, and the deliverable message with the highest chain priority goes first. Among the first
// Priorities.Messages messages, Depth-1 are drawn as change points. When a change point is next to be delivered, the
// priority of its chain drops below all others. So a bug that needs Depth messages in a certain order, regardless of
// the others, is found with a probability of at least 1/(w(w+1)/2 * Messages^(Depth-1)).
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
	// Depth is the number of messages that must arrive in a certain order to trigger the bugs being sought; 1 to
	// MaxDepth.
	Depth int
	// Messages estimates the number of messages sent before Until; at least Depth, at most 1,000,000.
	Messages int
	// Tick is the interval between two deliveries; at least a microsecond.
	Tick  time.Duration
	Until protocols.Time
}

// MaxDepth bounds Priorities.Depth. Few bugs need more than 3, and the probability of detection falls with each
// increment.
const MaxDepth = 8

// maxHeldMessages bounds the messages that the priority scheduler holds.
const maxHeldMessages = 512

// Tie keys of the scheduler's events, which order them after simultaneous faults and before messages. Constants suffice
// because at most one event of each kind is pending.
const (
	tieKeyNextDelivery = 1<<42 + iota
	tieKeyEndPriorities
)

func (p *Priorities) check(c *Config) error {
	switch {
	case p.Depth < 1 || p.Depth > MaxDepth:
		return fmt.Errorf("netsim: priorities of depth %d; allowed are 1 to %d", p.Depth, MaxDepth)
	case p.Messages < p.Depth || p.Messages > 1_000_000:
		return fmt.Errorf("netsim: priorities for %d messages; allowed are the depth, %d, to 1000000", p.Messages,
			p.Depth)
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

// delaysMessages reports whether faults of this kind change when messages arrive.
func (k FaultKind) delaysMessages() bool {
	return k == FaultDelay || k == FaultReorder || k == FaultClog || k == FaultCapacity
}

// startDeliveryScheduler creates the scheduler for Config.Priorities or Config.Manual, after all hosts have been added.
func (s *Sim) startDeliveryScheduler() error {
	p := s.cfg.Priorities
	if s.cfg.Manual {
		s.scheduler = new(deliveryScheduler)
	}
	if p == nil {
		return nil
	}
	for _, h := range s.hosts {
		if !hasNoCPUCosts(h.profile) || h.tx.rate > 0 || h.rx.rate > 0 {
			return fmt.Errorf("netsim: %s has CPU costs or a link with a rate, "+
				"and priorities decide when messages arrive: leave the profile out and give it a Link without rates",
				h.name)
		}
	}
	c := &deliveryScheduler{
		Priorities: *p, vectorClocks: make([][]uint32, len(s.endpoints)),
		conns:          make(map[connIncarnation]*connDeliveryOrder),
		lastDeliveryAt: s.now,
	}
	for i := uint64(0); len(c.changePoints) < p.Depth-1; i++ {
		x := 1 + int(uniformBelow(s.draw(drawChangePoint, 0, 0, i), uint64(p.Messages)))
		if !slices.Contains(c.changePoints, x) {
			c.changePoints = append(c.changePoints, x)
		}
	}
	s.scheduler = c
	s.queue.push(event{at: int64(p.Until), key: tieKeyEndPriorities, kind: evEndPriorities})
	return nil
}

// deliveryScheduler holds in-flight messages until their priority, or Sim.Release, selects them for delivery.
type deliveryScheduler struct {
	Priorities
	chains    []causalChain
	partition chainPartition
	// changePoints lists, by send number, the messages at which the scheduler lowers the priority of the message's
	// causal chain (see Priorities). An entry is set to 0 once it has been used.
	changePoints      []int
	vectorClocks      [][]uint32 // vector clock of each endpoint; clocks are replaced, never modified
	conns             map[connIncarnation]*connDeliveryOrder
	heldCount         int
	totalHeld         int // messages ever held
	lastDeliveryAt    int64
	deliveryScheduled bool
	awaitingRelease   []heldMessage // held messages of a run with Config.Manual
}

// causalChain is a chain of messages in happened-before order. It stores only the undelivered messages.
type causalChain struct {
	priority uint64
	count    uint32 // messages appended so far, including delivered ones
	queue    []heldMessage
}

// heldMessage is an in-flight message copy that the scheduler holds.
type heldMessage struct {
	key        uint64
	src, dst   int32
	ref        uint32
	flags      uint32
	sendNumber int // position in the global sending order, from 1
	connSeq    uint32
	// vectorClock counts, for each chain, the messages that happened before this message, including itself.
	vectorClock []uint32
	conn        *connDeliveryOrder
}

// connIncarnation identifies a connection between specific incarnations of two processes.
type connIncarnation struct {
	conn         uint64
	incarnations uint32
}

// connDeliveryOrder is the state with which the priority scheduler delivers the messages of one connection in sending
// order.
type connDeliveryOrder struct {
	sentCount, deliveredCount uint32
	vectorClock               []uint32 // vector clock of the last message sent
}

// holdForScheduler passes a departing message copy to the scheduler instead of scheduling its arrival.
func (s *Sim) holdForScheduler(e event, pl *payload) {
	c := s.scheduler
	x := heldMessage{key: e.key, src: e.src, dst: e.dst, ref: e.ref, flags: e.kind &^ 0xff}
	if s.cfg.Manual {
		c.totalHeld++
		x.sendNumber = c.totalHeld
		c.awaitingRelease = append(c.awaitingRelease, x)
		return
	}
	before := c.vectorClocks[e.src]
	if s.cfg.Transport != Datagram {
		k := connIncarnation{s.connectionKey(pl, e.dst), x.flags >> 16}
		if x.conn = c.conns[k]; x.conn == nil {
			x.conn = new(connDeliveryOrder)
			c.conns[k] = x.conn
		}
		x.conn.sentCount++
		x.connSeq = x.conn.sentCount
		before = mergeClocks(before, x.conn.vectorClock, len(c.chains))
	}
	i := c.partition.assignChain(before, func(chain int) uint32 { return c.chains[chain].count })
	if i == len(c.chains) {
		// Setting the top bit puts the new chain's random priority above all priorities that have been lowered.
		c.chains = append(c.chains, causalChain{priority: s.draw(drawPriority, int32(i), 0, 0) | 1<<63})
	}
	ch := &c.chains[i]
	ch.count++
	x.vectorClock = mergeClocks(before, nil, i+1)
	x.vectorClock[i] = ch.count
	if x.conn != nil {
		x.conn.vectorClock = x.vectorClock
	}
	c.totalHeld++
	c.heldCount++
	x.sendNumber = c.totalHeld
	ch.queue = append(ch.queue, x)
	if c.heldCount > maxHeldMessages {
		s.endPriorityScheduling()
		return
	}
	s.scheduleNextDelivery()
}

// mergeClocks returns the element-wise maximum of two vector clocks, in a new slice of at least n entries.
func mergeClocks(a, b []uint32, n int) []uint32 {
	out := make([]uint32, max(n, len(a), len(b)))
	copy(out, a)
	for i, x := range b {
		out[i] = max(out[i], x)
	}
	return out
}

// scheduleNextDelivery schedules the next delivery. It never uses the current instant, whose remaining steps may still
// send a message with a higher priority.
func (s *Sim) scheduleNextDelivery() {
	c := s.scheduler
	if c.deliveryScheduled {
		return
	}
	c.deliveryScheduled = true
	s.queue.push(event{
		at: max(s.now+1, saturatingAdd(c.lastDeliveryAt, int64(c.Tick))), key: tieKeyNextDelivery, kind: evNextDelivery,
	})
}

// onNextDelivery delivers the deliverable message with the highest priority.
func (s *Sim) onNextDelivery() {
	c := s.scheduler
	if c == nil || c.heldCount == 0 {
		return // priority scheduling has already ended
	}
	c.deliveryScheduled = false
	i := c.chooseChain()
	ch := &c.chains[i]
	x := ch.queue[0]
	ch.queue = slices.Delete(ch.queue, 0, 1)
	if x.conn != nil {
		x.conn.deliveredCount++
	}
	c.vectorClocks[x.dst] = mergeClocks(c.vectorClocks[x.dst], x.vectorClock, 0)
	c.heldCount--
	c.lastDeliveryAt = s.now
	if c.heldCount > 0 {
		s.scheduleNextDelivery()
	}
	s.onArrive(x.ref, x.src, x.dst, x.key, x.flags)
}

// chooseChain returns the highest-priority causal chain whose first message is deliverable. If that message is listed
// in changePoints, it lowers the chain's priority and chooses again.
func (c *deliveryScheduler) chooseChain() int {
	for {
		best := -1
		for i := range c.chains {
			ch := &c.chains[i]
			if len(ch.queue) == 0 || best >= 0 && ch.priority <= c.chains[best].priority {
				continue
			}
			if x := &ch.queue[0]; x.conn == nil || x.connSeq == x.conn.deliveredCount+1 {
				best = i
			}
		}
		ch := &c.chains[best]
		p := slices.Index(c.changePoints, ch.queue[0].sendNumber)
		if p < 0 {
			return best
		}
		c.changePoints[p] = 0
		ch.priority = uint64(p)
	}
}

// endPriorityScheduling ends priority scheduling. The held messages continue in sending order, with the delays of the
// topology.
func (s *Sim) endPriorityScheduling() {
	c := s.scheduler
	if c == nil {
		return
	}
	s.scheduler = nil
	var all []heldMessage
	for i := range c.chains {
		all = append(all, c.chains[i].queue...)
	}
	slices.SortFunc(all, func(a, b heldMessage) int { return a.sendNumber - b.sendNumber })
	for i := range all {
		x := &all[i]
		pl := s.slabs.payloads.get(x.ref)
		path := s.pathAt(x.src, x.dst, s.now)
		at := saturatingAdd(s.now, path.Floor+s.jitter(path, x.src, x.dst, s.now, pl.sendNumber))
		if s.cfg.Transport != Datagram {
			at = s.inOrderArrivalTime(pl, x.dst, at)
		}
		s.scheduleArrival(x.ref, pl, x.dst, at, x.flags, uint32(x.key)&(1<<tieKeySeqBits-1))
	}
}

// chainPartition partitions a partial order into chains online; every element is added after its predecessors.
// Invariant: the i-th set, counted from 1, has at most i chains, whose last elements are pairwise unordered. An order
// of width w therefore needs only the first w sets, or w(w+1)/2 chains.
type chainPartition struct {
	chainSets  [][]int
	chainCount int
}

// assignChain returns the chain to which a new element is appended. An index equal to the previous number of chains
// starts a new chain. before[c] is the number of the element's predecessors in chain c, and count(c) is the length of
// that chain.
func (a *chainPartition) assignChain(before []uint32, count func(chain int) uint32) int {
	for i := 0; ; i++ {
		if i == len(a.chainSets) {
			a.chainSets = append(a.chainSets, nil)
		}
		set := a.chainSets[i]
		at := slices.IndexFunc(set, func(c int) bool { return c < len(before) && before[c] >= count(c) })
		if at < 0 && len(set) > i {
			continue
		}
		chosen := a.chainCount
		if at >= 0 {
			chosen = set[at]
			set = slices.Delete(set, at, at+1)
		} else {
			a.chainCount++
		}
		// The last elements of the chains in one set must stay pairwise unordered. The chosen chain can join the chains
		// of set i-1, because none of them ends in a predecessor of the new element.
		if i == 0 {
			a.chainSets[0] = append(set, chosen)
		} else {
			a.chainSets[i-1], a.chainSets[i] = set, append(a.chainSets[i-1], chosen)
		}
		return chosen
	}
}
