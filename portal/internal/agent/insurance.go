// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Covers manages pay-per-minute insurance policies. Its user is the insurer, the insured, or the device whose readings
// trigger the payout.
type Covers struct{ User }

// Cover is the state of an insurance policy.
type Cover struct {
	ID market.ID `json:"-"`
	// State is open, closing, paidOut or closed.
	State            string
	Insurer, Insured uint64 `json:",string"`
	// The policy pays out the amount Sum if Device reports a reading of at least Threshold in Unit.
	Device           string
	Unit             uint16
	Threshold        int64  `json:",string"`
	Sum, MinutePrice uint64 `json:",string"`
	// Gateway is the account whose readings count in addition to those of the device, or 0.
	Gateway uint64 `json:",string"`
	// Left is the remaining time for which the premium is prepaid.
	Left time.Duration `json:"-"`
}

func (c Cover) String() string {
	text := fmt.Sprintf("%s: account %d pays %d to account %d if device %s reads %d or more in unit %d; a minute costs %d",
		c.State, c.Insurer, c.Sum, c.Insured, c.Device, c.Threshold, c.Unit, c.MinutePrice)
	if c.State == "open" || c.State == "closing" {
		text += fmt.Sprintf(", and %v are paid for", c.Left.Round(time.Second))
	}
	if c.Gateway != 0 {
		text += fmt.Sprintf("; readings from gateway account %d also count", c.Gateway)
	}
	return text
}

// Open offers a policy and locks the insured sum.
func (u *Covers) Open(ctx context.Context, terms market.CoverOpen) (Cover, error) {
	if err := u.checkGateway(ctx, fmt.Sprintf("%x", terms.Device), terms.Gateway); err != nil {
		return Cover{}, err
	}
	return u.send(ctx, &terms, market.ID{})
}

// Pay prepays the premium for a number of minutes.
func (u *Covers) Pay(ctx context.Context, cover market.ID, minutes uint32) (Cover, error) {
	c, err := u.Show(ctx, cover)
	if err == nil {
		err = u.checkGateway(ctx, c.Device, c.Gateway)
	}
	if err != nil && !isNotFound(err) { // for an unknown policy, let the ledger return its error code
		return Cover{}, err
	}
	return u.send(ctx, &market.CoverPay{Cover: cover, Minutes: minutes}, cover)
}

// Close stops further premium payments. The insured sum returns to the insurer after the last prepaid minute.
func (u *Covers) Close(ctx context.Context, cover market.ID) (Cover, error) {
	return u.send(ctx, &market.CoverClose{Cover: cover}, cover)
}

// checkGateway returns an error if a policy names a gateway that the device's owner has not appointed.
func (u *Covers) checkGateway(ctx context.Context, device string, gateway uint64) error {
	if gateway == 0 {
		return nil
	}
	v, err := connectPortal(ctx, u.Portal)
	if err != nil {
		return err
	}
	var d struct {
		Gateway uint64 `json:",string"`
	}
	switch err := getWithRetry(ctx, v.client, "/v1/devices/"+device, &d); {
	case err != nil, d.Gateway == gateway:
		return err
	case d.Gateway == 0:
		return fmt.Errorf("the device has no gateway: its owner must appoint account %d (GatewaySet, rules version 5), "+
			"or the insurer must open a policy without --gateway", gateway)
	}
	return fmt.Errorf("the device's gateway is account %d, not %d: the insurer must open a policy with --gateway %[1]d "+
		"or without a gateway", d.Gateway, gateway)
}

// send submits a transaction and returns the resulting state of the policy. A zero ID means that the transaction
// creates the policy.
func (u *Covers) send(ctx context.Context, p market.Payload, cover market.ID) (c Cover, _ error) {
	_, a, err := u.login(ctx)
	if err != nil {
		return c, err
	}
	r, err := a.Send(ctx, p)
	if err == nil && cover == (market.ID{}) {
		cover, err = createdID(r, "cover")
	}
	if err != nil {
		return c, err
	}
	return u.Show(ctx, cover)
}

// Show reads a policy. It needs no key.
func (u *Covers) Show(ctx context.Context, cover market.ID) (Cover, error) {
	v, err := connectPortal(ctx, u.Portal)
	if err != nil {
		return Cover{}, err
	}
	var x struct {
		Cover
		PaidUntil uint64 `json:",string"`
	}
	err = getWithRetry(ctx, v.client, fmt.Sprintf("/v1/covers/%x", cover), &x)
	x.ID, x.Left = cover, v.wallTime(max(x.PaidUntil, v.Time)).Sub(v.wallTime(v.Time))
	return x.Cover, err
}

// Report appends a reading to the ledger. The ledger then pays out the policies that the reading triggers. Key must
// belong to a device that has an account. Report returns the reading's sequence number.
func (u *Covers) Report(ctx context.Context, value int64, unit uint16) (uint64, error) {
	v, a, err := u.login(ctx)
	if err != nil {
		return 0, err
	}
	h := Hardware{Key: u.Key}
	if err := h.lookUpID(ctx, v.client); err != nil {
		return 0, err
	}
	d, err := fetchDevice(ctx, v.client, h.ID())
	if isNotFound(err) {
		return 0, fmt.Errorf("no device is registered with this key (device ID %x)", h.ID())
	}
	if err != nil {
		return 0, err
	}
	at, err := v.nextReadingTime(ctx, d.ReadTime)
	if err != nil {
		return 0, err
	}
	_, err = a.Send(ctx, &market.ReadingAppend{Device: h.ID(), Seq: d.ReadSeq + 1, Time: at, Value: value, Unit: unit})
	return d.ReadSeq + 1, err
}

// nextReadingTime returns the time of a reading that follows a reading with the time previous. That time may be ahead
// of ledger time, because the ledger also accepts the validators' wall-clock time. If their clocks have since been set
// back below previous, the ledger ignores previous, and would reject any later time.
func (v *portalSession) nextReadingTime(ctx context.Context, previous uint64) (uint64, error) {
	latest := v.Time + v.Paused
	if previous <= latest {
		return max(v.Time, previous+1), nil
	}
	drift, err := fetchParam(ctx, v.client, market.ReadingDrift)
	if previous-latest > drift {
		return v.Time, err
	}
	return previous + 1, err
}
