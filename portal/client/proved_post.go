// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"github.com/edgebft/edgebft/internal/system/warn"
	"github.com/edgebft/edgebft/workloads/market"
)

// evidence classifies a portal's response to a transaction.
type evidence int

const (
	silent    evidence = iota // no response yet
	abstained                 // the portal is down or out of date
	pending
	claimed // an outcome without a proof
	proven
)

// outcome is one portal's latest response to a transaction. It has a receipt or a refusal if it is claimed or proven.
type outcome struct {
	portal   int
	evidence evidence
	receipt  *Receipt
	refusal  *Problem
	// nonceUsed is set if a proof shows that the nonce was consumed. Unless the outcome is proven too, another
	// transaction may have consumed it.
	nonceUsed bool
}

func (o *outcome) result() (*Receipt, error) {
	if o.refusal != nil {
		return nil, o.refusal
	}
	return o.receipt, nil
}

func (o *outcome) has(code market.Code) bool {
	if code == market.OK {
		return o.refusal == nil
	}
	return o.refusal != nil && o.refusal.Code == int(code)
}

// postProved submits a transaction at one portal, and shortly afterwards at the others. It returns an outcome that the
// sender's account proves, or else one that all portals report. An account records only its last transaction, so the
// outcome may remain unknown if another program uses the account.
func (c *Client) postProved(ctx context.Context, l *provedLedger, x *market.Tx, op []byte) (*Receipt, error) {
	ctx, cancel := c.whileUsing(ctx, l)
	defer cancel()
	outcomes, peers := make(chan outcome), l.startingWith(c.URL())
	for i, peer := range peers {
		go func() {
			for wait := time.Duration(min(i, 1)) * retryInterval; pause(ctx, wait) == nil; wait = min(wait+retryInterval, probeInterval) {
				o := l.submit(withoutWarnings(ctx), peer, x, op)
				o.portal = i
				select {
				case outcomes <- o:
				case <-ctx.Done():
				}
			}
		}()
	}
	latest, slow := make([]outcome, len(l.peers)), time.Tick(catchUpTime)
	var deadline <-chan time.Time
	clocks := make(chan []response[progress], 1)
	for overdue, probing := false, false; !overdue; {
		select {
		case o := <-outcomes:
			if latest[o.portal] = o; o.evidence == proven {
				return o.result()
			}
			if o.nonceUsed && deadline == nil {
				deadline = time.After(catchUpTime)
			}
			if o.evidence == claimed && !probing { // a broken portal would never confirm the claim
				probing = true
				go func() { clocks <- gather(ctx, peers, l.clockAt) }()
			}
		case responses := <-clocks:
			probing = false
			if o := unanimous(withoutBroken(latest, responses), false); o != nil && ctx.Err() == nil {
				return o.result()
			}
		case <-deadline:
			overdue = true
		case <-slow:
			warn.Printf(ctx, "the transaction is unconfirmed; retrying at all portals until interrupted")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if o := unanimous(latest, overdue); o != nil {
			return o.result()
		}
	}
	return nil, fmt.Errorf("the portals disagree about the outcome of transaction %x; "+
		"check the account before you repeat the command", x.ID())
}

// withoutBroken returns the outcomes, except for those of portals that have neither a claim nor a certificate.
func withoutBroken(latest []outcome, clocks []response[progress]) (working []outcome) {
	for i, o := range latest {
		if err := clocks[i].err; err == nil || throttled(err) || o.evidence == claimed {
			working = append(working, o)
		}
	}
	return working
}

// unanimous returns the outcome that all working portals claim, or nil.
func unanimous(latest []outcome, ignoreSilent bool) (agreed *outcome) {
	for _, o := range latest {
		switch {
		case o.evidence == abstained, o.evidence == silent && ignoreSilent:
		case o.evidence != claimed:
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
	o := outcome{evidence: pending, receipt: new(Receipt)}
	status, err := peer.do(ctx, http.MethodPost, "/v1/transactions", op, o.receipt)
	o.refusal = problem(err)
	switch {
	case err != nil && o.refusal == nil:
		return outcome{evidence: abstained}
	case o.receipt.Certified, err != nil && !throttled(err) && status < http.StatusInternalServerError:
		o.evidence = l.verifyOutcome(ctx, peer, x, &o)
	}
	if o.evidence != proven && l.lags(ctx, peer) {
		o.evidence = abstained
	}
	return o
}

// verifyOutcome checks an outcome against the sender's account, and overwrites the details that the account proves.
func (l *provedLedger) verifyOutcome(ctx context.Context, peer *Client, x *market.Tx, o *outcome) evidence {
	if o.has(market.ErrExpired) {
		_, _ = l.clockAt(ctx, peer)
	}
	before := l.progress()
	var a market.Account
	height, err := l.prove(ctx, peer, fmt.Sprintf("/v1/accounts/%d", x.Sender), &a, market.QueryAccount, x.Sender)
	if err != nil && !errors.Is(err, ErrAbsent) {
		return pending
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
		return claimed
	case o.has(market.ErrExpired) && before.time >= x.ValidUntil && height >= before.timeHeight:
		return proven
	case o.has(market.OK), o.has(market.ErrExpired), o.has(market.ErrNonceReplay):
		return pending
	default:
		return claimed
	}
	if o.has(code) {
		return proven
	}
	return pending
}

// createdKinds has the keys of Receipt.Result for objects with an ID.
var createdKinds = map[market.Type]string{
	market.TypeDeviceRegister: "device", market.TypeDeviceClaim: "device", market.TypeAuctionOpen: "auction",
	market.TypeTopicPut: "topic", market.TypeServicePost: "service", market.TypeChannelOpen: "channel",
	market.TypeSessionReserve: "session", market.TypeCoverOpen: "cover",
}

// resultOf returns the object that a transaction created, or nil. The codes of a batch of auctions have no proof.
func resultOf(t market.Type, r *market.Receipt) map[string]any {
	if kind, ok := createdKinds[t]; ok {
		return map[string]any{kind: fmt.Sprintf("%x", r.Made)}
	}
	if t == market.TypeAccountOpen && r.Code == market.OK {
		return map[string]any{"account": fmt.Sprint(binary.BigEndian.Uint64(r.Result(t)))}
	}
	return nil
}
