// SPDX-License-Identifier: Apache-2.0

package fedcheck

import (
	"time"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/workloads/market"
)

// reconnectionInterval is the time between two steps of the administrators and relays of restored ledgers.
const reconnectionInterval = 500 * time.Millisecond

// serveRestoredLedgers acts as the administrators who reconnect restored ledgers, and as the relays of these ledgers.
func (c *Check) serveRestoredLedgers() {
	if len(c.all) == len(c.Ledgers) || c.now%reconnectionInterval != 0 {
		return
	}
	hub := c.current[0]
	for _, l := range c.current {
		if l.replacement != nil && c.now < c.CalmAt() && c.random.IntN(12) == 0 {
			l.reconfigure(c.random)
		}
	}
	for _, site := range c.current[1:] {
		if hub.replacement == nil && site.replacement == nil {
			continue
		}
		if l, p := c.nextReconnectionTx(site); l != nil {
			l.submit(c.random, l.sign(l.Admin, 1, p)...)
		}
		c.relay(site, hub)
		c.relay(hub, site)
	}
}

// nextReconnectionTx returns the next transaction that connects a site to the hub after a restore, and the ledger that
// must execute it. The ledger is nil if nothing is left to do. The steps are those of the operator's manual.
func (c *Check) nextReconnectionTx(site *Ledger) (*Ledger, market.Payload) {
	hub := c.current[0]
	for _, l := range c.all {
		if row := hub.peerRecord(l); row != nil && !row.Frozen && l != site && c.Index(l.Chain) == c.Index(site.Chain) {
			return hub, &market.PeerFreeze{Peer: l.Chain}
		}
	}
	if row := site.peerRecord(hub); row != nil {
		if hub.peerRecord(site) != nil {
			return nil, nil
		}
		return hub, siteOpenOf(row.Terms)
	}
	if k, ok := federation.HubOf(&site.attackerView); ok && !site.attackerView.Peer(k).Frozen {
		return site, &market.PeerFreeze{Peer: k.Remote}
	}
	supply := federation.Supply(&site.attackerView)
	if supply > hub.balance(&hub.Admin)/uint64(2*len(c.all)) { // a Byzantine hub has minted more than anyone can back
		return nil, nil
	}
	return site, siteOpenOf(federation.Terms{
		Hub: hub.identity(), Site: site.identity(), Backing: supply, Window: uint32(c.scenario.Federation.Window),
	})
}

func siteOpenOf(t federation.Terms) *market.SiteOpen {
	return &market.SiteOpen{
		Hub: t.Hub.Chain, HubEpoch: t.Hub.Epoch, HubValidators: t.Hub.Validators,
		Site: t.Site.Chain, SiteEpoch: t.Site.Epoch, SiteValidators: t.Site.Validators,
		Backing: t.Backing, Window: t.Window,
	}
}

// identity returns the ledger's latest validators that one of its portals knows.
func (l *Ledger) identity() federation.Identity {
	s := l.attackerView.Source()
	if s == nil { // all portals are catching up
		s = l.Portals[0].Source()
	}
	return s.Validators(uint64(len(s.Links))).Identity(l.Chain)
}

// relay submits the next operation from one ledger to another, if there is one.
func (c *Check) relay(from, to *Ledger) {
	s, row := from.attackerView.Source(), to.peerRecord(from)
	if s == nil || row == nil {
		return
	}
	at := relayer.Cursor{Epoch: row.Epoch, Packets: row.In.Count, Acks: row.Acked, Frozen: row.Frozen}
	if op := s.Next(to.Chain, at, oneOf(c.random, 2, federation.MaxPackets, federation.MaxPackets), true); op != nil {
		to.submit(c.random, op)
	}
}
