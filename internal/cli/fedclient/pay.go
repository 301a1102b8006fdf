// SPDX-License-Identifier: Apache-2.0

package fedclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Sent describes a payment that the sender's ledger has accepted.
type Sent struct {
	Txid string `json:"txid"`
	Fee  uint32 `json:"fee,string"`
	// Checked is false if the hub did not confirm the destination.
	Checked bool `json:"checked"`
}

// Pay sends money to another ledger. If the hub is unreachable, Pay prints a warning and still sends the payment.
func Pay(ctx context.Context, c *client.Client, seed [32]byte, p *market.RemoteTransfer) (*Sent, error) {
	sender, err := c.Account(ctx, seed)
	if err != nil {
		return nil, err
	}
	if err := checkSender(ctx, c, sender, p.Amount); err != nil {
		return nil, err
	}
	d, err := get[fedapi.Destination](ctx, c, fmt.Sprint("/v1/federation/destinations/", p.Chain))
	switch {
	case err != nil:
		return nil, err
	case d.State == fedapi.DestinationRefused:
		return nil, usageErrorf("cannot pay to chain %d: %s", p.Chain, d.Detail)
	case d.State != fedapi.DestinationOpen:
		warn.Printf(ctx, "could not check that chain %d accepts payments: %s. The payment stays pending until it "+
			"reaches the hub, which returns it if that site is unknown or frozen.", p.Chain, d.Detail)
	}
	receipt, err := sender.Send(ctx, p)
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted: the payment may still execute within a minute; list your payments before retrying")
	}
	if err != nil {
		return nil, err
	}
	return &Sent{receipt.Txid, sender.Fee(), d.State == fedapi.DestinationOpen}, nil
}

func checkSender(ctx context.Context, c *client.Client, sender *client.Account, amount uint64) error {
	var rules struct {
		Params struct {
			MaxOpen uint64 `json:"open_objects,string"`
		}
	}
	a, err := fetchAccount(ctx, c, sender.Number)
	switch err = errors.Join(err, c.Get(ctx, "/v1/params", &rules)); {
	case err != nil:
		return err
	case !a.canPay(amount, sender.Fee()):
		return usageErrorf("cannot pay %d tokens and %d in fees: account %d has %d",
			amount, sender.Fee(), sender.Number, a.Balance)
	case a.Open >= rules.Params.MaxOpen:
		return usageErrorf("account %d has %d pending payments and other open objects, which is the limit (open_objects); "+
			"wait until some have ended", sender.Number, a.Open)
	}
	return nil
}
