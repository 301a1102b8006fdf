// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/warn"
	"github.com/edgebft/edgebft/workloads/market"
)

// evidence describes how much a portal's response establishes about the outcome of a transaction.
type evidence int

const (
	evidenceNoResponse  evidence = iota // no response yet
	evidenceUnavailable                 // the portal is down or out of date
	evidencePending
	evidenceUnproven // the portal reports an outcome, but has no proof for it
	evidenceProven
)

// outcome is one portal's latest response to a transaction. With evidenceUnproven or evidenceProven, the result is in
// receipt or refusal.
type outcome struct {
	portalIndex int
	evidence    evidence
	receipt     *Receipt
	refusal     *Problem
	// nonceUsed is set if a proof shows that the transaction's nonce was consumed. This alone does not prove that the
	// transaction executed, because a different transaction may have used the nonce.
	nonceUsed bool
}

func (o *outcome) result() (*Receipt, error) {
	if o.refusal != nil {
		return nil, o.refusal
	}
	return o.receipt, nil
}

func (o *outcome) hasCode(code market.Code) bool {
	if code == market.OK {
		return o.refusal == nil
	}
	return o.refusal != nil && o.refusal.Code == int(code)
}

// postVerified submits a transaction at one portal, and shortly afterwards at the others. It accepts an outcome that
// the certified record of the sender's account confirms, or that all working portals report. An account records only
// its last transaction, so the outcome may remain unknown if another program uses the account.
func (c *Client) postVerified(ctx context.Context, l *provedLedger, x *market.Tx, op []byte) (*Receipt, error) {
	ctx, cancel := c.watchLedger(ctx, l)
	defer cancel()
	inUse := c.URL()
	peers, trial := l.mute.order(l.portalsStartingWith(inUse))
	outcomes := make(chan outcome)
	var sentToOthers atomic.Bool
	for i, peer := range peers {
		go func() {
			for wait := time.Duration(min(i, 1)) * retryInterval; ctxtime.Sleep(ctx, wait) == nil; wait = min(wait+retryInterval, probeInterval) {
				if i > 0 {
					sentToOthers.Store(true)
				}
				o := l.submit(withoutWarnings(ctx), peer, x, op)
				o.portalIndex = i
				select {
				case outcomes <- o:
				case <-ctx.Done():
				}
			}
		}()
	}
	latest, slow := make([]outcome, len(l.portals)), time.Tick(maxCatchUpDelay)
	var deadline <-chan time.Time
	clocks := make(chan []response[progress], 1)
	for overdue, probing := false, false; !overdue; {
		select {
		case o := <-outcomes:
			latest[o.portalIndex] = o
			if o.evidence == evidenceProven {
				// Only a success counts, because a mute portal can reject a transaction without the validators.
				if o.refusal == nil && l.mute.record(trial, !sentToOthers.Load()) {
					c.replaceMutePortal(ctx, inUse, peers[0].URL())
				}
				return o.result()
			}
			if o.nonceUsed && deadline == nil {
				deadline = time.After(maxCatchUpDelay)
			}
			// An unproven outcome needs the agreement of all working portals. Probe the portals to find out which are
			// working.
			if o.evidence == evidenceUnproven && !probing {
				probing = true
				go func() { clocks <- askAll(ctx, peers, l.fetchProgress) }()
			}
		case responses := <-clocks:
			probing = false
			if o := unanimousOutcome(withoutBrokenPortals(latest, responses), false); o != nil && ctx.Err() == nil {
				return o.result()
			}
		case <-deadline:
			overdue = true
		case <-slow:
			warn.Printf(ctx, "the transaction is unconfirmed; retrying at all portals until interrupted")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if o := unanimousOutcome(latest, overdue); o != nil {
			return o.result()
		}
	}
	return nil, fmt.Errorf("the portals disagree about the outcome of transaction %x; "+
		"check the account before you repeat the command", x.ID())
}

// withoutBrokenPortals returns the outcomes of the working portals. A portal counts as working if it has reported an
// outcome, returned a certified ledger time, or rate-limited the client.
func withoutBrokenPortals(latest []outcome, clocks []response[progress]) (working []outcome) {
	for i, o := range latest {
		if err := clocks[i].err; err == nil || isThrottled(err) || o.evidence == evidenceUnproven {
			working = append(working, o)
		}
	}
	return working
}

// unanimousOutcome returns the unproven outcome that all working portals report, or nil if they do not all agree.
func unanimousOutcome(latest []outcome, ignoreSilent bool) (agreed *outcome) {
	for _, o := range latest {
		switch {
		case o.evidence == evidenceUnavailable, o.evidence == evidenceNoResponse && ignoreSilent:
		case o.evidence != evidenceUnproven:
			return nil
		case agreed == nil:
			agreed = &o
		case (o.refusal == nil) != (agreed.refusal == nil),
			o.refusal != nil && o.refusal.Code != agreed.refusal.Code,
			o.refusal == nil && !reflect.DeepEqual(o.receipt.Result, agreed.receipt.Result):
			return nil
		}
	}
	return agreed
}

// submit sends a transaction to one portal.
func (l *provedLedger) submit(ctx context.Context, peer *Client, x *market.Tx, op []byte) outcome {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	o := outcome{evidence: evidencePending, receipt: new(Receipt)}
	status, err := peer.do(ctx, http.MethodPost, "/v1/transactions", op, o.receipt)
	o.refusal = asProblem(err)
	switch {
	case err != nil && o.refusal == nil:
		return outcome{evidence: evidenceUnavailable}
	case o.receipt.Certified, err != nil && !isThrottled(err) && status < http.StatusInternalServerError:
		o.evidence = l.verifyOutcome(ctx, peer, x, &o)
	}
	if o.evidence != evidenceProven && l.isLagging(ctx, peer) {
		o.evidence = evidenceUnavailable
	}
	return o
}

// verifyOutcome checks an outcome against the certified record of the sender's account. Any details of the outcome in
// that record replace the values that the portal reported.
func (l *provedLedger) verifyOutcome(ctx context.Context, peer *Client, x *market.Tx, o *outcome) evidence {
	if o.hasCode(market.ErrExpired) {
		_, _ = l.fetchProgress(ctx, peer)
	}
	before := l.progress()
	var a market.Account
	height, err := l.readWithProof(ctx, peer, fmt.Sprintf("/v1/accounts/%d", x.Sender), &a, market.QueryAccount, x.Sender)
	if err != nil && !errors.Is(err, ErrAbsent) {
		return evidencePending
	}
	if o.nonceUsed = a.Nonce >= x.Nonce; o.refusal != nil {
		o.refusal.NextNonce = a.Nonce + 1
	}
	o.receipt.Txid, o.receipt.Applied = fmt.Sprintf("%x", x.ID()), min(o.receipt.Applied, height)
	var code market.Code
	switch recorded := a.Nonce == x.Nonce && a.Last != nil; {
	case recorded && a.Last.Tx == x.ID():
		code = a.Last.Code
		if result := resultOf(x.Type, a.Last); result != nil {
			o.receipt.Result = result
		}
	case recorded:
		code = market.ErrNonceReplay
	case o.nonceUsed:
		return evidenceUnproven
	case o.hasCode(market.ErrExpired) && before.time >= x.ValidUntil && height >= before.heightOfTime:
		return evidenceProven
	case o.hasCode(market.OK), o.hasCode(market.ErrExpired), o.hasCode(market.ErrNonceReplay):
		return evidencePending
	default:
		return evidenceUnproven
	}
	if o.hasCode(code) {
		return evidenceProven
	}
	return evidencePending
}

// createdKindByTxType maps each transaction type that creates an object with an ID to the key of that ID in
// Receipt.Result.
var createdKindByTxType = map[market.Type]string{
	market.TypeDeviceRegister: "device", market.TypeDeviceClaim: "device", market.TypeAuctionOpen: "auction",
	market.TypeTopicPut: "topic", market.TypeServicePost: "service", market.TypeChannelOpen: "channel",
	market.TypeSessionReserve: "session", market.TypeCoverOpen: "cover",
}

// resultOf builds Receipt.Result from a certified receipt. It returns nil unless the receipt identifies a created
// object. For a batch of auctions it also returns nil, because the batch's result codes have no proof.
func resultOf(t market.Type, r *market.Receipt) map[string]any {
	if kind, ok := createdKindByTxType[t]; ok {
		return map[string]any{kind: fmt.Sprintf("%x", r.Made)}
	}
	if t == market.TypeAccountOpen && r.Code == market.OK {
		return map[string]any{"account": fmt.Sprint(binary.BigEndian.Uint64(r.Result(t)))}
	}
	return nil
}
