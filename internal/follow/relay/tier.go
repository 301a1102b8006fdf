// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	// maxScale is the maximum number of times that the gossip round length can be doubled.
	maxScale = 7
	// epochNumberBits is the number of low bits of tier.id that hold the epoch number. The higher bits hold tier.scale.
	epochNumberBits = 20
)

// tier is the gossip configuration for one epoch record and one round length: the agents, the relays, their keys and
// the schedule.
type tier struct {
	*Config
	record       *epoch.Record
	enrolled     []Enrolled
	relays       protocols.Group // ascending
	agents       protocols.Group // by rank
	sortedAgents protocols.Group // the agents, ascending
	seed         protocols.Digest
	// roundLength is the current round length, minRound << scale. maxRound is the longest length that the epoch record
	// allows.
	roundLength, minRound, maxRound time.Duration
	scale                           uint8
}

// newTier returns the gossip configuration for the last epoch in links, with the minimum round length. The links must
// have been verified.
func newTier(c *Config, founding *epoch.Record, links []epoch.Link) *tier {
	t := &tier{Config: c, record: founding}
	seed := binary.BigEndian.AppendUint64([]byte("edgebft/relay/seed/v1"), c.Cluster)
	if len(links) > 0 {
		// Mix the ledger's state digest into the seed that assigns monitors to relays. That digest is unknown until a
		// relay's enrolment is ordered, so a new relay cannot pick a slot that gives it particular monitors.
		last := &links[len(links)-1]
		t.record = &last.Record
		seed = append(binary.BigEndian.AppendUint64(seed, last.Applied), last.State[:]...)
	}
	t.seed = sha256.Sum256(seed)
	t.enrolled, t.roundLength = c.Relays(t.record)
	t.minRound, t.maxRound = t.roundLength, t.roundLength
	if c.MaxRound != nil {
		for limit := min(c.MaxRound(t.record), t.roundLength<<maxScale); limit > 0 && 2*t.maxRound <= limit; {
			t.maxRound *= 2
		}
	}
	for _, r := range t.enrolled {
		t.relays = append(t.relays, r.ID)
	}
	for _, id := range t.record.Group() {
		t.agents = append(t.agents, c.Agent(id))
	}
	t.sortedAgents = slices.Sorted(slices.Values(t.agents))
	return t
}

// id encodes the epoch and the round length as one number, which all signed messages contain. At the minimum round
// length, it equals the epoch number.
func (t *tier) id() uint64 { return uint64(t.scale)<<epochNumberBits | t.record.Epoch }

func (t *tier) isAdaptive() bool { return t.maxRound > t.minRound }

// withScale returns a copy of t whose round length is minRound << scale.
func (t *tier) withScale(scale uint8) *tier {
	other := *t
	other.scale, other.roundLength = scale, t.minRound<<scale
	return &other
}

// scaleFor returns how many times minRound must be doubled to reach the given length, without exceeding maxRound.
func (t *tier) scaleFor(round time.Duration) (scale uint8) {
	for t.minRound<<scale < min(round, t.maxRound) {
		scale++
	}
	return scale
}

// relayIndex returns the position of a relay in the bitmaps, or -1.
func (t *tier) relayIndex(id protocols.NodeID) int {
	if i, ok := slices.BinarySearch(t.relays, id); ok {
		return i
	}
	return -1
}

func (t *tier) weakQuorum() int { return protocols.WeakQuorum(int(t.record.F)) }

// quorum returns the number of votes that certify a roster. That number can be reached even if f agents are down.
func (t *tier) quorum() int {
	if protocols.FaultModel(t.record.Model) == protocols.Byzantine {
		return protocols.Quorum(len(t.agents), int(t.record.F))
	}
	return len(t.agents)/2 + 1
}

// uniqueQuorum returns the number of votes that prove that a term has no other certified roster. Any set of that many
// agents shares a correct agent with every quorum.
func (t *tier) uniqueQuorum() int {
	if protocols.FaultModel(t.record.Model) == protocols.CrossFault {
		return len(t.agents) - t.quorum() + t.weakQuorum()
	}
	return t.quorum()
}

// roundAt returns the round at a wall-clock time. Times before the start count as round 0.
func (t *tier) roundAt(clock protocols.Time) uint64 {
	return uint64(max(clock.Sub(t.Gossip.Start), 0) / t.roundLength)
}

func (t *tier) termAt(clock protocols.Time) uint64 { return t.roundAt(clock) / TermRounds }

func (t *tier) termStartTime(term uint64) protocols.Time {
	return t.Gossip.Start.Add(time.Duration(term*TermRounds) * t.roundLength)
}

// untilTick returns the time until the next tick of the roster protocol. A tick occurs 60% of the way through each
// round, when the gossip exchanges are normally over and the links are idle.
func (t *tier) untilTick(clock protocols.Time) time.Duration {
	phase := (clock.Sub(t.Gossip.Start)%t.roundLength + t.roundLength) % t.roundLength
	d := t.roundLength*6/10 - phase
	if d < t.roundLength/10 {
		d += t.roundLength
	}
	return d
}

// pagConfig returns the PAG configuration for running a node or verifying a proof. genesis is the first PAG epoch of
// that node or proof.
func (t *tier) pagConfig(genesis *pag.Epoch) (*pag.Config, error) {
	c := t.Gossip
	c.Genesis, c.Round, c.Certified, c.Reliable = genesis, t.roundLength, nil, true
	c.Committee, c.Faulty = t.agents, int(t.record.F)
	return &c, c.Check()
}

// recordAuth verifies signatures exactly as the offline checker of proofs does, and uses the keys in the epoch record
// instead of the host's keys. Relays, agents and third parties therefore agree on whether a signature is valid.
type recordAuth struct {
	protocols.Auth
	tier *tier
}

func (a recordAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	keyed := *p
	keyed.Outside = true
	if rank := a.tier.agents.Index(p.Signer); rank >= 0 {
		keyed.Key = a.tier.record.Members[rank].Verify
	} else if i := a.tier.relayIndex(p.Signer); i >= 0 && p.Type != pag.TagUpdate {
		keyed.Key = a.tier.enrolled[i].Verify
	} else {
		return false
	}
	return a.Auth.VerifyPart(&keyed, index, size)
}

// isValidSignature reports whether s is a valid signature of an agent.
func (t *tier) isValidSignature(a protocols.Auth, tag protocols.Tag, d protocols.Digest, s Signature) bool {
	return s.Rank < uint32(len(t.agents)) && recordAuth{a, t}.VerifyPart(&protocols.Part{
		Kind: protocols.PartSignature, Signer: t.agents[s.Rank], Path: Path, Type: tag, Digest: d, Proof: s.Value,
	}, 0, 0)
}
