// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// termBits is the number of low bits that hold the term in a PAG epoch number. The higher bits hold tier.id. Signatures
// are therefore valid for only one epoch record and round length, even though term numbers can repeat.
const termBits = 40

func encode(prefix string, m msgp.Marshaler) []byte {
	b, err := m.MarshalMsg([]byte(prefix))
	if err != nil {
		panic("relay: cannot encode a message: " + err.Error()) // all field types always encode
	}
	return b
}

func (r *Roster) digest(h protocols.Hasher) protocols.Digest {
	return h.Digest(encode("edgebft/relay/roster/v1", r))
}

func (v *View) digest(h protocols.Hasher) protocols.Digest {
	unsigned := *v
	unsigned.Signature.Value = nil
	return h.Digest(encode("edgebft/relay/view/v1", &unsigned))
}

// continues reports whether r is the direct successor of the given roster, so that the members' forwarding duties carry
// over.
func (r *Roster) continues(h protocols.Hasher, previous *Roster) bool {
	return r.Term == previous.Term+1 && r.Previous == previous.digest(h)
}

// merge computes the roster from a quorum of valid views of one term. Admitting, suspending or barring a relay each
// needs f+1 views, as does continuing the previous roster. The faulty agents alone therefore cannot make any of these
// decisions. merge returns nil if the views require the previous roster to be continued, but that roster is missing.
func (t *tier) merge(h protocols.Hasher, views []View, previous *Certified) *Roster {
	attested := func(claim func(v *View) bool) bool {
		count := 0
		for i := range views {
			if claim(&views[i]) {
				count++
			}
		}
		return count >= t.weakQuorum()
	}
	listed := func(list func(v *View) []byte) []byte {
		return newBitmap(len(t.relays), func(i int) bool {
			return attested(func(v *View) bool { return hasBit(list(v), i) })
		})
	}
	allAway := !slices.ContainsFunc(views, func(v View) bool { return !v.Away })
	r := &Roster{
		Record: t.id(), Term: views[0].Term,
		Members:   listed(func(v *View) []byte { return v.Eligible }),
		Suspended: listed(func(v *View) []byte { return v.Suspended }),
		Barred:    listed(func(v *View) []byte { return v.Barred }),
		Injectors: newBitmap(len(t.agents), func(rank int) bool {
			return slices.ContainsFunc(views, func(v View) bool {
				return int(v.Signature.Rank) == rank && (!v.Away || allAway)
			})
		}),
	}
	var before []byte
	if t.hasEnoughMembers(r) && attested(func(v *View) bool { return v.Continues }) {
		if previous == nil || !t.hasEnoughMembers(&previous.Roster) {
			return nil
		}
		r.Previous, before = previous.Roster.digest(h), previous.Roster.Members
	}
	r.Joined = newBitmap(len(t.relays), func(i int) bool { return hasBit(r.Members, i) && !hasBit(before, i) })
	return r
}

// hasEnoughMembers reports whether a roster has enough members to gossip.
func (t *tier) hasEnoughMembers(r *Roster) bool {
	return len(selectNodes(t.relays, r.Members)) >= t.MinMembers()
}

// isCertified reports whether the roster in c is signed by a quorum of the source agents of t's epoch.
func (t *tier) isCertified(a protocols.Auth, c *Certified) bool {
	if c.Roster.Record != t.id() || len(c.Votes) < t.quorum() {
		return false
	}
	d := c.Roster.digest(a)
	for i, s := range c.Votes {
		if i > 0 && s.Rank <= c.Votes[i-1].Rank || !t.isValidSignature(a, tagVote, d, s) {
			return false
		}
	}
	return true
}

func (t *tier) pagEpoch(r *Roster) *pag.Epoch {
	return &pag.Epoch{
		Number: r.Record<<termBits | r.Term, First: r.Term * TermRounds, Seed: t.seed,
		Members: selectNodes(t.relays, r.Members), Sources: t.sortedAgents, Joined: selectNodes(t.relays, r.Joined),
	}
}

// rosterHistorySize is the number of rosters that a node stores: for the next term, the current term, and the two past
// terms that a verdict can still refer to.
const rosterHistorySize = 4

// rosterHistory holds the certified rosters of the latest terms of one record.
type rosterHistory [rosterHistorySize]*Certified

// at returns the roster of a term, or nil.
func (h *rosterHistory) at(term uint64) *Certified {
	if c := h[term%rosterHistorySize]; c != nil && c.Roster.Term == term {
		return c
	}
	return nil
}

// lacks reports whether the history has no roster for the given term yet, and would store one. That is the case if the
// term's entry in the ring buffer is empty, or holds the roster of an older term.
func (h *rosterHistory) lacks(term uint64) bool {
	c := h[term%rosterHistorySize]
	return c == nil || c.Roster.Term < term
}

func (h *rosterHistory) put(c *Certified) { h[c.Roster.Term%rosterHistorySize] = c }

// latest returns the roster with the highest term, or nil.
func (h *rosterHistory) latest() (last *Certified) {
	for _, c := range h {
		if c != nil && (last == nil || c.Roster.Term > last.Roster.Term) {
			last = c
		}
	}
	return last
}
