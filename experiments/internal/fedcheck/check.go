// SPDX-License-Identifier: Apache-2.0

// Package fedcheck extends a simulated federation for schedule exploration. It audits the money, runs the attacks and
// transactions of federation.actions, can inject a bug, and records the coverage cases that a run has reached.
//
// It is used like package fedsim, except that the ledgers must not run in parallel.
package fedcheck

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/app/federation/hostile"
	"github.com/edgebft/edgebft/protocols"
)

// Check is one run of a federation.
type Check struct {
	// Ledgers has the simulated clusters: the hub, and then the sites.
	Ledgers []*Ledger
	Auditor *audit.Auditor
	// Reached is the set of coverage cases that have occurred in the run.
	Reached map[string]bool

	current []*Ledger        // like Ledgers, but a restored ledger takes the place of the original
	all     []*Ledger        // Ledgers, and then the restored ledgers
	failure *audit.Violation // of a step between the simulations' steps
	random  *rand.Rand       // for the administrators and relays of restored ledgers

	federation        *fedsim.Federation
	scenario          *scenario.Scenario
	bug               *bugs.Bug
	actors            []*actor
	actionByOperation map[string]string // the kind of action, by operation
	now               time.Duration
}

// New returns the run of a resolved scenario.
func New(s *scenario.Scenario) (*Check, error) {
	c := &Check{
		Auditor: audit.New(), Reached: make(map[string]bool), federation: fedsim.New(s), scenario: s,
		bug: bugs.Named(s.Federation.Bug), actionByOperation: make(map[string]string),
		random: rand.New(rand.NewPCG(uint64(s.Seed), 0)),
	}
	if err := c.validate(); err != nil {
		return nil, err
	}
	for _, l := range c.federation.Ledgers {
		c.Ledgers = append(c.Ledgers, &Ledger{Ledger: l, check: c})
	}
	c.current, c.all = slices.Clone(c.Ledgers), slices.Clone(c.Ledgers)
	for _, a := range s.Federation.Actions {
		a.For = cmp.Or(a.For, s.Window.Measure)
		c.actors = append(c.actors, c.newActor(a))
	}
	c.federation.Tamper = c.tamperWithRelayMessage
	return c, nil
}

func (c *Check) validate() error {
	f, fail := c.scenario.Federation, c.scenario.Document().Errorf
	if f.OneCluster != "" {
		return fail("federation.one_cluster", "this baseline has no payments to check; run it with edgebft sim")
	}
	if f.Bug != "" && c.bug == nil {
		return fail("federation.bug", "unknown injected bug %q; see edgebft list mistakes", f.Bug)
	}
	for i, a := range f.Actions {
		path, first := fmt.Sprintf("federation.actions[%d]", i), 1
		if !slices.Contains(actionKinds(), a.Kind) {
			return fail(path+".kind", "unknown action %q%s", a.Kind, protocols.Suggest(a.Kind, actionKinds()))
		}
		if slices.Contains(Payments(), a.Kind) || a.Kind == Administer || a.Kind == Restore {
			first = 0
		}
		if a.Site < first || a.Site > f.Sites {
			return fail(path+".site", "site is %d; %s needs a site from %d to %d", a.Site, a.Kind, first, f.Sites)
		}
	}
	return nil
}

// Connect calls fedsim.Federation.Connect.
func (c *Check) Connect() error { return c.federation.Connect() }

// CalmAt returns the global stabilisation time (GST): the end of all outages and actions. The attack of a Byzantine
// portal is ignored if the hub has another portal.
func (c *Check) CalmAt() time.Duration {
	end := time.Duration(fedsim.Reconnected(c.scenario))
	for _, a := range c.actors {
		if a.portal == nil || len(c.Ledgers[0].Portals) == 1 {
			end = max(end, (a.At + a.For).Std())
		}
	}
	return end
}

// Exchange calls fedsim.Federation.Exchange, and then performs the actions that are due.
func (c *Check) Exchange(now protocols.Time) {
	defer func() { // attackers and restored ledgers run the federation's rules
		if p := recover(); p != nil {
			c.failure = &audit.Violation{Invariant: "panic", Chain: c.Ledgers[0].Chain, Detail: fmt.Sprintf("%v\n%s", p, debug.Stack())}
		}
	}()
	c.now = time.Duration(now)
	c.federation.Exchange(now)
	for _, a := range c.actors {
		a.step()
	}
	c.serveRestoredLedgers()
}

// Violated reports whether the run can stop, because the audit or a ledger's reference model has found a violation.
func (c *Check) Violated() bool {
	return c.failure != nil || c.Auditor.Check() != nil ||
		slices.ContainsFunc(c.all, func(l *Ledger) bool { return l.judge.Err() != nil })
}

// Finish returns the first violation of the audit, or else of a restored ledger's reference model, or nil.
func (c *Check) Finish() *audit.Violation {
	v := c.failure
	if v == nil {
		v = c.Auditor.Finish()
	}
	for _, l := range c.all[len(c.Ledgers):] {
		if err := l.judge.Err(); v == nil && err != nil {
			v = &audit.Violation{Invariant: "market", Chain: l.Chain, Detail: err.Error()}
		}
		if v != nil && v.Chain == l.Chain {
			return &audit.Violation{Invariant: v.Invariant, Chain: v.Chain, Detail: fmt.Sprintf("restored as chain %d: %s", l.Chain, v.Detail)}
		}
	}
	return v
}

// closedSite returns a simulated site that the simulated hub or the site itself has not opened yet, or nil.
func (c *Check) closedSite() *Ledger {
	hub := c.Ledgers[0]
	for _, site := range c.Ledgers[1:] {
		if hub.peerRecord(site) == nil || site.peerRecord(hub) == nil {
			return site
		}
	}
	return nil
}

// Unsettled describes what the federation has yet to do, or returns "".
func (c *Check) Unsettled() string {
	if site := c.closedSite(); site != nil {
		return site.String() + " is not open"
	}
	for i, site := range c.current[1:] {
		if l, _ := c.nextReconnectionTx(site); l != nil {
			return c.Ledgers[i+1].String() + " is not reconnected after a restore"
		}
	}
	return c.Auditor.Unsettled(func(chain uint32) uint64 { return c.ledger(chain).identity().Epoch })
}

// ledger returns the ledger with the given chain id, or nil.
func (c *Check) ledger(chain uint32) *Ledger {
	if i := slices.IndexFunc(c.all, func(l *Ledger) bool { return l.Chain == chain }); i >= 0 {
		return c.all[i]
	}
	return nil
}

// Index returns the index in Ledgers of the ledger with the given chain id, or -1. A restored ledger has the index of
// its original.
func (c *Check) Index(chain uint32) int {
	l := c.ledger(chain)
	if l != nil && l.replacement != nil {
		return l.replacement.index
	}
	return slices.Index(c.Ledgers, l)
}

// wasOrderedButRejected implements bugs.Ordered. It reports whether the sender's ledger has ordered the payment p and
// rejected it. The parameter "applied" is the last position in that ledger's order to consider.
func (c *Check) wasOrderedButRejected(p federation.Packet, applied uint64) bool {
	l := c.ledger(p.From)
	return l != nil && slices.ContainsFunc(l.attackerView.Rejected, func(r hostile.Rejected) bool {
		return r.Packet == p && r.Applied <= applied
	})
}
