// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/hostile"
	"github.com/edgebft/edgebft/internal/federation/relay"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/workloads/market"
)

// Actions of users and administrators. Package hostile defines the attacks.
const (
	Pay            = "pay"
	PayUnknownKey  = "pay-unknown-key"
	PayUnknownSite = "pay-unknown-site"
	PayTooMuch     = "pay-too-much"

	FreezeSite = "freeze-site"
	FreezeHub  = "freeze-hub"
	PayOut     = "pay-out" // pays out half of the site's unclaimed money at the hub
)

// Payments lists the actions of users.
func Payments() []string { return []string{Pay, PayUnknownKey, PayUnknownSite, PayTooMuch} }

func actionKinds() []string {
	return slices.Concat(Payments(), []string{FreezeSite, FreezeHub, PayOut},
		hostile.RelayerAttacks(), hostile.PortalAttacks(), hostile.SiteAttacks())
}

// maxActionInterval bounds the time between two actions of one actor.
const maxActionInterval = 3 * time.Second

// actor performs one entry of federation.actions. It has its own random stream, so removing an actor while shrinking a
// schedule does not affect the other actors.
type actor struct {
	scenario.FederationAction
	check        *Check
	hub, site    *Ledger
	random       *rand.Rand
	act          func()
	portal       *hostile.Portal // for an attack by a portal, this is set instead of actor.act
	nextActionAt time.Duration
}

func (c *Check) newActor(action scenario.FederationAction) *actor {
	stream := uint64(crc32.ChecksumIEEE([]byte(action.Kind)))<<32 | uint64(action.Site)
	a := &actor{
		FederationAction: action, check: c, hub: c.Ledgers[0], site: c.Ledgers[action.Site],
		random: rand.New(rand.NewPCG(uint64(c.scenario.Seed), stream)),
	}
	switch {
	case slices.Contains(hostile.RelayerAttacks(), a.Kind):
		up, down := a.newRelayer(a.site, a.hub), a.newRelayer(a.hub, a.site)
		a.act = func() {
			a.submit(a.hub, up.Attack(a.Kind))
			a.submit(a.site, down.Attack(a.Kind))
		}
	case slices.Contains(hostile.SiteAttacks(), a.Kind):
		c.Auditor.Distrust(a.site.Chain)
		site := &hostile.Site{Own: &a.site.attackerView, Hub: &a.hub.attackerView, Others: a.otherLedgers(), Rand: a.random}
		a.act = func() { a.submit(a.hub, site.Attack(a.Kind)) }
	case slices.Contains(hostile.PortalAttacks(), a.Kind):
		a.portal = &hostile.Portal{Rand: a.random}
	case slices.Contains(Payments(), a.Kind):
		a.act = a.pay
	default:
		a.act = a.administer
	}
	return a
}

// otherLedgers returns all ledgers but the actor's own.
func (a *actor) otherLedgers() (list []*hostile.Ledger) {
	for _, l := range a.check.Ledgers {
		if l != a.site {
			list = append(list, &l.attackerView)
		}
	}
	return list
}

func (a *actor) newRelayer(from, to *Ledger) *hostile.Relayer {
	return &hostile.Relayer{
		From: &from.attackerView, To: &to.attackerView, Hub: &a.hub.attackerView, Others: a.otherLedgers()[1:], Rand: a.random,
	}
}

func (a *actor) isActive() bool { return a.At.Std() <= a.check.now && a.check.now < (a.At+a.For).Std() }

func (a *actor) step() {
	if a.act != nil && a.isActive() && a.check.now >= a.nextActionAt {
		a.act()
	}
}

// submit submits operations, bypassing the portals' checks. If the first operation is nil, nothing is submitted and the
// actor retries after the next step.
func (a *actor) submit(l *Ledger, ops ...[]byte) {
	if ops[0] == nil {
		return
	}
	a.check.actionByOperation[string(ops[0])] = a.Kind
	l.Portals[a.random.IntN(len(l.Portals))].Submit(ops...)
	a.nextActionAt = a.check.now + time.Duration(a.random.Int64N(int64(maxActionInterval)))
}

// signAndSubmit signs and submits count transactions, whose nonces follow the wallet's last finalised transaction.
func (a *actor) signAndSubmit(l *Ledger, w market.Wallet, count int, p market.Payload) {
	account, _ := l.finalState.Account(w.Account)
	w.Nonce = account.Nonce
	ops := make([][]byte, count)
	for i := range ops {
		ops[i], _ = w.Tx(p) // payloads of a fixed size always encode
	}
	a.submit(l, ops...)
}

func (a *actor) pay() {
	others := a.otherLedgers()
	to := others[a.random.IntN(len(others))]
	p := &market.RemoteTransfer{Chain: to.Chain(), Key: to.Key, Amount: 1 + a.random.Uint64N(1000)}
	count := 1 + a.random.IntN(4)
	switch a.Kind {
	case PayUnknownKey:
		p.Key[0]++
	case PayUnknownSite:
		p.Chain = ^uint32(0)
	case PayTooMuch:
		account, _ := a.site.finalState.Account(a.site.Spare.Account)
		p.Amount, count = p.Amount+account.Balance, 1
	}
	a.signAndSubmit(a.site, a.site.Spare, count, p)
}

// administer performs an administrator's action. It waits until the sites are open, because the SiteOpen transactions
// use the administrators' first nonces.
func (a *actor) administer() {
	atHub, atSite := a.hub.peerRecord(a.site), a.site.peerRecord(a.hub)
	switch unclaimed := federation.Unclaimed(&a.hub.attackerView, a.site.Chain); {
	case atSite == nil || len(a.hub.attackerView.Peers()) < len(a.check.Ledgers)-1:
	case a.Kind == FreezeSite && !atHub.Frozen:
		a.signAndSubmit(a.hub, a.hub.Admin, 1, &market.PeerFreeze{Peer: a.site.Chain})
	case a.Kind == FreezeHub && !atSite.Frozen:
		a.signAndSubmit(a.site, a.site.Admin, 1, &market.PeerFreeze{Peer: a.hub.Chain})
	case a.Kind == PayOut && unclaimed > 1:
		a.signAndSubmit(a.hub, a.hub.Admin, 1,
			&market.UnclaimedPay{Peer: a.site.Chain, To: a.hub.Admin.Account, Amount: unclaimed / 2})
	}
}

// tamperWithRelayMessage lets each portal attack that is currently active alter a message between a site and the hub's
// first portal. It always returns true, so the message is delivered.
func (c *Check) tamperWithRelayMessage(site int, m *portalsim.Message) bool {
	if q, err := relay.DecodeRequest(m.Body); err == nil && !m.IsResponse {
		c.Reach(caseStandbyTookOver, m.SitePortal+m.HubPortal > 0 && len(q.Op) > 0)
	}
	for _, a := range c.actors {
		if a.portal != nil && a.Site == site && m.HubPortal == 0 && a.isActive() {
			c.Reach(actionCase(a.Kind), a.tamper(m))
		}
	}
	return true
}

func (a *actor) tamper(m *portalsim.Message) (changed bool) {
	if !m.IsResponse {
		q, _ := relay.DecodeRequest(m.Body) // a correct relay has encoded it
		changed = a.portal.Request(a.Kind, q)
		m.Body = q.Encode()
	} else if response, err := relay.DecodeResponse(m.Body); err == nil {
		changed = a.portal.Response(a.Kind, response)
		m.Body = response.Encode()
	}
	return changed
}
