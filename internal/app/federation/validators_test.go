// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

func publicKeys(ring *auth.Ring) forge.PublicKeys {
	return func(id protocols.NodeID) protocols.Digest {
		public, _ := ring.Public(id)
		return public.Verify
	}
}

func TestThresholdsGrowWithF(t *testing.T) {
	ring := newModelledRing(1)
	verify := func(c protocols.SigCheck) bool { return c.Valid(ring.App()) }
	for f := 1; f <= 4; f++ {
		v := federation.Validators{Cluster: 1, Record: publicKeys(ring).Record(0, f, 0)}
		for held := range len(v.Record.Members) + 1 {
			keys := forge.Keys(func(id protocols.NodeID) auth.Keys {
				if int(id) < held {
					return ring.Keys(id)
				}
				return nil
			})
			err := v.VerifyCertificate(keys.Certify(v.Record, 1, protocols.Digest{1}), verify)
			require.Equal(t, held > f, err == nil, "certificate with f = %d and %d keys: %v", f, held, err)
			_, err = v.Follow([]epoch.Link{keys.Link(v.Record.Members, publicKeys(ring).Record(1, 1, 0))}, verify)
			require.Equal(t, held > 2*f, err == nil, "link with f = %d and %d keys: %v", f, held, err)
		}
	}
}

// A relayer holds the keys of the validators that it has invented, so all links after the forged one are valid.
func TestUpdateRejectsAForgedLinkAtAnyPosition(t *testing.T) {
	hub, site, _ := newFederation(t, 8)
	for range federation.MaxLinks {
		site.cluster.Reconfigure()
	}
	ring, authentic := newModelledRing(uint64(site.Chain())), site.cluster.Update(hub.peerKey(site), 0)
	for forged := range federation.MaxLinks {
		u := federation.Update{Header: authentic.Header, Links: slices.Clone(authentic.Links[:forged])}
		for len(u.Links) < federation.MaxLinks {
			next := publicKeys(ring).Record(uint64(len(u.Links)+1), 1, 100)
			u.Links = append(u.Links, forge.Keys(ring.Keys).Link(next.Members, next))
			require.Equal(t, market.ErrRelayProof, hub.applyRelayed(u.Encode()), "link %d of %d", forged+1, len(u.Links))
		}
	}
	require.Equal(t, market.OK, hub.applyRelayed(authentic.Encode()))
}
