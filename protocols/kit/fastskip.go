// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// FastSkip tracks the leaders that a replica does not wait for: the last f that missed a turn and have been silent
// since.
//
// Skipping is safe because it only ends a local timer early, which an asynchronous network can do as well; the leader
// schedule is unchanged, so replicas need not agree on whom they skip. It is live because a correct replica takes part
// in the turns of the others, which clears its entry, and is listed again only after a full timeout.
type FastSkip struct {
	max    int
	silent protocols.Group // oldest first
}

// LeadersOption returns option leaders, with the choices reputation and round-robin. doc describes the first.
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
	return FastSkip{max: c.F}
}

// Missed records that the timeout for a leader has expired.
func (s *FastSkip) Missed(leader protocols.NodeID) {
	s.Heard(leader)
	s.silent = append(s.silent, leader)
	s.silent = slices.Delete(s.silent, 0, max(len(s.silent)-s.max, 0))
}

// Heard records that a replica takes part in the protocol.
func (s *FastSkip) Heard(from protocols.NodeID) {
	if at := slices.Index(s.silent, from); at >= 0 {
		s.silent = slices.Delete(s.silent, at, at+1)
	}
}

// Skips reports whether the timeout for a leader should expire immediately.
func (s *FastSkip) Skips(leader protocols.NodeID) bool { return slices.Contains(s.silent, leader) }
