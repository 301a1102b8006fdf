// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// sharedExecution records the histories of all replicas of a simulation. The first replica to apply an operation in a
// state executes it on a workingCopy. The others reuse the result if their signature checks give the same verdicts.
type sharedExecution struct {
	first *historyNode
	// recent has the nodes of the latest versions, indexed by version modulo its length, which is the window.
	recent [][]*historyNode
	copies []*workingCopy
	// executed counts the operations that were not reused. It is the clock by which idle copies expire.
	executed uint64
	bundles  generation // by executed
	hasher   rowHasher
	// announced caches the results of Checks, indexed by a checksum of the operation.
	announced []*announcement

	snapshot   []byte // the last encoded snapshot
	snapshotID stateID
	zeros      []byte

	verdicts []bool // of the current call of apply
}

// maxBranches bounds the nodes of one version that can be reused, and the number of working copies.
const maxBranches = 256

// historyNode is an immutable state together with the operation that led to it. Nodes refer only to their past, and
// only as far as a base, so the garbage collector frees the history that no replica or snapshot can reach.
type historyNode struct {
	stateSummary
	from   stateID
	op     []byte
	checks []protocols.SigCheck // made by the operation, in order
	failed []int                // indexes into checks
	result []byte

	createdAt uint64 // a value of sharedExecution.executed

	// A node has either a base, which holds its rows and never changes, or a parent. depth is the distance to a base,
	// including the weight of bundles.
	base   *State
	parent *historyNode
	depth  int
}

func newSharedExecution(first *State, h protocols.Hasher, window int) *sharedExecution {
	x := &sharedExecution{
		recent: make([][]*historyNode, window), announced: make([]*announcement, window), hasher: rowHasher{Hasher: h},
	}
	x.first = x.baseNode(first)
	return x
}

// baseNode takes ownership of a state that has no known history.
func (x *sharedExecution) baseNode(s *State) *historyNode {
	s.tree, s.shared = nil, nil
	return &historyNode{stateSummary: x.hasher.summarize(s), base: s}
}

// apply returns the successor of a node. It calls verify exactly as State.Apply would, because the calls have a cost.
func (x *sharedExecution) apply(at *historyNode, op []byte, verify protocols.Verify) *historyNode {
	x.verdicts = x.verdicts[:0]
	branches := &x.recent[(at.version+1)%uint64(len(x.recent))]
	for _, n := range *branches {
		if n.from == at.stateID && bytes.Equal(n.op, op) && x.sameVerdicts(n, verify) {
			return n
		}
	}
	n := x.execute(at, op, verify)
	switch list := *branches; {
	case len(list) == 0 || list[0].version < n.version || len(list) == maxBranches:
		clear(list)
		*branches = append(list[:0], n)
	case list[0].version == n.version:
		*branches = append(list, n)
	}
	return n
}

func (x *sharedExecution) sameVerdicts(n *historyNode, verify protocols.Verify) bool {
	for i := range n.checks {
		if x.verdict(i, &n.checks[i], verify) == slices.Contains(n.failed, i) {
			return false
		}
	}
	return true
}

// verdict answers check i of the current operation, and calls verify only the first time. Execution is deterministic,
// so the earlier verdicts determine which check that is.
func (x *sharedExecution) verdict(i int, c *protocols.SigCheck, verify protocols.Verify) bool {
	if i == len(x.verdicts) {
		x.verdicts = append(x.verdicts, verify(*c))
	}
	return x.verdicts[i]
}

// execute applies an operation to a working copy and records the outcome.
func (x *sharedExecution) execute(at *historyNode, op []byte, verify protocols.Verify) *historyNode {
	n := &historyNode{from: at.stateID, parent: at, createdAt: x.executed}
	var announced []protocols.SigCheck
	if a := *x.announcementSlot(op); a != nil && bytes.Equal(a.op, op) {
		n.op, announced = a.op, a.checks
	} else {
		n.op = bytes.Clone(op)
	}
	n.depth = at.depth + 1 + n.bundleWeight()
	w := x.checkOut(at)
	position := w.Position()
	n.result = w.Apply(op, func(c protocols.SigCheck) bool {
		i := len(n.checks)
		if i < len(announced) && sameCheck(&announced[i], &c) {
			n.checks = announced[: i+1 : i+1]
		} else {
			c.Message, c.Signature = bytes.Clone(c.Message), bytes.Clone(c.Signature) // they may be scratch space
			n.checks, announced = append(n.checks, c), nil
		}
		ok := x.verdict(i, &c, verify)
		if !ok {
			n.failed = append(n.failed, i)
		}
		return ok
	})
	n.stateSummary = x.hasher.advance(at.stateSummary, w.State)
	w.push(n, x.journalLength())
	w.undone = max(w.undone-int(w.Position()-position), 0)
	if x.executed++; x.executed%uint64(len(x.recent)) == 0 {
		x.dropIdleCopies()
	}
	if start, complete := x.bundles.add(n, x.executed, len(x.recent)/2); complete {
		x.evictBefore(start)
	}
	// Bases become rarer as the state grows, so that their cost per operation is constant.
	if n.depth >= max(2*len(x.recent), n.count/2) {
		n.base, n.parent, n.depth = w.clone(n.version), nil, 0
	}
	return n
}

func sameCheck(a, b *protocols.SigCheck) bool {
	return a.Key == b.Key && a.Cofactored == b.Cofactored &&
		bytes.Equal(a.Message, b.Message) && bytes.Equal(a.Signature, b.Signature)
}

// replay applies the node's operation to the state of its parent, with the recorded verdicts.
func (n *historyNode) replay(s *State) {
	i := -1
	s.Apply(n.op, func(protocols.SigCheck) bool {
		i++
		return !slices.Contains(n.failed, i)
	})
}
