// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxSamplePlugs is the maximum number of smart plugs that visitors can add to a demo.
const maxSamplePlugs = 20

// samplePlugs offers one certified smart plug at a time, which visitors can register on the web page. It also
// simulates the registered plugs.
type samplePlugs struct {
	keysDir     string
	log         *slog.Logger
	offeredPlug atomic.Pointer[samplePlug]
}

type samplePlug struct {
	certificate []byte
	key         [32]byte
}

// next implements portal.Options.SampleDevice.
func (s *samplePlugs) next() (certificate []byte, key [32]byte) {
	if x := s.offeredPlug.Load(); x != nil {
		return x.certificate, x.key
	}
	return nil, key
}

func (s *samplePlugs) run(ctx context.Context, url string) error {
	if rules, err := fetchRulesVersion(ctx, url); err == nil && rules < 5 { // earlier rules lack device certificates
		return nil
	}
	var plugs errgroup.Group
	defer func() { _ = plugs.Wait() }() // nonFatalTask has logged the plugs' errors
	for i := range maxSamplePlugs {
		name := fmt.Sprint("sample-", i)
		h, err := loadHardware(s.keysDir, name, "maker") // placeholder owner; resolveOwner finds the real one
		if err == nil {
			err = s.certifyAndAwaitOwner(ctx, url, &h)
		}
		if err != nil {
			return err
		}
		plugs.Go(nonFatalTask(ctx, s.log, name, func(ctx context.Context) error {
			// Only the visitor's browser has the owner's key. The plug therefore needs its own account to deliver access keys
			// to buyers.
			if h.Owner == nil {
				if _, err := (&town{keysDir: s.keysDir, url: url}).openMachineAccount(ctx, name, feeReserve); err != nil {
					return err
				}
			}
			return (&portal.Device{Portal: url, Key: h.Key, Owner: h.Owner, Logger: s.log}).Run(ctx)
		}))
	}
	return nil
}

// certifyAndAwaitOwner certifies a plug, and waits until a visitor registers the plug. It retries while the portal is
// unavailable.
func (s *samplePlugs) certifyAndAwaitOwner(ctx context.Context, url string, h *portal.Hardware) error {
	defer s.offeredPlug.Store(nil)
	maker := portal.Maker{User: portal.User{Portal: url, Key: *h.Maker}}
	for {
		record, err := resolveOwner(ctx, url, s.keysDir, h)
		if record.sold || err == nil && record.Owner != 0 {
			return err
		}
		if err == nil && s.offeredPlug.Load() == nil {
			issued, err := maker.Certify(ctx, fmt.Sprintf("%x", market.ID{1}), market.Key(founders.Seed(h.Key).Public()))
			if err != nil {
				return err
			}
			certificate, err := json.Marshal(issued)
			if err != nil {
				return err
			}
			s.offeredPlug.Store(&samplePlug{certificate, h.Key})
		}
		if ctxtime.Sleep(ctx, 2*time.Second) != nil {
			return ctx.Err()
		}
	}
}
