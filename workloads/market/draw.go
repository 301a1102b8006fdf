// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"sort"
)

// randomStream generates the deterministic pseudorandom numbers that select audit samples and voter panels. The numbers
// are SHA-256(seed ‖ counter), read as big-endian u64 values.
type randomStream struct {
	block [36]byte // seed and counter
	out   [32]byte
	ctr   uint32
	off   int
}

func newRandomStream(seed Hash) *randomStream {
	s := &randomStream{off: 32}
	copy(s.block[:], seed[:])
	return s
}

func (s *randomStream) next() uint64 {
	if s.off == 32 {
		binary.BigEndian.PutUint32(s.block[32:], s.ctr)
		s.out = sha256.Sum256(s.block[:])
		s.ctr++
		s.off = 0
	}
	v := binary.BigEndian.Uint64(s.out[s.off:])
	s.off += 8
	return v
}

// uniformBelow returns a uniform number below m, using rejection sampling. m must not be zero.
func (s *randomStream) uniformBelow(m uint64) uint64 {
	excess := (math.MaxUint64%m + 1) % m // 2^64 mod m
	for {
		if x := s.next(); x <= math.MaxUint64-excess {
			return x % m
		}
	}
}

// Sample selects k of an epoch's n data units for an auditor to check, using a partial Fisher-Yates shuffle. It returns
// their indices in the order drawn. If k exceeds n, it returns all n indices.
func Sample(service ID, epoch uint32, beacon Hash, n, k uint32) []uint32 {
	seed := newPreimage(domainSample).bytes(service[:]).u32(epoch).bytes(beacon[:]).hash()
	st := newRandomStream(seed)
	k = min(k, n)
	out := make([]uint32, 0, k)
	// The shuffled array starts as 0..n-1, so only the swapped positions need to be stored.
	moved := make(map[uint32]uint32, 2*k)
	at := func(i uint32) uint32 {
		if v, ok := moved[i]; ok {
			return v
		}
		return i
	}
	for i := range k {
		j := i + uint32(st.uniformBelow(uint64(n-i)))
		out = append(out, at(j))
		moved[j] = at(i)
	}
	return out
}

// SampleOf returns the indices of the data units that an auditor checks in an epoch of a sampling service. The provider
// first anchors the epoch's data, with ServiceSite as the site and the epoch as the slot. The next beacon value then
// seeds the sample. SampleOf returns false until both the anchor and that beacon value exist, and once the value may
// have been pruned.
func (s *State) SampleOf(service ID, epoch uint32) ([]uint32, bool) {
	v := s.services.get(service)
	first, ok := s.beaconAfterAnchor(service, epoch)
	if v == nil || !ok {
		return nil, false
	}
	a := s.anchors.get(anchorKey{ServiceSite(service), uint64(epoch)})
	isNeeded := v.Mechanism == Sampling && epoch >= v.Judged
	if all := s.index.beaconEpochs; s.hasBudget() && !isNeeded && len(all) >= beaconsKept && first <= all[len(all)-beaconsKept] {
		return nil, false
	}
	return Sample(service, epoch, s.beacons.get(first).Value, a.Count, uint32(v.SampleK)), true
}

// beaconAfterAnchor returns the beacon epoch of the first retained value that followed the anchor of a service's epoch.
func (s *State) beaconAfterAnchor(service ID, epoch uint32) (beaconEpoch uint32, ok bool) {
	a := s.anchors.get(anchorKey{ServiceSite(service), uint64(epoch)})
	if a == nil {
		return 0, false
	}
	// Beacon values are finalized in epoch order, but some epochs have no value.
	fixed := s.index.beaconEpochs
	i := sort.Search(len(fixed), func(i int) bool { return s.beacons.get(fixed[i]).At > a.At })
	if i == len(fixed) {
		return 0, false
	}
	return fixed[i], true
}

// drawPanel draws the voters for an epoch at random, weighted by stake, and returns them in ascending order. Each
// organisation gets at most one seat, and the organisations of the client and the provider get none. Voters with a
// score below minEstablishedScore get at most a third of the seats. Services of version 6 draw no panels.
func (s *State) drawPanel(id ID, v *Service, epoch uint32, provider uint64) []uint64 {
	type voter struct {
		acc, stake uint64
		org        uint32
		fresh      bool
	}
	clientOrg, providerOrg := s.accounts.get(v.Client).Org, s.accounts.get(provider).Org
	stake := s.paramAt(VoterStake, v.Opened)
	var pool []voter
	for _, acc := range s.index.voters {
		a := s.accounts.get(acc)
		if a.FreeStake >= stake && a.FreeStake > 0 && a.Org != clientOrg && a.Org != providerOrg {
			pool = append(pool, voter{acc, a.FreeStake, a.Org, a.Score < minEstablishedScore})
		}
	}
	m := int(s.paramAt(PanelSize, v.Opened))
	freshSeats := m / 3
	beacon := s.clock.get(0).Beacon
	st := newRandomStream(newPreimage(domainPanel).bytes(id[:]).u32(epoch).bytes(beacon[:]).hash())
	var panel []uint64
	for len(panel) < m {
		if freshSeats == 0 {
			pool = slices.DeleteFunc(pool, func(x voter) bool { return x.fresh })
		}
		var total uint64
		for i := range pool {
			total += pool[i].stake
		}
		if total == 0 {
			break
		}
		x := st.uniformBelow(total)
		i := 0
		for x >= pool[i].stake {
			x -= pool[i].stake
			i++
		}
		picked := pool[i]
		panel = append(panel, picked.acc)
		if picked.fresh {
			freshSeats--
		}
		pool = slices.DeleteFunc(pool, func(x voter) bool { return x.org == picked.org })
	}
	slices.Sort(panel)
	return panel
}

// minEstablishedScore is the credibility score below which a voter counts as a newcomer.
const minEstablishedScore = 9
