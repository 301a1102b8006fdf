// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/fedcheck"
	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// federationRun has one simulation for each ledger. Each simulation has the same checkers as a run of a single cluster.
type federationRun struct {
	*fedcheck.Check
	sims []*simulation
	errs []error // by ledger
	// All payments must complete within settlementBound after gst, the global stabilisation time.
	gst, now        protocols.Time
	settlementBound time.Duration
}

// runFederation implements Run for a federation. If r.Sink is set, the scenario runs a second time to trace one ledger:
// the ledger that failed, or else the hub.
func (r *Simulator) runFederation(s *scenario.Scenario) (Outcome, error) {
	out, ledger, err := r.traceLedger(s, -1)
	if err == nil && r.Sink != nil {
		out, _, err = r.traceLedger(s, ledger)
	}
	return out, err
}

func (r *Simulator) traceLedger(s *scenario.Scenario, traced int) (out Outcome, ledger int, err error) {
	f, err := r.newFederationRun(s, traced)
	if err != nil {
		return out, 0, err
	}
	f.runUntilSettled()
	out, ledger = f.outcome()
	return out, ledger, nil
}

func (r *Simulator) newFederationRun(s *scenario.Scenario, traced int) (*federationRun, error) {
	if err := checkSupportedKeys(s); err != nil {
		return nil, err
	}
	check, err := fedcheck.New(s)
	if err != nil {
		return nil, err
	}
	f := &federationRun{Check: check, errs: make([]error, len(check.Ledgers))}
	for i, l := range f.Ledgers {
		x, own := &simulation{s: l.Scenario, blackBox: r.Harm, progress: newProgressTracker(l.Scenario), federatedLedger: l}, *r
		if i != traced {
			own.Sink = nil
		}
		if err := x.build(&own); err != nil {
			return nil, fmt.Errorf("%v: %w", l, err)
		}
		if x.checkers.hasByzantineClient {
			return nil, fmt.Errorf("%v: the audit cannot replay the requests of Byzantine clients; use federation.actions", l)
		}
		f.sims, f.settlementBound = append(f.sims, x), max(f.settlementBound, cmp.Or(x.s.Checks.LivenessBound.Std(), Bound(x.Entry, x.s)))
		f.gst = max(f.gst, protocols.Time(max(check.CalmAt(), CalmAt(x.s), x.s.Window.Total())))
	}
	return f, f.Connect()
}

func (f *federationRun) runUntilSettled() {
	waits := func(x *simulation) bool { return x.countWaitingLoads() > 0 || x.isReconfiguring() }
	for f.now <= f.gst || f.now < f.gst.Add(f.settlementBound) && (f.Unsettled() != "" ||
		slices.ContainsFunc(f.sims, waits)) {
		f.now = f.now.Add(fedsim.Step)
		for i, x := range f.sims {
			if f.errs[i] = x.advance(f.now); f.errs[i] != nil || x.stopped {
				return
			}
		}
		if f.Violated() {
			return
		}
		f.Exchange(f.now)
	}
}

// outcome returns the combined outcome, and the index of the ledger that has the finding.
func (f *federationRun) outcome() (Outcome, int) {
	parts := make([]Outcome, len(f.sims))
	for i, x := range f.sims {
		parts[i], _ = x.finishAndCheckSafety(f.errs[i])
		f.recordCoverage(i, &parts[i])
	}
	found, ledger := f.verdict(parts)
	out := Outcome{
		Verdict: found.Verdict, Invariant: found.Invariant, At: found.At, Node: found.Node, Stalled: found.Stalled,
		Virtual: time.Duration(f.now), reachedCases: f.Reached,
	}
	if out.Verdict != OK {
		out.Detail = fmt.Sprintf("%v (chain %d): %s", f.Ledgers[ledger], f.Ledgers[ledger].Chain, found.Detail)
	}
	for i := range parts {
		out.addTotals(&parts[i])
	}
	switch {
	// anarchy in one ledger does not excuse a violation in another
	case !out.Anarchy || parts[ledger].Verdict == Violation:
	case out.Verdict == Violation:
		out.Verdict, out.Invariant = Excused, ExcuseAnarchy
	case out.Verdict > Excused:
		out.Verdict, out.Invariant = Excused, ExcuseAnarchyStalled
	}
	return out, ledger
}

func (o *Outcome) addTotals(p *Outcome) {
	o.TraceHash = fmt.Sprintf("%x", sha256.Sum256([]byte(o.TraceHash+p.TraceHash)))[:len(p.TraceHash)]
	o.Requests, o.Answered, o.Offered = o.Requests+p.Requests, o.Answered+p.Answered, o.Offered+p.Offered
	o.Changes, o.Recoveries, o.Untriggered = o.Changes+p.Changes, o.Recoveries+p.Recoveries, o.Untriggered+p.Untriggered
	o.Events, o.Anarchy = o.Events+p.Events, o.Anarchy || p.Anarchy
}

// verdict returns the failure to report and the index of its ledger. It looks for safety violations before stalls, so
// that a cause is reported rather than its effect. The slice "parts" holds the outcome of each ledger.
func (f *federationRun) verdict(parts []Outcome) (Outcome, int) {
	found := func(v Verdict, invariant, detail string) Outcome {
		return Outcome{Verdict: v, Invariant: invariant, Detail: detail, At: f.now, Node: protocols.Nobody}
	}
	unsafe := slices.IndexFunc(parts, func(p Outcome) bool { return p.Verdict == Violation })
	if unsafe < 0 {
		unsafe = slices.IndexFunc(parts, func(p Outcome) bool { return p.Verdict == Excused })
	}
	if v := f.Finish(); v != nil && (unsafe < 0 || parts[unsafe].Invariant == observe.Application) {
		return found(Violation, v.Invariant, v.Detail), f.Index(v.Chain)
	}
	if unsafe >= 0 {
		return parts[unsafe], unsafe
	}
	if i := slices.IndexFunc(f.sims, func(x *simulation) bool { return x.stopped }); i >= 0 {
		return found(Undecided, "budget", fmt.Sprintf("stopped after %d events (%s)", parts[i].Events, f.sims[i].progress)), i
	}
	for i, x := range f.sims {
		out := parts[i]
		x.checkers.finish(&out)
		if x.checkAnswers(&out, f.settlementBound) || x.checkReconfigurations(&out, f.settlementBound) {
			x.explainStall(&out)
		}
		if out.Verdict != OK {
			return out, i
		}
	}
	if rest := f.Unsettled(); rest != "" {
		out := found(NoProgress, audit.Settlement, fmt.Sprintf("%s after GST, %s", f.settlementBound, rest))
		out.Stalled = f.gst
		return out, 0
	}
	return found(OK, "", ""), 0
}

// Coverage cases are situations that a campaign should reach. The following cases concern a single ledger, and are
// counted in addition to fedcheck.Cases.
const (
	caseByzantine    = "ledger: Byzantine replica"
	caseLargeLedger  = "ledger: f = 2"
	caseReplicaCrash = "ledger: replica crash"
	casePortalCrash  = "ledger: portal crash"
)

var ledgerRarePaths = []rarePath{pathViewChange, pathInstanceSwitch, pathStateTransfer, pathRecovery}

// federationCases returns a map from the name of each coverage case of federations to an initial count of zero.
func federationCases() map[string]int {
	cases := map[string]int{caseByzantine: 0, caseLargeLedger: 0, caseReplicaCrash: 0, casePortalCrash: 0}
	for _, name := range fedcheck.Cases() {
		cases[name] = 0
	}
	for _, path := range ledgerRarePaths {
		cases["ledger: "+rarePathNames[path]] = 0
	}
	for _, name := range federatedProtocols {
		cases["hub: "+name], cases["site: "+name] = 0, 0
	}
	return cases
}

func (f *federationRun) recordCoverage(ledger int, out *Outcome) {
	s := f.sims[ledger].s
	f.Reach("hub: "+s.Protocol, ledger == 0)
	f.Reach("site: "+s.Protocol, ledger > 0)
	f.Reach(caseLargeLedger, s.F == 2)
	f.Reach(caseByzantine, len(s.Byzantine()) > 0)
	for _, path := range ledgerRarePaths {
		f.Reach("ledger: "+rarePathNames[path], out.reachedPaths[path])
	}
	for _, fault := range s.Faults {
		if fault.Kind == "crash" && fault.On == nil && len(fault.Nodes) > 0 {
			_, isPortal := fault.Nodes[0].Gateway()
			f.Reach(casePortalCrash, isPortal)
			f.Reach(caseReplicaCrash, !isPortal)
		}
	}
}
