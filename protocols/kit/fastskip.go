// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// FastSkip tracks the leaders that a replica does not wait for. These are leaders that missed a turn and have been
// silent since. Only the last f such leaders are tracked.
//
// Skipping preserves safety because it only ends a local timer early, which is no different from a slow network. The
// leader schedule is unchanged, so replicas need not agree on which leaders they skip.
//
// Skipping preserves liveness because a correct replica sends messages during the turns of other leaders, and is
// therefore no longer skipped. It is skipped again only after a full timeout has expired in one of its turns.
type FastSkip struct {
	maxSkipped    int
	silentLeaders protocols.Group // oldest first
}

// LeadersOption returns the option "leaders", with the values "reputation" and "round-robin". The argument is the help
// text for "reputation".
func LeadersOption(doc string) protocols.Option {
	return protocols.Option{
		Name: "leaders", Kind: protocols.OptionChoice,
		Choices: []string{slots.Reputation, slots.RoundRobin}, Legacy: slots.RoundRobin,
		Doc: doc + "; round-robin is the published rotation, and the default with timing: fixed",
	}
}

// NewFastSkip returns a FastSkip. Spec.Options must include [LeadersOption]; with round-robin no leader is skipped.
func NewFastSkip(c *protocols.Config) FastSkip {
	if c.Options.Choice("leaders") == slots.RoundRobin {
		return FastSkip{}
	}
	return FastSkip{maxSkipped: c.F}
}

// Missed records that the timeout for a leader has expired.
func (s *FastSkip) Missed(leader protocols.NodeID) {
	s.Heard(leader)
	s.silentLeaders = append(s.silentLeaders, leader)
	s.silentLeaders = slices.Delete(s.silentLeaders, 0, max(len(s.silentLeaders)-s.maxSkipped, 0))
}

// Heard records that a replica is active again, so that its turns as leader are no longer skipped.
func (s *FastSkip) Heard(from protocols.NodeID) {
	if at := slices.Index(s.silentLeaders, from); at >= 0 {
		s.silentLeaders = slices.Delete(s.silentLeaders, at, at+1)
	}
}

// Skips reports whether the timeout for a leader should expire immediately.
func (s *FastSkip) Skips(leader protocols.NodeID) bool {
	return slices.Contains(s.silentLeaders, leader)
}
