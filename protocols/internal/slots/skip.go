// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Skipper tracks the leaders that a replica does not wait for: the last f that missed a turn and have been silent since.
//
// Skipping is safe because it only ends a local timer early, which an asynchronous network can do as well; the leader
// schedule is unchanged, so replicas need not agree on whom they skip. It is live because a correct replica takes part
// in the turns of the others, which clears its entry, and is listed again only after a full timeout.
type Skipper struct {
	max    int
	silent protocols.Group // oldest first
}

// NewSkipper returns a Skipper, which skips no leader if option leaders is round-robin.
func NewSkipper(c *protocols.Config) Skipper {
	if c.Options.Choice("leaders") == RoundRobin {
		return Skipper{}
	}
	return Skipper{max: c.F}
}

// Missed records that the timeout for a leader has expired.
func (s *Skipper) Missed(leader protocols.NodeID) {
	s.Heard(leader)
	s.silent = append(s.silent, leader)
	s.silent = slices.Delete(s.silent, 0, max(len(s.silent)-s.max, 0))
}

// Heard records that a replica takes part in the protocol.
func (s *Skipper) Heard(from protocols.NodeID) {
	if at := slices.Index(s.silent, from); at >= 0 {
		s.silent = slices.Delete(s.silent, at, at+1)
	}
}

// Skips reports whether the wait for a leader is over before it begins.
func (s *Skipper) Skips(leader protocols.NodeID) bool { return slices.Contains(s.silent, leader) }
