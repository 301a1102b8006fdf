// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/seal"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// deliverKeys sends an access key to each winner of an auction on the device, until ctx ends. It keeps no state,
// because the ledger records which keys are due. Each key is random, so that an attacker with a copy of the device's
// private key cannot derive the access keys.
func (p *deviceRunner) deliverKeys(ctx context.Context) error {
	sender := p.owner
	if sender == nil {
		err := getWithRetry(ctx, p.client, fmt.Sprintf("/v1/accounts?key=%x", auth.RealApp().Public(p.Key)), new(struct{}))
		if isNotFound(err) {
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
		err := p.deliverKeysOnAwards(ctx, sender)
		if err == nil || ctx.Err() != nil {
			continue
		}
		p.Logger.Warn("cannot fetch auction winners from the portal; retrying", "error", err)
		_ = ctxtime.Sleep(ctx, time.Second)
	}
	return nil
}

// deliverKeysOnAwards delivers the keys that are due, and then a key for each award event. It returns when events may
// have been missed, and at the latest after awardPollInterval. The caller then polls again. Events alone are not
// enough, because a portal allows few event streams per address, and a household may have more devices than that.
func (p *deviceRunner) deliverKeysOnAwards(ctx context.Context, sender *client.Account) error {
	applied, err := p.deliverKeyIfAwarded(ctx, sender)
	if err != nil {
		return err
	}
	streamCtx, cancel := context.WithTimeout(ctx, p.awardPollInterval)
	defer cancel()
	for e, err := range p.client.Events(streamCtx, fmt.Sprintf("type=auctionAwarded&device=%x", p.device), fmt.Sprint(applied)) {
		if streamCtx.Err() != nil || e.Type == client.Resync {
			return nil
		}
		if err == nil {
			_, err = p.deliverKeyIfAwarded(ctx, sender)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliverKeyIfAwarded delivers the key if the device's auction has been awarded. It takes the winner from the auction's
// record, because an event may be forged.
func (p *deviceRunner) deliverKeyIfAwarded(ctx context.Context, sender *client.Account) (applied uint64, err error) {
	a, applied, err := fetchLiveAuction(ctx, p.client, p.device)
	if err == nil && a.Phase == "awarded" {
		err = p.deliverKey(ctx, sender, market.ID(a.Auction), a.Winner)
	}
	return applied, err
}

// deliverKey encrypts a new access key to the winner and submits it. It returns only retryable errors. Other errors are
// logged, and the winner is refunded.
func (p *deviceRunner) deliverKey(ctx context.Context, sender *client.Account, auction market.ID, winner uint64) error {
	var account struct{ Key hash }
	if err := getWithRetry(ctx, p.client, fmt.Sprintf("/v1/accounts/%d", winner), &account); err != nil {
		return err
	}
	log := p.Logger.With("auction", fmt.Sprintf("%x", auction), "winner", winner)
	var secret seal.Secret
	_, _ = rand.Read(secret[:]) // never fails
	sealed, err := sealTo(market.Key(account.Key), auction, secret)
	// Deliver even if encryption fails. Otherwise the winner would get a refund and the owner would lose reputation.
	if err != nil {
		log.Warn("cannot encrypt to the winner's invalid key; delivering a blank one", "error", err)
		sealed = make([]byte, market.SealedSize)
	}
	_, err = sender.Send(ctx, &market.KeyDeliver{Auction: auction, SealedKey: sealed, KeyHash: sha256.Sum256(secret[:])})
	problem := (*client.Problem)(nil)
	switch {
	case err == nil:
		log.Info("delivered the key to the winner")
	case rejectedWith(err, market.ErrPhase): // the key was already delivered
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
