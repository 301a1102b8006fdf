// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism the lock guards a cache of pure results, which the nodes of a TCP process may share

package pag

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// Plan assigns successors and monitors to the members of an epoch. Every node computes it from the epoch alone. It is
// immutable and safe for concurrent use.
type Plan struct {
	*Epoch
	relations     Relations
	contiguousIDs bool // the ids of the members have no gaps
	// monitors concatenates the members' monitor lists. Each list has the length relations.Monitors.
	monitors []protocols.NodeID
	// watchedNodes concatenates the lists of nodes that each member monitors. Member i's list starts at
	// watchedOffsets[i].
	watchedNodes   []protocols.NodeID
	watchedOffsets []int32

	mu     sync.Mutex
	rounds [maxCachedRounds]*Round
}

// maxCachedRounds is the number of rounds that a Plan caches. Older rounds are recomputed.
const maxCachedRounds = 16

// Plans caches the Plan of each Epoch for all nodes of a process.
type Plans struct {
	relations Relations
	mu        sync.Mutex
	plans     []*Plan // oldest first
}

// maxCachedPlans bounds the epochs that Plans caches.
const maxCachedPlans = 2 * maxEpochs

// NewPlans returns an empty cache.
func NewPlans(r Relations) *Plans { return &Plans{relations: r} }

// Of returns the plan of an epoch, or an error if the epoch is invalid.
func (p *Plans) Of(e *Epoch) (*Plan, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, old := range p.plans {
		if old.equal(e) {
			return old, nil
		}
	}
	made, err := newPlan(e, p.relations)
	if err != nil {
		return nil, err
	}
	if len(p.plans) == maxCachedPlans {
		p.plans = slices.Delete(p.plans, 0, 1)
	}
	p.plans = append(p.plans, made)
	return made, nil
}

// Domain separators for the random streams that are derived from an epoch's seed.
const (
	streamSuccessors byte = iota + 1
	streamSourceTargets
	streamMemberOrder
	streamMonitorRing
)

// randomStream generates pseudorandom 32-bit words from SHA-256 over a purpose, a seed, a round, a node id and a
// counter.
type randomStream struct {
	input       [1 + 32 + 8 + 4 + 4]byte
	block       [32]byte
	unreadBytes int
}

func newRandomStream(purpose byte, seed *protocols.Digest, round uint64, node uint32) randomStream {
	var d randomStream
	d.input[0] = purpose
	copy(d.input[1:], seed[:])
	binary.BigEndian.PutUint64(d.input[33:], round)
	binary.BigEndian.PutUint32(d.input[41:], node)
	return d
}

func (d *randomStream) next() uint32 {
	if d.unreadBytes == 0 {
		d.block = sha256.Sum256(d.input[:])
		binary.BigEndian.PutUint32(d.input[45:], binary.BigEndian.Uint32(d.input[45:])+1)
		d.unreadBytes = len(d.block)
	}
	w := binary.BigEndian.Uint32(d.block[len(d.block)-d.unreadBytes:])
	d.unreadBytes -= 4
	return w
}

// uniform returns a uniformly distributed number from 0 to n-1 (Lemire's method).
func (d *randomStream) uniform(n uint32) uint32 {
	for {
		m := uint64(d.next()) * uint64(n)
		if uint32(m) >= -n%n {
			return uint32(m >> 32)
		}
	}
}

// sample appends the given number of distinct random indices below n. It excludes the index self, unless that is -1.
func (d *randomStream) sample(dst []int32, count, n, self int) []int32 {
	from := len(dst)
	if self >= 0 {
		n--
	}
	for len(dst) < from+count {
		i := int32(d.uniform(uint32(n)))
		if self >= 0 && i >= int32(self) {
			i++
		}
		if !slices.Contains(dst[from:], i) {
			dst = append(dst, i)
		}
	}
	return dst
}

func newPlan(e *Epoch, r Relations) (*Plan, error) {
	if err := r.check(e); err != nil {
		return nil, err
	}
	n := len(e.Members)
	p := &Plan{Epoch: e, relations: r, contiguousIDs: int(e.Members[n-1]-e.Members[0]) == n-1}

	// Each hash ring gives a member one monitor: the next member on the ring that does not already monitor it. Ring
	// positions are hashes of the ids, so removing a member changes only its neighbours' monitors.
	type place struct {
		at     uint64
		member int32
	}
	found := make([][]int32, n)
	ring := make([]place, n)
	for k := range r.Monitors {
		for i, id := range e.Members {
			d := newRandomStream(streamMonitorRing, &e.Seed, uint64(k), uint32(id))
			ring[i] = place{uint64(d.next())<<32 | uint64(d.next()), int32(i)}
		}
		slices.SortFunc(ring, func(a, b place) int {
			return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.member, b.member))
		})
		for i, x := range ring {
			next := i
			for {
				next = (next + 1) % n
				if w := ring[next].member; w != x.member && !slices.Contains(found[x.member], w) {
					found[x.member] = append(found[x.member], w)
					break
				}
			}
		}
	}
	p.watchedOffsets = make([]int32, n+1)
	for _, list := range found {
		for _, w := range list {
			p.monitors = append(p.monitors, e.Members[w])
			p.watchedOffsets[w+1]++
		}
	}
	for i := range n {
		p.watchedOffsets[i+1] += p.watchedOffsets[i]
	}
	p.watchedNodes = make([]protocols.NodeID, len(p.monitors))
	fill := slices.Clone(p.watchedOffsets)
	for x, list := range found {
		for _, w := range list {
			p.watchedNodes[fill[w]] = e.Members[x]
			fill[w]++
		}
	}
	return p, nil
}

// memberIndex returns the index of a node in Members, or -1.
func (p *Plan) memberIndex(id protocols.NodeID) int {
	if p.contiguousIDs {
		if i := int(id - p.Members[0]); i >= 0 && i < len(p.Members) {
			return i
		}
		return -1
	}
	if i, ok := slices.BinarySearch(p.Members, id); ok {
		return i
	}
	return -1
}

// Has reports whether a node is a member.
func (p *Plan) Has(id protocols.NodeID) bool { return p.memberIndex(id) >= 0 }

// Monitors returns a member's monitors, M(X) in the paper. It returns nil for sources and other non-members. The slice
// must not be changed.
func (p *Plan) Monitors(id protocols.NodeID) protocols.Group {
	i := p.memberIndex(id)
	if i < 0 {
		return nil
	}
	m := p.relations.Monitors
	return protocols.Group(p.monitors[i*m : (i+1)*m : (i+1)*m])
}

// Watched returns the members that the given member monitors. The slice must not be changed.
func (p *Plan) Watched(id protocols.NodeID) []protocols.NodeID {
	i := p.memberIndex(id)
	if i < 0 {
		return nil
	}
	return p.watchedNodes[p.watchedOffsets[i]:p.watchedOffsets[i+1]:p.watchedOffsets[i+1]]
}

// Round is the gossip graph of one round: the successors and predecessors of every node. It is immutable.
type Round struct {
	plan   *Plan
	Number uint64
	// successors concatenates the members' successor lists. Each list has the length relations.Successors.
	successors []protocols.NodeID
	// targets concatenates the sources' target lists. Each list has the length relations.Targets.
	targets []protocols.NodeID
	// predecessors concatenates the members' predecessor lists. Member i's list starts at predecessorOffsets[i].
	predecessors           []protocols.NodeID
	predecessorOffsets     []int32
	firstDesignatedMonitor []uint8 // per member, the index of the monitor designated for its first predecessor
}

// Round returns the gossip graph of a round of the epoch.
func (p *Plan) Round(number uint64) *Round {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot := &p.rounds[number%maxCachedRounds]
	if *slot == nil || (*slot).Number != number {
		*slot = p.computeRound(number)
	}
	return *slot
}

func (p *Plan) computeRound(number uint64) *Round {
	n, f := len(p.Members), p.relations.Successors
	r := &Round{
		plan: p, Number: number, successors: make([]protocols.NodeID, 0, n*f), firstDesignatedMonitor: make([]uint8, n),
		predecessorOffsets: make([]int32, n+1),
	}
	succ := make([]int32, 0, n*f)
	var order, place, shifts []int32
	if p.relations.Regular {
		order, place, shifts = p.regularGraph(number)
	}
	for i, id := range p.Members {
		d := newRandomStream(streamSuccessors, &p.Seed, number, uint32(id))
		r.firstDesignatedMonitor[i] = uint8(d.uniform(uint32(p.relations.Monitors)))
		if p.relations.Regular {
			for _, s := range shifts {
				succ = append(succ, order[(int(place[i])+int(s))%n])
			}
		} else {
			succ = d.sample(succ, f, n, i)
		}
	}
	var targets []int32
	for _, id := range p.Sources {
		d := newRandomStream(streamSourceTargets, &p.Seed, number, uint32(id))
		targets = d.sample(targets, p.relations.Targets, n, -1)
	}
	for _, list := range [][]int32{succ, targets} {
		for _, i := range list {
			r.predecessorOffsets[i+1]++
		}
	}
	for i := range n {
		r.predecessorOffsets[i+1] += r.predecessorOffsets[i]
	}
	r.predecessors = make([]protocols.NodeID, len(succ)+len(targets))
	fill := slices.Clone(r.predecessorOffsets[:n])
	for at, i := range succ {
		r.successors = append(r.successors, p.Members[i])
		r.predecessors[fill[i]] = p.Members[at/f]
		fill[i]++
	}
	for at, i := range targets {
		r.targets = append(r.targets, p.Members[i])
		r.predecessors[fill[i]] = p.Sources[at/p.relations.Targets]
		fill[i]++
		slices.Sort(r.predecessors[r.predecessorOffsets[i]:fill[i]])
	}
	return r
}

// regularGraph draws a permutation of the members (order), its inverse (place), and distinct non-zero offsets (shifts).
// A member's successors are at these cyclic offsets from it in the permutation, so each offset gives it exactly one
// successor and one predecessor.
func (p *Plan) regularGraph(number uint64) (order, place, shifts []int32) {
	n := len(p.Members)
	d := newRandomStream(streamMemberOrder, &p.Seed, number, 0)
	order, place = make([]int32, n), make([]int32, n)
	for i := range order {
		j := int(d.uniform(uint32(i + 1)))
		order[i] = order[j]
		order[j] = int32(i)
	}
	for i, m := range order {
		place[m] = int32(i)
	}
	return order, place, d.sample(nil, p.relations.Successors, n, 0)
}

// Successors returns the members that a member must serve, succ(X,R) in the paper, or the targets of a source. It
// returns nil for other nodes. The slice must not be changed.
func (r *Round) Successors(id protocols.NodeID) []protocols.NodeID {
	if i := r.plan.memberIndex(id); i >= 0 {
		f := r.plan.relations.Successors
		return r.successors[i*f : (i+1)*f : (i+1)*f]
	}
	if i, ok := slices.BinarySearch(r.plan.Sources, id); ok {
		f := r.plan.relations.Targets
		return r.targets[i*f : (i+1)*f : (i+1)*f]
	}
	return nil
}

// Predecessors returns the members and sources that must serve a member, in ascending order. Their number varies and
// can be zero. The slice must not be changed.
func (r *Round) Predecessors(id protocols.NodeID) []protocols.NodeID {
	i := r.plan.memberIndex(id)
	if i < 0 {
		return nil
	}
	return r.predecessors[r.predecessorOffsets[i]:r.predecessorOffsets[i+1]:r.predecessorOffsets[i+1]]
}

// Designated returns the monitor that gets a member's Receipt for the exchange with predecessor j. The member cannot
// choose this monitor.
func (r *Round) Designated(id protocols.NodeID, j int) protocols.NodeID {
	m := r.plan.Monitors(id)
	return m[(j+int(r.firstDesignatedMonitor[r.plan.memberIndex(id)]))%len(m)]
}
