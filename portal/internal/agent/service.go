// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Service is an agent that posts a request for readings or camera frames. Providers make offers for the request,
// verifiers measure the delivery, and the ledger pays the provider for each epoch (billing period).
type Service struct {
	// Portal is the portal's URL, and Key is the private key of the client's account.
	Portal string
	Key    [32]byte
	// Device selects the source of the data:
	//   - the client's own device, which providers operate;
	//   - zero, to let providers offer their own cameras (since rules version 6);
	//   - another owner's device, which only that owner can offer (since rules version 7).
	Device market.ID
	// Price is the maximum price per epoch, Fee is the auditor's fee per epoch, and Stake is a provider's minimum stake.
	Price, Fee, Stake uint64
	// Uptime is the required fraction of time with readings, in 1/10,000.
	Uptime uint16
	Epoch  time.Duration
	Epochs uint32
	// Auditor (since rules version 5) is the only account that may submit reports on the service's epochs; 0 selects the
	// oldest eligible auditor.
	Auditor uint64
	// Interval (since rules version 5) is the agreed time between two readings; 0 leaves it to Auditor.Slot.
	Interval time.Duration
	// IntervalOptional applies if the ledger's rules version does not support Interval. If IntervalOptional is true,
	// Interval is then ignored instead of causing an error.
	IntervalOptional bool
	// Resolution, if set, requests camera frames of at least this height instead of readings. Only such a service can
	// limit the Delay of a frame, or have a Mechanism other than the default, Uptime.
	Resolution uint16
	Delay      time.Duration
	Mechanism  market.Mechanism
	// District, if set, is the area in which a hired camera must be.
	District market.BBox
	// Quorum (since rules version 6) is the minimum number of matching votes for a verdict; 0 is the ledger's default.
	Quorum uint8
}

// PostedService holds the terms that the ledger recorded. Auditor and Interval are 0 before rules version 5.
type PostedService struct {
	ID              market.ID
	Auditor, Budget uint64
	Interval        time.Duration
	// Since rules version 7, the service costs HoldRate per started hour. Deposit covers that cost, and is locked in
	// addition to the budget.
	HoldRate, Deposit uint64
	// Owner is the account that must accept a service for another owner's device, and otherwise 0.
	Owner uint64
}

// Open is like [Service.Post], but also returns the terms that the ledger recorded.
func (s *Service) Open(ctx context.Context) (PostedService, error) {
	id, err := s.Post(ctx)
	if err != nil {
		return PostedService{}, err
	}
	var x service
	var d device
	c := client.New(s.Portal)
	if err = getWithRetry(ctx, c, fmt.Sprintf("/v1/services/%x", id), &x); err == nil && x.Hire && !s.hiresAnyCamera() {
		d, err = fetchDevice(ctx, c, s.Device)
	}
	if err != nil {
		return PostedService{ID: id}, fmt.Errorf("service %x was posted, but reading its terms failed: %w", id, err)
	}
	budget := (x.PriceMax + x.PanelFee) * uint64(x.Epochs)
	if s.Quorum != 0 && s.Quorum != x.Quorum {
		warn.Printf(ctx, "the ledger recorded a quorum of %d instead of %d: a quorum is a majority of the organisations "+
			"that can vote", x.Quorum, s.Quorum)
	}
	if d.Owner != 0 && x.Auditor != 0 {
		warnOfRelatedAuditor(ctx, c, d.Owner, x.Auditor)
	}
	interval := time.Duration(x.IntervalMS) * time.Millisecond
	return PostedService{id, x.Auditor, budget, interval, x.HoldRate, x.Deposit, d.Owner}, nil
}

// checkAuditTerms checks Auditor and Interval, and returns the interval to record.
func (s *Service) checkAuditTerms(ctx context.Context, c *client.Client, owner uint64) (intervalMS uint64, err error) {
	switch rules, err := fetchParam(ctx, c, market.RulesVersion); {
	case err != nil:
		return 0, err
	case s.Interval != 0 && s.Interval < time.Millisecond:
		return 0, fmt.Errorf("invalid interval %v: must be at least 1ms", s.Interval)
	case rules >= ownerTermsRulesVersion:
	case s.Auditor != 0 || s.Interval != 0 && !s.IntervalOptional:
		return 0, ownerTermsVersionError("--auditor and --interval", rules)
	default:
		return 0, nil
	}
	if s.Auditor != 0 {
		x, err := accountWithRole(ctx, c, s.Auditor, "auditor")
		if err != nil {
			return 0, err
		}
		var self account
		if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/accounts/%d", owner), &self); err != nil {
			return 0, err
		}
		if x.Org == self.Org {
			return 0, fmt.Errorf("auditor %d belongs to your organisation: name an independent auditor", s.Auditor)
		}
	}
	return uint64(s.Interval.Milliseconds()), nil
}

func (s *Service) hiresAnyCamera() bool { return s.Device == market.ID{} }

// checkDevice checks that the client may post a service for s.Device. If the client does not own the device, or names
// none, the ledger's rules version must support such a service. The boolean result is true if the device belongs to
// another account.
func (s *Service) checkDevice(ctx context.Context, c *client.Client, self uint64) (foreign bool, err error) {
	if s.hiresAnyCamera() && s.Resolution == 0 {
		return false, errors.New("a service needs a device for readings, or a resolution to hire a camera")
	}
	if s.hiresAnyCamera() {
		return false, requireHiringRules(ctx, c, "a service without a device")
	}
	d, err := fetchDevice(ctx, c, s.Device)
	if err != nil || d.Owner == self {
		return false, err
	}
	if d.Revoked {
		return true, fmt.Errorf("device %x was revoked, so its owner cannot offer it", s.Device)
	}
	return true, requireRulesVersion(ctx, c, namedDeviceRulesVersion,
		fmt.Sprintf("device %x belongs to account %d, and a service for another owner's device", s.Device, d.Owner))
}

// Post records the request for the service in the ledger, locks the money for all epochs, and returns the service's id.
func (s *Service) Post(ctx context.Context) (id market.ID, err error) {
	if ms := s.Epoch.Milliseconds(); ms < 1 || ms > 1<<32-1 {
		return id, fmt.Errorf("invalid epoch length %v: must be 1 ms to 49 days", s.Epoch)
	}
	if s.Epochs == 0 {
		return id, errors.New("a service needs at least 1 epoch")
	}
	if err := s.Check(); err != nil {
		return id, err
	}
	c := client.New(s.Portal)
	a, err := c.Account(ctx, s.Key)
	if err != nil {
		return id, err
	}
	foreign, err := s.checkDevice(ctx, c, a.Number)
	if err != nil {
		return id, err
	}
	hysteresis, err := fetchParam(ctx, c, market.DefaultHystBps)
	if err != nil {
		return id, err
	}
	interval, err := s.checkAuditTerms(ctx, c, a.Number)
	if err != nil {
		return id, err
	}
	per := s.Price + s.Fee
	if per < s.Price || s.Epochs != 0 && per > (1<<64-1)/uint64(s.Epochs) {
		return id, errors.New("the service budget is too large")
	}
	p := &market.ServicePost{
		SpecHash: feed.Want(s.Device), UptimeBps: s.Uptime, PriceMax: s.Price, EpochMS: uint32(s.Epoch.Milliseconds()), Epochs: s.Epochs,
		Mechanism: market.Uptime, MinStake: s.Stake, HystBps: uint16(hysteresis), PanelFee: s.Fee, Budget: per * uint64(s.Epochs),
		Auditor: s.Auditor, IntervalMS: interval,
	}
	if s.Resolution != 0 {
		if err := s.addCameraTerms(ctx, c, p); err != nil {
			return id, err
		}
	}
	if foreign {
		p.Hire, p.Device = true, s.Device
		terms := service{Mechanism: "uptime", EpochMS: p.EpochMS, IntervalMS: interval}
		if reason := terms.unauditableReason(); reason != "" && s.Resolution == 0 {
			return id, errors.New(reason)
		}
	}
	r, err := a.Send(ctx, p)
	if rejectedWith(err, market.ErrRole) {
		return id, fmt.Errorf("no auditor exists outside your organisation; ask a registrar to admit one: %w", err)
	}
	if err != nil {
		return id, err
	}
	warnOfEmptyDistrict(ctx, c, s.District)
	return createdID(r, "service")
}
