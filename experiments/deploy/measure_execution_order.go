// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/node"
)

// orderChecker collects and compares the execution orders that replicas report.
type orderChecker struct {
	blocks            map[uint64][]*reportedBlock // keyed by the block's last position
	speculativeBlocks map[uint64]*reportedBlock   // executions that may still be rolled back
	roots             map[uint64]reportedRoot
	views             map[node.View]bool // true if a replica entered the view after the load began
	findings          []finding
}

func newOrderChecker() *orderChecker {
	return &orderChecker{
		blocks:            make(map[uint64][]*reportedBlock),
		speculativeBlocks: make(map[uint64]*reportedBlock), roots: make(map[uint64]reportedRoot), views: make(map[node.View]bool),
	}
}

// reportedBlock is a range of the execution order, with the replicas that reported it identically.
type reportedBlock struct {
	node.Block
	reporters   []int
	hashVersion int // see node.Order
}

type reportedRoot struct {
	root      string
	reporters []int
}

// finding is a contradiction in the reports of replicas.
type finding struct {
	invariant string
	replicaID int
	detail    string
}

// maxFindings bounds the findings, because one fault often causes many.
const maxFindings = 32

func (l *orderChecker) addFinding(invariant string, replica int, format string, args ...any) {
	if len(l.findings) < maxFindings {
		l.findings = append(l.findings, finding{invariant, replica, fmt.Sprintf(format, args...)})
	}
}

// add compares a replica's reported execution order with the other replicas' reports. The parameter "base" is the
// replica's incomplete block at the start of the load. The executions that were later added to that block are also
// compared as a separate block, because a restarted replica's blocks may start at a different position. A block here is
// a range of positions in the order, with one hash.
func (l *orderChecker) add(replica int, o *node.Order, base node.Block) {
	if o.Breaches > 0 && !slices.ContainsFunc(l.findings, func(f finding) bool { return f.replicaID == replica && f.invariant == "integrity" }) {
		l.addFinding("integrity", replica, "%s, and %d times more", o.Breach, o.Breaches-1)
	}
	for _, b := range append(slices.Clip(o.Blocks), o.Open) {
		if l.compare(replica, o.Form, b) && b.From == base.From && base.To > base.From {
			l.compare(replica, o.Form, trimBlockPrefix(b, base))
		}
	}
	for _, r := range o.Roots {
		switch have, ok := l.roots[r.At]; {
		case !ok:
			l.roots[r.At] = reportedRoot{r.Root, []int{replica}}
		case have.root != r.Root:
			l.addFinding("root", replica, "state root at position %d is %s, at replica %d it is %s", r.At, r.Root,
				have.reporters[0], have.root)
		case !slices.Contains(have.reporters, replica):
			have.reporters = append(have.reporters, replica)
			l.roots[r.At] = have
		}
	}
	for _, v := range o.Views {
		if _, known := l.views[v]; !known {
			l.views[v] = true
		}
	}
}

// trimBlockPrefix returns the rest of block b after "base", which is a prefix of b.
func trimBlockPrefix(b, base node.Block) node.Block {
	rest := b
	rest.From, rest.Hash, rest.Late = base.To, b.Hash-base.Hash, b.Late-base.Late
	if b.Life == base.Life {
		rest.Sum -= base.Sum
	}
	return rest
}

// compare records a replica's block, and compares it with the block that other replicas have reported for the same
// positions. It returns false if the two blocks differ, and true if they are equal or there is nothing to compare.
func (l *orderChecker) compare(replica, form int, b node.Block) bool {
	if b.To <= b.From {
		return true
	}
	for _, have := range l.blocks[b.To] {
		if have.From != b.From || have.hashVersion != form {
			continue
		}
		if have.Hash != b.Hash {
			l.addFinding("agreement", replica, "executed other requests than replica %d at the positions %d to %d",
				have.reporters[0], b.From+1, b.To)
			return false
		}
		if !slices.Contains(have.reporters, replica) {
			have.reporters = append(have.reporters, replica)
		}
		return true
	}
	l.blocks[b.To] = append(l.blocks[b.To], &reportedBlock{b, []int{replica}, form})
	return true
}

// bestCoveringBlock returns the reported block that covers most of the positions in (at, to]. Ties go to the block that
// most replicas reported. It returns nil if no block ends exactly at the end of the range.
func (l *orderChecker) bestCoveringBlock(at, to uint64) *reportedBlock {
	best := l.speculativeBlocks[to]
	for _, b := range l.blocks[to] {
		from := max(b.From, at)
		if best == nil || from < max(best.From, at) || from == max(best.From, at) && len(b.reporters) > len(best.reporters) {
			best = b
		}
	}
	return best
}

// executionSummary summarizes the reported executions in a range of the total order.
type executionSummary struct {
	// height is the last position of the range.
	height uint64
	// These fields count the positions since the first request of this load's clients:
	//   - executedPositions: all such positions;
	//   - comparedPositions: positions that at least two replicas reported identically;
	//   - unreportedPositions: positions that no replica reported.
	executedPositions, comparedPositions, unreportedPositions uint64
	// requestHashSum is the sum of the request hashes of this load's clients.
	requestHashSum uint64
	// hasForeignRequests is set if requests of other clients or earlier incarnations were executed after this load's first
	// request.
	hasForeignRequests bool
}

// summarizeExecutions summarizes the positions in (since, height] for the clients with the given incarnation.
// Incarnation 0 selects all clients. No request of these clients may have been executed before that range.
func (l *orderChecker) summarizeExecutions(since, height uint64, incarnation uint32) executionSummary {
	x := executionSummary{height: height}
	begun := incarnation == 0
	for at, to := since, uint64(0); at < height; at = to {
		to = min((at/node.BlockLength+1)*node.BlockLength, height)
		b := l.bestCoveringBlock(at, to)
		if b == nil {
			x.unreportedPositions += to - at
			continue
		}
		from := max(b.From, at)
		x.unreportedPositions += from - at
		x.hasForeignRequests = x.hasForeignRequests || incarnation > 0 &&
			(b.Life > incarnation || begun && b.Life < incarnation || b.Life == incarnation && b.Late > 0)
		if b.Life == incarnation {
			x.requestHashSum += b.Sum
		}
		// Skip blocks until the first request of this load's clients. Also stop skipping at a block with a higher client
		// incarnation, because that block may contain requests of this load: each block reports only its highest
		// incarnation, which may belong to a restarted gateway.
		if begun = begun || b.Life >= incarnation; !begun {
			continue
		}
		x.executedPositions += to - from
		if len(b.reporters) > 1 {
			x.comparedPositions += to - from
		}
	}
	x.executedPositions += x.unreportedPositions
	return x
}

// hasComparedRoots reports whether at least two replicas reported a state root for the same position. Only positions
// after the given position count.
func (l *orderChecker) hasComparedRoots(since uint64) bool {
	for at, r := range l.roots { //lint:allow determinism any of them will do
		if at > since && len(r.reporters) > 1 {
			return true
		}
	}
	return false
}

// lastRootReporters returns the replicas that reported the latest state root. It returns nil if there is no root after
// the given position.
func (l *orderChecker) lastRootReporters(since uint64) []int {
	var by []int
	for at, r := range l.roots { //lint:allow determinism a maximum does not depend on the order
		if at > since {
			since, by = at, r.reporters
		}
	}
	return by
}
