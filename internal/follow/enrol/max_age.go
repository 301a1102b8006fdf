// SPDX-License-Identifier: Apache-2.0

package enrol

import "time"

const (
	// maxAgeWithoutGossip is the maximum age of a healthy follower's state, excluding the delay that gossip adds.
	maxAgeWithoutGossip = 10 * time.Second
	// transitRounds is the number of gossip rounds that a block may need to reach a follower.
	transitRounds = 8
)

// MaxAge returns the maximum age of a healthy follower's state. That age depends on the length of a gossip round. A
// leaf does not know the current length, so MaxAge assumes half of MaxRound, and at least Round.
func (s Set) MaxAge() time.Duration {
	return maxAgeWithoutGossip + transitRounds*max(s.Round, s.MaxRound/2)
}
