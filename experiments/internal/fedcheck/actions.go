// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/hostile"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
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
	// Administer sends any of the federation's transactions with arbitrary values, not always signed by an administrator.
	Administer = "administer"
	// Restore takes a backup of a ledger. Within the first quarter of the action's duration, a ledger that is restored from
	// this backup replaces the original.
	Restore = "restore"
)

// Payments lists the actions of users.
func Payments() []string { return []string{Pay, PayUnknownKey, PayUnknownSite, PayTooMuch} }

func actionKinds() []string {
	return slices.Concat(Payments(), []string{FreezeSite, FreezeHub, PayOut, Administer, Restore},
		hostile.RelayerAttacks(), hostile.PortalAttacks(), hostile.SiteAttacks(), hostile.ForgerAttacks())
}

// maxActionInterval bounds the time between two actions of one actor. An actor that draws from many possible operations
// has the shorter maxRandomActionInterval.
const (
	maxActionInterval       = 3 * time.Second
	maxRandomActionInterval = time.Second
)

// actor performs one entry of federation.actions. It has its own random stream, so removing an actor while shrinking a
// schedule does not affect the other actors.
type actor struct {
	scenario.FederationAction
	check                     *Check
	hub, site                 *Ledger
	random                    *rand.Rand
	act                       func()
	backup                    *backup         // for a restore, once the backup is taken
	portal                    *hostile.Portal // for an attack by a portal, this is set instead of actor.act
	maxInterval, nextActionAt time.Duration
}

func (c *Check) newActor(action scenario.FederationAction) *actor {
	stream := uint64(crc32.ChecksumIEEE([]byte(action.Kind)))<<32 | uint64(action.Site)
	a := &actor{FederationAction: action, check: c, random: rand.New(rand.NewPCG(uint64(c.scenario.Seed), stream))}
	a.bind()
	return a
}

// bind directs the actor at the current hub and site, which change with a restore.
func (a *actor) bind() {
	c := a.check
	a.hub, a.site, a.maxInterval = c.current[0], c.current[a.Site], maxActionInterval
	switch {
	case slices.Contains(hostile.ForgerAttacks(), a.Kind):
		a.act, a.maxInterval = a.newForgery(), maxRandomActionInterval
	case a.Kind == Administer:
		a.act, a.maxInterval = a.sendArbitraryTx, maxRandomActionInterval
	case a.Kind == Restore:
		a.act = a.backUpAndRestore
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
}

// newForgery returns the action of a relayer, which attacks both directions, or of a Byzantine hub or site.
func (a *actor) newForgery() func() {
	byzantine := a.Kind != hostile.Alter
	if byzantine {
		a.check.Auditor.Distrust(a.site.Chain)
	}
	var all []*hostile.Ledger
	for _, l := range a.check.all {
		all = append(all, &l.attackerView)
	}
	up := &hostile.Forger{From: &a.site.attackerView, To: &a.hub.attackerView, All: all, Byzantine: byzantine, Rand: a.random}
	down := &hostile.Forger{From: up.To, To: up.From, All: all, Byzantine: byzantine, Rand: a.random}
	return func() {
		if a.Kind != hostile.ByzantineHub {
			a.submit(a.hub, up.Attack())
		}
		if a.Kind != hostile.ByzantineSite {
			a.submit(a.site, down.Attack())
		}
	}
}

// otherLedgers returns all current ledgers but the actor's own.
func (a *actor) otherLedgers() (list []*hostile.Ledger) {
	for _, l := range a.check.current {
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
	if len(ops[0]) == 0 {
		return
	}
	a.check.actionByOperation[string(ops[0])] = a.Kind
	l.submit(a.random, ops...)
	interval := a.maxInterval
	if l.replacement != nil { // its operations cost little, and it has less time
		interval /= 4
	}
	a.nextActionAt = a.check.now + time.Duration(a.random.Int64N(int64(interval)))
}

func (a *actor) signAndSubmit(l *Ledger, w market.Wallet, count int, p market.Payload) {
	a.submit(l, l.sign(w, count, p)...)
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
		p.Amount, count = p.Amount+a.site.balance(&a.site.Spare), 1
	}
	a.signAndSubmit(a.site, a.site.Spare, count, p)
}

// administer performs an administrator's action. It waits until the sites are open, because the SiteOpen transactions
// use the administrators' first nonces.
func (a *actor) administer() {
	atHub, atSite := a.hub.peerRecord(a.site), a.site.peerRecord(a.hub)
	switch unclaimed := federation.Unclaimed(&a.hub.attackerView, a.site.Chain); {
	case a.check.closedSite() != nil:
	case a.Kind == FreezeSite && atHub != nil && !atHub.Frozen:
		a.signAndSubmit(a.hub, a.hub.Admin, 1, &market.PeerFreeze{Peer: a.site.Chain})
	case a.Kind == FreezeHub && atSite != nil && !atSite.Frozen:
		a.signAndSubmit(a.site, a.site.Admin, 1, &market.PeerFreeze{Peer: a.hub.Chain})
	case a.Kind == PayOut && unclaimed > 1:
		a.signAndSubmit(a.hub, a.hub.Admin, 1,
			&market.UnclaimedPay{Peer: a.site.Chain, To: a.hub.Admin.Account, Amount: unclaimed / 2})
	}
}

// tamperWithRelayMessage lets each portal attack that is currently active alter a message between a site and the hub's
// first portal. It always returns true, so the message is delivered.
func (c *Check) tamperWithRelayMessage(site int, m *portalsim.Message) bool {
	if q, err := relayer.DecodeRequest(m.Body); err == nil && !m.IsResponse {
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
		q, _ := relayer.DecodeRequest(m.Body) // a correct relay has encoded it
		changed = a.portal.Request(a.Kind, q)
		m.Body = q.Encode()
	} else if response, err := relayer.DecodeResponse(m.Body); err == nil {
		changed = a.portal.Response(a.Kind, response)
		m.Body = response.Encode()
	}
	return changed
}
