// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// This test pins a known liveness failure; see decision 11 in doc.go. Each Byzantine replica reports a disk loss to one
// correct replica only. It then sends nothing but VIEW-CHANGEs of its earlier incarnation. That correct replica rejects
// every NEW-VIEW that refers to them, so the view lacks a quorum.
func TestFalseDiskLossBlocksViewsOfOtherPrimaries(t *testing.T) {
	type victimOf map[protocols.NodeID]protocols.NodeID // by Byzantine replica
	for name, c := range map[string]struct {
		f       int
		victims victimOf
		// servingView is the view that executes the request, or 0 if none does while the attack lasts.
		servingView uint64
	}{
		"the only victim becomes primary": {1, victimOf{0: 3}, 3},
		"two attackers share a victim":    {2, victimOf{0: 3, 6: 3}, 3},
		"each attacker has its victim":    {2, victimOf{0: 2, 6: 3}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := 3*c.f + 1
			var byzantine, correct []protocols.NodeID
			for id := range protocols.NodeID(n) {
				if _, ok := c.victims[id]; ok {
					byzantine = append(byzantine, id)
				} else {
					correct = append(correct, id)
				}
			}
			s := newScript(t, n, c.f, nil, byzantine...)
			for _, id := range byzantine {
				s.send(id, &QueryStable{Life: 1}, c.victims[id])
			}
			observer := s.orderer(1)
			announced := uint64(0)
			s.drop = func(packet) bool { // drops nothing, and announces each view early
				for ; announced <= observer.view; announced++ {
					for _, id := range byzantine {
						start := []CheckpointEntry{{0, observer.stableDigest}}
						s.send(id, &ViewChange{View: announced + 1, Replica: id, Checkpoints: start}, correct...)
					}
				}
				return false
			}
			r := withSignature(request(1, 1, n))
			s.submit(r, correct...)
			s.advance(20 * time.Minute)
			served := slices.Contains(s.replicas[1].executed, r.Key())
			require.Equal(t, c.servingView != 0, served, "view %d", observer.view)
			if served {
				require.Equal(t, c.servingView, observer.view)
			} else {
				require.Greater(t, observer.view, uint64(2*n), "every replica was primary twice")
			}

			s.drop = nil // the Byzantine replicas stop
			s.advance(10 * time.Minute)
			require.Contains(t, s.replicas[1].executed, r.Key())
			s.requireAgreement()
		})
	}
}
