// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Audit is the common part of the observers that compare the actions of correct replicas with the votes that were
// sent. Only votes of correct replicas are recorded: a faulty replica may sign without sending, so it counts as a voter
// for everything.
type Audit struct {
	correct                slots.Set
	quorum, f, faultyCount int
	violations             []protocols.Violation
}

// NewAudit returns an Audit for the replicas of c.
func NewAudit(c *protocols.Config, correct func(protocols.NodeID) bool) Audit {
	a := Audit{quorum: protocols.Quorum(c.N, c.F), f: c.F}
	for id := range protocols.NodeID(c.N) {
		if correct(id) {
			a.correct.Add(id)
		} else {
			a.faultyCount++
		}
	}
	return a
}

// Correct reports whether a node is a correct replica.
func (a *Audit) Correct(node protocols.NodeID) bool { return a.correct.Has(node) }

// Supports reports whether enough of the votes v were sent that the given correct replica could hold a quorum of them.
// It returns true if v is nil, which means that the votes are unknown.
//
// The replica's own vote counts even if it was not sent. That vote may be waiting for the disk, or the replica may have
// crashed after logging it. Once one replica can hold a quorum, all replicas can, because certificates can be
// forwarded.
func (a *Audit) Supports(v *Votes, node protocols.NodeID) bool {
	if v == nil || v.certified {
		return true
	}
	count := v.count + a.faultyCount
	if !v.voters.Has(node) {
		count++
	}
	v.certified = count >= a.quorum
	return v.certified
}

// Plausible is like [Audit.Supports], but for use when it is unknown which replica collected the votes. It assumes f
// unobserved votes even if fewer replicas are faulty.
func (a *Audit) Plausible(v *Votes) bool {
	return v.certified || v.count+max(a.f, a.faultyCount) >= a.quorum
}

// Require records a violation if a correct replica took an action without a quorum of the votes v. The last argument
// names the votes' message type in the text of the violation.
func (a *Audit) Require(at protocols.Time, node protocols.NodeID, action string, v *Votes, name string) {
	if !a.Supports(v, node) {
		a.Violate(at, node, "%s in round %d of slot %d, but only %d correct replicas sent a matching %s (quorum %d, faulty %d)",
			action, v.Round, v.Slot, v.count, name, a.quorum, a.faultyCount)
	}
}

// Violate records a violation. Only the first violation is kept.
func (a *Audit) Violate(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(a.violations) == 0 {
		a.violations = []protocols.Violation{{Invariant: "evidence", At: at, Node: node, Detail: fmt.Sprintf(format, args...)}}
	}
}

// Finish implements protocols.Observer.
func (a *Audit) Finish(protocols.Time) []protocols.Violation { return a.violations }

// Subject identifies what a vote is for. Votes with equal subjects count towards the same quorum.
type Subject struct {
	Tag         protocols.Tag
	Slot, Round uint64
	ID          protocols.Digest
	Path        string
}

// Votes holds the correct replicas that voted for a subject. nil means that the votes are unknown.
type Votes struct {
	Subject
	voters    slots.Set
	count     int
	certified bool // some replica can hold a quorum of these votes; see Audit.Supports
}

// Add records the vote of a correct replica.
func (v *Votes) Add(voter protocols.NodeID) {
	if v != nil && !v.voters.Has(voter) {
		v.voters.Add(voter)
		v.count++
	}
}

// Size limits of a Tally. Votes beyond these limits are not recorded, so actions that depend on them are not checked.
const (
	maxTalliedSlots    = 64
	maxSubjectsPerSlot = 256
)

// Tally holds the votes of recent slots. The zero value is empty.
type Tally struct {
	ring [maxTalliedSlots]struct {
		slot  uint64
		votes []Votes
	}
}

// Of returns the votes for a subject, or nil if they are unknown. The result is valid until the next call.
func (t *Tally) Of(s Subject) *Votes {
	entry := &t.ring[s.Slot%maxTalliedSlots]
	if entry.slot > s.Slot {
		return nil
	}
	if entry.slot < s.Slot {
		entry.slot, entry.votes = s.Slot, entry.votes[:0]
	}
	for i := range entry.votes {
		if entry.votes[i].Subject == s {
			return &entry.votes[i]
		}
	}
	if len(entry.votes) == maxSubjectsPerSlot {
		return nil
	}
	entry.votes = append(entry.votes, Votes{Subject: s})
	return &entry.votes[len(entry.votes)-1]
}

// Any reports whether the predicate f holds for any recorded set of votes with the given path and slot.
func (t *Tally) Any(path string, slot uint64, f func(*Votes) bool) bool {
	votes := t.ring[slot%maxTalliedSlots].votes
	for i := range votes {
		if v := &votes[i]; v.Slot == slot && v.Path == path && f(v) {
			return true
		}
	}
	return false
}
