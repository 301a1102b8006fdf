// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// convergenceTimeout bounds the wait for all replicas to reach the same position after a load.
const convergenceTimeout = 10 * time.Second

// awaitConvergence waits until the replicas have reached a common position and executed every request whose result a client has
// accepted. It reports whether they did so within convergenceTimeout.
func (d *loadRun) awaitConvergence(ctx context.Context, p *observations) bool {
	wait, cancel := context.WithTimeout(ctx, convergenceTimeout)
	defer cancel()
	// A gateway may still have a request outstanding although another gateway has already answered its devices.
	idle := func() bool {
		d.gateways.pollCounters(ctx)
		t, whole := d.gateways.sumRequests()
		d.requests.gatewayTotals = t
		return d.usesPortals() || d.gateways.hasLostRequests() || p.unansweredCount > 0 || whole && t.accepted == t.invoked
	}
	idle() // poll the gateways even if the replicas never converge
	return d.monitor.awaitConvergence(wait, p.positionBeforeLoad, func() bool {
		return idle() && (!d.allAnswered(p) || d.requests.matchesExecutedHashSum(d.summarizeExecutions(p).requestHashSum))
	})
}

// allAnswered reports whether all requests of the load were answered, and so were executed.
func (d *loadRun) allAnswered(p *observations) bool {
	_, whole := d.gateways.sumRequests()
	return p.unansweredCount == 0 && whole && d.requests.allAnswered()
}

// summarizeExecutions summarizes the executions that the replicas have reported since the load began.
func (d *loadRun) summarizeExecutions(p *observations) executionSummary {
	return d.monitor.checker.summarizeExecutions(p.positionBeforeLoad, d.monitor.knownHeight(),
		d.requests.incarnation.Load())
}

// checkSafety checks the executions since the load began against the reports of replicas and clients. A replica that
// restarted, received a state transfer or is down cannot report all executions. Notes in r.Labels give the number of
// missing executions, and the verdicts cover the reported executions. A property is unchecked if there is no data for
// it, and undecided if there is too little data.
func (d *loadRun) checkSafety(r *result.Result, p *observations, converged bool) {
	s, w, x := &r.Safety, d.monitor, d.summarizeExecutions(p)
	note := func(format string, args ...any) { r.Labels = append(r.Labels, fmt.Sprintf(format, args...)) }
	violate := func(invariant string, replica int, detail string) {
		s.Violations = append(s.Violations, result.Violation{
			Invariant: invariant, AtS: result.Seconds(p.duration),
			Node: replica, Detail: detail,
		})
	}
	broken := make(map[string]bool)
	for _, f := range w.checker.findings {
		broken[f.invariant] = true
		violate(f.invariant, f.replicaID, f.detail)
	}
	decide := func(v *result.Verdict, invariant string, looked, sure bool) {
		switch {
		case broken[invariant]:
			*v = result.Fail
		case !looked:
			s.Unchecked = append(s.Unchecked, invariant)
		case sure:
			*v = result.Pass
		}
	}

	if !d.scenario.Checks.Liveness {
		decide(&s.Liveness, "liveness", false, false)
	} else if s.Liveness = result.Of(p.unansweredCount == 0); p.unansweredCount > 0 {
		violate("liveness", -1, fmt.Sprintf("%d operations were never answered", p.unansweredCount))
	}
	r.Real.Positions, r.Real.Compared = int64(x.executedPositions), int64(x.comparedPositions)
	if behind := w.describeLaggingReplicas(); len(behind) > 0 {
		note("%v after the load, %s", convergenceTimeout, strings.Join(behind, ", "))
	}
	if x.unreportedPositions > 0 {
		note("no replica knows any more which requests were executed at %d of %d positions", x.unreportedPositions,
			x.executedPositions)
	}
	if single := x.executedPositions - x.unreportedPositions - x.comparedPositions; single > 0 {
		note("the requests executed at %d of %d positions are known from one replica only", single, x.executedPositions)
	}
	decide(&s.Agreement, "agreement",
		x.comparedPositions > 0 || x.executedPositions > 0 && w.countCorrectAndUp() > 1, x.comparedPositions > 0)
	decide(&s.Root, "root", w.checker.hasComparedRoots(p.positionBeforeLoad), true)

	// Integrity and validity: every request of our clients was executed once, and nothing else was executed
	// for them.
	looked, sure := d.allAnswered(p), false
	switch {
	case d.usesPortals():
		note("integrity and validity were not checked: a portal keeps no record of its requests")
	case !looked:
		if d.gateways.hasLostRequests() {
			note("integrity and validity were not checked: a gateway that was killed does not know its requests any more")
		}
	case d.requests.matchesExecutedHashSum(x.requestHashSum):
		sure = true
	case x.unreportedPositions > 0 || w.hasIncomparableBlocks(x.height) || w.countCorrectAndUp() < d.quorum() ||
		len(d.testbed.Clients) > 1 && !d.testbed.hasSeparateClientHosts:
		looked = false
		note("integrity and validity were not checked: not all executions for these clients are known")
	case converged || len(w.describeLaggingReplicas()) == 0:
		broken["validity"] = true
		violate("validity", -1, fmt.Sprintf("the %d executions are not those of the %d requests that clients had results of", x.executedPositions, d.requests.acceptedCount()))
	}
	decide(&s.Integrity, "integrity", looked, sure)
	decide(&s.Validity, "validity", looked, sure)
	// Requests of unknown clients normally disable the linearizability check. With separate client hosts, such requests
	// come only from adversaries and restarted gateways, so the check still runs.
	d.checkLinearizability(r, x.hasForeignRequests && !d.testbed.hasSeparateClientHosts)
	if d.system.Entry.FaultModel == protocols.CrossFault && len(d.scenario.Byzantine()) > 0 {
		note("anarchy is not detected on real processes, and excuses nothing")
	}
}

// checkLinearizability checks the clients' histories with porcupine. It skips the check if other clients may have written to
// the same objects meanwhile.
func (d *loadRun) checkLinearizability(r *result.Result, foreign bool) {
	s := &r.Safety
	if len(d.histories) == 0 || foreign || d.hasByzantineClient() {
		s.Unchecked = append(s.Unchecked, "linearizable")
		if len(d.histories) > 0 && d.hasByzantineClient() {
			r.Labels = append(r.Labels, "linearizability was not checked: the histories of correct clients lack what Byzantine clients and gateways did")
		} else if foreign {
			r.Labels = append(r.Labels, "linearizability was not checked: requests of other clients, or of an earlier load, were executed meanwhile")
		}
		return
	}
	rep := checkHistories(d.histories, d.scenario.Checks.Timeout.Std())
	s.Linearizable = result.Verdict(rep.Linearizable)
	for _, v := range rep.Violations {
		s.Violations = append(s.Violations, result.Violation{Invariant: v.Invariant, AtS: result.Seconds(v.At), Node: int(v.Node), Detail: v.Detail})
	}
	r.Labels = append(r.Labels, rep.Notes...)
	if slices.Contains(rep.Unchecked, observe.Linearizable) {
		s.Unchecked = append(s.Unchecked, "linearizable")
	}
}

// quorum returns the number of current members needed for progress.
func (d *loadRun) quorum() int {
	n, f := d.testbed.Size()
	return node.Quorum(d.system.Entry, n, f)
}
