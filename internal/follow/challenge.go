// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// challengePeriod is the time between two challenges while no read is waiting.
	challengePeriod = 2 * time.Second
	// challengeTTL is how long answers to a challenge are accepted.
	challengeTTL  = 30 * time.Second
	maxChallenges = int((challengeTTL+tick)/vouch.MinInterval) + 1
	// secondOpinionAge is the age, in addition to the gossip delay, above which each challenge is also sent to a second
	// peer.
	secondOpinionAge = 3 * challengePeriod
	maxNoncePath     = 64
)

// The routes of a challenge.
const (
	usualRoute  = iota // to the replicas if the follower is their reader, and otherwise to the upstream
	secondRoute        // to another peer
	routes
)

// prover obtains the proofs of age for a follower and its peers.
type prover struct {
	challenges    []*challenge // oldest first
	started, last protocols.Time
	urgent        bool
	epoch         uint64
	sawQuorum     bool

	// bounds are kept by route, so that a second peer is asked for as long as the usual route fails.
	bounds  [routes]ageBound
	vouched instant

	queued     []proofRequest           // for the next challenge
	perPeer    map[protocols.NodeID]int // number of unanswered requests of each peer
	unanswered int                      // total of perPeer
}

// challenge is a fresh nonce and the answers to it.
type challenge struct {
	created protocols.Time
	nonce   protocols.Digest
	calls   [routes]call
	urgent  bool // a read waits for it

	answered smr.Bitset // by rank
	vouchers []Voucher  // valid answers of replicas, by ascending position

	// best is the proof with the lowest position so far. proved is when the first proof was complete.
	best     *AgeProof
	position uint64
	proved   protocols.Time
	final    bool // no better proof is expected

	requests []proofRequest
	tree     nonceTree // over the nonces of requests, and then the follower's own
}

// vouchQuorum returns the number of vouchers that include a correct member of every quorum that commits.
func vouchQuorum(r *epoch.Record) int {
	if protocols.FaultModel(r.Model) == protocols.Byzantine {
		return protocols.Quorum(len(r.Members), int(r.F))
	}
	return len(r.Members) - int(r.F)
}

func (f *Follower) startProver() {
	p := &f.prover
	p.started, p.last, p.urgent = f.env.Now(), f.env.Now().Add(-challengePeriod), f.cfg.ProveAge
}

// proceedProofs updates the age, answers peers, and sends the next challenge if one is due.
func (f *Follower) proceedProofs() {
	p := &f.prover
	if p.epoch != f.epoch() { // the signers of pending claims may have retired
		f.dropChallenges(len(p.challenges))
		p.epoch, p.urgent = f.epoch(), f.cfg.ProveAge
		p.bounds[usualRoute].pending, p.bounds[secondRoute].pending = nil, nil
	}
	if !f.cfg.ProveAge && p.unanswered == 0 {
		return
	}
	f.updateAge()
	f.answerProofRequests()
	if f.stopped || !f.cfg.ProveAge && len(p.queued) == 0 {
		return
	}
	// Only a reader holds its peers' requests until the next period. If every follower did so, the delays would add up
	// along a chain of followers.
	interval := challengePeriod
	if p.urgent || !f.cfg.Reader && len(p.queued) > 0 {
		interval = vouch.MinInterval
	}
	if f.since(p.last) >= interval {
		f.sendChallenge()
		interval = challengePeriod
	}
	f.wakeAt(p.last.Add(interval))
}

func (f *Follower) sendChallenge() {
	p := &f.prover
	expired := 0
	for expired < len(p.challenges) && f.since(p.challenges[expired].created) > challengeTTL {
		expired++
	}
	f.dropChallenges(expired)
	nonces := make([]protocols.Digest, 0, len(p.queued)+1)
	for _, r := range p.queued {
		nonces = append(nonces, r.Nonce)
	}
	c := &challenge{created: f.env.Now(), requests: p.queued, urgent: p.urgent}
	c.tree = newNonceTree(f.env.Auth(), append(nonces, f.newNonce()))
	c.nonce = c.tree.root()
	urgent := p.urgent || !p.vouched.set && f.since(p.started) < secondOpinionAge
	p.challenges, p.queued, p.last, p.urgent = append(p.challenges, c), nil, c.created, false

	ask := func(route int, peer protocols.NodeID) {
		if f.peers.has(peer) {
			c.calls[route] = f.newCall(peer)
			f.cfg.Send(peer, &GetProof{ID: c.calls[route].id, Epoch: p.epoch, Nonce: c.nonce, Urgent: urgent})
		}
	}
	if f.cfg.Reader {
		env := f.trail.Within(f.outer)
		for rank := range f.trail.Record().Members {
			env.Send(protocols.NodeID(rank), &vouch.Challenge{Nonce: c.nonce})
		}
	} else {
		ask(usualRoute, f.upstream.peer)
	}
	if f.since(max(p.started, p.bounds[usualRoute].vouched.at)) < secondOpinionAge+f.lag.gossipWait {
		return
	}
	if f.cfg.Reader {
		// Relays ask each other, so an urgent request would trigger further urgent requests forever.
		urgent = false
		ask(secondRoute, f.contactPeer)
	} else if f.peers.witness != f.upstream.peer {
		ask(secondRoute, f.peers.witness)
	}
}

// newNonce returns an unpredictable value. The time keeps it unique where incarnations share a random seed.
func (f *Follower) newNonce() (nonce protocols.Digest) {
	binary.BigEndian.PutUint64(nonce[:], uint64(f.env.Now()))
	for i := 8; i < len(nonce); i += 8 {
		binary.BigEndian.PutUint64(nonce[i:], f.env.Rand().Uint64())
	}
	return nonce
}

// dropChallenges ends the n oldest challenges.
func (f *Follower) dropChallenges(n int) {
	p := &f.prover
	for _, c := range p.challenges[:n] {
		f.answerRequestsOf(c)
	}
	p.challenges = slices.Delete(p.challenges, 0, n)
}

// onVouch handles VOUCH. The quorum with the lowest positions counts, so an inflated position only delays the proof
// until the correct replicas have answered.
func (f *Follower) onVouch(from protocols.NodeID, m *vouch.Vouch) {
	record := f.trail.Record()
	i := slices.IndexFunc(f.prover.challenges, func(c *challenge) bool { return c.nonce == m.Nonce })
	rank := record.Group().Index(from)
	if i < 0 || rank < 0 {
		return
	}
	c := f.prover.challenges[i]
	if c.answered.Has(rank) || c.best != nil && c.position <= f.at.Applied {
		return
	}
	c.answered.Add(rank)
	v := Voucher{protocols.NodeID(rank), m.Position, slices.Clone(m.Signature)}
	if err := v.verify(f.env.Auth(), record, c.nonce); err != nil {
		f.suspect(from, err)
		return
	}
	c.vouchers = append(c.vouchers, v)
	slices.SortStableFunc(c.vouchers, func(a, b Voucher) int { return cmp.Compare(a.Position, b.Position) })
	if quorum := vouchQuorum(record); len(c.vouchers) >= quorum {
		c.final = len(c.vouchers) == len(record.Members)
		f.acceptProof(c, usualRoute, &AgeProof{Epoch: record.Epoch, Vouchers: slices.Clone(c.vouchers[:quorum])})
	}
}

// onProofReply handles a reply if it belongs to a challenge, and reports whether it does.
func (f *Follower) onProofReply(from protocols.NodeID, id uint64, m protocols.WireMessage) bool {
	for _, c := range f.prover.challenges {
		for route := range c.calls {
			if !c.calls[route].close(from, id) {
				continue
			}
			switch m := m.(type) {
			case *Links:
				f.onLinks(c.calls[route], m)
			case *AgeProof:
				if m.Epoch != f.epoch() || len(m.Path) > maxNoncePath { // useless, but the peer may be correct
					break
				}
				if err := m.Verify(f.env.Auth(), f.trail.Record(), c.nonce); err != nil {
					f.suspect(from, err)
					f.leaveUpstream(from)
				} else {
					f.acceptProof(c, route, m)
				}
			}
			return true
		}
	}
	return false
}

// Verify returns an error unless a quorum of the record's members signed the proof after the nonce was drawn.
func (m *AgeProof) Verify(auth protocols.Auth, record *epoch.Record, nonce protocols.Digest) error {
	if quorum := vouchQuorum(record); len(m.Vouchers) != quorum {
		return fmt.Errorf("proof of age: %d signatures; a quorum has %d", len(m.Vouchers), quorum)
	}
	root := nonceRoot(auth, nonce, m.Path)
	var signers smr.Bitset
	for i := range m.Vouchers {
		v := &m.Vouchers[i]
		if err := v.verify(auth, record, root); err != nil {
			return err
		}
		if signers.Has(int(v.Rank)) {
			return fmt.Errorf("proof of age: replica %d signs twice", v.Rank)
		}
		signers.Add(int(v.Rank))
	}
	return nil
}

func (v *Voucher) verify(auth protocols.Auth, record *epoch.Record, nonce protocols.Digest) error {
	if !record.Certified(auth)(v.Rank, vouch.Statement(auth, record.Epoch, v.Position, nonce), v.Signature) {
		return fmt.Errorf("proof of age: the signature of replica %d is forged or replayed", v.Rank)
	}
	return nil
}

// Position returns the height that a state must reach to be covered by a valid proof of the trail's last epoch. It is
// at least the height at which that epoch began, because new members may not have that state yet.
func (m *AgeProof) Position(trail *epoch.Trail) uint64 {
	position := trail.Begun()
	for _, v := range m.Vouchers {
		position = max(position, v.Position)
	}
	return position
}

// acceptProof records a valid proof.
func (f *Follower) acceptProof(c *challenge, route int, m *AgeProof) {
	position := m.Position(f.trail)
	if c.best == nil {
		c.proved = f.env.Now()
	}
	if c.best == nil || position < c.position {
		c.best, c.position = m, position
	}
	if u := &f.urgentPull; c.urgent && (u.challenge == nil || c.created > u.challenge.created) {
		u.challenge = c
	}
	f.prover.sawQuorum = true
	f.prover.bounds[route].add(ageClaim{c.created, position})
}
