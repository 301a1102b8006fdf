// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"io/fs"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// Each pass of prefetchDescriptions examines a random sample of the Thing Descriptions that the ledger refers to, and
// fetches some of those that this portal lacks.
const (
	prefetchInterval   = 2 * time.Second
	prefetchSampleSize = 4096
	maxFetchesPerPass  = 32
)

// fetchDescription copies the Thing Description with hash h from other portals, provided that a device in the ledger
// refers to that hash.
func (s *server) fetchDescription(ctx context.Context, h market.Hash) ([]byte, error) {
	var chain uint32
	var used bool
	s.ledger.View(func(v *ledger.View) { chain, used = v.Chain(), v.Described[h] > 0 })
	if !used || s.options.Peers == nil {
		return nil, fs.ErrNotExist
	}
	return s.options.Peers.Fetch(ctx, h, func(b []byte) error {
		device, err := thing.Check(b, chain)
		if err == nil {
			_, err = s.checkModelSchema(b, device, market.ID{})
		}
		if err == nil {
			_, err = s.descriptionStore.Put(b, s.options.Now(), s.descriptionsInUse)
		}
		return err
	})
}

// prefetchDescriptions copies missing Thing Descriptions from other portals. The web pages can then show the devices'
// titles, and the descriptions stay available while the other portal is down.
func (s *server) prefetchDescriptions(ctx context.Context) {
	var sample []market.Hash
	s.ledger.View(func(v *ledger.View) {
		for h := range v.Described {
			if sample = append(sample, h); len(sample) == prefetchSampleSize {
				break
			}
		}
	})
	left := maxFetchesPerPass
	for _, h := range sample {
		if left > 0 && h != (market.Hash{}) && !s.descriptionStore.Has(h) && !s.options.Peers.Missed(h) {
			left--
			_, _ = s.fetchDescription(ctx, h) // Peers logs failures
		}
	}
}
