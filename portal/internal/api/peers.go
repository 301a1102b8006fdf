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

// Each round of prefetching examines a random sample of the ledger's descriptions, and fetches some missing ones.
const (
	prefetchInterval = 2 * time.Second
	prefetchSample   = 4096
	prefetchBatch    = 32
)

// fetchDescription copies a description from the peers, if a device in the ledger has its hash.
func (s *server) fetchDescription(ctx context.Context, h market.Hash) ([]byte, error) {
	var chain uint32
	var used bool
	s.ledger.View(func(v *ledger.View) { chain, used = v.Chain(), v.Described[h] > 0 })
	if !used || s.o.Peers == nil {
		return nil, fs.ErrNotExist
	}
	return s.o.Peers.Fetch(ctx, h, func(b []byte) error {
		device, err := thing.Check(b, chain)
		if err == nil {
			_, err = s.checkModelSchema(b, device, market.ID{})
		}
		if err == nil {
			_, err = s.things.Put(b, s.o.Now(), s.descriptionsInUse)
		}
		return err
	})
}

// prefetch copies missing descriptions, so that pages show their titles and they outlast an outage of the peer.
func (s *server) prefetch(ctx context.Context) {
	var sample []market.Hash
	s.ledger.View(func(v *ledger.View) {
		for h := range v.Described {
			if sample = append(sample, h); len(sample) == prefetchSample {
				break
			}
		}
	})
	left := prefetchBatch
	for _, h := range sample {
		if left > 0 && h != (market.Hash{}) && !s.things.Has(h) && !s.o.Peers.Missed(h) {
			left--
			_, _ = s.fetchDescription(ctx, h) // Peers logs failures
		}
	}
}
