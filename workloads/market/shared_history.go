// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// sharedExecution records the histories of all replicas of a simulation. The first replica to apply an operation in a
// given state executes the operation on a workingCopy. The other replicas reuse the result if their signature checks
// give the same verdicts.
type sharedExecution struct {
	initialNode *historyNode
	// recentNodes is a ring buffer with the nodes of the latest versions, indexed by version.
	recentNodes [][]*historyNode
	copies      []*workingCopy
	// executedOps counts the operations that were executed rather than reused. The age of idle copies is measured by
	// this count.
	executedOps    uint64
	currentSegment historySegment // currentSegment.start is a value of executedOps
	hasher         rowHasher
	// checksCache caches the results of Checks, indexed by a checksum of the operation.
	checksCache []*cachedChecks
	// bundleCache holds recently checked bundles, indexed in the same way.
	bundleCache [cachedBundleCount]*cachedBundle

	snapshot   []byte // the last encoded snapshot
	snapshotID stateID
	zeros      []byte

	signatureResults []bool // results of the signature checks in the current call of apply
}

// maxBranches is the maximum number of cached nodes per version. It is also the maximum number of working copies.
const maxBranches = 256

// historyNode is an immutable state together with the operation that led to it. A node points only to its parent, and
// the chain of parents ends at a node that holds a full state. The garbage collector can thus free the history that no
// replica or snapshot can reach.
type historyNode struct {
	stateSummary
	parentID     stateID
	op           []byte
	checks       []protocols.SigCheck // the operation's signature checks, in order
	failedChecks []int                // indexes into checks
	result       []byte

	createdAtOp uint64 // sharedExecution.executedOps at creation

	// Exactly one of the fields base and parent is set. The field base is a full, immutable copy of the node's state. The
	// field depth is the number of operations since the nearest ancestor with a base, plus the bundleSizeInOps of each
	// bundle among them.
	base   *State
	parent *historyNode
	depth  int
}

func newSharedExecution(first *State, h protocols.Hasher, window int) *sharedExecution {
	x := &sharedExecution{
		recentNodes: make([][]*historyNode, window), checksCache: make([]*cachedChecks,
			window), hasher: rowHasher{Hasher: h},
	}
	x.initialNode = x.newBaseNode(first)
	return x
}

// newBaseNode returns a node without a parent for the state s, and takes ownership of s.
func (x *sharedExecution) newBaseNode(s *State) *historyNode {
	s.tree, s.sharedTree = nil, nil
	return &historyNode{stateSummary: x.hasher.summarize(s), base: s}
}

// apply returns the node that results from applying op to the given node. It calls verify exactly as State.Apply would,
// because the simulation charges CPU time for each call.
func (x *sharedExecution) apply(at *historyNode, op []byte, verify protocols.Verify) *historyNode {
	x.signatureResults = x.signatureResults[:0]
	branches := &x.recentNodes[(at.version+1)%uint64(len(x.recentNodes))]
	for _, n := range *branches {
		if n.parentID == at.stateID && bytes.Equal(n.op, op) && x.hasSameSignatureResults(n, verify) {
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

func (x *sharedExecution) hasSameSignatureResults(n *historyNode, verify protocols.Verify) bool {
	for i := range n.checks {
		if x.signatureResult(i, &n.checks[i], verify) == slices.Contains(n.failedChecks, i) {
			return false
		}
	}
	return true
}

// signatureResult returns the result of the current operation's i-th signature check, and calls verify at most once for
// each i. Caching by index is safe because execution is deterministic: the earlier results determine the i-th check.
func (x *sharedExecution) signatureResult(i int, c *protocols.SigCheck, verify protocols.Verify) bool {
	if i == len(x.signatureResults) {
		x.signatureResults = append(x.signatureResults, verify(*c))
	}
	return x.signatureResults[i]
}

// execute applies an operation to a working copy and records the outcome.
func (x *sharedExecution) execute(at *historyNode, op []byte, verify protocols.Verify) *historyNode {
	n := &historyNode{parentID: at.stateID, parent: at, createdAtOp: x.executedOps}
	var announced []protocols.SigCheck
	if a := *x.checksCacheEntry(op); a != nil && bytes.Equal(a.op, op) {
		n.op, announced = a.op, a.checks
	} else {
		n.op = bytes.Clone(op)
	}
	n.depth = at.depth + 1 + n.bundleSizeInOps()
	w := x.checkOut(at)
	position := w.Position()
	n.result = w.Apply(op, func(c protocols.SigCheck) bool {
		i := len(n.checks)
		if i < len(announced) && sameCheck(&announced[i], &c) {
			n.checks = announced[: i+1 : i+1]
		} else {
			c.Message, c.Signature = bytes.Clone(c.Message), bytes.Clone(c.Signature) // both may alias scratch space
			n.checks, announced = append(n.checks, c), nil
		}
		ok := x.signatureResult(i, &c, verify)
		if !ok {
			n.failedChecks = append(n.failedChecks, i)
		}
		return ok
	})
	n.stateSummary = x.hasher.advance(at.stateSummary, w.State)
	w.push(n, x.journalLength())
	w.rolledBackTxs = max(w.rolledBackTxs-int(w.Position()-position), 0)
	if x.executedOps++; x.executedOps%uint64(len(x.recentNodes)) == 0 {
		x.dropIdleCopies()
	}
	if start, complete := x.currentSegment.add(n, x.executedOps, len(x.recentNodes)/2); complete {
		x.evictBefore(start)
	}
	// Store a full copy of the state less often as the state grows, so that the amortised cost per operation is
	// constant.
	if n.depth >= max(2*len(x.recentNodes), n.rowCount/2) {
		n.base, n.parent, n.depth = w.clone(n.version), nil, 0
	}
	return n
}

func sameCheck(a, b *protocols.SigCheck) bool {
	return a.Key == b.Key && a.Cofactored == b.Cofactored &&
		bytes.Equal(a.Message, b.Message) && bytes.Equal(a.Signature, b.Signature)
}

// replay applies the node's operation to s, which must be in the parent's state. It reuses the recorded results of the
// signature checks.
func (n *historyNode) replay(s *State) {
	i := -1
	s.Apply(n.op, func(protocols.SigCheck) bool {
		i++
		return !slices.Contains(n.failedChecks, i)
	})
}
