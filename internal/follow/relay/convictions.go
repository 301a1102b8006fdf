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
	// suspensionTerms is the number of terms that a suspension lasts, counted from the term of the offence.
	suspensionTerms = 64
	// The evidence for an offence can include messages from up to disputeRounds gossip rounds after the offence.
	disputeRounds = 2
	// maxInvalidProofs is the number of invalid proofs after which a sender is ignored for the rest of the term.
	maxInvalidProofs = 4
	// convictionMagic is the prefix of a stored conviction. The number in it is the version of the format.
	convictionMagic = "edgebft conviction 1\n"
)

// Conviction is a verified verdict that bars or suspends a relay.
type Conviction struct {
	// Verdict and Epochs are the evidence against the relay. RecordEpoch is the membership epoch whose keys verify that
	// evidence.
	Verdict     *pag.Verdict
	Epochs      []*pag.Epoch
	RecordEpoch uint64
	// Barred is true if the relay is excluded until it is enrolled again, and false if it is only suspended.
	Barred bool
	// Encoded is the serialized conviction, to be stored and passed back in SourceHooks.Saved.
	Encoded []byte
}

// penalty is the suspension or bar that a proof of misbehaviour imposes on a relay.
type penalty struct {
	proof              *Proof
	barred             bool
	suspendedUntil     protocols.Time // the end of a suspension, by the wall clock
	offenceRoundLength time.Duration  // the round length at the time of the offence
}

func (p *Proof) recordEpoch() uint64 { return p.Rosters[0].Roster.Record % (1 << epochNumberBits) }

func (p *Proof) scale() uint8 {
	return uint8(min(p.Rosters[0].Roster.Record>>epochNumberBits, maxScale))
}

// penaltyFor returns the penalty that p imposes, assuming that p is valid. The relay is barred only if p is a kind of
// proof that can never exist against a correct relay. Any other proof only suspends the relay.
func (t *tier) penaltyFor(p *Proof) *penalty {
	v := &p.Verdict
	ambiguous := slices.ContainsFunc(p.Rosters, func(c Certified) bool { return len(c.Votes) < t.uniqueQuorum() })
	return &penalty{
		proof:              p,
		barred:             v.Kind.Cheating() && v.Kind != pag.BadBox && !ambiguous,
		suspendedUntil:     t.termStartTime(v.Round/TermRounds + suspensionTerms),
		offenceRoundLength: t.roundLength,
	}
}

func (t *tier) pagEpochs(p *Proof) (epochs []*pag.Epoch) {
	for i := range p.Rosters {
		epochs = append(epochs, t.pagEpoch(&p.Rosters[i].Roster))
	}
	return epochs
}

// verify checks a proof of misbehaviour. p must contain at least one roster.
func (t *tier) verify(a protocols.Auth, p *Proof) error {
	v, covered := &p.Verdict, false
	for i := range p.Rosters {
		r := &p.Rosters[i].Roster
		if !t.isCertified(a, &p.Rosters[i]) {
			return fmt.Errorf("the roster of term %d is not certified", r.Term)
		}
		// Reject a proof that spans the point at which the accused relay rejoined, because the relay need not forward
		// updates from before that point. pag.Prove does not check this.
		rejoined := i > 1 && hasBit(r.Joined, t.relayIndex(v.Accused))
		if rejoined || i > 0 && !r.continues(a, &p.Rosters[i-1].Roster) {
			return fmt.Errorf("the roster of term %d does not continue the previous one", r.Term)
		}
		covered = covered || r.Term == v.Round/TermRounds
	}
	if !covered {
		return fmt.Errorf("no roster covers round %d", v.Round)
	}
	epochs := t.pagEpochs(p)
	c, err := t.pagConfig(epochs[0])
	if err != nil {
		return err
	}
	return pag.Prove(c, epochs, recordAuth{a, t}, Path, v)
}

// onVerdict handles evidence from the gossip protocol (PAG) that a relay has misbehaved. It builds a Proof by attaching
// the rosters that the evidence may refer to, and then acts on that proof.
func (s *Source) onVerdict(from protocols.NodeID, v *pag.Verdict) {
	g, a, term := &s.gossip, s.gossip.env.Auth(), v.Round/TermRounds
	c, i := g.rosters.at(term), g.tier.relayIndex(v.Accused)
	if c == nil || !hasBit(c.Roster.Members, i) {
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
	if till := &s.applicants[i].unresponsiveUntilTerm; s.config.Evict && *till < term+3 && s.checkProof(from, g.tier, p) {
		*till = term + 3
	}
}

// checkProof verifies a proof, unless its sender has already sent maxInvalidProofs invalid proofs in this term.
func (s *Source) checkProof(from protocols.NodeID, t *tier, p *Proof) bool {
	if s.invalidProofCounts[from] >= maxInvalidProofs {
		return false
	}
	err := t.verify(s.gossip.env.Auth(), p)
	if err != nil {
		s.invalidProofCounts[from]++
		note := "invalid proof: " + err.Error()
		s.gossip.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: from, Note: note})
	}
	return err == nil
}

// tierOf returns the gossip configuration that applied at the time of the offence, which is needed to verify p. It
// returns nil if p cannot convict the relay, for example because the relay has been enrolled again since.
func (s *Source) tierOf(p *Proof) *tier {
	t := s.gossip.tier
	i := t.relayIndex(p.Verdict.Accused)
	switch {
	case i < 0 || len(p.Rosters) == 0 || p.Verdict.Kind == pag.Unresponsive:
		return nil
	case p.recordEpoch() < t.enrolled[i].Since || p.recordEpoch() > t.record.Epoch:
		return nil
	case p.recordEpoch() == t.record.Epoch:
		return t.withScale(p.scale())
	}
	return newTier(s.config, s.followConfig.Founding, s.links[:p.recordEpoch()]).withScale(p.scale())
}

// isInForce reports whether a penalty currently excludes its relay. x may be nil. A suspension ends early when the
// agents lengthen the round, because a round that is too short makes correct relays appear to refuse service.
func (s *Source) isInForce(x *penalty) bool {
	t := s.gossip.tier
	return x != nil && (x.barred || s.gossip.env.Clock() < x.suspendedUntil && (t.scale == 0 || t.roundLength <= x.offenceRoundLength))
}

// supersedesPenalty reports whether x is in force and is harsher than the relay's current penalty, if the relay has
// one.
func (s *Source) supersedesPenalty(x *penalty) bool {
	old := s.penalties[x.proof.Verdict.Accused]
	return s.isInForce(x) && (!s.isInForce(old) || x.barred && !old.barred)
}

func (s *Source) onProof(from protocols.NodeID, p *Proof) {
	t, current := s.tierOf(p), s.gossip.tier
	if t == nil {
		return
	}
	x := t.penaltyFor(p)
	if !s.supersedesPenalty(x) {
		return
	}
	if t.record.Epoch != current.record.Epoch {
		// The keys of an earlier epoch may have leaked, so wait until f+1 current agents have sent the conviction. At least
		// one of those agents is correct.
		a := &s.applicants[current.relayIndex(p.Verdict.Accused)]
		witnesses := &a.suspendedBy
		if x.barred {
			witnesses = &a.barredBy
		}
		if *witnesses = append(witnesses.Without(from), from); len(*witnesses) < current.weakQuorum() {
			return
		}
	}
	if s.checkProof(from, t, p) {
		s.convict(t, x)
		s.reportRoster()
	}
}

func (s *Source) convict(t *tier, x *penalty) {
	p := x.proof
	s.penalties[p.Verdict.Accused] = x
	if s.hooks.OnConviction != nil {
		s.hooks.OnConviction(Conviction{
			Verdict: &p.Verdict, Epochs: t.pagEpochs(p), RecordEpoch: p.recordEpoch(), Barred: x.barred,
			Encoded: encode(convictionMagic, p),
		})
	}
}

// excludedRelays returns the bitmaps of the relays that this agent keeps out of the roster.
func (s *Source) excludedRelays() (suspended, barred []byte) {
	relays := s.gossip.tier.relays
	list := func(barred bool) []byte {
		return newBitmap(len(relays), func(i int) bool {
			x := s.penalties[relays[i]]
			return s.config.Evict && s.isInForce(x) && x.barred == barred
		})
	}
	return list(false), list(true)
}

// shareConviction looks for convictions that are missing from another agent's ROSTER-VIEW, and sends that agent one of
// them. Sending only one per term limits the traffic that a faulty agent can cause. The conviction is chosen at random,
// so that a conviction that the recipient rejects cannot block the remaining convictions.
func (s *Source) shareConviction(rank int, v *View) {
	g := &s.gossip
	suspended, barred := s.excludedRelays()
	missing := selectNodes(g.tier.relays, newBitmap(len(g.tier.relays), func(i int) bool {
		return !hasBit(v.Barred, i) && (hasBit(barred, i) || hasBit(suspended, i) && !hasBit(v.Suspended, i))
	}))
	if len(missing) > 0 {
		g.env.Send(g.tier.agents[rank], s.penalties[missing[g.env.Rand().IntN(len(missing))]].proof)
	}
}

// reviewPenalties is called after an epoch change. It drops the penalties of relays that were removed or enrolled
// again, and restores the saved convictions whose epoch is now known.
func (s *Source) reviewPenalties() {
	old := s.penalties
	s.penalties = map[protocols.NodeID]*penalty{}
	for _, r := range s.gossip.tier.enrolled {
		if x := old[r.ID]; x != nil && x.proof.recordEpoch() >= r.Since {
			s.penalties[r.ID] = x
		}
	}
	saved := s.hooks.Saved
	s.hooks.Saved = nil
	for _, b := range saved {
		if err := s.restoreConviction(b); err != nil {
			note := "ignoring a saved conviction: " + err.Error()
			s.gossip.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
		}
	}
}

func (s *Source) restoreConviction(b []byte) error {
	p, err := decodeProof(b)
	if err != nil {
		return err
	}
	if p.recordEpoch() > s.gossip.tier.record.Epoch {
		s.hooks.Saved = append(s.hooks.Saved, b)
	} else if t := s.tierOf(p); t != nil && s.supersedesPenalty(t.penaltyFor(p)) {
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
