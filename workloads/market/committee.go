// SPDX-License-Identifier: Apache-2.0

package market

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Committee is who the validators are in an epoch of the cluster's members. No transaction chooses them: the replicas agree on them,
// and whoever executes the ledger tells it (State.SetCommittee). A ledger that was never told goes by the validators of its genesis.
type Committee struct {
	// Epoch counts from 0 in each cluster, so also after a backup was restored.
	Epoch uint64
	// F is how many of the validators may be faulty.
	F int
	// Rules is the least version of the rules that the ledger goes by from then on.
	Rules uint8
	// Seats ascend by replica.
	Seats []Seat
}

// Seat is a validator.
type Seat struct {
	Replica uint16
	// Key signs the readings of its clock.
	Key Key
	// Account gets its share of the fees, and takes its part in the beacon. The kitty gets the share while there is no such account.
	Account uint64
}

func (v *Seat) fields(c *codec) {
	c.u16(&v.Replica)
	c.key(&v.Key)
	c.u64(&v.Account)
}

// seating is the row that says which committee has the seats.
type seating struct {
	chain uint32
	epoch uint64
	f     uint16
}

func (v *seating) fields(c *codec) {
	c.u32(&v.chain)
	c.u64(&v.epoch)
	c.u16(&v.f)
}

// SetCommittee names the validators for the operations that follow. It changes no state: the next operation does, whatever it is, unless the
// ledger has that committee already or a later one. All who execute the ledger must do so before the same operation. c must not change.
func (s *State) SetCommittee(c *Committee) { s.committee = c }

// DueCommittee returns the committee that takes its seats with the next operation, or nil.
func (s *State) DueCommittee() *Committee {
	c := s.committee
	if c == nil || s.broken != nil {
		return nil
	}
	if now := s.seating.get(0); now != nil && now.chain == s.config.chain && now.epoch >= c.Epoch {
		return nil
	}
	return c
}

// reseat gives a committee its seats.
func (s *State) reseat(c *Committee) {
	for _, old := range s.Seats() {
		at := slices.IndexFunc(c.Seats, func(v Seat) bool { return v.Replica == old.Replica })
		if at < 0 {
			s.seats.del(old.Replica)
		}
		if at < 0 || c.Seats[at].Account != old.Account {
			s.shares.del(old.Replica)
		}
	}
	for _, v := range c.Seats {
		s.seats.put(v.Replica, v)
	}
	s.seating.put(0, seating{s.config.chain, c.Epoch, uint16(c.F)})
	if to := uint64(min(c.Rules, maxRules)); to > s.rules() {
		s.params.put(paramKey{RulesVersion, s.Position()}, to)
	}
	s.recountReveals()
}

// recountReveals counts those of the present validators for the beacon. Where f has fallen they may be enough now.
func (s *State) recountReveals() {
	c := s.clock.mut(0)
	c.Reveals = 0
	for _, replica := range s.index.seated {
		if v := s.shares.get(replica); v != nil && v.Revealed && v.RevealEpoch == c.Epoch {
			c.Reveals++
		}
	}
	s.fixBeacon(c)
}

// Seated reports whether a committee has taken the place of the validators of genesis.
func (s *State) Seated() bool { return s.seating.get(0) != nil }

// Seats returns the present validators, ascending by replica.
func (s *State) Seats() []Seat {
	var list []Seat
	if s.Seated() {
		for _, replica := range s.index.seated {
			list = append(list, *s.seats.get(replica))
		}
		return list
	}
	for i := range s.config.replicas {
		v, _ := s.seat(uint16(i))
		list = append(list, v)
	}
	return list
}

// seat returns a validator; ok is false if the replica is none.
func (s *State) seat(replica uint16) (v Seat, ok bool) {
	if v := s.seats.get(replica); v != nil {
		return *v, true
	}
	if s.Seated() || int(replica) >= len(s.config.replicas) {
		return v, false
	}
	account := s.config.replicas[replica]
	return Seat{replica, s.accounts.get(account).Key, account}, true
}

// faults is how many validators may be faulty.
func (s *State) faults() int {
	if now := s.seating.get(0); now != nil {
		return int(now.f)
	}
	return s.config.f
}

// checkSeats is a part of Check.
func (s *State) checkSeats() error {
	for _, replica := range s.index.seated {
		if v := s.seats.get(replica); v.Replica != replica {
			return fmt.Errorf("committee: replica %d has the seat of %d", replica, v.Replica)
		}
	}
	if n := len(s.index.seated); s.Seated() != (n > 0) || n > 0 && n < s.clockQuorum() {
		return fmt.Errorf("committee: %d seats, and a tick needs %d readings", n, s.clockQuorum())
	}
	return nil
}

func (m *Committee) fields(c *codec) {
	f := uint16(m.F)
	c.u64(&m.Epoch)
	c.u16(&f)
	enum8(c, &m.Rules, 0, math.MaxUint8)
	list(c, &m.Seats, math.MaxUint16, 42, func(c *codec, v *Seat) { v.fields(c) })
	m.F = int(f)
}

// Append appends the encoding of a committee.
func (m *Committee) Append(dst []byte) []byte {
	c, own := codec{enc: true, b: dst}, *m // the codec writes back what it has read
	own.fields(&c)
	return c.b
}

// CutCommittee decodes what Append wrote, and returns the bytes behind it.
func CutCommittee(b []byte) (m *Committee, rest []byte, err error) {
	c, m := codec{b: b}, new(Committee)
	if m.fields(&c); c.bad {
		return nil, nil, errors.New("malformed committee")
	}
	return m, b[c.off:], nil
}
