// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// ownerTermsRulesVersion is the rules version that introduced bidding windows, appointed gateways and named auditors.
const ownerTermsRulesVersion = 5

// ownerTerms are the fields of a device's record that its owner sets.
type ownerTerms struct {
	CheckedIn                                    bool
	Flags                                        uint8
	MinPrice, HourPrice, Term, WindowMS, Gateway uint64 `json:",string"`
}

// liveTerms are the terms on which time-limited access to a device's live readings is sold.
type liveTerms struct {
	Kind                         string
	MinUnits                     uint16
	UnitPrice, UnitMS, Suspended uint64 `json:",string"`
}

// checkTerms rejects invalid settings before the first transaction.
func (p *deviceRunner) checkTerms(ctx context.Context) error {
	timed := p.Term != 0 || p.Window != 0
	switch {
	case p.StopHourly && p.Hour != 0:
		return errors.New("--stop-hourly contradicts --hour-price: omit one of them")
	case p.Owner == nil && (p.Hour != 0 || p.Least != 0 || p.StopHourly):
		return errors.New("setting prices requires the key of the owner's account")
	case p.Owner == nil && (timed || p.Gateway != nil || p.Quantity != "" || p.Unit != ""):
		return errors.New("setting auction terms, gateway, quantity or unit requires the owner's key: add --owner")
	case p.Term != 0 && p.Term < time.Millisecond, p.Window != 0 && p.Window < time.Millisecond:
		return errors.New("--term and --min-bidding must be at least 1ms")
	}
	if timed && p.Least == 0 {
		d, err := fetchDevice(ctx, p.client, p.device)
		if err != nil && !isNotFound(err) {
			return err
		}
		if !d.CheckedIn {
			return errors.New("the device is not offered at auction yet, so --term and --min-bidding need --min-price")
		}
	}
	if p.Window == 0 && p.Gateway == nil {
		return nil
	}
	rules, errRules := fetchParam(ctx, p.client, market.RulesVersion)
	longest, errLongest := fetchParam(ctx, p.client, market.AuctionMS)
	reveal, errReveal := fetchParam(ctx, p.client, market.WMin)
	limit := longest - min(longest, reveal)
	switch err := cmp.Or(errRules, errLongest, errReveal); {
	case err != nil:
		return err
	case rules < ownerTermsRulesVersion:
		return ownerTermsVersionError("--min-bidding and --gateway", rules)
	case p.Window != 0 && uint64(p.Window.Milliseconds()) >= limit:
		return fmt.Errorf("--min-bidding %v would prevent all auctions: use less than %s", p.Window, formatPeriod(limit))
	case p.Gateway == nil || *p.Gateway == 0:
		return nil
	}
	_, err := accountWithRole(ctx, p.client, *p.Gateway, "gateway")
	return err
}

func ownerTermsVersionError(flags string, rules uint64) error {
	return fmt.Errorf("%s need rules version %d, but the ledger has version %d: omit them, "+
		"or ask the administrators to raise rules_version", flags, ownerTermsRulesVersion, rules)
}

// accountWithRole reads an account, and returns an error unless it has the given role.
func accountWithRole(ctx context.Context, c *client.Client, number uint64, role string) (x account, err error) {
	err = getWithRetry(ctx, c, fmt.Sprintf("/v1/accounts/%d", number), &x)
	if isNotFound(err) || err == nil && !slices.Contains(x.Roles, role) {
		err = fmt.Errorf("account %d does not exist or lacks the role %s: check --%[2]s", number, role)
	}
	return x, err
}

// publishTerms records the changed terms of sale in the ledger, keeps the other terms, and logs the result.
func (p *deviceRunner) publishTerms(ctx context.Context) error {
	var d ownerTerms
	if err := getWithRetry(ctx, p.client, fmt.Sprintf("/v1/devices/%x", p.device), &d); err != nil {
		return err
	}
	var t liveTerms
	err := getWithRetry(ctx, p.client, fmt.Sprintf("/v1/topics/%x", feed.ID(p.chainID, p.device, feed.Live)), &t)
	if err != nil && !isNotFound(err) {
		return err
	}
	var changes []market.Payload
	before := d
	d.CheckedIn, d.MinPrice = d.CheckedIn || p.Least != 0, cmp.Or(p.Least, d.MinPrice)
	d.Term = cmp.Or(uint64(p.Term.Milliseconds()), d.Term)
	d.WindowMS = cmp.Or(uint64(p.Window.Milliseconds()), d.WindowMS)
	if d != before {
		changes = append(changes, &market.DeviceCheckIn{
			Device: p.device, Flags: d.Flags, MinPrice: d.MinPrice, HourPrice: d.HourPrice, Term: d.Term,
			WindowMS: d.WindowMS,
		})
	}
	if p.Gateway != nil && *p.Gateway != d.Gateway {
		changes = append(changes, &market.GatewaySet{Device: p.device, Gateway: *p.Gateway})
	}
	minHours := uint16(min(arith.MulDivUp(uint64(t.MinUnits), t.UnitMS, msPerHour), math.MaxUint16))
	hourly := liveTerms{Kind: "live", MinUnits: minHours, UnitPrice: p.Hour, UnitMS: msPerHour}
	if p.StopHourly && t.Kind == "live" {
		hourly.UnitPrice = market.NotForSale
	}
	if hourly.UnitPrice != 0 && t != hourly {
		t = hourly
		changes = append(changes, &market.TopicPut{
			Device: p.device, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: t.UnitPrice, UnitMS: msPerHour,
			MinUnits: minHours,
		})
	}
	for _, change := range changes {
		if _, err := p.owner.Send(ctx, change); err != nil {
			return err
		}
	}
	return p.logTerms(ctx, d, t)
}

func (p *deviceRunner) logTerms(ctx context.Context, d ownerTerms, t liveTerms) (err error) {
	if t.Suspended != 0 {
		p.Logger.Warn("access by the hour is suspended because the device was sold; set --hour-price to resume")
	}
	if !d.CheckedIn {
		return nil
	}
	if d.Term == 0 {
		if d.Term, err = fetchParam(ctx, p.client, market.GrantTerm); err != nil {
			return err
		}
	}
	reserve := max(d.MinPrice, arith.MulDivUp(d.HourPrice, d.Term, msPerHour))
	p.Logger.Info(fmt.Sprintf("offered at auction from %d tokens for %s", reserve, formatPeriod(d.Term)))
	if t.Kind != "live" || t.UnitMS == 0 || t.UnitPrice == market.NotForSale {
		return nil
	}
	// Warn if an auction sells access far below the hourly price, unless the owner set the duration of access explicitly.
	if cost := arith.MulDivUp(t.UnitPrice, d.Term, t.UnitMS); reserve < cost/10 && p.Term == 0 {
		p.Logger.Warn(fmt.Sprintf("a bid of %d tokens can win %s of access, worth %d tokens at the hourly price: "+
			"raise --min-price or shorten --term", reserve, formatPeriod(d.Term), cost))
	}
	return nil
}

// formatPeriod formats a duration in ms.
func formatPeriod(ms uint64) string {
	const day = 24 * msPerHour
	if ms > day && ms%day == 0 || ms > 1000*day {
		return fmt.Sprintf("%d days", ms/day)
	}
	return (time.Duration(ms) * time.Millisecond).String()
}
