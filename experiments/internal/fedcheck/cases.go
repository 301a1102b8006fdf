// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/hostile"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// RolledBack is a coverage case: a replica has accepted packets in a speculatively executed DELIVER transaction, and
// has then rolled that transaction back.
const RolledBack = "DELIVER: rolled back"

const (
	casePartialDelivery     = "DELIVER: partial"
	caseOverlappingDelivery = "DELIVER: overlapping"
	casePeerFrozen          = "DELIVER: froze the peer"
	caseUpdateAccepted      = "UPDATE: accepted"
	caseValidatorsReplaced  = "UPDATE: all validators replaced"
	caseCredited            = "payment: credited"
	caseUnclaimed           = "payment: unclaimed"
	caseStreamFull          = "payment: refused, stream full"
	caseStandbyTookOver     = "relay: standby took over"

	caseLargeCertificate   = "DELIVER: certified with f > 1"
	caseLongUpdate         = "UPDATE: three or more links"
	caseAlteredAccepted    = "forgery: harmless, accepted"
	caseForgedByHub        = "forgery: by the hub, accepted"
	caseForgedBySite       = "forgery: by a site, accepted"
	caseHubFrozen          = "forgery: site froze the hub"
	caseRestoreLostPackets = "restore: packets lost"
	caseRestoredHub        = "restore: hub took packets"
	caseRestoredSite       = "restore: site took packets"
	caseSplitPayout        = "restore: payout over two ids"
)

// refundCases names the case for each kind of returned payment, in order, starting with federation.ReturnUnknownKey.
var refundCases = []string{
	"payment: refunded, unknown key", "payment: refunded, unknown site", "payment: refunded, frozen site",
	"payment: refunded, stream full",
}

// actionCase returns the name of the coverage case for a kind of action. The case is reached when a ledger executes one
// of the action's operations, or when the action alters a relay message.
func actionCase(kind string) string { return "action: " + kind }

// Cases lists the coverage cases that this package adds to Check.Reached.
func Cases() []string {
	cases := []string{
		RolledBack, casePartialDelivery, caseOverlappingDelivery, casePeerFrozen, caseUpdateAccepted, caseValidatorsReplaced,
		caseCredited, caseUnclaimed, caseStreamFull, caseStandbyTookOver, caseLargeCertificate, caseLongUpdate,
		caseAlteredAccepted, caseForgedByHub, caseForgedBySite, caseHubFrozen, caseRestoreLostPackets, caseRestoredHub,
		caseRestoredSite, caseSplitPayout,
	}
	for _, kind := range actionKinds() {
		cases = append(cases, actionCase(kind))
	}
	return append(cases, refundCases...)
}

// Reach adds the named coverage case to c.Reached if its second argument is true.
func (c *Check) Reach(name string, reached bool) {
	if reached {
		c.Reached[name] = true
	}
}

// onFinal records the coverage cases that a finalised transaction reaches. If the transaction is a rejected payment,
// onFinal also makes that payment available to the attackers.
func (l *Ledger) onFinal(tx, result []byte) {
	c, code := l.check, market.CodeOf(result)
	kind := c.actionByOperation[string(tx)]
	if kind != "" {
		c.Reach(actionCase(kind), code != market.ErrNonceReplay)
	}
	if code != market.OK {
		c.Reach(caseStreamFull, code == market.ErrPeerBacklog)
		l.onRejected(tx)
		return
	}
	c.Reach(caseAlteredAccepted, kind == hostile.Alter)
	c.Reach(caseForgedByHub, kind == hostile.ByzantineHub)
	c.Reach(caseForgedBySite, kind == hostile.ByzantineSite)
	switch o, _ := federation.Decode(tx); o := o.(type) {
	case nil:
		l.onTransaction(tx)
	case *federation.Delivery:
		c.Reach(caseHubFrozen, kind == hostile.ByzantineHub && l.attackerView.Peer(o.Receiver).Frozen)
		l.onDelivery(o, federation.Receipts(tx, result[2:]))
	case *federation.Update:
		stays := func(m epoch.Member) bool { return o.Validators.Record.Member(m.ID) != nil }
		c.Reach(caseUpdateAccepted, true)
		c.Reach(caseLongUpdate, len(o.Links) >= 3)
		c.Reach(caseValidatorsReplaced, !slices.ContainsFunc(o.Links[len(o.Links)-1].Record.Members, stays))
	}
}

// onTransaction records whether a restored ledger has paid out the money of a peer that it has registered and frozen
// under two of its chain ids.
func (l *Ledger) onTransaction(tx []byte) {
	if l.replacement == nil {
		return
	}
	_, payload, _ := market.DecodeTx(tx) // nil if malformed
	if t, ok := payload.(*market.UnclaimedPay); ok && t.Amount > 0 {
		frozen := 0
		for _, k := range l.attackerView.Peers() {
			if k.Remote == t.Peer && l.attackerView.Peer(k).Frozen {
				frozen++
			}
		}
		l.check.Reach(caseSplitPayout, frozen > 1)
	}
}

func (l *Ledger) onRejected(tx []byte) {
	x, payload, _ := market.DecodeTx(tx) // nil if malformed
	if t, ok := payload.(*market.RemoteTransfer); ok {
		p := federation.Packet{
			Kind: federation.Payment, From: l.Chain, Account: x.Sender, Nonce: x.Nonce,
			To: t.Chain, Key: t.Key, Amount: t.Amount,
		}
		l.attackerView.Rejected = append(l.attackerView.Rejected, hostile.Rejected{Packet: p, Applied: l.finalState.Version()})
	}
}

func (l *Ledger) onDelivery(d *federation.Delivery, receipts []federation.Receipt) {
	c := l.check
	if r := l.replacement; r != nil && len(receipts) > 0 {
		c.Reach(caseRestoredHub, r.index == 0)
		c.Reach(caseRestoredSite, r.index > 0)
	}
	c.Reach(caseLargeCertificate, d.Validators.Record.F > 1)
	c.Reach(casePartialDelivery, d.IsPartial())
	c.Reach(caseOverlappingDelivery, len(receipts) > 0 && receipts[0].Number > d.After+1)
	c.Reach(casePeerFrozen, l.attackerView.Peer(d.Receiver).Frozen)
	for _, r := range receipts {
		c.Reach(caseCredited, r.Outcome == federation.Credited)
		c.Reach(caseUnclaimed, r.Outcome == federation.LeftUnclaimed)
		if r.Outcome == federation.Refunded {
			c.Reach(refundCases[r.Kind-federation.ReturnUnknownKey], true)
		}
	}
}
