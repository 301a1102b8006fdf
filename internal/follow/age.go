// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// minClusterVersionForVouch is the first cluster version in which all validators answer CHALLENGE.
	minClusterVersionForVouch = 5
	maxPendingGuarantees      = 32
)

// Freshness combines the results of Follower.Vouched, Status.ProofExpected and Follower.Confirmed.
type Freshness struct {
	Vouched          protocols.Time
	Proved, Expected bool
	Unconfirmed      error
}

// ageGuarantee is what a verified freshness proof (a proof of the state's age) establishes: the state at the given
// position contains every operation that was acknowledged to a client before the local time completeBefore.
type ageGuarantee struct {
	completeBefore protocols.Time
	position       uint64
}

// ageBound tracks the latest time up to which the state is proved to be complete (vouchedAt). Each ageGuarantee stays
// pending until the state reaches the guarantee's position, and then advances that time.
type ageBound struct {
	vouchedAt optionalTime
	pending   []ageGuarantee // sorted by both time and position
}

// add records a pending guarantee. One guarantee supersedes another if its time is not earlier and its position is not
// higher. add ignores c if c is superseded, and drops the guarantees that c supersedes. This also removes guarantees
// whose position was inflated or rolled back.
func (b *ageBound) add(c ageGuarantee) {
	var earlier, later []ageGuarantee
	for _, p := range b.pending {
		switch {
		case p.completeBefore >= c.completeBefore && p.position <= c.position:
			return
		case p.completeBefore > c.completeBefore:
			later = append(later, p)
		case p.position < c.position:
			earlier = append(earlier, p)
		}
	}
	b.pending = append(append(earlier, c), later...)
	if n := len(b.pending); n > maxPendingGuarantees { // keep the oldest, which a lagging follower reaches first
		b.pending = append(b.pending[:n-2], b.pending[n-1])
	}
}

// advance moves vouchedAt forward for each pending guarantee whose position the state has reached, and removes those
// guarantees.
func (b *ageBound) advance(position uint64) {
	for ; len(b.pending) > 0 && b.pending[0].position <= position; b.pending = b.pending[1:] {
		b.vouchedAt = b.vouchedAt.later(optionalTime{b.pending[0].completeBefore, true})
	}
}

func (a optionalTime) later(b optionalTime) optionalTime {
	if b.isSet && (!a.isSet || b.at > a.at) {
		return b
	}
	return a
}

// Vouched returns the latest time t such that the state provably contains every operation that was acknowledged before
// t. The time is on the clock of Env.Now. ok is false if there is no proof.
func (f *Follower) Vouched() (at protocols.Time, ok bool) {
	return f.prover.vouchedAt.at, f.prover.vouchedAt.isSet
}

// Demand asks for a proof that the state is at most maxAge old at the time of the call. The returned function reports
// whether the follower has that proof. With a maxAge of 0, the proof shows that the state contains every operation
// acknowledged before the call.
func (f *Follower) Demand(maxAge time.Duration) (met func() bool) {
	p, oldest := &f.prover, f.env.Now().Add(-maxAge)
	met = func() bool { return p.vouchedAt.isSet && p.vouchedAt.at >= oldest }
	if !met() {
		p.urgent = true
		f.advanceProver()
	}
	return met
}

// updateAge recomputes the result of Vouched from the proofs whose position the state has reached. It clears that
// result while the state could have been forged with retired keys.
func (f *Follower) updateAge() {
	p, unconfirmed := &f.prover, f.Confirmed()
	var vouched optionalTime
	for i := range p.bounds {
		if b := &p.bounds[i]; unconfirmed == nil {
			b.advance(f.stateCert.Applied)
			vouched = vouched.later(b.vouchedAt)
		} else {
			b.vouchedAt = optionalTime{}
		}
	}
	p.vouchedAt = vouched
	if f.cfg.OnFreshness != nil {
		f.cfg.OnFreshness(Freshness{vouched.at, vouched.isSet, f.expectsProofs(), unconfirmed})
	}
}

// expectsProofs reports whether the validators are known to answer challenges. A Byzantine peer cannot turn the result
// from true to false.
func (f *Follower) expectsProofs() bool {
	return f.cfg.ProveAge && (f.prover.hasReceivedProof || f.trail.Record().Version >= minClusterVersionForVouch)
}

// CheckAge returns an error if the state is unconfirmed, if its proved age exceeds limit, or if an expected proof of
// age is missing.
func (s *Status) CheckAge(limit time.Duration) error {
	switch {
	case s.Unconfirmed != "":
		return errors.New(s.Unconfirmed)
	case s.ProvedAgeMS == nil && s.ProofExpected:
		return errors.New("no quorum of validators has vouched for the state yet; " +
			"if this lasts, check the uplink, and that the relays run this release")
	case s.ProvedAgeMS != nil && *s.ProvedAgeMS > limit.Milliseconds():
		return fmt.Errorf("no quorum of validators has vouched for the state for %d s; the limit is %v",
			*s.ProvedAgeMS/1000, limit)
	}
	return nil
}
