// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/clienttap"
	"github.com/edgebft/edgebft/internal/measure/portalload"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// LoadOptions are the settings of a load.
type LoadOptions struct {
	// Set lists overrides of the cluster's scenario as path=value, in order. Overrides that would change the replicas are
	// rejected.
	Set []string
	// Logger receives connection events.
	Logger *slog.Logger
	// Daemon is the binary that restarts replicas after a crash fault. If it is "", DaemonOf finds one.
	Daemon string
	// Progress, if set, is called periodically with the number of answered requests.
	Progress func(elapsed, total time.Duration, answered int64)

	wantsProfile bool // as in RunOptions
}

// checkFixedSettings returns an error if a load changes a setting that is fixed when the cluster is created.
func checkFixedSettings(a, b *scenario.Scenario) error {
	ga, gb := a.Gateways.Options(), b.Gateways.Options()
	if a.Gateways.Beside() != b.Gateways.Beside() || ga.Count != gb.Count || ga.Unbundled != gb.Unbundled {
		return exit.Errorf(exit.Usage, "gateways differs from the cluster's setting, which has %d portals; "+
			"create another cluster to change their count, mode or place", ga.Count)
	}
	for _, k := range []struct {
		key  string
		same bool
	}{
		{"protocol", a.Protocol == b.Protocol},
		{"n", a.N == b.N},
		{"f", a.F == b.F},
		{"clients", a.Clients == b.Clients},
		{"topology", a.Topology == b.Topology},
		{b.SiteKey(), b.SiteKey() == ""}, // the placement is fixed by the cluster's topology file
		{"wifi", b.WiFi == nil},
		{"workload.app", a.Workload.App == b.Workload.App},
	} {
		if !k.same {
			return exit.Errorf(exit.Usage, "%s differs from the cluster's setting: it runs %s with n = %d, f = %d, %d clients, the topology %s and the application %s; create another cluster for other settings", k.key, a.Protocol, a.N, a.F, a.Clients, a.Topology, a.Workload.App)
		}
	}
	if a.Edge() != b.Edge() {
		return exit.Errorf(exit.Usage, "%s differs from the cluster's setting, which is %t; "+
			"change it with edgebft cluster upgrade --set", scenario.EdgeKey, a.Edge())
	}
	return nil
}

// connectTimeout is how long the load generator waits to connect to a quorum of replicas before it starts.
const connectTimeout = 10 * time.Second

// Load runs the cluster's clients for the measurement window of the cluster's scenario, and returns the measurements.
// The overrides in o.Set are applied to the scenario first.
func (c *Cluster) Load(ctx context.Context, catalog *scenario.Catalog, o LoadOptions) (*scenario.Scenario, *result.Outcome, error) {
	return (&testbed{Cluster: c}).load(ctx, catalog, o)
}

func (c *testbed) load(
	ctx context.Context, catalog *scenario.Catalog, o LoadOptions,
) (*scenario.Scenario, *result.Outcome, error) {
	if c.Genesis() != nil {
		return nil, nil, errProductionLedger
	}
	if err := loadcheck.RequireGenerator(c.Resolved().Spec().Own); err != nil {
		return nil, nil, err
	}
	shaped, set, err := c.shapedScenario(catalog)
	if err != nil {
		return nil, nil, exit.Wrap(exit.Usage, err)
	}
	s, err := c.Resolved().Clone(append(set, o.Set...)...)
	if err == nil {
		running := *catalog
		running.Members = c.Present()
		err = s.Resolve(&running)
	}
	if err != nil {
		return nil, nil, exit.Wrap(exit.Usage, err)
	}
	if err := checkPersistentClusterSupport(s); err != nil {
		return nil, nil, err
	}
	if err := checkFixedSettings(shaped, s); err != nil {
		return nil, nil, err
	}
	replicas, _ := c.Status(ctx) // ignore errors, because a load must work without the replicas' directories
	if err := c.CheckEdge(replicas); err != nil {
		return nil, nil, err
	}
	if len(s.Faults) > 0 && o.Daemon == "" {
		if o.Daemon, err = DaemonOf(catalog); err != nil {
			return nil, nil, err
		}
	}
	other, err := c.findModelVersionMismatch(ctx)
	if err != nil {
		return nil, nil, err
	}
	out, err := c.runLoad(ctx, s, o)
	if err == nil && other != "" { // a replica's link emulation may differ during a rolling upgrade, so only add a note
		out.Result.Labels = append(out.Result.Labels, other)
	}
	return s, out, err
}

// checkInitialState returns an error if the initial state of x's workload differs from the replicas' initial state.
func (c *testbed) checkInitialState(x *node.System) error {
	base, err := node.NewSystem(c.clusterConfig(), c.Resolved())
	if err != nil {
		return err
	}
	if base.Load.Genesis != nil && reflect.DeepEqual(base.Load.Genesis, x.Load.Genesis) {
		return nil // the genesis settings are equal, so skip building two ledgers, which may be large
	}
	if base.Load.NewApplication().Root() != x.Load.NewApplication().Root() {
		return exit.Errorf(exit.Usage, "with these settings the application's initial state differs from the replicas'; "+
			"settings that affect accounts, devices and balances (clients, mix, keys, rate, parameters) are fixed when "+
			"the cluster is created: edgebft cluster init --set ...")
	}
	return nil
}

// runLoad runs the clients of scenario s against the cluster. The replica settings in s must equal the cluster's
// settings.
func (c *testbed) runLoad(ctx context.Context, s *scenario.Scenario, o LoadOptions) (*result.Outcome, error) {
	x, err := node.NewSystem(c.clusterConfig(), s)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if err := c.checkInitialState(x); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	d := &loadRun{testbed: c, scenario: s, system: x, options: o, requests: requestTracker{timeCollectorID: protocols.FirstClient + protocols.NodeID(s.Clients)}}
	if d.monitor, err = newMonitor(c); err != nil {
		return nil, err
	}
	if d.recorder, err = result.NewRecorder(result.RecorderConfig{
		Classes: x.Load.App.Classes, Outcomes: x.Load.Outcomes, StoryEvents: x.Load.StoryEvents,
		Start: s.Window.Start(), End: s.Window.End(), Timeout: s.Workload.Timeout.Std(),
	}); err != nil {
		return nil, err
	}
	d.contentionMeter = contention.NewMeter(x.Load.App.Touches, protocols.Time(s.Window.Start()), protocols.Time(s.Window.End()))
	if d.adversaries, err = x.Liars(s); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if d.gateways, err = c.newGatewayPollers(); err != nil {
		return nil, err
	}
	if c.hasSeparateClientHosts {
		d.requests.incarnation.Store(commonIncarnation) // set here, because no device event carries the incarnation
	}
	keep, end := context.WithCancel(ctx)
	defer end()
	var out *result.Outcome
	if err = d.openHosts(keep); err == nil {
		out, err = d.run(ctx)
	}
	return out, errors.Join(err, d.hosts.close())
}

// loadRun holds the state of a running load.
type loadRun struct {
	testbed     *testbed
	scenario    *scenario.Scenario
	system      *node.System
	options     LoadOptions
	hosts       clientHosts
	monitor     *monitor
	gateways    gatewayPollers
	adversaries *node.Liars

	// validityEvidence has one part per load generator. Until the hosts stop, only that generator's event loop may access
	// the part.
	validityEvidence loadcheck.Evidence

	portalError atomic.Pointer[error] // the first unexpected response

	instances instanceCounts // guarded by mu

	mu               sync.Mutex
	recorder         *result.Recorder
	contentionMeter  *contention.Meter // measures request contention; times are relative to the start of the load
	loadStart        time.Time         // taken just before the load starts
	answeredCount    atomic.Int64
	outstandingCount atomic.Int64
	requests         requestTracker
	loads            []*processLoad   // one per client process
	gossipMeter      *gossipMeter     // nil without members
	histories        []*clientHistory // one per client process; nil if linearizability is not checked
}

// processLoad is the load of one client process. Before the load begins, its clients may query the ledger.
type processLoad struct {
	protocols.Load
	host        *clientHost
	firstClient protocols.NodeID
	// byzantine marks a process whose only client is Byzantine. The run does not wait for such a process, and does not
	// measure it.
	byzantine bool
	// deviceConfig is the configuration shared by clients that submit through gateways, and nil without gateways.
	deviceConfig     *gateway.Config
	portals          []*portalload.Client
	duration         time.Duration
	endsAt           protocols.Time // end of the load
	outstandingCount int            // operations without an answer
	// inquiry holds the ledger queries that the clients send before the load begins.
	inquiry *ledgerInquiry
}

// newProcessLoad returns a load that passes its events to the meter and to the history r, which may be nil.
func (d *loadRun) newProcessLoad(inner protocols.Load, first protocols.NodeID, r *clientHistory) *processLoad {
	h := d.hosts.hostOf(first)
	l := &processLoad{
		Load: inner, host: h, firstClient: first, byzantine: d.adversaries.Lies(first),
		duration: d.scenario.Window.Total(),
	}
	if l.byzantine {
		return l
	}
	tap := loadcheck.NewTap(d.scenario)
	d.validityEvidence.Taps = append(d.validityEvidence.Taps, tap)
	l.Load = clienttap.Load(inner, first, clienttap.Listener{
		Started: func(at protocols.Time, clients int) { tap.Started(at-h.loadStart, clients) },
		Invoked: func(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
			tap.Invoked(at-h.loadStart, id)
			l.outstandingCount++
			d.outstandingCount.Add(1)
			d.mu.Lock()
			d.contentionMeter.Invoked(at-h.loadStart, client, id, op)
			d.mu.Unlock()
			if r != nil {
				r.recordInvocation(at-h.loadStart, client, id, op)
			}
		},
		Completed: func(at protocols.Time, client protocols.NodeID, c protocols.Completion) {
			tap.Completed(at-h.loadStart, c.ID)
			l.outstandingCount--
			d.outstandingCount.Add(-1)
			d.mu.Lock()
			d.contentionMeter.Completed(at-h.loadStart, client, c.ID)
			d.countAnswer(at-h.loadStart, &c)
			d.mu.Unlock()
			if r != nil {
				r.recordCompletion(protocols.Time(time.Since(d.loadStart)), client, c)
			}
		},
	})
	return l
}

// runOnEventLoop runs f on the clients' event loop.
func (l *processLoad) runOnEventLoop(f func(env protocols.LoadEnv)) { l.host.Do(l.firstClient, f) }

// Start implements protocols.Load.
func (l *processLoad) Start(env protocols.LoadEnv, count int) {
	l.endsAt = env.Now().Add(l.duration)
	l.Load.Start(env, count)
}

// Completed implements protocols.Load.
func (l *processLoad) Completed(client int, c protocols.Completion) {
	if l.inquiry != nil {
		l.inquiry.handleAnswer(client, c)
		return
	}
	l.Load.Completed(client, c)
}

// isFinished reports whether the load has ended and no operation is outstanding. The time "now" must come from the
// event loop's clock, because the load starts on the event loop slightly later than the time at which it was told to
// start.
func (l *processLoad) isFinished(now protocols.Time) bool {
	return now >= l.endsAt && l.outstandingCount == 0
}

func (d *loadRun) recordSample(l *processLoad, x protocols.Sample) {
	if l.byzantine {
		return
	}
	begun := l.host.loadStart
	x.Intended, x.Sent, x.Finished = x.Intended-begun, x.Sent-begun, x.Finished-begun
	d.mu.Lock()
	d.recorder.Add(x)
	d.mu.Unlock()
	if x.Outcome == protocols.Done || x.Outcome == protocols.Rejected {
		d.answeredCount.Add(1)
	}
}

// checkForeignReplicas returns an error if replicas of another cluster use so many of the addresses that no quorum is
// left.
func (d *loadRun) checkForeignReplicas(quorum int) error {
	if left := d.monitor.countOwnReplicas(); left < quorum {
		return fmt.Errorf("replicas of another cluster answer at the addresses of %d of %d replicas, and %d are needed; stop that cluster, or create this one with other ports", d.scenario.N-left, d.scenario.N, quorum)
	}
	return nil
}

// connect waits until all client hosts reach a quorum of replicas and all gateways.
func (d *loadRun) connect(ctx context.Context, quorum int) error {
	end, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	for {
		replicas, gateways := d.hosts.connectivity()
		if d.usesPortals() && d.hosts[0].Connected() >= quorum {
			return d.connectPortal()
		} else if replicas >= quorum && gateways {
			return nil
		}
		select {
		case <-end.Done():
			if replicas >= quorum {
				return fmt.Errorf("not all devices connected to all gateways within %v", connectTimeout)
			}
			d.pollBeforeLoad(ctx) // poll again: on a busy machine, the first poll may not have identified the replicas
			if err := d.checkForeignReplicas(quorum); err != nil {
				return err
			}
			return fmt.Errorf("%d of %d replicas responded within %v, but %d are needed; edgebft cluster status shows which are up", replicas, d.scenario.N, connectTimeout, quorum)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (d *loadRun) run(ctx context.Context) (out *result.Outcome, err error) {
	s, x := d.scenario, d.system
	newClient := func(id protocols.NodeID) protocols.Client { return x.Entry.NewClient(x.Config(id, s)) }
	checkHistories := s.Checks.Linearizability && s.Workload.App == "kv"
	first := protocols.FirstClient
	for i, count := range s.Spread() {
		var r *clientHistory
		if checkHistories {
			r = new(clientHistory)
			d.histories = append(d.histories, r)
		}
		l := d.newProcessLoad(x.Load.Loads[i], first, r)
		d.loads = append(d.loads, l)
		spec := nettcp.ClientsSpec{
			First: first, Count: count, New: newClient, Load: l, Hold: true, Adversary: d.adversaries.Of(first, x.Config(first, s)),
			Outstanding: x.Entry.Outstanding, Seed: uint64(s.Seed) + 1, Record: func(x protocols.Sample) { d.recordSample(l, x) },
		}
		if g := x.Load.Gateways; g != nil {
			l.deviceConfig, spec.Outstanding = g.Fork(), 1
			spec.New = func(id protocols.NodeID) protocols.Client { return gateway.NewDevice(l.deviceConfig, id) }
			if g.Portals {
				spec.New = d.portalDeviceFactory(l)
			}
		}
		if err := l.host.AddClients(spec); err != nil {
			return nil, err
		}
		first += protocols.NodeID(count)
	}
	if d.hasTimeCollector() {
		if err := d.hosts.hostOf(first).AddClients(nettcp.ClientsSpec{
			First: first, Count: 1, New: func(id protocols.NodeID) protocols.Client { return x.Load.Collector(newClient(id)) }, Outstanding: x.Entry.Outstanding,
		}); err != nil {
			return nil, err
		}
	}
	// Poll before any client starts, so that nothing is executed in between.
	since := d.pollBeforeLoad(ctx)
	positions := len(x.Entry.Instances)
	d.instances = instanceCounts{d.currentInstance(), make(shares.Counts, positions), make(shares.Counts, positions)}
	// Determine whether the ledger is unused. An execution position of 0 is not enough to prove that, because restarted
	// Raft replicas report position 0 until they have a leader.
	fresh := since == 0 && (d.testbed.hasSeparateClientHosts || !nettcp.Lived(d.testbed.Path(ClientsName(0))))
	quorum := d.quorum()
	if err := d.checkForeignReplicas(quorum); err != nil {
		return nil, err
	}
	defer func() {
		if e := d.hosts.stop(); err == nil {
			err = e
		}
	}()
	dialled := d.gateways
	if d.usesPortals() {
		// Portals advance ledger time before the load, so the replicas' position does not show whether the ledger is
		// unused.
		dialled, fresh = nil, d.testbed.temporary
	}
	if err := d.hosts.start(dialled); err != nil {
		return nil, err
	}
	if err := d.connect(ctx, quorum); err != nil {
		return nil, err
	}
	if err := d.resumeFromLedger(ctx, fresh); err != nil {
		return nil, err
	}
	p, err := d.runMeasurementWindow(ctx)
	if err != nil {
		return nil, err
	}
	// Stop the clients before comparing the replicas, because the client that advances ledger time never finishes.
	if err := d.hosts.stop(); err != nil {
		return nil, err
	}
	if err := d.portalError.Load(); err != nil {
		return nil, *err
	}
	p.positionBeforeLoad = since
	return d.buildOutcome(ctx, p)
}
