// SPDX-License-Identifier: Apache-2.0

package market

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Committee is the validator set of one membership epoch of the cluster. The replicas agree on the committee outside
// the ledger's transactions, and the host passes it to State.SetCommittee. Before the first such call, a ledger uses
// the validators of its genesis.
type Committee struct {
	// Epoch starts at 0 in each cluster, including a cluster restored from a backup.
	Epoch uint64
	// F is how many of the validators may be faulty.
	F int
	// Rules is the minimum version of the rules that the ledger uses from this epoch on.
	Rules uint8
	// Seats lists the validators in ascending order of replica number.
	Seats []Seat
}

// Seat describes one validator of a committee.
type Seat struct {
	Replica uint16
	// Key signs the validator's clock reports.
	Key Key
	// Account receives the validator's share of the fees and takes part in the beacon. While the account does not
	// exist, the treasury receives the share.
	Account uint64
}

func (v *Seat) encodeOrDecode(c *codec) {
	c.u16(&v.Replica)
	c.key(&v.Key)
	c.u64(&v.Account)
}

// committeeHeader is the row that identifies the current committee.
type committeeHeader struct {
	chainID uint32
	epoch   uint64
	f       uint16
}

func (v *committeeHeader) encodeOrDecode(c *codec) {
	c.u32(&v.chainID)
	c.u64(&v.epoch)
	c.u16(&v.f)
}

// SetCommittee sets the validators for subsequent operations. The call itself does not change the state. The next
// operation of any kind installs c, unless the ledger already has that committee or a later committee. All hosts of the
// ledger must call SetCommittee before the same operation. c must not be modified afterwards.
func (s *State) SetCommittee(c *Committee) { s.committee = c }

// DueCommittee returns the committee that the next operation will install, or nil.
func (s *State) DueCommittee() *Committee {
	c := s.committee
	if c == nil || s.restoreErr != nil {
		return nil
	}
	if now := s.committeeHeader.get(0); now != nil && now.chainID == s.config.currentChainID && now.epoch >= c.Epoch {
		return nil
	}
	return c
}

// installCommittee writes a committee to the state.
func (s *State) installCommittee(c *Committee) {
	for _, old := range s.Seats() {
		at := slices.IndexFunc(c.Seats, func(v Seat) bool { return v.Replica == old.Replica })
		if at < 0 {
			s.validatorSeats.del(old.Replica)
		}
		if at < 0 || c.Seats[at].Account != old.Account {
			s.beaconShares.del(old.Replica)
		}
	}
	for _, v := range c.Seats {
		s.validatorSeats.put(v.Replica, v)
	}
	s.committeeHeader.put(0, committeeHeader{s.config.currentChainID, c.Epoch, uint16(c.F)})
	if to := uint64(min(c.Rules, maxRulesVersion)); to > s.rulesVersion() {
		s.params.put(paramKey{RulesVersion, s.Position()}, to)
	}
	s.recountReveals()
}

// recountReveals counts the beacon reveals of the current validators. If f has decreased, the existing reveals may now
// be enough to finalize the beacon.
func (s *State) recountReveals() {
	c := s.clock.mut(0)
	c.Reveals = 0
	for _, replica := range s.index.seatedReplicas {
		if v := s.beaconShares.get(replica); v != nil && v.Revealed && v.RevealEpoch == c.Epoch {
			c.Reveals++
		}
	}
	s.finalizeBeacon(c)
}

// Seated reports whether a Committee has replaced the genesis validators.
func (s *State) Seated() bool { return s.committeeHeader.get(0) != nil }

// Seats returns the current validators, ascending by replica.
func (s *State) Seats() []Seat {
	var list []Seat
	if s.Seated() {
		for _, replica := range s.index.seatedReplicas {
			list = append(list, *s.validatorSeats.get(replica))
		}
		return list
	}
	for i := range s.config.replicaAccounts {
		v, _ := s.seat(uint16(i))
		list = append(list, v)
	}
	return list
}

// seat returns a replica's seat; ok is false if the replica is not a validator.
func (s *State) seat(replica uint16) (v Seat, ok bool) {
	if v := s.validatorSeats.get(replica); v != nil {
		return *v, true
	}
	if s.Seated() || int(replica) >= len(s.config.replicaAccounts) {
		return v, false
	}
	account := s.config.replicaAccounts[replica]
	return Seat{replica, s.accounts.get(account).Key, account}, true
}

// maxFaulty is how many validators may be faulty.
func (s *State) maxFaulty() int {
	if now := s.committeeHeader.get(0); now != nil {
		return int(now.f)
	}
	return s.config.f
}

// checkSeats checks the invariants of the committee's rows, as part of [Check].
func (s *State) checkSeats() error {
	for _, replica := range s.index.seatedReplicas {
		if v := s.validatorSeats.get(replica); v.Replica != replica {
			return fmt.Errorf("committee: replica %d has the seat of %d", replica, v.Replica)
		}
	}
	if n := len(s.index.seatedReplicas); s.Seated() != (n > 0) || n > 0 && n < s.clockQuorum() {
		return fmt.Errorf("committee: %d seats, and a tick needs %d readings", n, s.clockQuorum())
	}
	return nil
}

func (m *Committee) encodeOrDecode(c *codec) {
	f := uint16(m.F)
	c.u64(&m.Epoch)
	c.u16(&f)
	enum8(c, &m.Rules, 0, math.MaxUint8)
	list(c, &m.Seats, math.MaxUint16, 42, func(c *codec, v *Seat) { v.encodeOrDecode(c) })
	m.F = int(f)
}

// Append appends the encoding of a committee.
func (m *Committee) Append(dst []byte) []byte {
	c, own := codec{isEncoding: true, b: dst}, *m // encode a copy, in case the codec writes to the fields
	own.encodeOrDecode(&c)
	return c.b
}

// CutCommittee decodes a committee encoded by Append, and returns the remaining bytes.
func CutCommittee(b []byte) (m *Committee, rest []byte, err error) {
	c, m := codec{b: b}, new(Committee)
	if m.encodeOrDecode(&c); c.failed {
		return nil, nil, errors.New("malformed committee")
	}
	return m, b[c.off:], nil
}
