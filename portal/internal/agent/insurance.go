// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Covers is somebody who gives cover by the minute or has it, or the device that a cover depends on.
type Covers struct{ User }

// Cover is how one is.
type Cover struct {
	ID market.ID `json:"-"`
	// State is open, closing, paidOut or closed.
	State            string
	Insurer, Insured uint64 `json:",string"`
	// A reading of Device in Unit from Threshold on pays the Sum.
	Device           string
	Unit             uint16
	Threshold        int64  `json:",string"`
	Sum, MinutePrice uint64 `json:",string"`
	// Gateway is the account whose readings count in addition to those of the device, or 0.
	Gateway uint64 `json:",string"`
	// Left is how much of the paid time is still to come.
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

// Open offers cover, and locks its sum.
func (u *Covers) Open(ctx context.Context, terms market.CoverOpen) (Cover, error) {
	if err := u.checkGateway(ctx, fmt.Sprintf("%x", terms.Device), terms.Gateway); err != nil {
		return Cover{}, err
	}
	return u.send(ctx, &terms, market.ID{})
}

// Pay pays minutes in advance.
func (u *Covers) Pay(ctx context.Context, cover market.ID, minutes uint32) (Cover, error) {
	c, err := u.Show(ctx, cover)
	if err == nil {
		err = u.checkGateway(ctx, c.Device, c.Gateway)
	}
	if err != nil && !absent(err) { // the ledger rejects an unknown policy with its own code
		return Cover{}, err
	}
	return u.send(ctx, &market.CoverPay{Cover: cover, Minutes: minutes}, cover)
}

// Close takes no more minutes. The sum comes back after the last one that is paid.
func (u *Covers) Close(ctx context.Context, cover market.ID) (Cover, error) {
	return u.send(ctx, &market.CoverClose{Cover: cover}, cover)
}

// checkGateway returns an error if a policy names a gateway that the device's owner has not appointed.
func (u *Covers) checkGateway(ctx context.Context, device string, gateway uint64) error {
	if gateway == 0 {
		return nil
	}
	v, err := call(ctx, u.Portal)
	if err != nil {
		return err
	}
	var d struct {
		Gateway uint64 `json:",string"`
	}
	switch err := ask(ctx, v.client, "/v1/devices/"+device, &d); {
	case err != nil, d.Gateway == gateway:
		return err
	case d.Gateway == 0:
		return fmt.Errorf("the device has no gateway: its owner must appoint account %d (GatewaySet, rules version 5), "+
			"or the insurer must open a policy without --gateway", gateway)
	}
	return fmt.Errorf("the device's gateway is account %d, not %d: the insurer must open a policy with --gateway %[1]d "+
		"or without a gateway", d.Gateway, gateway)
}

// send returns the cover after a transaction, which makes one if it names none.
func (u *Covers) send(ctx context.Context, p market.Payload, cover market.ID) (c Cover, _ error) {
	_, a, err := u.login(ctx)
	if err != nil {
		return c, err
	}
	r, err := a.Send(ctx, p)
	if err == nil && cover == (market.ID{}) {
		cover, err = made(r, "cover")
	}
	if err != nil {
		return c, err
	}
	return u.Show(ctx, cover)
}

// Show reads a cover. It needs no key.
func (u *Covers) Show(ctx context.Context, cover market.ID) (Cover, error) {
	v, err := call(ctx, u.Portal)
	if err != nil {
		return Cover{}, err
	}
	var x struct {
		Cover
		PaidUntil uint64 `json:",string"`
	}
	err = ask(ctx, v.client, fmt.Sprintf("/v1/covers/%x", cover), &x)
	x.ID, x.Left = cover, v.moment(max(x.PaidUntil, v.Time)).Sub(v.moment(v.Time))
	return x.Cover, err
}

// Report puts a reading into the ledger, which pays the covers that it meets. The key is that of a device, and has an account. It returns the number of the reading.
func (u *Covers) Report(ctx context.Context, value int64, unit uint16) (uint64, error) {
	v, a, err := u.login(ctx)
	if err != nil {
		return 0, err
	}
	h := Hardware{Key: u.Key}
	if err := h.identify(ctx, v.client); err != nil {
		return 0, err
	}
	d, err := deviceOf(ctx, v.client, h.ID())
	if absent(err) {
		return 0, fmt.Errorf("no device is registered with this key (device ID %x)", h.ID())
	}
	if err == nil {
		_, err = a.Send(ctx, &market.ReadingAppend{Device: h.ID(), Seq: d.ReadSeq + 1, Time: max(v.Time, d.ReadTime+1), Value: value, Unit: unit})
	}
	return d.ReadSeq + 1, err
}
