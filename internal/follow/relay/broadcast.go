// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// The agents exchange their views (signed lists of the relays to admit; see [View]) by Dolev-Strong broadcast. In step
// k of f+1, an agent accepts a view that k agents have signed, and passes it on with its own signature at the end of
// that step. A view that is accepted in the last step has the signature of a correct agent, which has sent it to all
// others. With timely links, all correct agents therefore end with the same views, no matter when and to whom the
// faulty agents send their own views.

// acceptedView is a [View] (list of relays to admit) that this agent has accepted. A ballot holds one acceptedView per
// author.
type acceptedView struct {
	view        *View
	digest      protocols.Digest
	equivocated bool // the author has signed a second view, so neither view counts
}

// agreedViews returns the accepted views of all agents that have not equivocated, in ascending order of rank.
func (b *ballot) agreedViews() (views []View) {
	for _, r := range b.views {
		if r.view != nil && !r.equivocated {
			views = append(views, *r.view)
		}
	}
	return views
}

func (s *Source) onView(rank int, v *View) {
	b := &s.ballot
	if v.Signature.Rank != uint32(rank) || b.views[rank].view != nil {
		return
	}
	if s.acceptView(&Witnessed{View: *v}); b.views[rank].view != nil {
		s.shareConviction(rank, v)
	}
}

func (s *Source) onEcho(m *Echo) {
	for i := range m.Views {
		if !s.acceptView(&m.Views[i]) {
			return
		}
	}
}

// acceptView records a view that is new and has enough signatures for the current step. It returns false if the view is
// invalid.
func (s *Source) acceptView(w *Witnessed) bool {
	t, b, a, v := s.gossip.tier, &s.ballot, s.gossip.env.Auth(), &w.View
	if v.Record != t.id() || v.Term != b.term || v.Signature.Rank >= uint32(len(b.views)) {
		return false
	}
	r, d := &b.views[v.Signature.Rank], v.digest(a)
	if r.equivocated || r.digest == d || len(w.Witnesses) < b.completedStepCount {
		return true
	}
	if !t.isValidSignature(a, tagView, d, v.Signature) {
		return false
	}
	signers := []uint32{v.Signature.Rank}
	for _, x := range w.Witnesses {
		if slices.Contains(signers, x.Rank) || !t.isValidSignature(a, tagEcho, d, x) {
			return false
		}
		signers = append(signers, x.Rank)
	}
	*r = acceptedView{view: v, digest: d, equivocated: r.view != nil}
	b.viewsToEcho = append(b.viewsToEcho, *w)
	return true
}

// endStep ends a step of the Dolev-Strong broadcast. It forwards the views that were accepted in this step, or votes if
// this was the last step. The first step lasts one round. The remaining steps matter only if some agents are faulty,
// and together last one more round.
func (s *Source) endStep() {
	g, b, a := &s.gossip, &s.ballot, s.gossip.env.Auth()
	if b.completedStepCount++; b.completedStepCount == 1 {
		s.proposeToOldAgents()
	}
	faults := int(g.tier.record.F)
	if b.completedStepCount > faults {
		s.vote(b.agreedViews())
		return
	}
	for i := range b.viewsToEcho {
		w := &b.viewsToEcho[i]
		own := Signature{Rank: uint32(s.rank()), Value: a.Sign(tagEcho, w.View.digest(a))}
		w.Witnesses = append(slices.Clip(w.Witnesses), own)
	}
	if len(b.viewsToEcho) > 0 {
		g.env.Multicast(g.tier.agents, &Echo{Views: b.viewsToEcho})
	}
	b.viewsToEcho, b.timer = nil, g.env.SetTimer(g.tier.roundLength/time.Duration(faults), timerBroadcast, 0)
}
