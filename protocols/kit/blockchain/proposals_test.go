// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

func TestLeaderWaitsForCertifiedBlocks(t *testing.T) {
	f, first := newFixture(t, func(s *Spec) { s.Chained = true }), &Block{View: 2}
	second := &Block{View: 3, Parent: refOf(first)}
	f.certify(acceptKind, refOf(second))
	f.Enter(4)
	f.rule = func(c *Chain) {
		longest := c.Committed()
		if c.Height(refOf(second)) > c.Height(longest) {
			longest = refOf(second)
		}
		c.Propose(longest)
	}
	f.deliver(0, &slots.Status{Position: 4, Urges: true})
	for _, b := range []*Block{second, first} {
		require.Empty(t, scripted.Sent[*Proposal](f.host))
		f.deliver(0, b)
	}
	proposals := scripted.Sent[*Proposal](f.host)
	require.Len(t, proposals, 1)
	require.Equal(t, refOf(second), proposals[0].Block.Parent)
}
