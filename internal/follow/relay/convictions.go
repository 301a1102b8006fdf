// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// suspensionTerms is the length of a suspension, from the term of the offence.
	suspensionTerms = 64
	// disputeRounds is the number of rounds after an offence that its proof can refer to.
	disputeRounds = 2
	// maxFailures is the number of invalid proofs after which a sender is ignored for the rest of the term.
	maxFailures = 4
	// convictionMagic begins a stored conviction. The number is the version of the format.
	convictionMagic = "edgebft conviction 1\n"
)

// Conviction is a verified verdict that bars or suspends a relay.
type Conviction struct {
	// Verdict and Epochs are the evidence. Its signatures verify with the keys of the record of RecordEpoch.
	Verdict     *pag.Verdict
	Epochs      []*pag.Epoch
	RecordEpoch uint64
	// Barred is false for a suspension.
	Barred bool
	// Encoded is the serialized conviction, to be stored and passed back in SourceHooks.Saved.
	Encoded []byte
}

// penalty is the suspension or bar that a proof of misbehaviour imposes on a relay.
type penalty struct {
	proof  *Proof
	barred bool
	until  protocols.Time // the end of a suspension, by the wall clock
	round  time.Duration  // the round length at the time of the offence
}

func (p *Proof) record() uint64 { return p.Rosters[0].Roster.Record % (1 << recordBits) }

func (p *Proof) scale() uint8 { return uint8(min(p.Rosters[0].Roster.Record>>recordBits, maxScale)) }

// penaltyFor returns the penalty that a proof imposes if it is valid. A relay is barred only by a kind of proof that
// cannot exist against a correct relay; other proofs suspend it.
func (t *tier) penaltyFor(p *Proof) *penalty {
	v := &p.Verdict
	ambiguous := slices.ContainsFunc(p.Rosters, func(c Certified) bool { return len(c.Votes) < t.uniqueQuorum() })
	return &penalty{
		proof:  p,
		barred: v.Kind.Cheating() && v.Kind != pag.BadBox && !ambiguous,
		until:  t.startOf(v.Round/TermRounds + suspensionTerms),
		round:  t.round,
	}
}

func (t *tier) epochs(p *Proof) (epochs []*pag.Epoch) {
	for i := range p.Rosters {
		epochs = append(epochs, t.epoch(&p.Rosters[i].Roster))
	}
	return epochs
}

// verify checks a proof that has at least one roster.
func (t *tier) verify(a protocols.Auth, p *Proof) error {
	v, covered := &p.Verdict, false
	for i := range p.Rosters {
		r := &p.Rosters[i].Roster
		if !t.certifies(a, &p.Rosters[i]) {
			return fmt.Errorf("the roster of term %d is not certified", r.Term)
		}
		// A member that rejoins has no forwarding duties from earlier terms. pag.Prove does not check this.
		rejoined := i > 1 && bit(r.Joined, t.index(v.Accused))
		if rejoined || i > 0 && !r.continues(a, &p.Rosters[i-1].Roster) {
			return fmt.Errorf("the roster of term %d does not continue the previous one", r.Term)
		}
		covered = covered || r.Term == v.Round/TermRounds
	}
	if !covered {
		return fmt.Errorf("no roster covers round %d", v.Round)
	}
	epochs := t.epochs(p)
	c, err := t.pagConfig(epochs[0])
	if err != nil {
		return err
	}
	return pag.Prove(c, epochs, recordAuth{a, t}, Path, v)
}

// onVerdict completes a verdict with the rosters that it may refer to.
func (s *Source) onVerdict(from protocols.NodeID, v *pag.Verdict) {
	g, a, term := &s.gossip, s.gossip.env.Auth(), v.Round/TermRounds
	c, i := g.rosters.at(term), g.tier.index(v.Accused)
	if c == nil || !bit(c.Roster.Members, i) {
		return
	}
	p := &Proof{Verdict: *v, Rosters: []Certified{*c}}
	if before := g.rosters.at(term - 1); before != nil && c.Roster.continues(a, &before.Roster) {
		p.Rosters = []Certified{*before, *c}
	}
	after := g.rosters.at((v.Round + disputeRounds) / TermRounds)
	if after != nil && after.Roster.continues(a, &c.Roster) {
		p.Rosters = append(p.Rosters, *after)
	}
	if v.Kind != pag.Unresponsive {
		s.onProof(from, p)
		return
	}
	// The roster of term+1 may already be signed, so the exclusion must also cover term+2.
	if till := &s.applicants[i].unresponsiveUntil; s.config.Evict && *till < term+3 && s.check(from, g.tier, p) {
		*till = term + 3
	}
}

// check verifies a proof, unless its sender has already sent maxFailures invalid proofs in this term.
func (s *Source) check(from protocols.NodeID, t *tier, p *Proof) bool {
	if s.failures[from] >= maxFailures {
		return false
	}
	err := t.verify(s.gossip.env.Auth(), p)
	if err != nil {
		s.failures[from]++
		note := "invalid proof: " + err.Error()
		s.gossip.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: from, Note: note})
	}
	return err == nil
}

// tierOf returns the tier under which a proof is verified, or nil if the proof cannot convict a relay as it is enrolled
// now.
func (s *Source) tierOf(p *Proof) *tier {
	t := s.gossip.tier
	i := t.index(p.Verdict.Accused)
	switch {
	case i < 0 || len(p.Rosters) == 0 || p.Verdict.Kind == pag.Unresponsive:
		return nil
	case p.record() < t.enrolled[i].Since || p.record() > t.record.Epoch:
		return nil
	case p.record() == t.record.Epoch:
		return t.scaled(p.scale())
	}
	return newTier(s.config, s.follow.Founding, s.links[:p.record()]).scaled(p.scale())
}

// inForce reports whether a penalty, which may be nil, excludes its relay now. A suspension lapses when the agents
// lengthen the round, because a round that is too short makes correct relays appear to refuse.
func (s *Source) inForce(x *penalty) bool {
	t := s.gossip.tier
	return x != nil && (x.barred || s.gossip.env.Clock() < x.until && (t.scale == 0 || t.round <= x.round))
}

// supersedes reports whether a penalty changes the standing of its relay.
func (s *Source) supersedes(x *penalty) bool {
	old := s.penalties[x.proof.Verdict.Accused]
	return s.inForce(x) && (!s.inForce(old) || x.barred && !old.barred)
}

func (s *Source) onProof(from protocols.NodeID, p *Proof) {
	t, current := s.tierOf(p), s.gossip.tier
	if t == nil {
		return
	}
	x := t.penaltyFor(p)
	if !s.supersedes(x) {
		return
	}
	if t.record.Epoch != current.record.Epoch {
		// The keys of an earlier record may have leaked since, so a correct agent must confirm the conviction.
		a := &s.applicants[current.index(p.Verdict.Accused)]
		witnesses := &a.suspendedBy
		if x.barred {
			witnesses = &a.barredBy
		}
		if *witnesses = append(witnesses.Without(from), from); len(*witnesses) < current.weakQuorum() {
			return
		}
	}
	if s.check(from, t, p) {
		s.convict(t, x)
		s.report()
	}
}

func (s *Source) convict(t *tier, x *penalty) {
	p := x.proof
	s.penalties[p.Verdict.Accused] = x
	if s.hooks.OnConviction != nil {
		s.hooks.OnConviction(Conviction{
			Verdict: &p.Verdict, Epochs: t.epochs(p), RecordEpoch: p.record(), Barred: x.barred,
			Encoded: encode(convictionMagic, p),
		})
	}
}

// excluded returns the bitmaps of the relays that this agent keeps out of the roster.
func (s *Source) excluded() (suspended, barred []byte) {
	relays := s.gossip.tier.relays
	list := func(barred bool) []byte {
		return bitmap(len(relays), func(i int) bool {
			x := s.penalties[relays[i]]
			return s.config.Evict && s.inForce(x) && x.barred == barred
		})
	}
	return list(false), list(true)
}

// shareConviction sends an agent one conviction that its view lacks. One per term bounds what a faulty agent can ask
// for; the random choice keeps a conviction that the agent rejects from blocking the others.
func (s *Source) shareConviction(rank int, v *View) {
	g := &s.gossip
	suspended, barred := s.excluded()
	missing := selected(g.tier.relays, bitmap(len(g.tier.relays), func(i int) bool {
		return !bit(v.Barred, i) && (bit(barred, i) || bit(suspended, i) && !bit(v.Suspended, i))
	}))
	if len(missing) > 0 {
		g.env.Send(g.tier.agents[rank], s.penalties[missing[g.env.Rand().IntN(len(missing))]].proof)
	}
}

// reviewPenalties drops the penalties that a new record lifts, and restores the saved ones whose record is now known.
func (s *Source) reviewPenalties() {
	old := s.penalties
	s.penalties = map[protocols.NodeID]*penalty{}
	for _, r := range s.gossip.tier.enrolled {
		if x := old[r.ID]; x != nil && x.proof.record() >= r.Since {
			s.penalties[r.ID] = x
		}
	}
	saved := s.hooks.Saved
	s.hooks.Saved = nil
	for _, b := range saved {
		if err := s.restore(b); err != nil {
			note := "ignoring a saved conviction: " + err.Error()
			s.gossip.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
		}
	}
}

func (s *Source) restore(b []byte) error {
	p, err := decodeProof(b)
	if err != nil {
		return err
	}
	if p.record() > s.gossip.tier.record.Epoch {
		s.hooks.Saved = append(s.hooks.Saved, b)
	} else if t := s.tierOf(p); t != nil && s.supersedes(t.penaltyFor(p)) {
		if err = t.verify(s.gossip.env.Auth(), p); err == nil {
			s.convict(t, t.penaltyFor(p))
		}
	}
	return err
}

func decodeProof(b []byte) (*Proof, error) {
	body, ok := bytes.CutPrefix(b, []byte(convictionMagic))
	if !ok {
		return nil, fmt.Errorf("it does not begin with %q", convictionMagic)
	}
	p := new(Proof)
	if rest, err := p.UnmarshalMsg(body); err != nil || len(rest) > 0 || len(p.Rosters) == 0 {
		return nil, errors.New("it is truncated or corrupt")
	}
	return p, nil
}
