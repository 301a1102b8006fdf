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
	// challengePeriod is the interval at which a follower requests a new proof of its state's age, unless a waiting read
	// needs a proof sooner.
	challengePeriod = 2 * time.Second
	// challengeTTL is how long answers to a challenge are accepted.
	challengeTTL  = 30 * time.Second
	maxChallenges = int((challengeTTL+tickPeriod)/vouch.MinInterval) + 1
	// secondRouteAgeThreshold is the threshold for asking a second peer. Once the age proved on usualRoute exceeds this
	// value plus the time allowed for gossip, each challenge is also sent on secondRoute.
	secondRouteAgeThreshold = 3 * challengePeriod
	maxNoncePathLength      = 64
)

// The routes on which a follower can send a challenge, which is a request for a proof of its state's age.
const (
	usualRoute  = iota // to the replicas if Config.Reader is set, and otherwise to the upstream
	secondRoute        // to another peer
	routeCount
)

// prover obtains signed proofs from the validators of how fresh a state is. It does so for this follower, and on behalf
// of the peers that ask it.
type prover struct {
	challenges                 []*challenge // oldest first
	startedAt, lastChallengeAt protocols.Time
	urgent                     bool
	epoch                      uint64
	hasReceivedProof           bool

	// bounds tracks the state's proved age separately for usualRoute and secondRoute. With a single value, a proof from
	// the second route would hide that the usual route still fails, and the follower would stop using the second route.
	bounds    [routeCount]ageBound
	vouchedAt optionalTime

	queuedRequests   []proofRequest           // the peers' requests that the next challenge will include
	unansweredByPeer map[protocols.NodeID]int // number of unanswered requests of each peer
	unansweredCount  int                      // total of unansweredByPeer
}

// challenge is one attempt to prove the state's age: a fresh nonce, and the validators' signed answers to it.
type challenge struct {
	createdAt protocols.Time
	nonce     protocols.Digest
	calls     [routeCount]call
	urgent    bool // a read is waiting for this challenge's proof

	answeredRanks smr.Bitset // ranks of the replicas that have answered
	vouchers      []Voucher  // valid answers of replicas, by ascending position

	// bestProof is the proof that requires the lowest ledger position, among the proofs received so far.
	// bestProofPosition is that ledger position.
	bestProof         *AgeProof
	bestProofPosition uint64
	firstProofAt      protocols.Time
	proofIsFinal      bool // no better proof is expected

	peerRequests []proofRequest
	tree         nonceTree // its leaves are the peers' nonces, followed by the follower's own nonce
}

// vouchQuorum returns the number of replicas that must answer a challenge. Any set of that size shares a correct
// replica with every commit quorum.
func vouchQuorum(r *epoch.Record) int {
	if protocols.FaultModel(r.Model) == protocols.Byzantine {
		return protocols.Quorum(len(r.Members), int(r.F))
	}
	return len(r.Members) - int(r.F)
}

func (f *Follower) startProver() {
	p := &f.prover
	p.startedAt, p.lastChallengeAt, p.urgent = f.env.Now(), f.env.Now().Add(-challengePeriod), f.cfg.ProveAge
}

// advanceProver updates the proved age of the state, and answers the peers that wait for a proof of age. It then
// requests a new proof if one is due.
func (f *Follower) advanceProver() {
	p := &f.prover
	if p.epoch != f.epoch() { // drop pending proofs, whose signers may have retired
		f.dropChallenges(len(p.challenges))
		p.epoch, p.urgent = f.epoch(), f.cfg.ProveAge
		p.bounds[usualRoute].pending, p.bounds[secondRoute].pending = nil, nil
	}
	if !f.cfg.ProveAge && p.unansweredCount == 0 {
		return
	}
	f.updateAge()
	f.answerProofRequests()
	if f.stopped || !f.cfg.ProveAge && len(p.queuedRequests) == 0 {
		return
	}
	// A follower that asks the replicas directly batches its peers' requests until the next period. Other followers
	// forward requests as soon as possible, because the delays would otherwise add up along a chain of followers.
	interval := challengePeriod
	if p.urgent || !f.cfg.Reader && len(p.queuedRequests) > 0 {
		interval = vouch.MinInterval
	}
	if f.since(p.lastChallengeAt) >= interval {
		f.sendChallenge()
		interval = challengePeriod
	}
	f.wakeAt(p.lastChallengeAt.Add(interval))
}

func (f *Follower) sendChallenge() {
	p := &f.prover
	expired := 0
	for expired < len(p.challenges) && f.since(p.challenges[expired].createdAt) > challengeTTL {
		expired++
	}
	f.dropChallenges(expired)
	nonces := make([]protocols.Digest, 0, len(p.queuedRequests)+1)
	for _, r := range p.queuedRequests {
		nonces = append(nonces, r.Nonce)
	}
	c := &challenge{createdAt: f.env.Now(), peerRequests: p.queuedRequests, urgent: p.urgent}
	c.tree = newNonceTree(f.env.Auth(), append(nonces, f.newNonce()))
	c.nonce = c.tree.root()
	urgent := p.urgent || !p.vouchedAt.isSet && f.since(p.startedAt) < secondRouteAgeThreshold
	p.challenges, p.queuedRequests, p.lastChallengeAt, p.urgent = append(p.challenges, c), nil, c.createdAt, false

	ask := func(route int, peer protocols.NodeID) {
		if f.peers.has(peer) {
			c.calls[route] = f.newCall(peer)
			f.cfg.Send(peer, &GetProof{ID: c.calls[route].id, Epoch: p.epoch, Nonce: c.nonce, Urgent: urgent})
		}
	}
	if f.cfg.Reader {
		env := f.trail.Within(f.outerEnv)
		for rank := range f.trail.Record().Members {
			env.Send(protocols.NodeID(rank), &vouch.Challenge{Nonce: c.nonce})
		}
	} else {
		ask(usualRoute, f.upstream.peer)
	}
	if f.since(max(p.startedAt, p.bounds[usualRoute].vouchedAt.at)) < secondRouteAgeThreshold+f.lag.gossipWait {
		return
	}
	if f.cfg.Reader {
		// Do not mark the request on the second route as urgent. Relays send such requests to each other, so each urgent
		// request would trigger another one, forever.
		urgent = false
		ask(secondRoute, f.contactPeer)
	} else if f.peers.witness != f.upstream.peer {
		ask(secondRoute, f.peers.witness)
	}
}

// newNonce returns an unpredictable value. It includes the current time, so that it is unique even if a restarted node
// reuses its random seed.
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

// onVouch handles a replica's answer to a challenge (VOUCH). The proof is built from the quorum with the lowest
// positions. A replica that inflates its position therefore delays the proof only until the correct replicas have
// answered.
func (f *Follower) onVouch(from protocols.NodeID, m *vouch.Vouch) {
	record := f.trail.Record()
	i := slices.IndexFunc(f.prover.challenges, func(c *challenge) bool { return c.nonce == m.Nonce })
	rank := record.Group().Index(from)
	if i < 0 || rank < 0 {
		return
	}
	c := f.prover.challenges[i]
	if c.answeredRanks.Has(rank) || c.bestProof != nil && c.bestProofPosition <= f.stateCert.Applied {
		return
	}
	c.answeredRanks.Add(rank)
	v := Voucher{protocols.NodeID(rank), m.Position, slices.Clone(m.Signature)}
	if err := v.verify(f.env.Auth(), record, c.nonce); err != nil {
		f.reportSuspect(from, err)
		return
	}
	c.vouchers = append(c.vouchers, v)
	slices.SortStableFunc(c.vouchers, func(a, b Voucher) int { return cmp.Compare(a.Position, b.Position) })
	if quorum := vouchQuorum(record); len(c.vouchers) >= quorum {
		c.proofIsFinal = len(c.vouchers) == len(record.Members)
		f.acceptProof(c, usualRoute, &AgeProof{Epoch: record.Epoch, Vouchers: slices.Clone(c.vouchers[:quorum])})
	}
}

// onProofReply handles m if it is the reply to a pending GET-PROOF. It reports whether it handled m.
func (f *Follower) onProofReply(from protocols.NodeID, id uint64, m protocols.WireMessage) bool {
	for _, c := range f.prover.challenges {
		for route := range c.calls {
			if !c.calls[route].closeIfMatches(from, id) {
				continue
			}
			switch m := m.(type) {
			case *Links:
				f.onLinks(c.calls[route], m)
			case *AgeProof:
				// Ignore a proof of another epoch or with too long a path. Do not report its sender, which may be correct.
				if m.Epoch != f.epoch() || len(m.Path) > maxNoncePathLength {
					break
				}
				if err := m.Verify(f.env.Auth(), f.trail.Record(), c.nonce); err != nil {
					f.reportSuspect(from, err)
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

// Position returns the ledger position that a state must reach before the proof applies to that state. The proof must
// be valid in the last epoch of trail. The result is at least the position at which that epoch began, because new
// members may still report a lower position.
func (m *AgeProof) Position(trail *epoch.Trail) uint64 {
	position := trail.Begun()
	for _, v := range m.Vouchers {
		position = max(position, v.Position)
	}
	return position
}

// acceptProof records a verified proof of the state's age, which answers challenge c.
func (f *Follower) acceptProof(c *challenge, route int, m *AgeProof) {
	position := m.Position(f.trail)
	if c.bestProof == nil {
		c.firstProofAt = f.env.Now()
	}
	if c.bestProof == nil || position < c.bestProofPosition {
		c.bestProof, c.bestProofPosition = m, position
	}
	if u := &f.urgentPull; c.urgent && (u.challenge == nil || c.createdAt > u.challenge.createdAt) {
		u.challenge = c
	}
	f.prover.hasReceivedProof = true
	f.prover.bounds[route].add(ageGuarantee{c.createdAt, position})
}
