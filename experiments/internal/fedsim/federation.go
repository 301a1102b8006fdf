// SPDX-License-Identifier: Apache-2.0

// Package fedsim joins one simulation per ledger into a federation. The caller builds and checks each simulation:
//
//  1. Call [New]. For each ledger, call [Ledger.Begin] and [Ledger.NewWorkload], and build the assembly.
//  2. Call [Federation.Connect].
//  3. Advance all simulations by one [Step], in any order or with [Parallel]. Call [Federation.Exchange], and repeat.
//
// Simulations share nothing during a step, so results do not depend on goroutine scheduling. The uplinks are part of
// the hub's simulation. A response from one ledger to another is held until the next step, which delays a payment by
// half a step on average.
package fedsim

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/protocols"
)

// Step is the simulated time between two calls of Exchange.
const Step = portalsim.Step

// Federation is a hub and its sites.
type Federation struct {
	// Ledgers has the hub, and then the sites by their numbers.
	Ledgers []*Ledger
	// Tamper, if set, may replace the body of a relay's message, or drop the message by returning false.
	Tamper func(site int, m *portalsim.Message) bool
	// OneThread makes Parallel use only the calling goroutine.
	OneThread bool

	scenario *scenario.Scenario
	outages  []outage
	meter    *meter
}

// New returns the federation of a resolved scenario.
func New(s *scenario.Scenario) *Federation {
	f := &Federation{scenario: s, outages: outagesOf(s)}
	f.meter = newMeter(s.Window, s.Workload.Timeout.Std(), f.outages)
	var hubPortals protocols.Group
	for i, own := range s.Ledgers() {
		l := &Ledger{Scenario: own, Chain: uint32(hubChainID + i), federation: f}
		l.Portals = make([]portalsim.Handle, own.Gateways.Count)
		if i > 0 {
			l.uplink = portalsim.NewUplink(len(l.Portals), hubPortals)
		} else {
			for p := range l.Portals {
				hubPortals = append(hubPortals, own.GatewayIDs(p)[0])
			}
		}
		f.Ledgers = append(f.Ledgers, l)
	}
	return f
}

// Connect adds the uplinks and their outages, and submits the transactions that open the sites.
func (f *Federation) Connect() error {
	for _, site := range f.Ledgers[1:] {
		if err := f.signSiteOpenTxs(site); err != nil {
			return err
		}
	}
	f.Exchange(0)
	return f.addDialers()
}

// Exchange passes messages between the ledgers at the end of a step. All simulations must have run up to the given
// time.
func (f *Federation) Exchange(now protocols.Time) {
	for i, l := range f.Ledgers {
		l.submitSiteOpens(now)
		if i > 0 {
			l.uplink.Swap(func(m *portalsim.Message) bool { return f.Tamper == nil || f.Tamper(i, m) })
		}
		f.meter.collect(&l.events)
	}
	f.meter.endStep(now)
}

// Settled reports whether all certified packets between the hub and the sites have been received. Packets are ignored
// if the receiving ledger has frozen their sender.
func (f *Federation) Settled() bool {
	hub := f.Ledgers[0].Source()
	for _, l := range f.Ledgers[1:] {
		site := l.Source()
		if hub == nil || site == nil {
			return false
		}
		atHub, _ := hub.Status(l.Chain)
		atSite, _ := site.Status(hubChainID)
		if !atHub.Received.Frozen && atHub.Received.Packets < atSite.Offered.Packets ||
			!atSite.Received.Frozen && atSite.Received.Packets < atHub.Offered.Packets {
			return false
		}
	}
	return true
}

// LastEnd returns the latest time at which one of the load's payments was credited, returned or rejected.
func (f *Federation) LastEnd() protocols.Time { return f.meter.lastPaymentEndAt }
