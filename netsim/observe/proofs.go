// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// maxStatements bounds the memory of a proofChecker, which stops checking when it has stored this many statements.
const maxStatements = 1 << 16

// proofChecker checks the protocols.Evidence of a message table.
type proofChecker struct {
	cfg                 *protocols.Config
	quorum              int
	table               *protocols.MessageTable
	hasher              protocols.Hasher
	correct             func(protocols.NodeID) bool
	decisionMessageTags []protocols.Tag
	// requiredProofs is indexed by statement, and then by the replica that made it. The value has one element for each
	// distinct message in which the replica made the statement: the proofs that this message requires (Evidence.Needs).
	requiredProofs    map[statement]map[protocols.NodeID][][]protocols.Proof
	pathsWithEvidence map[string]bool // the instances that use message types with Evidence
	// highestRound holds the highest view and slot in any message of a correct replica. roundAtRestart holds its value
	// at each replica's last restart.
	highestRound   protocols.Round
	roundAtRestart map[protocols.NodeID]protocols.Round
	violations     []protocols.Violation
}

type statement struct {
	path string
	tag  protocols.Tag
	protocols.Statement
}

// NewProofs returns an observer that reports the first action of a correct replica for which the messages that
// MessageType.Evidence requires were not sent. The hasher must compute the same digests as the replicas. quorum is the
// number of votes that a decision needs.
func NewProofs(
	c *protocols.Config, quorum int, table *protocols.MessageTable, h protocols.Hasher,
	correct func(protocols.NodeID) bool,
) protocols.SendObserver {
	p := &proofChecker{
		cfg: c, quorum: quorum, table: table, hasher: h, correct: correct,
		requiredProofs:    make(map[statement]map[protocols.NodeID][][]protocols.Proof),
		pathsWithEvidence: make(map[string]bool),
		roundAtRestart:    make(map[protocols.NodeID]protocols.Round),
	}
	for _, mt := range table.Types() {
		if mt.Evidence != nil && mt.Evidence.Decides {
			p.decisionMessageTags = append(p.decisionMessageTags, mt.Tag)
		}
	}
	return p
}

func (p *proofChecker) shouldCheck(node protocols.NodeID) bool {
	return node.IsReplica() && len(p.violations) == 0 && len(p.requiredProofs) < maxStatements
}

// Sent implements protocols.SendObserver.
func (p *proofChecker) Sent(
	at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage,
) {
	if mt.Evidence == nil || !p.shouldCheck(node) {
		return
	}
	var needs []protocols.Proof
	if mt.Evidence.Needs != nil {
		needs = mt.Evidence.Needs(p.cfg, p.hasher, m)
	}
	s := statement{path, mt.Tag, mt.Evidence.States(p.hasher, m)}
	p.pathsWithEvidence[path] = true
	if p.requiredProofs[s] == nil {
		p.requiredProofs[s] = make(map[protocols.NodeID][][]protocols.Proof)
	}
	if slices.ContainsFunc(p.requiredProofs[s][node],
		func(old []protocols.Proof) bool { return slices.Equal(old, needs) }) {
		return
	}
	p.requiredProofs[s][node] = append(p.requiredProofs[s][node], needs)
	if p.correct(node) {
		p.highestRound.View, p.highestRound.Seq = max(p.highestRound.View, s.View), max(p.highestRound.Seq, s.Seq)
		p.report(at, node, p.missingProof(protocols.Nobody, path, needs, true), func() string {
			return "sends " + p.describe(s)
		})
	}
}

// Observe implements protocols.Observer.
func (p *proofChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventCommitted || !p.pathsWithEvidence[ev.Path] || !p.shouldCheck(node) ||
		!p.correct(node) {
		return
	}
	for _, tag := range p.decisionMessageTags {
		need := protocols.Proof{
			Type: tag, Statement: protocols.Statement{View: ev.View, Seq: ev.Seq, Value: ev.Digest}, Count: p.quorum,
		}
		p.report(at, node, p.missingProof(node, ev.Path, []protocols.Proof{need}, false), func() string {
			return fmt.Sprintf("decides slot %d", ev.Seq)
		})
	}
}

// missingProof describes the first of the needed proofs whose messages were not sent, or returns "". actor is the
// replica whose action is being checked. Its own votes always count as sent, because its action is reported at once,
// while its votes may still be waiting for a log sync.
func (p *proofChecker) missingProof(actor protocols.NodeID, path string, needs []protocols.Proof, inherit bool) string {
	for _, need := range needs {
		s := statement{path, need.Type, need.Statement}
		sent := func(id protocols.NodeID) bool {
			return id == actor || !p.correct(id) || p.mayHaveLogged(id, s) || p.requiredProofs[s][id] != nil
		}
		if need.Count > 0 {
			if have := slices.DeleteFunc(slices.Clone(p.cfg.Replicas), func(id protocols.NodeID) bool { return !sent(id) }); len(have) < need.Count {
				return fmt.Sprintf("%d replicas must have sent %s, and at most %v did", need.Count, p.describe(s), have)
			}
			continue
		}
		if !sent(need.From) {
			return fmt.Sprintf("replica %d has not sent %s", need.From, p.describe(s))
		}
		variants := p.requiredProofs[s][need.From]
		if inherit && len(variants) > 0 &&
			!slices.ContainsFunc(variants, func(v []protocols.Proof) bool { return p.missingProof(actor, path, v, false) == "" }) {
			return p.missingProof(actor, path, variants[0], false)
		}
	}
	return ""
}

func (p *proofChecker) describe(s statement) string {
	name := fmt.Sprintf("unknown type %#04x", uint16(s.tag))
	if mt := p.table.Lookup(s.tag); mt != nil {
		name = mt.Name
	}
	return fmt.Sprintf("%s%s (view %d, slot %d, value %s)", name, pathSuffix(s.path), s.View, s.Seq, s.Value)
}

func (p *proofChecker) report(at protocols.Time, node protocols.NodeID, missing string, action func() string) {
	if missing != "" {
		p.violations = append(p.violations, protocols.Violation{
			Invariant: "evidence", At: at, Node: node, Detail: action() + " without proof: " + missing,
		})
	}
}

// Restarted implements netsim.Restarter.
func (p *proofChecker) Restarted(node protocols.NodeID) { p.roundAtRestart[node] = p.highestRound }

// mayHaveLogged reports whether a replica may have crashed between logging a statement and sending it.
func (p *proofChecker) mayHaveLogged(id protocols.NodeID, s statement) bool {
	then, restarted := p.roundAtRestart[id]
	return restarted && s.View <= then.View+1 && s.Seq <= then.Seq+1
}

// Finish implements protocols.Observer.
func (p *proofChecker) Finish(protocols.Time) []protocols.Violation { return p.violations }
