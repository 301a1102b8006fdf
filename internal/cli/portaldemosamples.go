// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// demoMaxSamples bounds the plugs that visitors can add to a demo.
const demoMaxSamples = 20

// demoSamples offers one certified plug at a time for registration on the page, and simulates the registered ones.
type demoSamples struct {
	keys    string
	log     *slog.Logger
	offered atomic.Pointer[demoSample]
}

type demoSample struct {
	certificate []byte
	key         [32]byte
}

// next implements portal.Options.SampleDevice.
func (s *demoSamples) next() (certificate []byte, key [32]byte) {
	if x := s.offered.Load(); x != nil {
		return x.certificate, x.key
	}
	return nil, key
}

func (s *demoSamples) run(ctx context.Context, url string) error {
	if rules, err := ledgerRules(ctx, url); err == nil && rules < 5 { // these rules lack device certificates
		return nil
	}
	var plugs errgroup.Group
	defer func() { _ = plugs.Wait() }() // demoPart logs their errors
	for i := range demoMaxSamples {
		name := fmt.Sprint("sample-", i)
		h, err := demoHardware(s.keys, name, "maker") // demoResolveOwner finds the real owner
		if err == nil {
			err = s.offer(ctx, url, &h)
		}
		if err != nil {
			return err
		}
		plugs.Go(demoPart(ctx, s.log, name, func(ctx context.Context) error {
			if h.Owner == nil { // the owner's key is in a browser, so the plug needs an account to deliver access keys
				if _, err := (&demoTown{keys: s.keys, url: url}).machineAccount(ctx, name, demoFeeReserve); err != nil {
					return err
				}
			}
			return (&portal.Device{Portal: url, Key: h.Key, Owner: h.Owner, Logger: s.log}).Run(ctx)
		}))
	}
	return nil
}

// offer certifies a plug, and waits until a visitor registers it. It retries while the portal is unavailable.
func (s *demoSamples) offer(ctx context.Context, url string, h *portal.Hardware) error {
	defer s.offered.Store(nil)
	maker := portal.Maker{User: portal.User{Portal: url, Key: *h.Maker}}
	for {
		record, err := demoResolveOwner(ctx, url, s.keys, h)
		if record.sold || err == nil && record.Owner != 0 {
			return err
		}
		if err == nil && s.offered.Load() == nil {
			issued, err := maker.Certify(ctx, fmt.Sprintf("%x", market.ID{1}), market.Key(founders.Seed(h.Key).Public()))
			if err != nil {
				return err
			}
			certificate, err := json.Marshal(issued)
			if err != nil {
				return err
			}
			s.offered.Store(&demoSample{certificate, h.Key})
		}
		select {
		case <-time.After(2 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
