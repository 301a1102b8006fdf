// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// Votes counts votes for digests, one per voter: the first vote of a voter counts and later ones are ignored, even for
// another digest. The zero value is empty. Memory is bounded by the number of voters.
type Votes struct {
	voters       Bitset
	tallies      []digestTally
	talliesInUse int
}

type digestTally struct {
	digest protocols.Digest
	voters Bitset
}

// Add counts the vote of voter (a small non-negative integer) for d and returns
// how many voters d has now; 0 if this voter had voted before.
func (v *Votes) Add(voter int, d protocols.Digest) int {
	if !v.voters.Add(voter) {
		return 0
	}
	for i := range v.tallies[:v.talliesInUse] {
		if v.tallies[i].digest == d {
			v.tallies[i].voters.Add(voter)
			return v.tallies[i].voters.Len()
		}
	}
	if v.talliesInUse == len(v.tallies) {
		v.tallies = append(v.tallies, digestTally{})
	}
	c := &v.tallies[v.talliesInUse]
	c.digest = d
	c.voters.Clear()
	c.voters.Add(voter)
	v.talliesInUse++
	return 1
}

// Count returns the number of votes for d.
func (v *Votes) Count(d protocols.Digest) int {
	for i := range v.tallies[:v.talliesInUse] {
		if v.tallies[i].digest == d {
			return v.tallies[i].voters.Len()
		}
	}
	return 0
}

// Voted reports whether the voter has voted.
func (v *Votes) Voted(voter int) bool { return v.voters.Has(voter) }

// Len is the number of voters.
func (v *Votes) Len() int { return v.voters.Len() }

// Leader returns the digest with the most votes, and its number of votes. Among tied digests, it returns the one whose
// first vote was added earliest.
func (v *Votes) Leader() (protocols.Digest, int) {
	best := -1
	for i := range v.tallies[:v.talliesInUse] {
		if best < 0 || v.tallies[i].voters.Len() > v.tallies[best].voters.Len() {
			best = i
		}
	}
	if best < 0 {
		return protocols.Digest{}, 0
	}
	return v.tallies[best].digest, v.tallies[best].voters.Len()
}

// Voters returns the voters for d in ascending order.
func (v *Votes) Voters(d protocols.Digest) []int {
	for i := range v.tallies[:v.talliesInUse] {
		if v.tallies[i].digest == d {
			return v.tallies[i].voters.AppendMembers(nil)
		}
	}
	return nil
}

// Clear removes all votes and keeps the storage.
func (v *Votes) Clear() {
	v.voters.Clear()
	v.talliesInUse = 0
}
