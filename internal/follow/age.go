// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// vouchingVersion is the first cluster version in which all validators answer CHALLENGE.
	vouchingVersion = 5
	maxClaims       = 32
)

// Freshness holds the results of Follower.Vouched, Status.ProofExpected and the result of Follower.Confirmed.
type Freshness struct {
	Vouched          protocols.Time
	Proved, Expected bool
	Unconfirmed      error
}

// claim is a verified statement of a quorum: a state at position holds every operation acknowledged before a local time.
type claim struct {
	before   protocols.Time
	position uint64
}

// ageBound turns claims into an age as the state advances.
type ageBound struct {
	vouched instant
	pending []claim // ascending in both fields
}

// add records a claim, unless a later one needs no higher position. It drops the claims that the new one supersedes,
// which include those with an inflated or rolled-back position.
func (b *ageBound) add(c claim) {
	var earlier, later []claim
	for _, p := range b.pending {
		switch {
		case p.before >= c.before && p.position <= c.position:
			return
		case p.before > c.before:
			later = append(later, p)
		case p.position < c.position:
			earlier = append(earlier, p)
		}
	}
	b.pending = append(append(earlier, c), later...)
	if n := len(b.pending); n > maxClaims { // the oldest stay, so that a follower that is far behind still reaches one
		b.pending = append(b.pending[:n-2], b.pending[n-1])
	}
}

// advance redeems the claims up to a position.
func (b *ageBound) advance(position uint64) {
	for ; len(b.pending) > 0 && b.pending[0].position <= position; b.pending = b.pending[1:] {
		b.vouched = b.vouched.later(instant{b.pending[0].before, true})
	}
}

func (a instant) later(b instant) instant {
	if b.set && (!a.set || b.at > a.at) {
		return b
	}
	return a
}

// Vouched returns the latest time, by Env.Now, for which the state provably holds all operations that had been
// acknowledged. ok is false without a proof.
func (f *Follower) Vouched() (at protocols.Time, ok bool) {
	return f.prover.vouched.at, f.prover.vouched.set
}

// Demand asks for a proof that the state is now at most maxAge old, and returns a function that reports whether the
// follower has one. With 0, the state then holds every operation that was acknowledged before this call.
func (f *Follower) Demand(maxAge time.Duration) (met func() bool) {
	p, oldest := &f.prover, f.env.Now().Add(-maxAge)
	met = func() bool { return p.vouched.set && p.vouched.at >= oldest }
	if !met() {
		p.urgent = true
		f.proceedProofs()
	}
	return met
}

// updateAge redeems the claims that the state has reached. A state that retired keys could have forged has no age.
func (f *Follower) updateAge() {
	p, unconfirmed := &f.prover, f.Confirmed()
	var vouched instant
	for i := range p.bounds {
		if b := &p.bounds[i]; unconfirmed == nil {
			b.advance(f.at.Applied)
			vouched = vouched.later(b.vouched)
		} else {
			b.vouched = instant{}
		}
	}
	p.vouched = vouched
	if f.cfg.OnFreshness != nil {
		f.cfg.OnFreshness(Freshness{vouched.at, vouched.set, f.expectsProofs(), unconfirmed})
	}
}

// expectsProofs reports whether the validators are known to answer challenges. No peer can make that false.
func (f *Follower) expectsProofs() bool {
	return f.cfg.ProveAge && (f.prover.sawQuorum || f.trail.Record().Version >= vouchingVersion)
}

// CheckAge returns an error if the proved age exceeds a limit, or is missing although it is expected.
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
