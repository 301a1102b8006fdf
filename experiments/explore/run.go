// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/fedcheck"
	"github.com/edgebft/edgebft/experiments/internal/liveness"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
)

// Simulator runs scenarios in netsim, and caches the read-only parts that runs share. Each worker needs its own
// Simulator.
type Simulator struct {
	parts *assembly.Parts
	// Harm restricts the checks to user-visible behaviour; see [Space.Harm].
	Harm bool
	// Sink, SinkFrom and SinkTo configure the trace of each run, like the fields of the same name in netsim.Config.
	Sink             netsim.TraceSink
	SinkFrom, SinkTo protocols.Time
	configure        *func(*netsim.Config) // a pointer keeps Simulator comparable
}

// Configure registers f, which may change the simulator's configuration before each run. f must not be nil.
func (r *Simulator) Configure(f func(*netsim.Config)) { r.configure = &f }

// NewSimulator returns a runner for the scenarios of a catalog.
func NewSimulator(c *scenario.Catalog) *Simulator { return &Simulator{parts: assembly.NewParts(c)} }

// simulation holds the state of one simulated run.
type simulation struct {
	*assembly.Assembly
	s                    *scenario.Scenario
	blackBox             bool
	federatedLedger      *fedcheck.Ledger // nil outside a federation
	restartChecker       *restartChecker  // nil without checks.restarts
	recoveryChecker      *recoveryChecker
	finality             *finalityChecker // nil except for XPaxos with checks.timely or a fault after a recovery
	rarePaths            pathRecorder
	mutants              mutantTracker
	market               *market             // nil for other applications
	sessions             *sessions           // nil for other applications
	customWorkload       *workloads.Workload // nil for built-in applications without gateways
	scheme               protocols.AppScheme // the signature scheme of market and customWorkload
	progress             *progressTracker
	certifiedHeights     *certifiedHeights // nil without followers
	serviceChecker       *serviceChecker   // nil unless the followers' lag is checked
	checkers             *checkers
	liveness             *liveness.Checker
	anarchy              *observe.Anarchy // nil except for XFT protocols
	loads                []load.Load      // the loads of correct clients
	originalRequestCount int              // requests submitted before the first offerMoreLoad; 0 until then
	// targetIndex is the index that every correct replica must reach. It is the highest executed index at the time when
	// all original requests were answered and all reconfigurations had finished. Later requests are not required,
	// because a Byzantine primary can always withhold them from one replica until the next checkpoint.
	targetIndex       uint64
	plannedFaultCount int  // the number of faults, including those that cannot end before GST
	stepCount         int  // handler calls so far
	stopped           bool // a checker has stopped the run
}

// Run implements Runner.
func (r *Simulator) Run(s *scenario.Scenario) (Outcome, error) {
	if s.Federation != nil {
		return r.runFederation(s)
	}
	if s.Checks.Throughput {
		return r.runThroughput(s)
	}
	x := &simulation{s: s, blackBox: r.Harm, progress: newProgressTracker(s)}
	if err := x.build(r); err != nil {
		return Outcome{}, err
	}
	out, err := x.run()
	if err == nil && out.Verdict == OK && s.Checks.Timely {
		err = r.checkLeader(x, &out)
	}
	return out, err
}

func (x *simulation) begin(parts *assembly.Parts) (*assembly.Assembly, error) {
	if x.federatedLedger != nil {
		return x.federatedLedger.Begin(parts, true)
	}
	return parts.Begin(x.s, assembly.Options{Cluster: uint64(x.s.Seed) + 1, Apart: true})
}

// build makes the simulation of a scenario.
func (x *simulation) build(r *Simulator) error {
	s := x.s
	if err := checkSupportedKeys(s); err != nil {
		return err
	}
	var err error
	if x.Assembly, err = x.begin(r.parts); err != nil {
		return err
	}
	reordering := *x.Topology // a copy, because other runs share the topology
	reordering.IndependentJitter = true
	x.Kernel.Topology = &reordering
	x.Kernel.NoRing, x.Kernel.OnStep = true, x.onStep
	x.Kernel.Sink, x.Kernel.SinkFrom, x.Kernel.SinkTo = r.Sink, r.SinkFrom, r.SinkTo
	// check memory bounds often: runs are short, and small windows and many views fill the tables
	x.Kernel.BoundsEvery = 16
	if err := x.installApp(); err != nil {
		return err
	}
	x.plannedFaultCount = len(x.Kernel.Faults)
	x.Kernel.Faults = slices.DeleteFunc(x.Kernel.Faults, func(f netsim.Fault) bool {
		if f.On != nil { // the fault must end by GST
			f.On.Until = protocols.Time(CalmAt(s)-f.For) - f.At
		}
		return f.On != nil && f.On.Until <= 0
	})
	for i := range x.progress.faulty {
		x.progress.faulty[i] = x.Faulty(protocols.NodeID(i))
	}
	x.checkers = newCheckers(x)
	x.liveness = liveness.New(protocols.Time(CalmAt(s)), cmp.Or(s.Checks.LivenessBound.Std(), Bound(x.Entry, s)))
	x.recoveryChecker = newRecoveryChecker(x)
	x.rarePaths.isByzantine = x.Lies
	observers := []protocols.Observer{x.progress, x.checkers.checker, &x.rarePaths}
	if x.blackBox {
		observers[1] = blackBoxChecker{x.checkers.checker}
		entry := *x.Entry
		entry.Observers = nil
		x.Entry = &entry
	} else {
		observers = append(observers, x.recoveryChecker)
	}
	if (s.Checks.Timely || slices.ContainsFunc(s.Faults, startsAfterRecovery)) && x.Entry.FaultModel == protocols.CrossFault && !x.blackBox {
		x.finality = newFinalityChecker(s.Machines(), s.F, x.Lies)
		observers = append(observers, x.finality)
	}
	if s.Checks.Restarts && !x.blackBox {
		x.restartChecker = newRestartChecker(x)
		observers = append(observers, x.restartChecker)
	}
	if s.Schedule.Kind == scenario.Rounds {
		x.Kernel.Filter, x.Kernel.Interactive = newPartitioner(s.Schedule, x.Lies).shouldDeliver, true
	}
	if s.Schedule.Kind == scenario.Forks {
		x.Kernel.Filter, x.Kernel.Interactive = newForkFilter(s.Schedule).shouldDeliver, true
	}
	if x.market != nil {
		observers = append(observers, x.market)
	}
	ledgerTime := newLedgerTimeChecker(x)
	if ledgerTime != nil {
		observers = append(observers, ledgerTime)
	}
	if x.sessions != nil {
		observers = append(observers, x.sessions.model)
	}
	if s.Gateways != nil {
		observers = append(observers, obstructionObserver{x})
	}
	if s.Gossip.Tiered() { // package assembly already checks the followers' state roots and convictions
		x.certifiedHeights = newCertifiedHeights(x)
		x.serviceChecker = newServiceChecker(x)
		observers = append(observers, x.certifiedHeights)
	} else if x.Gossip != nil {
		observers = append(observers, x.newGossipChecker())
	}
	if x.anarchy, err = x.Anarchy(); err != nil {
		return err
	}
	if x.anarchy != nil {
		observers = append(observers, x.anarchy)
	}
	crew := assembly.Crew{
		Checker: x.checkers.checker, Observers: observers,
		Primary: func() protocols.NodeID { return x.progress.primary },
		Process: x.newProcessLoad, OnMutant: x.mutants.onMutant,
		Ordered: func(client protocols.NodeID, op []byte) { x.checkers.history.Beside(x.Sim.Now(), client, op) },
	}
	if ledgerTime != nil {
		crew.OnStateChange = ledgerTime.onStateChange
	}
	if x.market != nil {
		crew.Collector = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
			return x.market.Collector(x.checkers.history.Watch(inner, id))
		}
	}
	if x.sessions != nil {
		x.addSessionGateways(&crew)
	} else if s.Gateways != nil {
		x.addGateways(&crew)
	}
	if r.configure != nil {
		(*r.configure)(&x.Kernel)
	}
	return x.Build(crew)
}

// onStep counts a handler call and passes it on to the checkers. It stops a run that has used up its budget. Checking
// at every call also ends a message storm in which virtual time hardly advances.
func (x *simulation) onStep(t netsim.Transit) {
	if x.stepCount++; x.stepCount > longRunSteps {
		x.stepCount += t.Size / bytesPerStep
	}
	if x.stepCount >= budgetOverrunFactor*Budget && !x.s.Checks.Throughput {
		x.Sim.Stop("budget")
	}
	if x.mutants.fields != nil && !x.Lies(t.To) {
		x.mutants.onHandled(t)
	}
	if x.restartChecker != nil {
		x.restartChecker.onStep(t)
	}
	if x.finality != nil {
		x.finality.onStep(t)
	}
}

// run simulates the faults until GST, and then waits for the answers.
func (x *simulation) run() (Outcome, error) {
	total := x.s.Window.Total()
	gst := CalmAt(x.s)
	first := max(total, gst)
	if x.s.Schedule.Partitions != "" { // do not wait for every partition round to time out; most end much earlier
		first = max(total, CalmAt(&scenario.Scenario{Faults: x.s.Faults, Window: x.s.Window}))
	}
	err := x.advance(protocols.Time(first))
	bound := x.s.Checks.LivenessBound.Std()
	end := protocols.Time(max(total, gst) + bound)
	if err == nil {
		err = x.awaitSettled(end, bound)
	}
	lagging := protocols.Nobody
	if err == nil && x.certifiedHeights != nil && x.isSettled() {
		lagging, err = x.awaitFollowers()
	}
	exhausted := x.stepCount >= budgetOverrunFactor*Budget
	out, ended := x.finishAndCheckSafety(err)
	if ended {
		return out, nil
	}
	switch {
	case exhausted:
		out.Verdict, out.Invariant = Undecided, "budget"
		out.Detail = fmt.Sprintf("%d events and still %d requests unanswered (%s)", out.Events, out.Requests-out.Answered, x.progress)
	case x.checkAnswers(&out, bound):
	case x.checkReconfigurations(&out, bound):
	case lagging != protocols.Nobody:
		out.Verdict, out.Invariant, out.Node, out.Detail = NoProgress, "following", lagging, x.describeLag(lagging)
	case !x.isSettled():
		out.Verdict, out.Invariant, out.Node = NoProgress, "convergence", x.progress.laggingReplica(x.targetIndex)
		out.Detail = fmt.Sprintf("replica %d did not catch up within %s after GST (%s)", out.Node, bound.Round(time.Millisecond), x.progress)
	case x.serviceChecker != nil && x.serviceChecker.violation != nil:
		v := x.serviceChecker.violation
		out.Verdict, out.Invariant, out.At, out.Node, out.Detail = NoProgress, v.Invariant, v.At, v.Node, v.Detail
	case !out.Anarchy:
		x.checkers.finish(&out)
	}
	if exhausted || out.Verdict == NoProgress {
		x.explainStall(&out)
	}
	if out.Anarchy && out.Verdict != OK {
		out.Verdict, out.Invariant = Excused, ExcuseAnarchyStalled
	}
	return out, nil
}

// awaitSettled continues the run until it has settled, or until the time "end". It offers more load while a replica
// lags on an idle ledger. The parameter "bound" is the liveness bound.
func (x *simulation) awaitSettled(end protocols.Time, bound time.Duration) (err error) {
	step, idle := minSettleCheckInterval, time.Duration(0)
	for round := 0; err == nil && !x.stopped && !x.isSettled() && x.Sim.Now() < end; {
		finished := x.finishedChanges()
		end = max(end, x.nextChangeAt().Add(bound))
		if x.countWaitingLoads() > 0 || x.isReconfiguring() { // a reconfiguration must not depend on further load
			idle = 0
		} else if idle += step; idle > min(catchUpPause(round), bound/16) {
			x.offerMoreLoad(1 << min(round, 8))
			round, step, idle = round+1, minSettleCheckInterval, 0
		}
		err = x.advance(min(end, x.Sim.Now().Add(step)))
		step = max(minSettleCheckInterval, min(2*step, bound/64))
		if x.finishedChanges() > finished { // the next change, or the new members' catching up, begins only now
			end = max(end, x.Sim.Now().Add(bound))
		}
		end = max(end, x.liveness.Start().Add(bound))
		// Extend the run to the deadline of the oldest open request. A request may start late, after waiting for a free
		// client.
		if x.s.Checks.Timely && x.s.Workload.Kind == workloads.Open {
			end = max(end, x.liveness.Deadline())
		}
	}
	return err
}

// checkAnswers sets the verdict and returns true if a request is unanswered or was answered late.
func (x *simulation) checkAnswers(out *Outcome, bound time.Duration) bool {
	switch late, isLate := x.liveness.Violation(); {
	case x.countWaitingLoads() > 0:
		out.Verdict, out.Invariant = NoProgress, "liveness"
		out.Detail = fmt.Sprintf("%d of %d requests unanswered %s after %s (%s)",
			out.Requests-out.Answered, out.Requests, bound.Round(time.Millisecond), x.liveness.StartName(), x.progress)
	case isLate:
		out.Verdict, out.Invariant, out.At, out.Node = NoProgress, late.Invariant, late.At, late.Node
		out.Detail = fmt.Sprintf("%s (%s)", late.Detail, x.progress)
	}
	return out.Verdict == NoProgress
}

// explainStall adds diagnostics to the outcome of a run without progress.
func (x *simulation) explainStall(out *Outcome) {
	stats := x.Sim.Stats()
	out.Detail += "; " + stats.Rejections()
	out.Stalled = max(x.progress.lastAnswerAt, x.liveness.Start(), 1)
	if x.serviceChecker != nil && x.serviceChecker.violation != nil &&
		x.serviceChecker.violation.Invariant == out.Invariant {
		out.Stalled = max(out.At.Add(-x.serviceChecker.termLength), 1)
	} else if out.Node.IsReplica() {
		out.Stalled = max(protocols.Time(CalmAt(x.s)), 1)
	} else if out.Invariant == observe.Liveness && out.Node != protocols.Nobody {
		// Report a time at which the late request was still waiting.
		out.Stalled = out.At.Add(-x.s.Checks.LivenessBound.Std())
	}
}

// finishAndCheckSafety finishes the simulation and checks safety. err is the error that stopped the simulation, if any.
// The second result is true if the verdict is final, so that liveness need not be checked.
func (x *simulation) finishAndCheckSafety(err error) (out Outcome, ended bool) {
	stats := x.Sim.Stats()
	out = Outcome{Node: protocols.Nobody, At: stats.Now, Virtual: time.Duration(stats.Now), Events: stats.Events, TraceHash: stats.TraceHash, Points: x.Sim.PointStats()}
	out.Requests, out.Answered = x.requestCounts()
	out.Changes, out.Recoveries, out.messageStats = x.Changed(), x.recoveryChecker.numRecoveries, stats.Types
	out.reachedPaths, out.mutantReach = x.rarePaths.reached, x.mutants.reach
	x.markSessionPaths(&out.reachedPaths)
	out.Untriggered = x.plannedFaultCount - len(x.Kernel.Faults) + stats.Untriggered
	if x.restartChecker != nil {
		out.Rebuilds = x.restartChecker.rebuildCount
	}
	if out.Offered = x.originalRequestCount; out.Offered == 0 {
		out.Offered = out.Requests
	}
	if err != nil {
		out.Verdict, out.Invariant, out.Detail = Violation, "contract", err.Error()
		if errors.As(err, new(panicError)) {
			out.Invariant = "panic"
		}
		return out, true
	}
	found := x.Sim.Finish()
	// Put the earliest violation first, because it may have caused the later violations.
	slices.SortStableFunc(found, func(a, b protocols.Violation) int { return cmp.Compare(a.At, b.At) })
	anarchyAt := never
	if x.anarchy != nil {
		if at, ok := x.anarchy.Void(); ok {
			out.Anarchy, anarchyAt = true, at
		}
	}
	if len(found) > 0 {
		i := slices.IndexFunc(found, func(v protocols.Violation) bool { return v.At < anarchyAt || observe.Personal(v.Invariant) })
		v := found[max(i, 0)]
		out.Verdict, out.Invariant, out.At, out.Node, out.Detail = Violation, v.Invariant, v.At, v.Node, v.Detail
		if i < 0 {
			out.Verdict, out.Invariant = Excused, ExcuseAnarchy
			out.Detail = fmt.Sprintf("%s at %s, node %d: %s; anarchy since %s", v.Invariant, time.Duration(v.At), v.Node, v.Detail, time.Duration(anarchyAt))
		}
		return out, true
	}
	return out, false
}

// never is a time after the end of every run.
const never = protocols.Time(math.MaxInt64)

// Budget is a number of simulator events that is enough for nearly every run: only a few runs in 100,000 need more. A
// run that exceeds budgetOverrunFactor*Budget handler calls is undecided.
const (
	Budget              = 5_000_000
	budgetOverrunFactor = 2
)

// After longRunSteps handler calls, a message costs one extra unit of the budget per bytesPerStep bytes. A storm of
// large messages would otherwise take many minutes to exhaust the budget.
const (
	longRunSteps = 200_000
	bytesPerStep = 256
)

const (
	// minSettleCheckInterval is the initial and shortest virtual time between two checks of whether a run has settled.
	minSettleCheckInterval = time.Millisecond
	// settleTime is how long a replica may be behind after the last answer before more load is offered.
	settleTime = 50 * time.Millisecond
)

// catchUpPause returns the idle time before the next burst of extra load, given the number of that burst. The pause
// grows with each burst, because a replica may need many timeouts to fetch missing requests, and further load keeps
// adding to the missing requests.
func catchUpPause(round int) time.Duration { return settleTime << min(max(round/2, round-8), 12) }

// isSettled reports whether all requests of correct clients are answered, all reconfigurations have finished, and every
// correct replica has reached x.targetIndex.
func (x *simulation) isSettled() bool {
	if x.countWaitingLoads() > 0 || x.isReconfiguring() {
		return false
	}
	if failedLinks(x.s) != nil { // a replica that is disconnected from the leader cannot catch up
		return true
	}
	// Do not require replicas to catch up under an open-loop load. A lagging replica may detect its gap only at the next
	// checkpoint, and an open loop cannot submit the extra requests to get there.
	if x.s.Workload.Kind == workloads.Open {
		return true
	}
	if x.targetIndex == 0 {
		x.targetIndex = x.progress.maxExecutedIndex()
	}
	return x.progress.laggingReplica(x.targetIndex) == protocols.Nobody
}

// advance runs the simulation up to the given time, unless a checker stops the run earlier.
func (x *simulation) advance(to protocols.Time) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicError(fmt.Sprintf("%v\n%s", p, debug.Stack()))
		}
	}()
	if x.serviceChecker != nil && !x.stopped {
		if x.stopped, err = x.serviceChecker.sampleUntil(to); x.stopped || err != nil {
			return err
		}
	}
	err = x.Sim.Run(to)
	x.stopped = x.stopped || err == nil && x.Sim.Now() < to
	return err
}

// panicError is a panic of a node, with its stack.
type panicError string

func (e panicError) Error() string { return string(e) }
