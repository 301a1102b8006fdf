// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Operation returns the signed operation of a clerk.
func (m *Minutes) Operation(a protocols.Auth) []byte {
	m.Signature = a.Sign(TagMinutes, m.digest())
	b, _ := m.MarshalMsg([]byte(magic)) // generated codecs do not fail
	return b
}

// digest returns the digest of all fields except the signature.
func (m *Minutes) digest() protocols.Digest {
	plain := *m
	plain.Signature = nil
	b, _ := plain.MarshalMsg(nil)
	return sha256.Sum256(b)
}

// Sign signs the petition. a must hold the keys of p.Node.
func (p *Petition) Sign(a protocols.Auth) { p.Signature = a.Sign(TagPetition, p.digest()) }

func (p *Petition) digest() protocols.Digest {
	plain := *p
	plain.Signature = nil
	b, _ := plain.MarshalMsg(nil)
	return sha256.Sum256(b)
}

func decodeMinutes(op []byte) (*Minutes, error) {
	m := new(Minutes)
	if rest, err := m.UnmarshalMsg(op[len(magic):]); err != nil || len(rest) > 0 {
		return nil, errors.New("roster: the operation is malformed")
	}
	return m, nil
}

func (c *Config) validSignature(signer protocols.NodeID, t protocols.Tag, d protocols.Digest, signature []byte) bool {
	return c.Judge.VerifyPart(&protocols.Part{
		Kind: protocols.PartSignature, Signer: signer, Path: c.Path, Type: t, Digest: d, Proof: signature,
	}, 0, 0)
}

// applyMinutes executes a clerk's operation and reports whether the state changed. s is a shallow copy, so its slices
// must be replaced, not modified.
func (c *Config) applyMinutes(s *State, m *Minutes) (changed bool) {
	for _, id := range s.latestEpoch().Sources {
		if c.isInactiveClerk(id) && !slices.Contains(s.Leaving, id) {
			s.Leaving, changed = insertSorted(s.Leaving, id), true
		}
	}
	for i := range m.Verdicts {
		changed = c.applyVerdict(s, &m.Verdicts[i]) || changed
	}
	for i := range m.Petitions {
		changed = c.applyPetition(s, &m.Petitions[i]) || changed
	}
	if s.changePending() {
		return c.recordClerkRound(s, m) || changed
	}
	// No membership change is pending here. If the state changed nevertheless, a verdict may have cancelled a change by
	// barring the nodes that wanted to join. Discard the round numbers that clerks reported for that change, because
	// they would be stale by the next one.
	if changed {
		s.invalidateReportedRounds()
	}
	return changed
}

// isInactiveClerk reports whether a node is a clerk whose replica is not in the current committee.
func (c *Config) isInactiveClerk(id protocols.NodeID) bool {
	return c.Clerks.Index(id) >= 0 && c.activeClerks().Index(id) < 0
}

func (s *State) latestEpoch() *pag.Epoch { return s.Epochs[len(s.Epochs)-1] }

// invalidateReportedRounds requires all clerks to report their rounds again before the next epoch is scheduled.
func (s *State) invalidateReportedRounds() {
	s.Readings = slices.Clone(s.Readings)
	for i := range s.Readings {
		s.Readings[i].Fresh = false
	}
}

func (s *State) changePending() bool { return len(s.Leaving)+len(s.Joining) > 0 }

func epochContains(e *pag.Epoch, id protocols.NodeID) bool {
	_, member := slices.BinarySearch(e.Members, id)
	return member || slices.Contains(e.Sources, id)
}

func (s *State) isMemberOrSource(id protocols.NodeID) bool { return epochContains(s.latestEpoch(), id) }

// memberSince returns the first round of a node's current uninterrupted membership, within the retained epochs.
func (s *State) memberSince(id protocols.NodeID) (round uint64) {
	for i := len(s.Epochs) - 1; i >= 0 && epochContains(s.Epochs[i], id); i-- {
		round = s.Epochs[i].First
	}
	return round
}

// applyVerdict schedules the removal of a convicted node, and reports whether the state changed. Cheating or refusal
// also bars the node, even if it has left or rejoined, so a petition cannot evade the ban. An Unresponsive verdict is
// ignored if the node is leaving, has left or has since rejoined. Invalid verdicts are ignored too.
func (c *Config) applyVerdict(s *State, v *pag.Verdict) bool {
	i, barred := slices.BinarySearchFunc(s.Barred, v.Accused, compareBarredNode)
	leaving := slices.Contains(s.Leaving, v.Accused)
	if barred || v.Kind == pag.Unresponsive && (leaving || !s.verdictIsCurrent(v)) ||
		pag.Prove(c.Gossip, s.Epochs, c.Judge, c.Path, v) != nil {
		return false
	}
	if !leaving && s.isMemberOrSource(v.Accused) {
		s.Leaving = insertSorted(s.Leaving, v.Accused)
	}
	if v.Kind != pag.Unresponsive {
		s.Barred = slices.Insert(slices.Clone(s.Barred), i, Barred{v.Accused, v.Kind, v.Round})
		s.Joining = slices.DeleteFunc(slices.Clone(s.Joining), func(id protocols.NodeID) bool {
			return id == v.Accused
		})
	}
	return true
}

// verdictIsCurrent reports whether the accused has stayed a member or source since the round of the offence.
func (s *State) verdictIsCurrent(v *pag.Verdict) bool {
	return s.isMemberOrSource(v.Accused) && v.Round >= s.memberSince(v.Accused)
}

// petitionApplies reports whether a petition can have an effect. A petition to leave applies only to a current member
// or source. A petition to join always applies, because a member that became inactive also uses it to rejoin.
func (s *State) petitionApplies(p *Petition) bool { return !p.Leave || s.isMemberOrSource(p.Node) }

// applyPetition schedules a node's request to join or leave, and reports whether the state changed. It ignores barred
// nodes.
func (c *Config) applyPetition(s *State, p *Petition) bool {
	list := &s.Joining
	if p.Leave {
		list = &s.Leaving
	}
	_, barred := slices.BinarySearchFunc(s.Barred, p.Node, compareBarredNode)
	if p.Epoch != s.latestEpoch().Number || !s.petitionApplies(p) || barred || c.isInactiveClerk(p.Node) ||
		slices.Contains(*list, p.Node) || !c.validSignature(p.Node, TagPetition, p.digest(), p.Signature) {
		return false
	}
	*list = insertSorted(*list, p.Node)
	return true
}

// insertSorted returns a copy of an ascending list with id inserted.
func insertSorted(list []protocols.NodeID, id protocols.NodeID) []protocols.NodeID {
	i, _ := slices.BinarySearch(list, id)
	return slices.Insert(slices.Clone(list), i, id)
}

// recordClerkRound records a clerk's current round number. Once all but Faulty clerks have reported one, it schedules
// the next epoch for Lead rounds after the (Faulty+1)-th lowest number. That number lies between the reports of two
// correct clerks, whatever the faulty clerks report.
//
// An epoch is scheduled only after the previous one has begun, so churn causes at most one epoch per Lead rounds.
func (c *Config) recordClerkRound(s *State, m *Minutes) bool {
	i := c.Clerks.Index(m.Clerk)
	if i < 0 || c.isInactiveClerk(m.Clerk) || m.Round <= s.Readings[i].Round ||
		!c.validSignature(m.Clerk, TagMinutes, m.digest(), m.Signature) {
		return false
	}
	s.Readings = slices.Clone(s.Readings)
	s.Readings[i] = Reading{m.Round, true}
	var rounds []uint64
	for i, r := range s.Readings {
		if r.Fresh && !c.isInactiveClerk(c.Clerks[i]) {
			rounds = append(rounds, r.Round)
		}
	}
	if len(rounds) < len(c.activeClerks())-c.Faulty {
		return true
	}
	slices.Sort(rounds)
	if now := rounds[min(c.Faulty, len(rounds)-1)]; now >= s.latestEpoch().First {
		c.scheduleEpoch(s, now+c.leadRounds())
	}
	return true
}

// scheduleEpoch appends the next epoch to the state.
//
// An inactive member that asked to rejoin is normally left out for one epoch, because its monitors are still requesting
// the messages that it missed. If that would leave too few members, as after a network outage, the inactive members are
// readmitted at once. If there are too few even then, no epoch is added until more nodes join.
func (c *Config) scheduleEpoch(s *State, first uint64) {
	e := c.nextEpoch(s, first, false)
	if _, err := c.Gossip.Plans.Of(e); err != nil {
		e = c.nextEpoch(s, first, true)
		if _, err := c.Gossip.Plans.Of(e); err != nil {
			// Too few members remain. Discard the clerks' round numbers, which may be stale once enough nodes have
			// joined.
			s.invalidateReportedRounds()
			return
		}
	}
	s.Epochs = append(slices.Clone(s.Epochs[max(len(s.Epochs)-retainedEpochs+1, 0):]), e)
	s.Leaving, s.Joining = nil, nil
	s.invalidateReportedRounds()
}

// nextEpoch returns the epoch that results from the pending changes. The last argument concerns inactive members that
// asked to rejoin: true readmits them in this epoch, and false leaves them out.
func (c *Config) nextEpoch(s *State, first uint64, together bool) *pag.Epoch {
	last := s.latestEpoch()
	e := &pag.Epoch{Number: last.Number + 1, First: max(first, last.First+1), Seed: last.Seed}
	away := func(id protocols.NodeID) bool {
		_, member := slices.BinarySearch(last.Members, id)
		return member && slices.Contains(s.Joining, id)
	}
	gone := func(id protocols.NodeID) bool { return slices.Contains(s.Leaving, id) || away(id) }
	e.Joined = slices.DeleteFunc(slices.Clone(s.Joining), func(id protocols.NodeID) bool {
		return !together && away(id) || c.isInactiveClerk(id)
	})
	e.Members = slices.DeleteFunc(slices.Clone(last.Members), gone)
	e.Sources = slices.DeleteFunc(slices.Clone(last.Sources), gone)
	for _, id := range e.Joined {
		if epochContains(e, id) {
			continue
		}
		if c.Clerks.Index(id) >= 0 {
			e.Sources = insertSorted(e.Sources, id)
		} else {
			e.Members = insertSorted(e.Members, id)
		}
	}
	return e
}

// encodeDecision returns the encoded Decision for a clerk. The argument is the number of the clerk's latest epoch.
func (s *State) encodeDecision(known uint64) []byte {
	d := Decision{Pending: s.changePending()}
	for _, e := range s.Epochs {
		if e.Number > known && len(d.Epochs) < maxEpochsPerDecision {
			d.Epochs = append(d.Epochs, e)
		}
	}
	b, _ := d.MarshalMsg([]byte(magic))
	return b
}

// maxEpochsPerDecision bounds the epochs in one Decision.
const maxEpochsPerDecision = 8

// DecodeDecision reads the result of Minutes.
func DecodeDecision(result []byte) (*Decision, error) {
	b, ok := bytes.CutPrefix(result, []byte(magic))
	if !ok {
		return nil, errors.New("roster: an operation did not result in a decision: " + string(result[:min(len(result),
			100)]))
	}
	d := new(Decision)
	if rest, err := d.UnmarshalMsg(b); err != nil || len(rest) > 0 || slices.Contains(d.Epochs, nil) {
		return nil, errors.New("roster: the decision is malformed")
	}
	return d, nil
}
