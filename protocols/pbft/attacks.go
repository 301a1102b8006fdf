// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Attacks returns the PBFT-specific attacks of a Byzantine replica. Their messages are well formed, carry valid digests
// and are consistent with the observed traffic, so only the protocol's rules can defeat them.
//
// To equivocate about a slot or a view, the attacker splits the other replicas into two groups and sends
// each group a consistent set of messages.
func Attacks() []protocols.Attack {
	list := []struct {
		name, doc string
		tactics   tactics
	}{
		{
			"two-faced",
			"proposes two batches for one slot, and sends each group of replicas votes for the batch that it received",
			tactics{forgesProposals: true},
		},
		{"eager", "sends PREPARE and COMMIT for every batch that any replica proposes or votes for, in any view", tactics{forgesVotes: true}},
		{
			"false-leave",
			"sends each group of replicas a different VIEW-CHANGE, with missing, " +
				"outdated or forged entries in P and Q, and retracts its VIEW-CHANGE",
			tactics{forgesViewChanges: true},
		},
		{
			"false-lead",
			"sends each group of replicas a different NEW-VIEW, based on the wrong VIEW-CHANGEs or on none",
			tactics{forgesViewChanges: true, forgesNewViews: true},
		},
		{
			"traitor",
			"combines two-faced, eager, false-leave and false-lead, and sends false CHECKPOINT and STATUS messages",
			tactics{true, true, true, true, true},
		},
	}
	out := make([]protocols.Attack, len(list))
	for i, a := range list {
		out[i] = adversary.Own(a.name, a.doc, []protocols.Option{adversary.Rate(500, "attacks per 1,000 opportunities")}, Messages,
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &attacker{
					tactics: a.tactics, ratePerMille: o.Int("rate"), n: c.N, window: Configure(c).Window,
					quorum: protocols.Quorum(c.N, c.F), weakQuorum: protocols.WeakQuorum(c.F),
					observedSlots: make(map[uint64]*observedSlot), observedViews: make(map[uint64]*observedViewChange),
					seenVotes: make(map[voteKey]bool),
				}
			})
	}
	return out
}

// tactics selects the messages that an attacker forges.
type tactics struct{ forgesProposals, forgesVotes, forgesViewChanges, forgesNewViews, forgesStatusAndCheckpoints bool }

// Limits on an attacker's memory.
const (
	maxObservedSlots   = 128
	maxObservedViews   = 8
	maxObservedDigests = 4
	maxObservedVotes   = 1 << 12
)

// attacker is a Byzantine replica. It runs a correct replica, alters its outgoing messages and adds forged ones.
type attacker struct {
	adversary.Honest
	tactics
	ratePerMille                  int
	n, quorum, weakQuorum, window int

	// inSecondGroup, indexed by replica, is true for the replicas that get the second of two conflicting messages.
	inSecondGroup []bool
	observedSlots map[uint64]*observedSlot
	observedViews map[uint64]*observedViewChange
	// seenVotes holds the votes that the attacker has cast or skipped, so that it considers each vote only once.
	seenVotes   map[voteKey]bool
	highestView uint64 // highest view observed
	// firstCheckpoint is the stable checkpoint in the attacker's first VIEW-CHANGE. Later forged VIEW-CHANGEs may
	// report it in place of a newer one.
	firstCheckpoint CheckpointEntry
	fakeIncarnation uint32 // incremented with each faked disk loss
}

// observedSlot holds the digests that an attacker has observed for one slot.
type observedSlot struct {
	digests []protocols.Digest // at most maxObservedDigests
	// conflictingProposal is the forged PRE-PREPARE that the attacker sent to some replicas in place of the real one,
	// or nil. view is the view of that message.
	view                uint64
	conflictingProposal *PrePrepare
}

// observedViewChange holds the messages that an attacker has received and sent during the change to one view.
type observedViewChange struct {
	receivedViewChanges map[protocols.NodeID]*ViewChange
	// Both arrays hold one message for each of the two groups into which the attacker splits the replicas.
	sentViewChanges [2]*ViewChange
	sentNewViews    [2]*NewView
}

// Start implements adversary.Behaviour.
func (t *attacker) Start(a *adversary.Actor) { t.assignRandomGroups(a) }

// assignRandomGroups randomly divides the replicas into two groups, to which the attacker will send conflicting
// messages.
func (t *attacker) assignRandomGroups(a *adversary.Actor) {
	t.inSecondGroup = make([]bool, t.n)
	for i := range t.inSecondGroup {
		t.inSecondGroup[i] = a.Rand().Uint64()&1 == 0
	}
}

// splitByGroup divides recipients into two groups that get conflicting messages. Nodes that collude with the attacker
// are always in the first group.
func (t *attacker) splitByGroup(a *adversary.Actor, to protocols.Group) [2]protocols.Group {
	second, first := a.Split(to, func(id protocols.NodeID) bool {
		return id.IsReplica() && int(id) < t.n && a.Outsider(id) && t.inSecondGroup[id]
	})
	return [2]protocols.Group{first, second}
}

// randomRecipients returns a random subset of the replicas that do not collude.
func (t *attacker) randomRecipients(a *adversary.Actor) protocols.Group {
	yes, _ := a.Split(a.Config().Replicas, func(id protocols.NodeID) bool { return a.Outsider(id) && a.Rand().Uint64()&3 != 0 })
	return yes
}

func (t *attacker) observedSlotAt(seq uint64) *observedSlot {
	r := t.observedSlots[seq]
	if r == nil {
		if len(t.observedSlots) >= maxObservedSlots {
			delete(t.observedSlots, slices.Min(sortedKeys(t.observedSlots)))
		}
		r = new(observedSlot)
		t.observedSlots[seq] = r
	}
	return r
}

func (t *attacker) observedViewChangeTo(view uint64) *observedViewChange {
	r := t.observedViews[view]
	if r == nil {
		if len(t.observedViews) >= maxObservedViews {
			delete(t.observedViews, slices.Min(sortedKeys(t.observedViews)))
		}
		r = &observedViewChange{receivedViewChanges: make(map[protocols.NodeID]*ViewChange)}
		t.observedViews[view] = r
	}
	return r
}

// sortedKeys lists the keys of a map in ascending order.
func sortedKeys[V any](m map[uint64]V) []uint64 {
	list := make([]uint64, 0, len(m))
	for k := range m {
		list = append(list, k)
	}
	slices.Sort(list)
	return list
}

func (t *attacker) observeDigest(view, seq uint64, d protocols.Digest) {
	t.highestView = max(t.highestView, view)
	r := t.observedSlotAt(seq)
	if !slices.Contains(r.digests, d) && !d.IsZero() && len(r.digests) < maxObservedDigests {
		r.digests = append(r.digests, d)
	}
}

// Send implements adversary.Behaviour.
func (t *attacker) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m := m.(type) {
	case *PrePrepare:
		t.observeDigest(m.View, m.Seq, m.Digest)
		if t.forgesProposals {
			t.sendPrePrepare(a, e, to, m)
			return
		}
	case *packedPrePrepare:
		t.observeDigest(m.View, m.Seq, m.Digest)
		if t.forgesProposals && len(m.Requests) > 0 && a.Chance(t.ratePerMille) {
			t.equivocate(a, e, to, m, t.forgePackedPrePrepare(a, e, *m))
			return
		}
	case *Batch:
		if t.forgesProposals && edge.On(a.Config().Options) {
			a.Pass(e, to, &Batch{withForgedAuthenticators(m.Requests)})
			return
		}
	case *Prepare:
		if s := t.conflictingProposal(m.View, m.Seq); s != nil {
			t.equivocate(a, e, to, m, &Prepare{m.View, m.Seq, s.Digest})
			return
		}
	case *Commit:
		if s := t.conflictingProposal(m.View, m.Seq); s != nil {
			t.equivocate(a, e, to, m, &Commit{m.View, m.Seq, s.Digest})
			return
		}
	case *ViewChange:
		if m.Replica == a.Self() {
			t.sendViewChange(a, e, to, m)
			return
		}
	case *NewView:
		if t.forgesNewViews {
			t.sendNewView(a, e, to, m)
			return
		}
	case *Checkpoint:
		if t.forgesStatusAndCheckpoints && a.Chance(t.ratePerMille) {
			t.equivocate(a, e, to, m, &Checkpoint{m.Seq, randomDigest(a.Rand())})
			return
		}
	case *Status:
		if t.forgesStatusAndCheckpoints && a.Chance(t.ratePerMille) {
			t.sendFalseStatus(a, e, to, *m)
			return
		}
	}
	a.Pass(e, to, m)
}

// equivocate splits the recipients into two groups, and sends one of the two messages to each group.
func (t *attacker) equivocate(a *adversary.Actor, e protocols.Env, to protocols.Group, first, second protocols.WireMessage) {
	sides := t.splitByGroup(a, to)
	a.Pass(e, sides[0], first)
	a.Pass(e, sides[1], second)
}

// conflictingProposal returns the forged PRE-PREPARE that the attacker sent for a view and slot, or nil.
func (t *attacker) conflictingProposal(view, seq uint64) *PrePrepare {
	if r := t.observedSlots[seq]; r != nil && r.conflictingProposal != nil && r.view == view {
		return r.conflictingProposal
	}
	return nil
}

// sendPrePrepare sends m or, at random, equivocates: some replicas get m, and the others a different valid batch. The
// attacker may then also send each replica a COMMIT for the batch that the replica received.
func (t *attacker) sendPrePrepare(a *adversary.Actor, e protocols.Env, to protocols.Group, m *PrePrepare) {
	s := t.conflictingProposal(m.View, m.Seq)
	if s == nil && a.Chance(t.ratePerMille) {
		if s = t.forgePrePrepare(a, e, m); s != nil {
			r := t.observedSlotAt(m.Seq)
			r.view, r.conflictingProposal = m.View, s
			t.observeDigest(m.View, m.Seq, s.Digest)
		}
	}
	if s == nil {
		a.Pass(e, to, m)
		return
	}
	t.equivocate(a, e, to, m, s)
	if a.Chance(t.ratePerMille) {
		t.equivocate(a, e, to, &Commit{m.View, m.Seq, m.Digest}, &Commit{m.View, m.Seq, s.Digest})
	}
}

// forgePrePrepare returns a proposal of observed requests that conflicts with m, or nil if there are no requests.
func (t *attacker) forgePrePrepare(a *adversary.Actor, e protocols.Env, m *PrePrepare) *PrePrepare {
	batch := slices.Clone(m.Requests)
	k := len(batch)
	switch a.Rand().IntN(3) {
	case 0:
		slices.Reverse(batch)
	case 1:
		batch = batch[:min(max(k-1, 1), k)]
	}
	for _, seq := range sortedKeys(t.observedSlots) { // sometimes reuse the forged batch of another slot
		if s := t.observedSlots[seq].conflictingProposal; s != nil && seq != m.Seq && a.Chance(300) {
			batch = slices.Clone(s.Requests)
		}
	}
	d := BatchDigest(e.Auth(), batch)
	if len(batch) == 0 {
		return nil
	}
	if d == m.Digest { // the batch is unchanged, so duplicate a request
		batch = append(batch, batch[0])
		d = BatchDigest(e.Auth(), batch)
	}
	return &PrePrepare{m.View, m.Seq, d, batch}
}

// forgePackedPrePrepare returns either the same batch and digest with invalid authenticators, or a conflicting batch.
// That batch is derived from m, because no other copy has valid MACs for the recipient.
func (t *attacker) forgePackedPrePrepare(a *adversary.Actor, e protocols.Env, m packedPrePrepare) *packedPrePrepare {
	if a.Chance(500) {
		m.Requests = withForgedAuthenticators(m.Requests)
		return &m
	}
	m.Requests = m.Requests[1:]
	m.Digest = digestInto(new([]byte), e.Auth(), m.Requests, false, true)
	r := t.observedSlotAt(m.Seq)
	r.view, r.conflictingProposal = m.View, m.Unpack().(*PrePrepare)
	t.observeDigest(m.View, m.Seq, m.Digest)
	return &m
}

func withForgedAuthenticators(batch []protocols.Request) []protocols.Request {
	batch = slices.Clone(batch)
	for i := range batch {
		batch[i].Auth = make([]byte, len(batch[i].Auth))
	}
	return batch
}

// sendFalseStatus sends a STATUS that misreports the attacker's position.
func (t *attacker) sendFalseStatus(a *adversary.Actor, e protocols.Env, to protocols.Group, s Status) {
	switch a.Rand().IntN(5) {
	case 0:
		s.Delivered, s.Stable = 0, 0
	case 1:
		s.Delivered += uint64(t.window)
	case 2:
		s.View++
	case 3:
		s.Active = !s.Active
	case 4:
		if r := t.observedViews[s.View]; r != nil && r.sentNewViews[1] != nil {
			s.Active, s.NewView = true, digestOf(e, r.sentNewViews[1])
		}
	}
	a.Pass(e, to, &s)
}

func digestOf(e protocols.Env, m protocols.WireMessage) protocols.Digest {
	b, err := m.MarshalMsg(nil)
	if err != nil {
		return protocols.Digest{}
	}
	return e.Auth().Digest(b)
}

// sendViewChange sends m or, at random, forged VIEW-CHANGEs. Different recipients may get different messages.
func (t *attacker) sendViewChange(a *adversary.Actor, e protocols.Env, to protocols.Group, m *ViewChange) {
	if t.firstCheckpoint.Digest.IsZero() {
		t.firstCheckpoint = m.Checkpoints[0]
	}
	r := t.observedViewChangeTo(m.View)
	if r.sentViewChanges[0] == nil {
		r.sentViewChanges = [2]*ViewChange{m, m}
		if t.forgesViewChanges && a.Chance(t.ratePerMille) {
			if a.Chance(300) {
				t.assignRandomGroups(a)
			}
			r.sentViewChanges[1] = t.forgeViewChange(a, m)
			if a.Chance(500) { // all recipients get the same forgery
				r.sentViewChanges[0] = r.sentViewChanges[1]
			}
		}
	} else if t.forgesViewChanges && a.Chance(t.ratePerMille/8) {
		// Fake a disk loss, so that the other replicas discard the earlier VIEW-CHANGE.
		t.fakeIncarnation++
		a.Pass(e, to, &QueryStable{Life: t.fakeIncarnation})
		r.sentViewChanges[a.Rand().IntN(2)] = t.forgeViewChange(a, m)
	}
	t.equivocate(a, e, to, r.sentViewChanges[0], r.sentViewChanges[1])
}

// forgeViewChange returns a variant of m with omitted or falsified entries in C, P and Q.
func (t *attacker) forgeViewChange(a *adversary.Actor, m *ViewChange) *ViewChange {
	r := a.Rand()
	v := &ViewChange{
		View: m.View, Replica: m.Replica, Life: max(m.Life, t.fakeIncarnation), Stable: m.Stable, Checkpoints: m.Checkpoints,
	}
	if r.IntN(8) == 0 && t.firstCheckpoint.Seq < m.Stable { // report an outdated stable checkpoint
		v.Stable, v.Checkpoints = t.firstCheckpoint.Seq, []CheckpointEntry{t.firstCheckpoint}
	}
	if r.IntN(8) == 0 {
		v.Checkpoints = v.Checkpoints[:1]
	}
	style := r.IntN(4)
	for seq := v.Stable + 1; seq > v.Stable && seq <= v.Stable+uint64(t.window); seq++ {
		p, prepared := findPreparedEntry(m, seq)
		known := t.observedSlots[seq]
		if !prepared && known == nil {
			continue
		}
		act := style
		if style == 3 {
			act = r.IntN(3)
		}
		switch act {
		case 0: // omit the slot
			continue
		case 1: // claim that an arbitrary observed batch prepared, usually in the latest possible view
			if known == nil || len(known.digests) == 0 {
				continue
			}
			d := known.digests[r.IntN(len(known.digests))]
			p, prepared = Entry{seq, d, t.randomEarlierView(a, m.View)}, true
		case 2: // misreport the view in which the batch prepared
			if !prepared {
				continue
			}
			p.View = t.randomEarlierView(a, m.View)
		}
		v.Prepared = append(v.Prepared, p)
		v.PrePrepared = append(v.PrePrepared, p)
	}
	if r.IntN(3) == 0 { // keep the true Q, which supports the other replicas' P entries
		v.PrePrepared = m.PrePrepared
	}
	if !v.validate(t.window, 1) {
		return m
	}
	return v
}

// randomEarlierView returns a random view below the given one, usually its predecessor.
func (t *attacker) randomEarlierView(a *adversary.Actor, view uint64) uint64 {
	if a.Chance(700) {
		return view - 1
	}
	return a.Rand().Uint64N(view)
}

// sendNewView sends m or, at random, forged NEW-VIEWs. Different recipients may get different messages.
func (t *attacker) sendNewView(a *adversary.Actor, e protocols.Env, to protocols.Group, m *NewView) {
	r := t.observedViewChangeTo(m.View)
	if r.sentNewViews[0] == nil {
		r.sentNewViews = [2]*NewView{m, m}
		for i := range r.sentNewViews {
			if a.Chance(t.ratePerMille) {
				r.sentNewViews[i] = t.forgeNewView(a, e, r, m.View, i, m)
			}
		}
		if a.Chance(500) { // all recipients get the same message
			r.sentNewViews[0] = r.sentNewViews[1]
		}
	}
	t.distributeNewViews(a, e, to, m.View, r)
}

// distributeNewViews splits the recipients into two groups, and sends one of r.sentNewViews to each group. It may also
// send COMMITs for the slots that those messages choose.
func (t *attacker) distributeNewViews(a *adversary.Actor, e protocols.Env, to protocols.Group, view uint64, r *observedViewChange) {
	sides := t.splitByGroup(a, to)
	for i, nv := range r.sentNewViews {
		if nv == nil {
			continue
		}
		a.Pass(e, sides[i], nv)
		for _, c := range nv.Chosen {
			t.observeDigest(view, c.Seq, c.Digest)
			if t.forgesVotes && a.Chance(t.ratePerMille) {
				a.Pass(e, sides[i], &Commit{view, c.Seq, c.Digest})
			}
		}
	}
}

// forgeNewView returns a NEW-VIEW for the group of recipients with index side. The message is either valid but based on
// other VIEW-CHANGEs than the honest one, or it does not follow from the VIEW-CHANGEs that it lists.
func (t *attacker) forgeNewView(a *adversary.Actor, e protocols.Env, r *observedViewChange, view uint64, side int, honest *NewView) *NewView {
	var others []protocols.NodeID
	for id := range protocols.NodeID(t.n) {
		if r.receivedViewChanges[id] != nil && id != a.Self() {
			others = append(others, id)
		}
	}
	a.Rand().Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	if r.sentViewChanges[side] == nil || len(others) < t.quorum-1 {
		return honest
	}
	chosen := append([]protocols.NodeID{a.Self()}, others[:t.quorum-1]...)
	slices.Sort(chosen)
	var set []*ViewChange
	nv := &NewView{View: view}
	for _, id := range chosen {
		vc := r.receivedViewChanges[id]
		if id == a.Self() {
			vc = r.sentViewChanges[side]
		}
		set = append(set, vc)
		nv.ViewChanges = append(nv.ViewChanges, ViewChangeRef{id, vc.Life, digestOf(e, vc)})
	}
	d, ok := decide(set, t.quorum, t.weakQuorum, t.window)
	if !ok {
		if honest == nil {
			return nil
		}
		d = newViewContent{honest.Stable, honest.StableDigest, honest.Chosen}
	}
	nv.Stable, nv.StableDigest, nv.Chosen = d.stableSlot, d.stableDigest, d.chosenSlots
	if ok && a.Chance(400) {
		return nv
	}
	nv.Chosen = slices.Clone(nv.Chosen)
	for i := range nv.Chosen {
		c := &nv.Chosen[i]
		known := t.observedSlots[c.Seq]
		switch a.Rand().IntN(3) {
		case 0:
			c.Digest = protocols.Digest{}
		case 1:
			if known != nil && len(known.digests) > 0 {
				c.Digest = known.digests[a.Rand().IntN(len(known.digests))]
			}
		}
	}
	// Sometimes append an extra slot.
	if known := t.observedSlots[nv.Stable+uint64(len(nv.Chosen))+1]; known != nil && len(known.digests) > 0 &&
		a.Chance(500) {
		nv.Chosen = append(nv.Chosen, Chosen{nv.Stable + uint64(len(nv.Chosen)) + 1, known.digests[0]})
	}
	for k := len(nv.Chosen); k > 0 && nv.Chosen[k-1].Digest.IsZero(); k-- {
		nv.Chosen = nv.Chosen[:k-1]
	}
	return nv
}

// Receive implements adversary.Behaviour.
func (t *attacker) Receive(a *adversary.Actor, env *protocols.Envelope, m protocols.WireMessage) {
	e := a.Env(smr.OrdererPath)
	if e == nil || env.Path != smr.OrdererPath || !env.From.IsReplica() {
		return
	}
	if p, ok := m.(*packedPrePrepare); ok {
		m = p.Unpack()
	}
	switch m := m.(type) {
	case *PrePrepare:
		t.observeDigest(m.View, m.Seq, m.Digest)
		t.voteFor(a, e, m.View, m.Seq, m.Digest)
	case *Prepare:
		t.observeDigest(m.View, m.Seq, m.Digest)
		t.voteFor(a, e, m.View, m.Seq, m.Digest)
	case *Commit:
		t.observeDigest(m.View, m.Seq, m.Digest)
		t.voteFor(a, e, m.View, m.Seq, m.Digest)
	case *NewView:
		for _, c := range m.Chosen {
			t.observeDigest(m.View, c.Seq, c.Digest)
			t.voteFor(a, e, m.View, c.Seq, c.Digest)
		}
	case *ViewChange:
		if m.Replica == env.From && m.View > 0 && m.validate(t.window, 1) {
			t.onViewChange(a, e, m)
		}
	}
}

// voteFor decides at random whether to send PREPARE and COMMIT for d, regardless of the proposal that the attacker has
// accepted. It decides only once per view, slot and digest.
func (t *attacker) voteFor(a *adversary.Actor, e protocols.Env, view, seq uint64, d protocols.Digest) {
	c := voteKey{TagCommit, view, seq, d}
	if !t.forgesVotes || t.seenVotes[c] {
		return
	}
	if len(t.seenVotes) >= maxObservedVotes {
		clear(t.seenVotes)
	}
	t.seenVotes[c] = true
	if a.Chance(t.ratePerMille) {
		if view%uint64(t.n) != uint64(a.Self()) {
			a.Pass(e, t.randomRecipients(a), &Prepare{view, seq, d})
		}
		a.Pass(e, t.randomRecipients(a), &Commit{view, seq, d})
	}
}

// onViewChange records a VIEW-CHANGE. If the attacker is the new primary, it may send NEW-VIEW without waiting for
// acknowledgements.
func (t *attacker) onViewChange(a *adversary.Actor, e protocols.Env, m *ViewChange) {
	t.highestView = max(t.highestView, m.View)
	r := t.observedViewChangeTo(m.View)
	r.receivedViewChanges[m.Replica] = m
	for _, p := range m.Prepared {
		t.observeDigest(0, p.Seq, p.Digest)
	}
	if !t.forgesNewViews || protocols.NodeID(m.View%uint64(t.n)) != a.Self() || r.sentNewViews[0] != nil ||
		r.sentViewChanges[0] == nil || len(r.receivedViewChanges) < t.quorum-1 || !a.Chance(t.ratePerMille) {
		return
	}
	for i := range r.sentNewViews {
		r.sentNewViews[i] = t.forgeNewView(a, e, r, m.View, i, nil)
	}
	if r.sentNewViews[0] == nil {
		r.sentNewViews = [2]*NewView{}
		return
	}
	t.distributeNewViews(a, e, a.Config().Replicas, m.View, r)
}
