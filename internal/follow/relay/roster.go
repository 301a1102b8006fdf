// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// termBits is the width of the term in a PAG epoch number. The tier's id is above it, so that signatures made under
// one record or round length mean nothing under another, although term numbers can repeat.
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

// continues reports whether the members' duties carry over from previous to r.
func (r *Roster) continues(h protocols.Hasher, previous *Roster) bool {
	return r.Term == previous.Term+1 && r.Previous == previous.digest(h)
}

// merge computes the roster from a quorum of valid views of one term. Each decision needs f+1 views, so the faulty
// agents cannot make it alone. merge returns nil if the roster must continue a previous one and that is missing.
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
		return bitmap(len(t.relays), func(i int) bool {
			return attested(func(v *View) bool { return bit(list(v), i) })
		})
	}
	allAway := !slices.ContainsFunc(views, func(v View) bool { return !v.Away })
	r := &Roster{
		Record: t.id(), Term: views[0].Term,
		Members:   listed(func(v *View) []byte { return v.Eligible }),
		Suspended: listed(func(v *View) []byte { return v.Suspended }),
		Barred:    listed(func(v *View) []byte { return v.Barred }),
		Injectors: bitmap(len(t.agents), func(rank int) bool {
			return slices.ContainsFunc(views, func(v View) bool {
				return int(v.Signature.Rank) == rank && (!v.Away || allAway)
			})
		}),
	}
	var before []byte
	if t.active(r) && attested(func(v *View) bool { return v.Continues }) {
		if previous == nil || !t.active(&previous.Roster) {
			return nil
		}
		r.Previous, before = previous.Roster.digest(h), previous.Roster.Members
	}
	r.Joined = bitmap(len(t.relays), func(i int) bool { return bit(r.Members, i) && !bit(before, i) })
	return r
}

// active reports whether a roster has enough members to gossip.
func (t *tier) active(r *Roster) bool { return len(selected(t.relays, r.Members)) >= t.MinMembers() }

// certifies reports whether a quorum of this record's agents has signed a roster.
func (t *tier) certifies(a protocols.Auth, c *Certified) bool {
	if c.Roster.Record != t.id() || len(c.Votes) < t.quorum() {
		return false
	}
	d := c.Roster.digest(a)
	for i, s := range c.Votes {
		if i > 0 && s.Rank <= c.Votes[i-1].Rank || !t.signed(a, tagVote, d, s) {
			return false
		}
	}
	return true
}

func (t *tier) epoch(r *Roster) *pag.Epoch {
	return &pag.Epoch{
		Number: r.Record<<termBits | r.Term, First: r.Term * TermRounds, Seed: t.seed,
		Members: selected(t.relays, r.Members), Sources: t.sources, Joined: selected(t.relays, r.Joined),
	}
}

// keptRosters covers the next term, the current one, and the two that a verdict can still refer to.
const keptRosters = 4

// history holds the certified rosters of the latest terms of one record.
type history [keptRosters]*Certified

// at returns the roster of a term, or nil.
func (h *history) at(term uint64) *Certified {
	if c := h[term%keptRosters]; c != nil && c.Roster.Term == term {
		return c
	}
	return nil
}

// lacks reports whether a roster of this term would be new, and would not displace a later one.
func (h *history) lacks(term uint64) bool {
	c := h[term%keptRosters]
	return c == nil || c.Roster.Term < term
}

func (h *history) put(c *Certified) { h[c.Roster.Term%keptRosters] = c }

// latest returns the roster with the highest term, or nil.
func (h *history) latest() (last *Certified) {
	for _, c := range h {
		if c != nil && (last == nil || c.Roster.Term > last.Roster.Term) {
			last = c
		}
	}
	return last
}
