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

// Freshness combines the results of Follower.Vouched, Status.ProofExpected and Follower.Confirmed.
type Freshness struct {
	Vouched          protocols.Time
	Proved, Expected bool
	Unconfirmed      error
}

// ageClaim is a verified statement by a quorum: the state at position contains every operation that was acknowledged
// before the given local time.
type ageClaim struct {
	before   protocols.Time
	position uint64
}

// ageBound bounds the age of the state. A claim is pending until the state reaches its position, and then advances the
// vouched time.
type ageBound struct {
	vouched instant
	pending []ageClaim // sorted by both time and position
}

// add records a claim, unless a pending claim proves at least the same time at the same or a lower position. It drops
// the claims that the new claim supersedes, which include those with an inflated or rolled-back position.
func (b *ageBound) add(c ageClaim) {
	var earlier, later []ageClaim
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
	if n := len(b.pending); n > maxClaims { // keep the oldest claims, which a lagging follower will reach first
		b.pending = append(b.pending[:n-2], b.pending[n-1])
	}
}

// advance applies the pending claims up to a position.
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

// Demand requests a proof that the state is at most maxAge old at the time of the call. The returned function reports
// whether the follower has that proof. With a maxAge of 0, the proof shows that the state contains every operation
// acknowledged before the call.
func (f *Follower) Demand(maxAge time.Duration) (met func() bool) {
	p, oldest := &f.prover, f.env.Now().Add(-maxAge)
	met = func() bool { return p.vouched.set && p.vouched.at >= oldest }
	if !met() {
		p.urgent = true
		f.proceedProofs()
	}
	return met
}

// updateAge applies the claims whose position the state has reached. A state that retired keys could have forged has no
// proved age.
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

// expectsProofs reports whether the validators are known to answer challenges. A Byzantine peer cannot turn the result
// from true to false.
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
