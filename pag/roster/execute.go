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

// digest covers all but the signature.
func (m *Minutes) digest() protocols.Digest {
	plain := *m
	plain.Signature = nil
	b, _ := plain.MarshalMsg(nil)
	return sha256.Sum256(b)
}

// Sign completes a petition of the node that a belongs to.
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

func (c *Config) signed(signer protocols.NodeID, t protocols.Tag, d protocols.Digest, signature []byte) bool {
	return c.Judge.VerifyPart(&protocols.Part{Kind: protocols.PartSignature, Signer: signer, Path: c.Path, Type: t, Digest: d, Proof: signature}, 0, 0)
}

// enter executes Minutes on a copy of the state, whose lists it must not change, and reports
// whether anything is different then.
func (c *Config) enter(s *State, m *Minutes) (changed bool) {
	for _, id := range s.last().Sources {
		if c.unseated(id) && !slices.Contains(s.Leaving, id) {
			s.Leaving, changed = with(s.Leaving, id), true
		}
	}
	for i := range m.Verdicts {
		changed = c.convict(s, &m.Verdicts[i]) || changed
	}
	for i := range m.Petitions {
		changed = c.petition(s, &m.Petitions[i]) || changed
	}
	if s.pending() {
		return c.read(s, m) || changed
	}
	if changed { // those who wanted to join are barred, and what clerks told for them would be old when it is needed
		s.tellAnew()
	}
	return changed
}

// unseated reports whether a node is a clerk whose replica is no member of the committee.
func (c *Config) unseated(id protocols.NodeID) bool {
	return c.Clerks.Index(id) >= 0 && c.present().Index(id) < 0
}

func (s *State) last() *pag.Epoch { return s.Epochs[len(s.Epochs)-1] }

// tellAnew has clerks tell their rounds again before the next epoch.
func (s *State) tellAnew() {
	s.Readings = slices.Clone(s.Readings)
	for i := range s.Readings {
		s.Readings[i].Fresh = false
	}
}

func (s *State) pending() bool { return len(s.Leaving)+len(s.Joining) > 0 }

func has(e *pag.Epoch, id protocols.NodeID) bool {
	_, member := slices.BinarySearch(e.Members, id)
	return member || slices.Contains(e.Sources, id)
}

func (s *State) has(id protocols.NodeID) bool { return has(s.last(), id) }

// since returns the round in which a node became what it is now, a member or a source, as far as
// that is remembered.
func (s *State) since(id protocols.NodeID) (round uint64) {
	for i := len(s.Epochs) - 1; i >= 0 && has(s.Epochs[i], id); i-- {
		round = s.Epochs[i].First
	}
	return round
}

// convict enters the node that has to leave because of a verdict. One that cheated or refused is barred, also if it
// is leaving or gone already, or came back since: nobody escapes by a petition. A verdict that proves nothing changes
// nothing, nor does one about the silence of a node that is leaving or gone, or about a time before it came back.
func (c *Config) convict(s *State, v *pag.Verdict) bool {
	i, barred := slices.BinarySearchFunc(s.Barred, v.Accused, byNode)
	leaving := slices.Contains(s.Leaving, v.Accused)
	if barred || v.Kind == pag.Unresponsive && (leaving || !s.lives(v)) || pag.Prove(c.Gossip, s.Epochs, c.Judge, c.Path, v) != nil {
		return false
	}
	if !leaving && s.has(v.Accused) {
		s.Leaving = with(s.Leaving, v.Accused)
	}
	if v.Kind != pag.Unresponsive {
		s.Barred = slices.Insert(slices.Clone(s.Barred), i, Barred{v.Accused, v.Kind, v.Round})
		s.Joining = slices.DeleteFunc(slices.Clone(s.Joining), func(id protocols.NodeID) bool { return id == v.Accused })
	}
	return true
}

// lives reports whether a verdict is about a node as it is now: neither gone nor come back since.
func (s *State) lives(v *pag.Verdict) bool {
	return s.has(v.Accused) && v.Round >= s.since(v.Accused)
}

// wanted reports whether a petition may make sense: only who is in may leave. Who is in may ask to join, too:
// it was away, and has to wait for an epoch to begin.
func (s *State) wanted(p *Petition) bool { return !p.Leave || s.has(p.Node) }

// petition enters a node that wants to join or to leave. One convicted of more than silence stays out.
func (c *Config) petition(s *State, p *Petition) bool {
	list := &s.Joining
	if p.Leave {
		list = &s.Leaving
	}
	_, barred := slices.BinarySearchFunc(s.Barred, p.Node, byNode)
	if p.Epoch != s.last().Number || !s.wanted(p) || barred || c.unseated(p.Node) || slices.Contains(*list, p.Node) || !c.signed(p.Node, TagPetition, p.digest(), p.Signature) {
		return false
	}
	*list = with(*list, p.Node)
	return true
}

// with returns a copy of an ascending list with one more member.
func with(list []protocols.NodeID, id protocols.NodeID) []protocols.NodeID {
	i, _ := slices.BinarySearch(list, id)
	return slices.Insert(slices.Clone(list), i, id)
}

// read enters the round that a clerk is in. When all but Faulty of them have told theirs, the next
// epoch is made. It counts from the one of these rounds that neither Faulty low ones nor Faulty high
// ones can move beyond what correct clerks told. While an epoch has not begun there is no further one, so those who
// leave and come back all the time cannot make more than one in Lead rounds.
func (c *Config) read(s *State, m *Minutes) bool {
	i := c.Clerks.Index(m.Clerk)
	if i < 0 || c.unseated(m.Clerk) || m.Round <= s.Readings[i].Round || !c.signed(m.Clerk, TagMinutes, m.digest(), m.Signature) {
		return false
	}
	s.Readings = slices.Clone(s.Readings)
	s.Readings[i] = Reading{m.Round, true}
	var rounds []uint64
	for i, r := range s.Readings {
		if r.Fresh && !c.unseated(c.Clerks[i]) {
			rounds = append(rounds, r.Round)
		}
	}
	if len(rounds) < len(c.present())-c.Faulty {
		return true
	}
	slices.Sort(rounds)
	if now := rounds[min(c.Faulty, len(rounds)-1)]; now >= s.last().First {
		c.begin(s, now+c.lead())
	}
	return true
}

// begin makes the next epoch. Members that were away are out of it, and can join the one after: others still ask
// for what they missed. If that would leave too few, as after an outage of the network, they begin anew together.
// If there are too few then, all wait for others to join.
func (c *Config) begin(s *State, first uint64) {
	e := c.next(s, first, false)
	if _, err := c.Gossip.Plans.Of(e); err != nil {
		e = c.next(s, first, true)
		if _, err := c.Gossip.Plans.Of(e); err != nil {
			s.tellAnew() // that may take long
			return
		}
	}
	s.Epochs = append(slices.Clone(s.Epochs[max(len(s.Epochs)-keptEpochs+1, 0):]), e)
	s.Leaving, s.Joining = nil, nil
	s.tellAnew()
}

// next returns an epoch without those who leave and with those who join, among them the members that were away
// if together is set.
func (c *Config) next(s *State, first uint64, together bool) *pag.Epoch {
	last := s.last()
	e := &pag.Epoch{Number: last.Number + 1, First: max(first, last.First+1), Seed: last.Seed}
	away := func(id protocols.NodeID) bool {
		_, member := slices.BinarySearch(last.Members, id)
		return member && slices.Contains(s.Joining, id)
	}
	gone := func(id protocols.NodeID) bool { return slices.Contains(s.Leaving, id) || away(id) }
	e.Joined = slices.DeleteFunc(slices.Clone(s.Joining), func(id protocols.NodeID) bool { return !together && away(id) || c.unseated(id) })
	e.Members = slices.DeleteFunc(slices.Clone(last.Members), gone)
	e.Sources = slices.DeleteFunc(slices.Clone(last.Sources), gone)
	for _, id := range e.Joined {
		if has(e, id) {
			continue
		}
		if c.Clerks.Index(id) >= 0 {
			e.Sources = with(e.Sources, id)
		} else {
			e.Members = with(e.Members, id)
		}
	}
	return e
}

// decision is the result for a clerk that knows the epochs up to one.
func (s *State) decision(known uint64) []byte {
	d := Decision{Pending: s.pending()}
	for _, e := range s.Epochs {
		if e.Number > known && len(d.Epochs) < maxTold {
			d.Epochs = append(d.Epochs, e)
		}
	}
	b, _ := d.MarshalMsg([]byte(magic))
	return b
}

// maxTold bounds the epochs in one result.
const maxTold = 8

// DecodeDecision reads the result of Minutes.
func DecodeDecision(result []byte) (*Decision, error) {
	b, ok := bytes.CutPrefix(result, []byte(magic))
	if !ok {
		return nil, errors.New("roster: an operation did not result in a decision: " + string(result[:min(len(result), 100)]))
	}
	d := new(Decision)
	if rest, err := d.UnmarshalMsg(b); err != nil || len(rest) > 0 || slices.Contains(d.Epochs, nil) {
		return nil, errors.New("roster: the decision is malformed")
	}
	return d, nil
}
