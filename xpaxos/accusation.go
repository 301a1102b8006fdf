// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Kinds of accusation. Outside anarchy, every replica whose fault could violate safety in anarchy is accused, and no
// benign replica is (section 4.4 of the paper).
const (
	// StateLoss means that the replica signed a commit log entry whose slot is missing from its prepare log.
	StateLoss uint8 = iota + 1
	// ForkI means that the replica signed a commit log entry, but its prepare log has a different batch in that slot or
	// belongs to an earlier view.
	ForkI
	// ForkII means that the replica's prepare log belongs to a later view than a commit log entry, and differs from the
	// initial log of that later view.
	ForkII
	// Equivocation means that the replica signed two VIEW-CHANGEs for one view, neither with the flag Forgot. This kind
	// is not in the paper.
	Equivocation
)

// AccusationName returns the name under which a kind of accusation appears in traces.
func AccusationName(kind uint8) string {
	return [...]string{"?", "state loss", "fork I", "fork II", "equivocation", "?"}[min(kind, Equivocation+1)]
}

// prepareAt returns the prepare log entry for a slot, or nil.
func (m *ViewChange) prepareAt(seq uint64) *Chosen {
	i, ok := slices.BinarySearchFunc(m.Prepares, seq, func(c Chosen, seq uint64) int {
		return cmp.Compare(int64(c.Seq-seq), 0)
	})
	if !ok {
		return nil
	}
	return &m.Prepares[i]
}

// validPrepares reports whether the prepare log is well-formed: it has no gaps, names the primary of its view, and has
// the VC-CONFIRMs of all active replicas of that view. It does not verify signatures.
func (m *ViewChange) validPrepares(g *Groups) bool {
	if m.Pre >= m.View || m.Primary != g.At(m.Pre).Primary {
		return false
	}
	last := m.Stable.Seq
	for i := range m.Prepares {
		last++
		if m.Prepares[i].Seq != last {
			return false
		}
	}
	return m.Pre == 0 && len(m.Confirms) == 0 || m.Pre > 0 && confirmedByAll(m.Confirms, m.Pre, g)
}

// uncommittedDigests returns the digests of the batches that are in the prepare log but not in the commit log. The
// primary that proposed such a batch may hold the only copy.
func (m *ViewChange) uncommittedDigests() (out []protocols.Digest) {
	for i, j := 0, 0; i < len(m.Prepares); i++ {
		p := &m.Prepares[i]
		for j < len(m.Log) && m.Log[j].Seq < p.Seq {
			j++
		}
		if !p.Digest.IsZero() && (j == len(m.Log) || m.Log[j].Seq != p.Seq || m.Log[j].Digest != p.Digest) {
			out = append(out, p.Digest)
		}
	}
	return out
}

// confirmedByAll reports whether list has matching VC-CONFIRMs from all active replicas of a view.
func confirmedByAll(list []Confirm, view uint64, g *Groups) bool {
	members := g.At(view).Members
	if len(list) != len(members) {
		return false
	}
	for i := range list {
		if list[i].View != view || list[i].Replica != members[i] || list[i].Digest != list[0].Digest {
			return false
		}
	}
	return true
}

// contradictionKind compares the prepare log in m with a commit log entry, and returns the kind of accusation or 0.
// ForkII is only a suspicion. It applies even if the sender of m did not sign the entry; the other kinds need its
// signature.
func contradictionKind(m *ViewChange, e *Entry) uint8 {
	if e.Seq <= m.Stable.Seq {
		return 0
	}
	p := m.prepareAt(e.Seq)
	switch {
	case m.Pre > e.View:
		if p == nil || p.Digest != e.Digest {
			return ForkII
		}
	case !slices.Contains(e.Signers, m.Replica):
		return 0
	case p == nil:
		return StateLoss
	// Compare the view of the prepare log with the view of the commit log entry. The paper compares it with the view
	// being entered instead, but that would accuse benign replicas.
	case m.Pre < e.View || p.Digest != e.Digest:
		return ForkI
	}
	return 0
}

// spansIncarnations reports whether a is a pair of VIEW-CHANGEs that a correct replica can sign before and after a disk
// loss. Such a pair is not an accusation. It still excludes its sender from the view change, because releases up to 0.5
// exclude it, and all active replicas must confirm the same set.
func (a *Accusation) spansIncarnations() bool {
	return a.Kind == Equivocation && (a.Changes[0].Forgot || a.Changes[1].Forgot)
}

// findFaults looks for faulty senders in a set of VIEW-CHANGEs that is sorted by sender. For each VIEW-CHANGE it
// returns at most one equivocation, one other proven fault, and one suspected FORK-II.
func findFaults(view uint64, set []*ViewChange) (proven, suspected []Accusation) {
	// base is the slot of the highest checkpoint. A FORK-II at or below it is harmless, and the evidence for it has
	// been pruned.
	base := uint64(0)
	for _, m := range set {
		base = max(base, m.Stable.Seq)
	}
	for i, m := range set {
		if i+1 < len(set) && set[i+1].Replica == m.Replica {
			// Prefer a second message without the flag Forgot, so that a flagged one cannot hide an equivocation.
			j := slices.IndexFunc(set[i+1:], func(o *ViewChange) bool { return o.Replica == m.Replica && !o.Forgot })
			proven = append(proven, Accusation{
				Kind: Equivocation, View: view, Accused: m.Replica, Changes: []ViewChange{*m, *set[i+1+max(j, 0)]},
			})
		}
		if i > 0 && set[i-1].Replica == m.Replica && !m.Forgot && !set[i-1].Forgot { // the sender is already accused
			continue
		}
		forkSuspected := false
		for _, o := range set {
			kind, at := uint8(0), uint64(0)
			for j := range o.Log {
				k := contradictionKind(m, &o.Log[j])
				if k == ForkII && !forkSuspected && o.Log[j].Seq > base {
					forkSuspected = true
					suspected = append(suspected, Accusation{
						Kind: k, View: view, Accused: m.Replica, Seq: o.Log[j].Seq, Changes: []ViewChange{*m},
					})
				} else if k != 0 && k != ForkII {
					kind, at = k, o.Log[j].Seq
					break
				}
			}
			if kind != 0 {
				proven = append(proven, Accusation{
					Kind: kind, View: view, Accused: m.Replica, Seq: at, Changes: []ViewChange{*m, *o},
				})
				break
			}
		}
	}
	return proven, suspected
}

// unionOfVCFinals returns the distinct VIEW-CHANGEs of all VC-FINALs, sorted by sender and then by digest.
func unionOfVCFinals(h protocols.Hasher, finals []*VCFinal) (set []*ViewChange, digests []protocols.Digest) {
	type item struct {
		m *ViewChange
		d protocols.Digest
	}
	var all []item
	for _, f := range finals {
		for i := range f.Set {
			all = append(all, item{&f.Set[i], f.Set[i].digest(h)})
		}
	}
	slices.SortStableFunc(all, func(a, b item) int {
		if a.m.Replica != b.m.Replica {
			return int(a.m.Replica) - int(b.m.Replica)
		}
		return slices.Compare(a.d[:], b.d[:])
	})
	all = slices.CompactFunc(all, func(a, b item) bool { return a.m.Replica == b.m.Replica && a.d == b.d })
	for _, i := range all {
		set, digests = append(set, i.m), append(digests, i.d)
	}
	return set, digests
}

// withoutAccused returns the VIEW-CHANGEs of the replicas that are not accused, and their digest for VC-CONFIRM.
func withoutAccused(
	h protocols.Hasher, set []*ViewChange, digests []protocols.Digest, accused map[protocols.NodeID]bool,
) ([]*ViewChange, protocols.Digest) {
	var rest []*ViewChange
	var b []byte
	for i, m := range set {
		if !accused[m.Replica] {
			rest, b = append(rest, m), append(b, digests[i][:]...)
		}
	}
	return rest, h.Digest(b)
}

// Verify returns nil if the accusation proves that the accused replica is faulty, and otherwise its defect. It needs
// only the public keys: check verifies a signature, path is the protocol instance's path ("" for the outermost
// instance), and groups maps views to synchronous groups.
func (a *Accusation) Verify(h protocols.Hasher, path string, check func(*protocols.Part) bool, groups *Groups) error {
	if len(a.Changes) == 0 || a.Changes[0].Replica != a.Accused || a.Changes[0].View != a.View {
		return errors.New("accusation: it has no VIEW-CHANGE of the accused replica for that view")
	}
	for i := range a.Changes {
		m := &a.Changes[i]
		if m.View != a.View || !m.valid(groups) || !m.validPrepares(groups) {
			return fmt.Errorf("accusation: VIEW-CHANGE %d is not well-formed", i)
		}
		for _, p := range m.parts(nil, h, path) {
			if !check(&p) {
				return fmt.Errorf("accusation: invalid signature in VIEW-CHANGE %d", i)
			}
		}
	}
	m := &a.Changes[0]
	if a.Kind == ForkII {
		return a.verifyFork(h, path, check, groups)
	}
	if len(a.Changes) != 2 {
		return errors.New("accusation: two VIEW-CHANGEs are required")
	}
	o := &a.Changes[1]
	if a.Kind == Equivocation {
		if o.Replica != m.Replica || o.digest(h) == m.digest(h) {
			return errors.New("accusation: these are not two different VIEW-CHANGEs of one replica")
		}
		if a.spansIncarnations() {
			return errors.New("accusation: a replica that lost its disk may sign a second VIEW-CHANGE")
		}
		return nil
	}
	for i := range o.Log {
		if o.Log[i].Seq == a.Seq && contradictionKind(m, &o.Log[i]) == a.Kind && a.Kind != 0 {
			return nil
		}
	}
	return fmt.Errorf("accusation: the two VIEW-CHANGEs show no %s at slot %d", AccusationName(a.Kind), a.Seq)
}

// verifyFork verifies a FORK-II by recomputing the initial log of the prepare log's view.
func (a *Accusation) verifyFork(
	h protocols.Hasher, path string, check func(*protocols.Part) bool, groups *Groups,
) error {
	m := &a.Changes[0]
	members := groups.At(m.Pre).Members
	if m.Pre == 0 || !confirmedByAll(a.Confirms, m.Pre, groups) || len(a.Finals) != len(members) {
		return errors.New("accusation: no proof of the initial log of the prepare log's view")
	}
	parts := confirmParts(nil, h, path, a.Confirms)
	finals := make([]*VCFinal, len(members))
	for i := range a.Finals {
		f := &a.Finals[i]
		if f.View != m.Pre || f.Replica != members[i] {
			return errors.New("accusation: a VC-FINAL is not from an active replica")
		}
		finals[i] = f
		parts = append(parts, signaturePart(f.Replica, path, TagVCFinal, f.digest(h), f.Signature))
	}
	for _, p := range parts {
		if !check(&p) {
			return errors.New("accusation: invalid signature")
		}
	}
	chosen, ok := recomputeSelection(h, finals, a.Confirms[0].Digest)
	if !ok {
		return errors.New("accusation: the VC-FINALs do not match the confirmed set")
	}
	if !chosen.contradictedBy(m, a.Seq) {
		return fmt.Errorf("accusation: slot %d of the prepare log matches the initial log of its view", a.Seq)
	}
	return nil
}

// recomputeSelection returns the initial log of a view, given its VC-FINALs, and whether the result matches the
// confirmed digest. The VC-FINALs do not show which replica, if any, was excluded for FORK-II, so each suspect is
// tried.
func recomputeSelection(h protocols.Hasher, finals []*VCFinal, confirmed protocols.Digest) (*selectedLog, bool) {
	set, digests := unionOfVCFinals(h, finals)
	proven, suspected := findFaults(finals[0].View, set)
	accused := make(map[protocols.NodeID]bool)
	for i := range proven {
		accused[proven[i].Accused] = true
	}
	rest, d := withoutAccused(h, set, digests, accused)
	for i := 0; d != confirmed && i < len(suspected); i++ {
		one := map[protocols.NodeID]bool{suspected[i].Accused: true}
		for r := range accused {
			one[r] = true
		}
		rest, d = withoutAccused(h, set, digests, one)
	}
	return selectLog(rest), d == confirmed
}

// contradictedBy reports whether the prepare log in m deviates at slot seq from s, the initial log of its view.
func (s *selectedLog) contradictedBy(m *ViewChange, seq uint64) bool {
	if seq > s.checkpoint.Seq+uint64(len(s.batchDigests)) || seq <= m.Stable.Seq {
		return false
	}
	if seq <= s.checkpoint.Seq {
		// A correct replica makes the initial log's checkpoint stable before it adopts the view. Its prepare log
		// therefore cannot start below that checkpoint.
		return true
	}
	p := m.prepareAt(seq)
	return p == nil || p.Digest != s.batchDigests[seq-s.checkpoint.Seq-1]
}
