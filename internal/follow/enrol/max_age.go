// SPDX-License-Identifier: Apache-2.0

package enrol

import "time"

const (
	// baseAge is the age that a healthy follower may reach without gossip.
	baseAge = 10 * time.Second
	// transitRounds is the number of gossip rounds that a block may need to reach a follower.
	transitRounds = 8
)

// MaxAge returns the highest age of a healthy follower. It allows for half as many of the longest rounds, because a leaf
// does not know the current length.
func (s Set) MaxAge() time.Duration { return baseAge + transitRounds*max(s.Round, s.MaxRound/2) }
