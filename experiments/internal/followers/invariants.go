// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	invariantRoot           = "root"
	invariantAccountability = "accountability"
)

// Observe implements protocols.Observer. It collects the roots that replicas certify, and tracks their epochs.
func (g *Group) Observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	if !g.config.Byzantine(node) {
		g.acknowledgements.observe(at, node, e)
	}
	if e.Kind == protocols.EventProtocol && e.Note == smr.Certified {
		g.checkRoot(at, node, e.Index, e.Digest)
	}
	if e.Kind == protocols.EventProtocol && (e.Note == protocols.NoteMember || e.Note == protocols.NoteNoMember) {
		g.onEpoch(node, e.Seq)
	}
}

// checkRoot checks that correct followers and replicas have the same state root after the same number of operations.
func (g *Group) checkRoot(at protocols.Time, node protocols.NodeID, applied uint64, root protocols.Digest) {
	if g.config.Byzantine(node) {
		return
	}
	if first, known := g.roots[applied]; !known {
		g.roots[applied] = root
	} else if root != first {
		g.recordViolation(invariantRoot, at, node,
			fmt.Sprintf("the root after %d operations is %v, but another correct node has %v", applied, root, first))
	}
}

// Finish implements protocols.Observer. It returns the first violation of each invariant.
func (g *Group) Finish(protocols.Time) []protocols.Violation { return g.violations }

// RootsEqual reports whether the state roots of all correct followers have matched the certified roots so far.
func (g *Group) RootsEqual() bool { return !g.isViolated(invariantRoot) }

func (g *Group) isViolated(invariant string) bool {
	return slices.ContainsFunc(g.violations, func(v protocols.Violation) bool { return v.Invariant == invariant })
}

// recordViolation records a violation unless the node is Byzantine.
func (g *Group) recordViolation(invariant string, at protocols.Time, node protocols.NodeID, detail string) {
	if !g.config.Byzantine(node) && !g.isViolated(invariant) {
		g.violations = append(g.violations, protocols.Violation{Invariant: invariant, At: at, Node: node, Detail: detail})
	}
}
