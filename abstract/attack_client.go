// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// clientAttacks returns the attacks of a Byzantine client on instances that execute requests in order of arrival.
func clientAttacks(kinds []Kind, table func() *protocols.MessageTable) []protocols.Attack {
	if !slices.ContainsFunc(kinds, func(k Kind) bool { return !k.Final && !k.Queues }) {
		return nil
	}
	return []protocols.Attack{adversary.Own("reorder-requests",
		"sends some requests late or never to some replicas, which then see a gateway's batches in different orders",
		[]protocols.Option{adversary.Rate(200, "requests affected, per 1,000")}, table,
		func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &requestReorderer{permille: o.Int("rate")}
		})}
}

// requestReorderer implements the attack reorder-requests for one client id. It holds a request back, so that the
// requests of other ids overtake it.
type requestReorderer struct {
	adversary.Honest
	permille int
	held     *Req
	heldEnv  protocols.Env
	victims  protocols.Group
}

// Send implements adversary.Behaviour.
func (r *requestReorderer) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if req, ok := m.(*Req); ok && r.held == nil && a.Chance(r.permille) {
		r.victims, to = a.Split(to, func(protocols.NodeID) bool { return a.Chance(500) })
		if a.Chance(500) { // otherwise the victims' copies are dropped
			r.held, r.heldEnv = req, e
			a.SetTimer(a.Config().Options.Duration("delta")/2, 0)
		}
	}
	a.Pass(e, to, m)
}

// Timeout implements adversary.Behaviour.
func (r *requestReorderer) Timeout(a *adversary.Actor, _ uint64) {
	a.Pass(r.heldEnv, r.victims, r.held)
	r.held = nil
}
