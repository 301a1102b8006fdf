// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// deliverKeys sends a key to everybody who wins an auction on the device, until ctx ends. It needs no memory: the ledger says which keys
// are due. Each key is random, so that a copy of the device's key reveals none.
func (p *plug) deliverKeys(ctx context.Context) error {
	sender := p.owner
	if sender == nil {
		err := ask(ctx, p.client, fmt.Sprintf("/v1/accounts?key=%x", auth.RealApp().Public(p.Key)), new(struct{}))
		if absent(err) {
			p.Logger.Warn("cannot deliver keys to auction winners without the owner's key or a device account",
				"device", p.Title)
			return nil
		}
		if err == nil {
			sender, err = p.client.Account(ctx, p.Key)
		}
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
	}
	for ctx.Err() == nil {
		err := p.awards(ctx, sender)
		if err == nil || ctx.Err() != nil {
			continue
		}
		p.Logger.Warn("cannot fetch auction winners from the portal; retrying", "error", err)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	return nil
}

// awards sends all keys that are due, and then each that becomes due. It returns when some may have been missed, and after some time in
// any case: a portal gives an address few streams of events, and a house may have more devices than that.
func (p *plug) awards(ctx context.Context, sender *client.Account) error {
	applied, err := p.deliverDue(ctx, sender)
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, p.relook)
	defer cancel()
	for e, err := range p.client.Events(soon, fmt.Sprintf("type=auctionAwarded&device=%x", p.device), fmt.Sprint(applied)) {
		if soon.Err() != nil || e.Type == client.Resync {
			return nil
		}
		if err == nil {
			_, err = p.deliverDue(ctx, sender)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliverDue takes the winner from the auction's record, because an event may be forged.
func (p *plug) deliverDue(ctx context.Context, sender *client.Account) (applied uint64, err error) {
	a, applied, err := liveAuction(ctx, p.client, p.device)
	if err == nil && a.Phase == "awarded" {
		err = p.deliver(ctx, sender, market.ID(a.Auction), a.Winner)
	}
	return applied, err
}

// deliver seals the key to the winner. An error is worth another attempt; what is not is logged, and the winner gets the money back.
func (p *plug) deliver(ctx context.Context, sender *client.Account, auction market.ID, winner uint64) error {
	var account struct{ Key hash }
	if err := ask(ctx, p.client, fmt.Sprintf("/v1/accounts/%d", winner), &account); err != nil {
		return err
	}
	log := p.Logger.With("auction", fmt.Sprintf("%x", auction), "winner", winner)
	var secret seal.Secret
	_, _ = rand.Read(secret[:]) // never fails
	sealed, err := sealTo(market.Key(account.Key), auction, secret)
	if err != nil { // without a delivery, the winner would get a refund and the owner would lose reputation
		log.Warn("cannot encrypt to the winner's invalid key; delivering a blank one", "error", err)
		sealed = make([]byte, market.SealedSize)
	}
	_, err = sender.Send(ctx, &market.KeyDeliver{Auction: auction, SealedKey: sealed, KeyHash: sha256.Sum256(secret[:])})
	problem := (*client.Problem)(nil)
	switch {
	case err == nil:
		log.Info("delivered the key to the winner")
	case refused(err, market.ErrPhase): // it had it already
	case errors.As(err, &problem):
		log.Error("cannot deliver the key to the winner", "error", err)
	default:
		return err
	}
	return nil
}

func sealTo(key market.Key, auction market.ID, s seal.Secret) ([]byte, error) {
	to, err := seal.AccountKey(key)
	if err != nil {
		return nil, err
	}
	return seal.Seal(to, seal.Key(auction), s)
}
