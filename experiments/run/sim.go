// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/internal/liveness"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/clienttap"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/market"
)

// Options holds the settings that do not affect the result, and are therefore not part of the scenario.
type Options struct {
	// Sink receives the full trace.
	Sink netsim.TraceSink
	// SinkFrom and SinkTo bound the traced window. SinkTo = 0 means the end of the run.
	SinkFrom, SinkTo time.Duration
	// Ready, if not nil, is called after all nodes are created and before the first event.
	Ready func()
	// Inspect is called with the simulation when it has ended, unless the run has several ledgers.
	Inspect func(*netsim.Sim)
	// Mode and Streams configure the simulator kernel. They do not change the trace.
	Mode    netsim.Mode
	Streams netsim.Streams
}

const (
	defaultLivenessBound = time.Minute
	chainID              = 7
	clusterID            = 1
	// minTransactionsBetweenAudits is the minimum number of transactions between two audits of the marketplace. A large
	// ledger has far more rows than are changed between two checkpoints, so an audit at every checkpoint would dominate
	// the run.
	minTransactionsBetweenAudits = 10_000
)

// The checker must implement netsim.Restarter, so that netsim notifies it of restarts. observe.Config.Restarts relies
// on that.
var _ netsim.Restarter = (*observe.Checker)(nil)

// run is one simulation of a scenario.
type run struct {
	*assembly.Assembly
	s                  *scenario.Scenario
	opt                Options
	workload           *workloads.Workload
	loads              []clientProcess
	progress           *progressTracker
	switches           *instanceSwitchRecorder // nil unless the protocol is a composition
	ratios             *throughputRatioRecorder
	recovery           *recoveryMeter
	arrivalOrder       *contention.Order
	contentionMeter    *contention.Meter
	checker            *observe.Checker
	liveness           *liveness.Checker // nil without checks.liveness, or if GST is not known in advance
	anarchy            *observe.Anarchy  // nil if the protocol's guarantees do not depend on anarchy
	gossip             *gossip.Meter     // nil without gossip
	history            *observe.History
	recorder           *result.Recorder
	validityEvidence   loadcheck.Evidence
	timeline           []result.ReplicaRow
	lastNodeStats      []netsim.NodeStats // at the last timeline sample
	messageStats       messageStatsWriter
	watchedRun         simwatch.Run
	lastExecutedCounts []int64 // per replica, at the last timeline sample
	timelineFull       bool    // the timeline has reached its bound
	trace              *traceFile
	requestLog         *requestFile
	criticalPathSum    netsim.CriticalPath      // sum over the answered requests in the window
	changeHardware     func(*assembly.Assembly) // changes the hardware of a rerun; may be nil
	windowCounters     []counters               // counters at the start and at the end of the measurement window
	portalWindows      portalsim.Windows
	applications       []protocols.Application // by replica; nil in a federation
	adaptive           *adaptiveWindow         // nil once the window is final

	// The remaining fields are used only for a ledger of a federation, or for the federation's single-cluster baseline.
	ledger        *fedsim.Ledger
	samples       []protocols.Sample // request samples from the current step of the federation's simulation
	changeCrew    func(*assembly.Crew)
	reconnectedAt protocols.Time // the end of the last outage of an uplink
}

// Sim runs a resolved scenario in the simulator. An error means that the run itself failed; broken invariants
// are part of the outcome.
func Sim(ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options) (*result.Outcome, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if s.Federation != nil {
		return simFederation(ctx, c, s, opt)
	}
	if s.Window.Precision > 0 {
		return simAdaptive(ctx, c, s, opt)
	}
	return newRun(s, opt).buildAndSimulate(ctx, c)
}

func (x *run) buildAndSimulate(ctx context.Context, c *scenario.Catalog) (*result.Outcome, error) {
	if err := loadcheck.RequireGenerator(x.s.Spec().Own); err != nil {
		return nil, err
	}
	if err := x.build(c); err != nil {
		return nil, fmt.Errorf("run: %w", err)
	}
	out, err := x.simulate(ctx)
	if err != nil {
		return nil, err
	}
	if err := x.confirmBottleneck(ctx, c, out.Result); err != nil {
		return nil, err
	}
	return out, nil
}

// simulate executes a run that has been built, and calls the callbacks in x.opt.
func (x *run) simulate(ctx context.Context) (*result.Outcome, error) {
	if x.opt.Ready != nil {
		x.opt.Ready()
	}
	start := time.Now()
	out, err := x.runWithWatcher(ctx)
	if err != nil {
		return nil, err
	}
	out.Result.Sim = x.simStats(time.Since(start))
	if x.opt.Inspect != nil {
		x.opt.Inspect(x.Sim)
	}
	return out, nil
}

func (x *run) simStats(wall time.Duration) *result.Sim {
	st := x.Sim.Stats()
	return &result.Sim{
		VirtualS: result.Seconds(st.Now), WallS: result.Seconds(wall), Events: int64(st.Events),
		EventsPerS: result.FixedRatio(int64(st.Events)*result.Second, max(int64(wall), 1)), TraceHash: st.TraceHash,
		Mode: st.Mode, Streams: st.Streams, TopologyHash: x.Topology.Hash, Profiles: profilesOf(x.Costs),
	}
}

func newRun(s *scenario.Scenario, opt Options) *run {
	return &run{s: s, opt: opt, lastExecutedCounts: make([]int64, s.Machines()), recovery: newRecoveryMeter(s)}
}

func (x *run) build(c *scenario.Catalog) error {
	s := x.s
	var err error
	if s.Mode != scenario.Sim {
		return fmt.Errorf("the scenario has mode %s; the simulator runs mode: sim", s.Mode)
	}
	if len(s.Points) > 0 {
		return fmt.Errorf("the scenario enables failpoints (%s), which invalidate measurements; explore it with edgebft check", strings.Join(s.Points, ", "))
	}
	parts, newWorkload := assembly.NewParts(c), workloads.New
	if x.ledger != nil {
		newWorkload = x.ledger.NewWorkload
		x.Assembly, err = x.ledger.Begin(parts, false)
	} else {
		x.Assembly, err = parts.Begin(s, assembly.Options{Cluster: clusterID})
	}
	if err != nil {
		return err
	}
	if x.changeHardware != nil {
		x.changeHardware(x.Assembly)
	}
	if x.workload, err = newWorkload(s.Spec(), workloads.Env{
		Scheme: netsim.AppSchemeOf(&x.Kernel), Chain: chainID, N: s.N, F: s.F, Minimum: x.Entry.FaultModel != protocols.Byzantine,
		Clients: s.Spread(), Outstanding: x.Entry.Outstanding, Collector: protocols.Group{x.Collector()}, Seed: uint64(s.Seed),
		CopyGenesis: true, Rules: market.MaxRules(), SharedExecution: x.sharedExecutionHasher(),
	}); err != nil {
		return err
	}
	x.Kernel.Ledger = x.workload.Genesis != nil
	if err := x.Equip(x.workload.NewApplication, x.workload.Agents); err != nil {
		return err
	}
	classes := x.workload.App.Classes
	if x.ledger != nil { // skip the large per-class histograms; the federation records them for all sites
		classes = nil
	}
	if x.recorder, err = x.newRecorder(classes); err != nil {
		return err
	}
	if x.requestLog, err = newRequestFile(s, x.workload.App.Classes); err != nil {
		return err
	}
	if err := x.configureTracing(); err != nil {
		return err
	}
	if x.anarchy, err = x.Anarchy(); err != nil {
		return err
	}
	crew := assembly.Crew{Process: x.newProcessLoad, Primary: func() protocols.NodeID { return x.progress.primary }}
	crew.Observers = x.newObservers()
	crew.Checker = x.checker
	if x.ledger == nil {
		x.applications = make([]protocols.Application, s.Machines())
		crew.OnStateChange = func(replica protocols.NodeID, app protocols.Application) { x.applications[replica] = app }
	}
	if x.history != nil {
		crew.Ordered = func(client protocols.NodeID, op []byte) { x.history.Beside(x.Sim.Now(), client, op) }
	}
	crew.Agent = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if x.history != nil {
			inner = x.history.Watch(inner, id)
		}
		return inner
	}
	if x.workload.Collector != nil {
		crew.Collector = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
			return x.workload.Collector(crew.Agent(inner, id))
		}
	}
	if x.workload.Gateways != nil {
		x.UseGateways(&crew, x.workload, crew.Agent, func(instance uint64, n int) { x.switches.countAnswered(x.Sim.Now(), instance, n) })
		x.measurePortalWindows(&crew)
	}
	if x.changeCrew != nil {
		x.changeCrew(&crew)
	}
	return x.Build(crew)
}

func (x *run) newRecorder(classes []string) (*result.Recorder, error) {
	return result.NewRecorder(result.RecorderConfig{
		Classes: classes, Outcomes: x.workload.Outcomes, StoryEvents: x.workload.StoryEvents,
		Start: x.s.Window.Start(), End: x.s.Window.End(), Timeout: x.s.Workload.Timeout.Std(),
	})
}

// configureTracing sets the mode of the kernel and the sinks of the trace.
func (x *run) configureTracing() error {
	var err error
	if x.trace, err = newTraceFile(x.s); err != nil {
		return err
	}
	k := &x.Kernel
	k.Mode, k.Streams, k.Sink = x.opt.Mode, x.opt.Streams, x.opt.Sink
	k.SinkFrom, k.SinkTo = protocols.Time(x.opt.SinkFrom), protocols.Time(x.opt.SinkTo)
	if x.s.Explain != "" {
		k.CriticalPathHorizon = x.s.Workload.Timeout.Std()
	}
	if k.Sink == nil && x.trace != nil {
		k.Sink = x.trace
	}
	return nil
}

// newObservers creates the observers of the run.
func (x *run) newObservers() []protocols.Observer {
	s := x.s
	end := protocols.Time(s.Window.Total())
	x.progress = newProgressTracker(s.Machines(), x.Collector(), end)
	for i := range x.progress.faulty {
		x.progress.faulty[i] = x.Faulty(protocols.NodeID(i))
	}
	oc := observe.Config{N: s.Machines(), Correct: x.Correct, Finality: x.Entry.Finality, Restarts: true, Table: x.Kernel.Table}
	oc.StopAtFirst = x.anarchy == nil           // violations that anarchy may excuse do not end the run
	if s.Checks.Liveness && s.Gateways == nil { // with gateways, checkDeviceLiveness applies instead
		oc.Deadline = end
		if !x.hasTriggeredFault() {
			// After GST, no client may wait longer than the liveness bound.
			oc.Calm, oc.Stall = x.gst(), x.maxRequestWait()
		}
	}
	if s.Checks.Liveness && !x.hasTriggeredFault() {
		x.liveness = liveness.New(x.gst(), x.maxRequestWait())
	}
	if x.workload.Genesis != nil {
		oc.AuditGap = minTransactionsBetweenAudits
	}
	if s.Checks.Linearizability {
		scheme := netsim.AppSchemeOf(&x.Kernel)
		hc := observe.HistoryConfig{NewApplication: x.Config.NewApplication, Prepare: x.Prepare, Verify: func(c protocols.SigCheck) bool {
			return c.Valid(scheme)
		}}
		// The key-value model cannot check a gateway's requests, because each of them accesses several objects.
		if s.Workload.App == "kv" && s.Gateways == nil {
			hc.Windows = observe.NewWindows(KVModel(), s.Checks.Timeout.Std(), 6*s.Checks.Timeout.Std())
		}
		x.history = observe.NewHistory(hc)
		oc.History = x.history
	}
	x.checker = observe.New(oc)
	x.ratios = newThroughputRatioRecorder(x.Correct)
	from, to := protocols.Time(s.Window.Start()), protocols.Time(s.Window.End())
	x.arrivalOrder = contention.NewOrder(s.Machines(), from, to, arrivalOrderModel(s, x.Topology))
	x.contentionMeter = contention.NewMeter(x.workload.App.Touches, from, to)
	list := []protocols.Observer{x.checker, x.progress, x.ratios, x.arrivalOrder}
	if x.switches = newInstanceSwitchRecorder(x.Entry, x.Correct, x.Collector(), from, to); x.switches != nil {
		list = append(list, x.switches)
	}
	if x.anarchy != nil {
		list = append(list, x.anarchy)
	}
	if x.gossip = gossip.NewMeter(s, x.Assembly.Gossip, x.Lies); x.gossip != nil {
		list = append(list, x.gossip)
	}
	return list
}

// newProcessLoad creates the load of a client process. Requests of Byzantine clients are neither awaited nor measured.
func (x *run) newProcessLoad(i int, p scenario.Process) (assembly.Load, error) {
	first := protocols.FirstClient + protocols.NodeID(p.First)
	l := clientProcess{Load: x.workload.Loads[i], isByzantine: x.Lies(first)} // a Byzantine client has a process of its own
	x.loads = append(x.loads, l)
	var driver protocols.Load = l
	// With gateways, the history records the gateways' requests instead, because those are the requests that get ordered.
	if x.history != nil && x.s.Gateways == nil {
		driver = x.history.LoadFrom(first, driver)
	}
	if !l.isByzantine && x.liveness != nil {
		driver = x.liveness.Watch(driver, first)
	}
	if !l.isByzantine {
		tap := loadcheck.NewTap(x.s)
		x.validityEvidence.Taps = append(x.validityEvidence.Taps, tap)
		driver = clienttap.Load(driver, first, clienttap.Listener{
			Started: tap.Started,
			Invoked: func(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
				tap.Invoked(at, id)
				x.contentionMeter.Invoked(at, client, id, op)
			},
			Completed: func(at protocols.Time, client protocols.NodeID, c protocols.Completion) {
				tap.Completed(at, c.ID)
				x.contentionMeter.Completed(at, client, c.ID)
				x.switches.countAnswered(at, c.View, 1) // a device reports no instance, so its gateway does the counting
			},
			Restarted: func(at protocols.Time, client protocols.NodeID) {
				tap.Abandon(at)
				x.contentionMeter.Restarted(at, client)
			},
		})
	}
	return assembly.Load{Load: driver, Outstanding: x.workload.Outstanding, Record: func(sample protocols.Sample) {
		if !l.isByzantine {
			x.record(sample)
			if x.ledger != nil {
				x.samples = append(x.samples, sample)
			}
			x.requestLog.add(&sample)
			x.addCriticalPath(&sample)
			x.recovery.add(i, &sample)
			if x.watchedRun.Answered++; sample.Outcome == protocols.TimedOut {
				x.watchedRun.TimedOut++
			}
		}
	}}, nil
}

// runToEnd runs the simulation to its end and gathers the outcome.
func (x *run) runToEnd(ctx context.Context) (*result.Outcome, error) {
	if err := x.findWindow(ctx); err != nil {
		return nil, err
	}
	total := protocols.Time(x.s.Window.Total())
	if err := x.advance(ctx, total); err != nil {
		return nil, err
	}
	end := max(total, x.gst()).Add(x.maxRequestWait())
	for step := 10 * time.Millisecond; x.openRequestCount() > 0 && x.Sim.Now() < end && !x.validityEvidence.Stopped; {
		if err := x.advance(ctx, min(end, x.Sim.Now().Add(step))); err != nil {
			return nil, err
		}
		step = min(2*step, time.Second)
	}
	if x.Sim.Now()%protocols.Time(time.Second) != 0 {
		x.sampleTimeline()
	}
	x.closeLoads()
	return x.outcome()
}

// advance simulates up to the given time, unless an observer stops the run. It reads the counters at the start and at
// the end of the measurement window.
func (x *run) advance(ctx context.Context, until protocols.Time) error {
	for _, mark := range []time.Duration{x.s.Window.Start(), x.s.Window.End()}[len(x.windowCounters):] {
		if protocols.Time(mark) <= until {
			if err := x.runUntil(ctx, protocols.Time(mark)); err != nil {
				return err
			}
			x.windowCounters = append(x.windowCounters, x.readCounters())
		}
	}
	return x.runUntil(ctx, until)
}

func (x *run) runUntil(ctx context.Context, until protocols.Time) error {
	const second = protocols.Time(time.Second)
	for x.Sim.Now() < until && !x.validityEvidence.Stopped {
		if err := ctx.Err(); err != nil {
			return err
		}
		next := min(until, (x.Sim.Now()/second+1)*second)
		if err := x.Sim.Run(next); err != nil {
			return err
		}
		x.validityEvidence.Stopped = x.Sim.Now() < next
		if x.Sim.Now()%second == 0 && x.ledger == nil { // a federation has no timeline of replicas
			x.sampleTimeline()
		}
	}
	return nil
}

// closeLoads ends the measurement, even if the run was stopped before the end of its window.
func (x *run) closeLoads() {
	for len(x.windowCounters) < 2 {
		x.windowCounters = append(x.windowCounters, x.readCounters())
	}
	for _, l := range x.loads {
		l.Close(x.Sim.Now())
	}
}

// maxRequestWait returns the liveness bound: how long a request may wait after GST.
func (x *run) maxRequestWait() time.Duration {
	if b := x.s.Checks.LivenessBound.Std(); b > 0 {
		return b
	}
	return defaultLivenessBound
}

// hasTriggeredFault reports whether any fault is triggered by an event, so that its end is not known in advance.
func (x *run) hasTriggeredFault() bool {
	for i := range x.s.Faults {
		if x.s.Faults[i].On != nil {
			return true
		}
	}
	return false
}

// gst returns the global stabilization time (GST): the time at which the last temporary fault ends.
func (x *run) gst() protocols.Time {
	t := x.reconnectedAt
	for _, f := range x.s.Faults {
		t = max(t, protocols.Time(f.At+f.For))
	}
	return t
}

// openRequestCount counts the unanswered requests of correct clients: operations without a result, arrivals that wait
// for a free client, and the last ticks of ledger time.
func (x *run) openRequestCount() int {
	n := len(x.progress.unansweredAgentOps)
	for _, l := range x.loads {
		if !l.isByzantine {
			st := l.Stats()
			n += st.Open + st.Waiting
		}
	}
	return n
}
