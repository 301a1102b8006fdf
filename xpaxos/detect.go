// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Kinds of accusation. Outside anarchy a replica whose fault could do harm in anarchy is accused
// of one of them, and no benign one ever is (section 4.4 of the paper).
const (
	// StateLoss: it has signed for a slot in a view, and its prepare log does not know of it.
	StateLoss uint8 = iota + 1
	// ForkI: its prepare log has another batch there, or one of an earlier view.
	ForkI
	// ForkII: its prepare log is one of a later view, and not what that view began with.
	ForkII
	// Equivocation: it has signed two VIEW-CHANGEs for one view. The paper does not name it.
	Equivocation
)

// AccusationName names a kind in traces.
func AccusationName(kind uint8) string {
	return [...]string{"?", "state loss", "fork I", "fork II", "equivocation", "?"}[min(kind, Equivocation+1)]
}

// prepared returns what the prepare log of a VIEW-CHANGE has at a slot, or nil.
func (m *ViewChange) prepared(seq uint64) *Chosen {
	i, ok := slices.BinarySearchFunc(m.Prepares, seq, func(c Chosen, seq uint64) int {
		return int(int64(c.Seq) - int64(seq))
	})
	if !ok {
		return nil
	}
	return &m.Prepares[i]
}

// validPrepares reports whether the prepare log is one that a replica may have: the primary of
// its view has signed it, and all active replicas of that view have confirmed what it rests on.
func (m *ViewChange) validPrepares(g *Groups) bool {
	if m.Pre >= m.View || m.Primary != g.At(m.Pre).Primary {
		return false
	}
	last := m.Stable.Seq
	for i := range m.Prepares {
		if last++; m.Prepares[i].Seq != last {
			return false
		}
	}
	return m.Pre == 0 && len(m.Confirms) == 0 || m.Pre > 0 && confirmed(m.Confirms, m.Pre, g)
}

// onlyProposed returns the digests of the batches that a VIEW-CHANGE has in its prepare log only. Nobody but
// the primary of that log has to have seen them.
func (m *ViewChange) onlyProposed() (out []protocols.Digest) {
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

// withBatches adds them to the own VIEW-CHANGE.
func (x *Replica) withBatches(m *ViewChange) *ViewChange {
	full := *m
	for _, d := range m.onlyProposed() {
		full.Batches = append(full.Batches, x.batches(d)...)
	}
	return &full
}

// covered reports whether this replica has these batches and can give them to others: a view cannot begin with
// a batch that nobody has.
func (x *Replica) covered(m *ViewChange) bool {
	came := make(map[protocols.Digest][]protocols.Request)
	for i := range m.Batches {
		if d, ok := received(x.env.Auth(), m.Batches[i].Requests); ok {
			came[d] = m.Batches[i].Requests
		}
	}
	need := m.onlyProposed()
	for _, d := range need {
		if !x.have(d) && came[d] == nil {
			return false
		}
	}
	for _, d := range need {
		if came[d] != nil {
			x.change.offered[d] = came[d]
		}
	}
	return true
}

// confirmed reports whether all active replicas of a view have confirmed the same.
func confirmed(list []Confirm, view uint64, g *Groups) bool {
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

// contradicts compares the VIEW-CHANGE m of a replica with an entry of the commit log of
// another one. The result is a kind of accusation, ForkII as a suspicion only, or 0. That the replica
// has signed the entry matters only if its prepare log is not of a later view.
func contradicts(m *ViewChange, e *Entry) uint8 {
	if e.Seq <= m.Stable.Seq {
		return 0
	}
	p := m.prepared(e.Seq)
	switch {
	case m.Pre > e.View:
		if p == nil || p.Digest != e.Digest {
			return ForkII
		}
	case !slices.Contains(e.Signers, m.Replica):
		return 0
	case p == nil:
		return StateLoss
	case m.Pre < e.View || p.Digest != e.Digest: // as corrected: older than the entry, not than the new view
		return ForkI
	}
	return 0
}

// examine looks for faulty senders in a set of VIEW-CHANGEs in ascending order of the senders.
// It returns at most one accusation for each, and one suspicion of a FORK-II.
func examine(view uint64, set []*ViewChange) (proven, suspected []Accusation) {
	base := uint64(0) // a FORK-II does no harm up to there, and what it would be proven with is gone
	for _, m := range set {
		base = max(base, m.Stable.Seq)
	}
	for i, m := range set {
		if i+1 < len(set) && set[i+1].Replica == m.Replica {
			proven = append(proven, Accusation{Kind: Equivocation, View: view, Accused: m.Replica, Changes: []ViewChange{*m, *set[i+1]}})
		}
		if i > 0 && set[i-1].Replica == m.Replica {
			continue
		}
		doubt := false
		for _, o := range set {
			kind, at := uint8(0), uint64(0)
			for j := range o.Log {
				k := contradicts(m, &o.Log[j])
				if k == ForkII && !doubt && o.Log[j].Seq > base {
					doubt = true
					suspected = append(suspected, Accusation{Kind: k, View: view, Accused: m.Replica, Seq: o.Log[j].Seq, Changes: []ViewChange{*m}})
				} else if k != 0 && k != ForkII {
					kind, at = k, o.Log[j].Seq
					break
				}
			}
			if kind != 0 {
				proven = append(proven, Accusation{Kind: kind, View: view, Accused: m.Replica, Seq: at, Changes: []ViewChange{*m, *o}})
				break
			}
		}
	}
	return proven, suspected
}

// union merges the sets of all VC-FINALs, in ascending order of the senders and, where one has
// sent several, of their digests.
func union(h protocols.Hasher, finals []*VCFinal) (set []*ViewChange, digests []protocols.Digest) {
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

// without removes the VIEW-CHANGEs of some replicas, and returns what VC-CONFIRM says of the
// rest.
func without(h protocols.Hasher, set []*ViewChange, digests []protocols.Digest, accused map[protocols.NodeID]bool) ([]*ViewChange, protocols.Digest) {
	var rest []*ViewChange
	var b []byte
	for i, m := range set {
		if !accused[m.Replica] {
			rest, b = append(rest, m), append(b, digests[i][:]...)
		}
	}
	return rest, h.Digest(b)
}

// Verify checks an accusation without any knowledge but the keys: check answers whether a
// signature is good, path is where the replicas of the cluster run ("" as the outermost
// instance), groups is the mapping of views. It returns what is wrong with the accusation, or
// nil if the accused replica is proven to be faulty.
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
		return nil
	}
	for i := range o.Log {
		if o.Log[i].Seq == a.Seq && contradicts(m, &o.Log[i]) == a.Kind && a.Kind != 0 {
			return nil
		}
	}
	return fmt.Errorf("accusation: the two VIEW-CHANGEs show no %s at slot %d", AccusationName(a.Kind), a.Seq)
}

// verifyFork repeats the selection that the view of the prepare log began with.
func (a *Accusation) verifyFork(h protocols.Hasher, path string, check func(*protocols.Part) bool, groups *Groups) error {
	m := &a.Changes[0]
	members := groups.At(m.Pre).Members
	if m.Pre == 0 || !confirmed(a.Confirms, m.Pre, groups) || len(a.Finals) != len(members) {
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
		parts = append(parts, signature(f.Replica, path, TagVCFinal, f.digest(h), f.Signature))
	}
	for _, p := range parts {
		if !check(&p) {
			return errors.New("accusation: invalid signature")
		}
	}
	chosen, ok := reselect(h, finals, a.Confirms[0].Digest)
	if !ok {
		return errors.New("accusation: the VC-FINALs do not match the confirmed set")
	}
	if !chosen.forks(m, a.Seq) {
		return fmt.Errorf("accusation: slot %d of the prepare log matches the initial log of its view", a.Seq)
	}
	return nil
}

// reselect returns the selection of a view from what it began with. Which replicas had been
// accused of FORK-II then is not known, so all sets of one accused are tried.
func reselect(h protocols.Hasher, finals []*VCFinal, confirmed protocols.Digest) (*selection, bool) {
	set, digests := union(h, finals)
	proven, suspected := examine(finals[0].View, set)
	accused := make(map[protocols.NodeID]bool)
	for i := range proven {
		accused[proven[i].Accused] = true
	}
	rest, d := without(h, set, digests, accused)
	for i := 0; d != confirmed && i < len(suspected); i++ {
		one := map[protocols.NodeID]bool{suspected[i].Accused: true}
		for r := range accused {
			one[r] = true
		}
		rest, d = without(h, set, digests, one)
	}
	return choose(rest), d == confirmed
}

// forks reports whether the prepare log of a VIEW-CHANGE is not what its view began with.
func (s *selection) forks(m *ViewChange, seq uint64) bool {
	if seq > s.base.Seq+uint64(len(s.batches)) || seq <= m.Stable.Seq {
		return false
	}
	if seq <= s.base.Seq { // a correct replica makes that checkpoint stable before it adopts the view
		return true
	}
	p := m.prepared(seq)
	return p == nil || p.Digest != s.batches[seq-s.base.Seq-1]
}

// judge looks for faults in what all active replicas have got, before the view begins. A suspicion of a
// FORK-II is asked about for 2 delta.
func (x *Replica) judge() {
	c := x.change
	c.union, c.digests = union(x.env.Auth(), c.finals)
	proven, suspected := examine(x.view, c.union)
	c.accused = make(map[protocols.NodeID]bool)
	for i := range proven {
		c.accused[proven[i].Accused] = true
		x.accuse(&proven[i])
	}
	asked := false
	for i := range suspected {
		a := &suspected[i]
		if c.accused[a.Accused] {
			continue
		}
		asked = true
		q := &ForkQuery{View: x.view, Seq: a.Seq, Change: a.Changes[0]}
		x.multicast(x.groups.At(q.Change.Pre).Members, q)
		x.onForkQuery(x.env.Self(), q)
	}
	if asked {
		x.env.SetTimer(2*x.opt.delta, timerFork, x.view)
		return
	}
	x.confirm()
}

// confirm sends VC-CONFIRM.
func (x *Replica) confirm() {
	c := x.change
	if c == nil || c.rest != nil || c.union == nil || x.phase != changing {
		return
	}
	auth := x.env.Auth()
	rest, d := without(auth, c.union, c.digests, c.accused)
	whole := 0
	for _, m := range rest {
		if !m.Forgot {
			whole++
		}
	}
	if whole < x.cfg.N-x.cfg.F {
		x.suspect("too few VIEW-CHANGEs of replicas that are not accused", protocols.Nobody)
		return
	}
	c.rest = rest
	if c.said != nil && c.said.Digest != d {
		x.suspect("an earlier life has confirmed something else", protocols.Nobody)
		return
	}
	m := &Confirm{View: x.view, Digest: d, Replica: x.env.Self()}
	m.Signature = auth.Sign(TagConfirm, m.digest(auth))
	c.said = m
	chosen := choose(rest)
	o := Origin{View: x.view, End: chosen.base.Seq + uint64(len(chosen.batches))}
	for _, f := range c.finals {
		o.Finals = append(o.Finals, *f)
	}
	x.remember(&o)
	x.record(&ViewRecord{View: x.view, Confirm: []Confirm{*m}, Origin: []Origin{o}})
	c.confirms[x.group.Members.Index(m.Replica)] = m
	x.multicast(x.group.Members, m)
	x.confirmedAll()
}

// onConfirm handles VC-CONFIRM.
func (x *Replica) onConfirm(m *Confirm) {
	c, k := x.change, x.group.Members.Index(m.Replica)
	if !x.opt.detect || !x.active() || c == nil || x.phase != changing || k < 0 || c.confirms[k] != nil {
		return
	}
	c.confirms[k] = m
	x.news++
	x.confirmedAll()
}

// confirmedAll goes on when all active replicas have made the same of the VC-FINALs.
func (x *Replica) confirmedAll() {
	c := x.change
	if c.rest == nil || c.choice != nil {
		return
	}
	own := c.confirms[x.group.Members.Index(x.env.Self())]
	for _, m := range c.confirms {
		if m == nil {
			return
		}
		if m.Digest != own.Digest {
			x.suspect("VC-CONFIRMs differ", protocols.Nobody)
			return
		}
	}
	c.choice = choose(c.rest)
	x.selected()
}

// maxOrigins bounds what is kept for FORK-II queries; the oldest goes. Only if so many views in a row are
// confirmed and come to nothing can a fault go unnoticed.
const maxOrigins = 64

// remember keeps what a view begins with for as long as somebody may ask: from VC-CONFIRM on, since
// its primary has all of them before anybody else knows that the view has begun.
func (x *Replica) remember(o *Origin) {
	x.origins = slices.DeleteFunc(x.origins, func(p Origin) bool { return p.View == o.View })
	if len(x.origins) == maxOrigins {
		oldest := 0
		if x.origins[0].View == x.pre { // it belongs to the own prepare log
			oldest = 1
		}
		x.origins = slices.Delete(x.origins, oldest, oldest+1)
	}
	x.origins = append(x.origins, *o)
}

// began adds all VC-CONFIRMs to what a view began with.
func (x *Replica) began(view uint64, confirms []Confirm) {
	if i := x.origin(view); i >= 0 {
		x.origins[i].Confirms = confirms
	}
}

func (x *Replica) origin(view uint64) int {
	return slices.IndexFunc(x.origins, func(o Origin) bool { return o.View == view })
}

// onForkQuery handles FORK-II-QUERY: replicas that were active in the view of the prepare log know
// what that view began with.
func (x *Replica) onForkQuery(from protocols.NodeID, q *ForkQuery) {
	if q.View != q.Change.View {
		return
	}
	i := x.origin(q.Change.Pre)
	if i < 0 || len(x.origins[i].Finals) == 0 || !q.Change.valid(&x.groups) || !q.Change.validPrepares(&x.groups) {
		return
	}
	o := &x.origins[i]
	finals := make([]*VCFinal, len(o.Finals))
	for i := range o.Finals {
		finals[i] = &o.Finals[i]
	}
	if s, ok := reselect(x.env.Auth(), finals, q.Change.Confirms[0].Digest); ok && s.forks(&q.Change, q.Seq) {
		a := &Accusation{
			Kind: ForkII, View: q.View, Accused: q.Change.Replica, Seq: q.Seq, Changes: []ViewChange{q.Change}, Confirms: q.Change.Confirms, Finals: o.Finals,
		}
		if !x.accuse(a) { // the broadcast may have come before the sender could use it
			x.serve(from, a, a.View, uint64(a.Accused))
		}
	}
}

// accusationKey names an accusation: each is made and forwarded once.
type accusationKey struct {
	accused protocols.NodeID
	kind    uint8
	view    uint64
}

// maxCharges bounds the accusations that a replica remembers; further ones are not forwarded.
const maxCharges = 1 << 12

// accuse tells everybody of a proven fault, once, and reports whether it did so now.
func (x *Replica) accuse(a *Accusation) bool {
	if x.excludes(a) {
		x.change.accused[a.Accused] = true
	}
	k := accusationKey{a.Accused, a.Kind, a.View}
	if x.replaying || x.charges[k] || len(x.charges) == maxCharges {
		return false
	}
	x.charges[k] = true
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: a.View, Seq: a.Seq, Peer: a.Accused, Note: noteAccuses + AccusationName(a.Kind)})
	x.multicast(x.cfg.Replicas, a)
	return true
}

// excludes reports whether an accusation, if valid, removes another replica from the current view change. Only FORK-II
// does. Other kinds show in the set that all active replicas have, so a replica that proves its own fault to one of
// them cannot make them disagree.
func (x *Replica) excludes(a *Accusation) bool {
	c := x.change
	return c != nil && c.accused != nil && c.rest == nil && !c.accused[a.Accused] && a.View == x.view &&
		a.Kind == ForkII && len(a.Changes) > 0 && slices.Contains(c.digests, a.Changes[0].digest(x.env.Auth()))
}

// noteAccuses begins the Note of an event that names a faulty replica: Peer.
const noteAccuses = "accuses: "

// onAccusation handles STATE-LOSS, FORK-I and FORK-II of others.
func (x *Replica) onAccusation(a *Accusation) {
	if !x.opt.detect || x.charges[accusationKey{a.Accused, a.Kind, a.View}] && !x.excludes(a) {
		return
	}
	auth := x.env.Auth()
	if err := a.Verify(auth, x.env.Path(), func(p *protocols.Part) bool { return auth.VerifyPart(p, 0, x.cfg.N) }, &x.groups); err == nil {
		x.accuse(a)
	}
}
