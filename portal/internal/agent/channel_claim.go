// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	claimInterval  = devicerelay.MinSettle / 60
	maxChannelIdle = 24 * time.Hour
	// maxChannelMissing is how long the device keeps the promise of a channel that its portal does not have. The ledger
	// has usually pruned such a channel, but the portal may also lag, or serve another ledger.
	maxChannelMissing = 30 * 24 * time.Hour
)

func fetchChannel(ctx context.Context, c *client.Client, id market.ID) (r client.ChannelRecord, err error) {
	err = getWithRetry(ctx, c, fmt.Sprintf("/v1/channels/%x", id), &r)
	return r, err
}

// claimants holds the accounts that can claim the payments in a device's channels.
type claimants struct {
	deviceAccount *client.Account // the device's own account
	owner         *client.Account // nil without the owner's key
}

func claimantsOf(ctx context.Context, c *client.Client, device [32]byte, owner *[32]byte) (x claimants, err error) {
	if x.deviceAccount, err = c.Account(ctx, device); err != nil {
		return x, fmt.Errorf(
			"selling single readings or calls needs an account with the device's key (portal account open): %w", err)
	}
	if owner != nil {
		x.owner, err = c.Account(ctx, *owner)
	}
	return x, err
}

// senderFor returns the account that should claim a channel's payments. That is the device's owner if the ledger's
// rules allow it, and otherwise the device's own account. The second result is true if a claim by that account always
// closes the channel.
func (x claimants) senderFor(ctx context.Context, c *client.Client, r client.ChannelRecord,
) (sender *client.Account, final bool, err error) {
	rules, err := fetchParam(ctx, c, market.RulesVersion)
	if rules >= deviceKeyRulesVersion && x.owner != nil && (r.Owner == 0 || r.Owner == x.owner.Number) {
		return x.owner, true, err
	}
	return x.deviceAccount, rules < deviceKeyRulesVersion, err
}

// redeem submits a payment promise to the ledger, unless the claim would have no effect. It reports whether the ledger
// accepted a claim.
func (x claimants) redeem(ctx context.Context, c *client.Client, p market.Promise) (claimed bool, err error) {
	r, err := fetchChannel(ctx, c, p.Channel)
	if err != nil || r.State == "closed" {
		return false, err
	}
	if r.Payee != x.deviceAccount.Number && r.Owner != x.deviceAccount.Number {
		return false, fmt.Errorf("the payee is account %d, not %d; use the device's key", r.Payee, x.deviceAccount.Number)
	}
	sender, final, err := x.senderFor(ctx, c, r)
	if err != nil || !final && r.Owner != sender.Number && r.State == "settling" && p.Cum <= r.Claimed {
		return false, err
	}
	_, err = sender.Send(ctx, p.Claim())
	// If the owner has sold the device or cannot pay the fee, retry with the device's own account.
	if sender == x.owner && rejectedWith(err, market.ErrWrongParty, market.ErrFee) {
		return claimants{deviceAccount: x.deviceAccount}.redeem(ctx, c, p)
	}
	if rejectedWith(err, market.ErrChannelState) { // closed meanwhile
		return false, nil
	}
	return err == nil, err
}

// claimDueChannels claims the payments in the channels that are settling, spent or abandoned, and prunes closed
// channels.
func (s *seller) claimDueChannels(ctx context.Context, now time.Time) (failures error) {
	s.mu.Lock()
	channels := maps.Clone(s.channels)
	s.mu.Unlock()
	for id, c := range channels {
		if err := s.claimIfDue(ctx, id, c, now); err != nil {
			failures = errors.Join(failures, fmt.Errorf("channel %x: %w", id, err))
		}
	}
	return failures
}

func (s *seller) claimIfDue(ctx context.Context, id market.ID, c *sellerChannel, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, claimInterval)
	defer cancel()
	r, err := fetchChannel(ctx, s.client, id)
	if isNotFound(err) {
		return s.noteMissing(id, c, now)
	}
	if err != nil {
		return err
	}
	if r.State != "open" {
		markClosed(s.Promises, id, s.log)
	}
	fee := s.claimFee(ctx)
	s.mu.Lock()
	c.missingSince = time.Time{}
	// Do not claim while a paid HTTP call is running. The next pass claims all of the channel's payments, including the
	// payment for that call.
	if c.activeCall != nil || s.channels[id] != c {
		defer s.mu.Unlock()
		c.closing = c.closing || r.State != "open"
		if c.closing && c.activeCall != nil {
			c.activeCall.interrupt()
		}
		return nil
	}
	if r.State == "closed" || c.Cum == 0 && c.closing && (r.State != "open" || !c.isWorthClaiming(fee)) {
		defer s.mu.Unlock()
		if r.Paid < c.Cum {
			s.log.Warn("a channel closed before its last promise was claimed",
				"channel", fmt.Sprintf("%x", id), "promised", c.Cum, "paid", r.Paid)
		}
		return s.removeChannel(id, c)
	}
	idle := min(now.Sub(time.UnixMilli(int64(c.Time))), now.Sub(c.lastCallAt))
	// A channel counts as spent only after an idle period. In that period, the payer can raise the deposit, or fetch the
	// last reading again if the response was lost.
	spent := r.Deposit-c.Cum < s.minPrice() && idle > claimInterval+maxReadingAge
	due := c.isWorthClaiming(fee) && (c.closing || r.State == "settling" || c.Cum > 0 && (spent || idle > maxChannelIdle))
	c.closing = c.closing || due
	p := c.Promise
	s.mu.Unlock()
	if !due {
		return nil
	}
	return s.claim(ctx, p)
}

// removeChannel deletes a channel's state and its stored promise. The caller holds mu.
func (s *seller) removeChannel(id market.ID, c *sellerChannel) error {
	c.closing = true
	s.ledgerView.Evict(direct.ID(id))
	delete(s.channels, id)
	return s.file.remove(id)
}

// noteMissing records that the portal has no record of a channel, and removes the channel after maxChannelMissing.
func (s *seller) noteMissing(id market.ID, c *sellerChannel, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case c.missingSince.IsZero():
		c.missingSince = now
		s.log.Warn("the portal has no record of a channel; it was probably closed and pruned",
			"channel", fmt.Sprintf("%x", id), "promised", c.Cum)
	case now.Sub(c.missingSince) > maxChannelMissing && c.activeCall == nil && s.channels[id] == c:
		return s.removeChannel(id, c)
	}
	return nil
}

// minPrice returns the lowest price of a sale. A channel with a smaller remaining deposit is spent.
func (s *seller) minPrice() uint64 {
	if s.Upstream != "" {
		return 1
	}
	return s.ReadingPrice
}

// markClosed records on disk that a channel accepts no more payments. It only logs a failure, so that the caller still
// claims the payment; not claiming would be the larger loss.
func markClosed(promises string, channel market.ID, log *slog.Logger) {
	if err := lastseen.MarkClosed(callsDir(promises), direct.ID(channel)); err != nil {
		log.Error("cannot mark a channel as closed", "error", err)
	}
}

// isWorthClaiming reports whether the channel has a promise that is worth at least the fee for claiming it. If the
// device claimed smaller promises, payers could drain its account through fees.
func (c *sellerChannel) isWorthClaiming(fee uint32) bool {
	return c.Sig != market.Sig{} && c.Cum >= uint64(fee)
}

func (s *seller) closeOnRequest(ctx context.Context, p market.Promise) devicerelay.Reply {
	if !s.connected.Load() {
		return refusePromise(http.StatusServiceUnavailable, "the device cannot reach its portal")
	}
	select {
	case s.closeSemaphore <- struct{}{}:
		defer func() { <-s.closeSemaphore }()
	case <-ctx.Done():
		return refusePromise(http.StatusServiceUnavailable, "the device cannot claim now")
	}
	fee := s.claimFee(ctx)
	s.mu.Lock()
	c := s.channelForPromise(p)
	before := *c
	c.closing = true
	s.mu.Unlock()
	if before.closing || before.activeCall != nil || !before.isWorthClaiming(fee) {
		return refusePromise(http.StatusConflict, "the claim is pending or not worth its fee; send ChannelStartSettle")
	}
	ctx, cancel := context.WithTimeout(ctx, claimInterval)
	defer cancel()
	if err := s.claim(ctx, before.Promise); err != nil {
		return refusePromise(http.StatusServiceUnavailable, "the device cannot claim now: %.500s", err.Error())
	}
	return before.reply(false)
}

func (s *seller) claim(ctx context.Context, p market.Promise) error {
	markClosed(s.Promises, p.Channel, s.log)
	select {
	case s.claimSemaphore <- struct{}{}:
		defer func() { <-s.claimSemaphore }()
	case <-ctx.Done():
		return ctx.Err()
	}
	claimed, err := s.redeem(ctx, s.client, p)
	if claimed {
		s.log.Info("claimed", "channel", fmt.Sprintf("%x", p.Channel), "tokens", p.Cum)
	}
	if err == nil {
		s.releaseClaimFee(ctx, p.Channel)
	}
	return err
}

// ChannelClaims redeems a device's stored promises, whether or not the device is running. Key is the device's key or,
// from rules version 6, the key of the owner that the channels pay.
type ChannelClaims struct {
	User
	// Promises is the device's promise file.
	Promises string
	// Channel selects one channel. Zero selects all.
	Channel market.ID
	// OnClosed, if set, is called with each channel whose payments Run claims. After a claim with the device's key, the
	// channel may still be in its settlement period.
	OnClosed func(market.ID, client.ChannelRecord)
	Logger   *slog.Logger
}

// Run claims the payments in the selected channels. It continues after a failed claim, and returns all failures.
func (x *ChannelClaims) Run(ctx context.Context) (failures error) {
	c := client.New(x.Portal)
	payee, err := c.Account(ctx, x.Key)
	if err != nil {
		return err
	}
	_, stored, err := readPromises(x.Promises, loggerOrDiscard(x.Logger))
	if err != nil {
		return fmt.Errorf("cannot read the device's promises (check --key and --promises): %w", err)
	}
	every, found := x.Channel == market.ID{}, false
	for _, s := range stored {
		if every || s.Channel == x.Channel {
			found = true
			if err := x.claim(ctx, c, payee, s.Promise); err != nil {
				failures = errors.Join(failures, fmt.Errorf("channel %x: %w", s.Channel, err))
			}
		}
	}
	if !every && !found {
		return fmt.Errorf("%s has no promise for channel %x; omit the ID to claim all channels", x.Promises, x.Channel)
	}
	return failures
}

// stopSales makes a running device refuse further payments through a channel. It returns the largest promise that the
// device has stored for that channel.
func (x *ChannelClaims) stopSales(p market.Promise) market.Promise {
	markClosed(x.Promises, p.Channel, loggerOrDiscard(x.Logger))
	_, stored, _ := readPromises(x.Promises, loggerOrDiscard(nil)) // Run has already reported any problem with the file
	for _, s := range stored {
		if s.Channel == p.Channel && s.Cum > p.Cum {
			p = s.Promise
		}
	}
	return p
}

func (x *ChannelClaims) claim(ctx context.Context, c *client.Client, sender *client.Account, p market.Promise) error {
	if r, err := fetchChannel(ctx, c, p.Channel); err == nil && (r.Payee == sender.Number || r.Owner == sender.Number) {
		p = x.stopSales(p)
	}
	claimed, err := claimants{deviceAccount: sender}.redeem(ctx, c, p)
	if !claimed || x.OnClosed == nil {
		return err
	}
	r, err := fetchChannel(ctx, c, p.Channel)
	if err == nil {
		x.OnClosed(p.Channel, r)
	}
	return err
}
