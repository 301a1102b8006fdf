// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	appusage "github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// pollBeforeLoad reads the replicas' counters and execution orders before the load. It returns the last final position;
// no request up to that position belongs to this load.
func (d *loadRun) pollBeforeLoad(ctx context.Context) uint64 {
	wait, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	d.monitor.awaitConvergence(wait, math.MaxUint64, nil)
	since := uint64(0)
	for _, f := range d.monitor.replicas {
		if f.blockSerialIncarnationStart == 0 { // the replica is down, so fetch all its blocks once it is back
			f.nextBlockSerial = 0
		}
		since = max(since, f.openBlock.To)
		f.blockAtLoadStart = f.openBlock
	}
	for v := range d.monitor.checker.views { //lint:allow determinism every entry is treated alike
		d.monitor.checker.views[v] = false
	}
	return since
}

// observations holds the data that was polled from the replicas while a load ran.
type observations struct {
	positionBeforeLoad         uint64          // last final position before the load
	network                    node.Going      // state of the network emulation when the load began
	atWindowStart, atWindowEnd counterSnapshot // counters at the start and at the end of the measurement window
	timeline                   []result.ReplicaRow
	unansweredCount            int64 // operations that were never answered
	duration                   time.Duration
	profile                    []byte // the leader's CPU profile, if requested
}

// counterSnapshot is a snapshot of all cumulative counters.
type counterSnapshot struct {
	replicas            []node.Counters
	clients             []node.Counters // by host
	gateways            []node.Counters
	machineCPU          cpuSnapshot
	generators          loadcheck.Counts
	submittedBytes      uint64 // bytes of submitted operations
	unresponsiveMembers []int  // members that did not respond
	diskBytesWritten    []int64
	transactionBytes    uint64 // like submittedBytes, but before gateways bundle them
	gatewayRequests     uint64
	state               *appusage.Report // nil unless the replicas count their state
	servedByInstance    shares.Counts    // number of device transactions that each protocol instance served
}

// replicaCounters returns the counters of a replica, or zeros if it joined after the snapshot.
func (m *counterSnapshot) replicaCounters(i int) *node.Counters {
	if i < len(m.replicas) {
		return &m.replicas[i]
	}
	return new(node.Counters)
}

func (d *loadRun) takeCounterSnapshot(ctx context.Context) counterSnapshot {
	m := counterSnapshot{replicas: d.monitor.pollCounters(ctx)}
	var relayed gateway.Stats
	m.gateways, relayed = d.gateways.pollCounters(ctx)
	m.servedByInstance = d.gateways.sumServedCounts(len(d.system.Entry.Instances)).Transactions
	m.clients = d.hosts.readCounters()
	d.addHTTPTraffic(&m)
	m.machineCPU = d.monitor.takeCPUSnapshot(m.replicas)
	for i, g := range d.gateways {
		if served := g.report.Served; served != nil && !g.byzantine {
			for _, c := range served.FirstCommits {
				d.monitor.switches.recordAnswer(c.At, c.Instance)
			}
		}
		if !g.remote {
			m.machineCPU.runProcessNanos += m.gateways[i].CPU
		}
	}
	for i, l := range d.loads {
		if l.byzantine {
			continue
		}
		l.runOnEventLoop(func(protocols.LoadEnv) {
			st := d.system.Load.Loads[i].Stats()
			m.generators.Add(&st)
			m.submittedBytes += st.Bytes
		})
	}
	m.transactionBytes, m.gatewayRequests = m.submittedBytes, relayed.Requests
	if len(d.gateways) > 0 {
		m.submittedBytes = relayed.Bytes // with gateways, replicas store only the gateways' requests
	}
	for _, f := range d.monitor.replicas {
		if !f.isUp && !f.hasLeft {
			m.unresponsiveMembers = append(m.unresponsiveMembers, f.id)
		}
		m.diskBytesWritten = append(m.diskBytesWritten, d.testbed.diskBytesWritten(f.id))
	}
	m.state = d.monitor.pollStateUsage(ctx)
	return m
}

// runMeasurementWindow runs the load until all its operations have completed or timed out. Meanwhile it injects the
// scenario's faults and polls the replicas.
func (d *loadRun) runMeasurementWindow(ctx context.Context) (*observations, error) {
	s := d.scenario
	p := &observations{network: d.hosts[0].control.Going()}
	total := s.Window.Total()
	if err := d.signalLoadStart(); err != nil {
		return nil, err
	}
	if d.usesPortals() {
		d.gateways.resetCounts(ctx)
	}
	stopForwarding := d.forwardScriptTime(ctx)
	defer stopForwarding()
	d.loadStart = time.Now()
	for _, h := range d.hosts {
		h.StartLoads(func(at protocols.Time) { h.loadStart = at })
	}
	begun := time.Now()
	var err error
	if d.gossipMeter, err = d.newGossipMeter(begun); err != nil {
		return nil, err
	}
	g, during := errgroup.WithContext(ctx)
	g.Go(func() error {
		return d.testbed.injectFaults(during, d.monitor, d.gateways, s, begun, d.options.Daemon)
	})
	g.Go(func() error { return d.pollDuringLoad(during, p, begun) })
	if d.options.wantsProfile {
		g.Go(func() (err error) {
			p.profile, err = d.profileLeader(during, begun)
			return err
		})
	}
	g.Go(func() error {
		// The last fault may end after the load, and operations that it delayed are answered then.
		limit := max(total, lastFaultTime(s)) + max(s.Workload.Timeout.Std(), s.Checks.LivenessBound.Std())
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for elapsed := time.Duration(0); elapsed < total || elapsed < limit && !d.isFinished(); elapsed = time.Since(begun) {
			select {
			case <-during.Done():
				return during.Err()
			case <-tick.C:
			}
			if d.options.Progress != nil {
				d.options.Progress(elapsed, total, d.answeredCount.Load())
			}
		}
		return nil
	})
	if err := g.Wait(); err != nil {
		if cause := ctx.Err(); cause != nil {
			err = cause
		}
		return nil, err
	}
	p.duration = time.Since(begun)
	p.unansweredCount = d.outstandingCount.Load()
	for i, l := range d.loads {
		l.runOnEventLoop(func(env protocols.LoadEnv) { d.system.Load.Loads[i].Close(env.Now()) })
	}
	return p, nil
}

// isFinished reports whether all loads have ended and no operation is outstanding.
func (d *loadRun) isFinished() bool {
	over := true
	for _, l := range d.loads {
		l.runOnEventLoop(func(env protocols.LoadEnv) { over = over && (l.byzantine || l.isFinished(env.Now())) })
	}
	return over
}

// lastFaultTime returns the time of the last scheduled start or end of a fault.
func lastFaultTime(s *scenario.Scenario) time.Duration {
	t := time.Duration(0)
	for _, f := range s.Faults {
		t = max(t, (f.At + f.For).Std())
	}
	return t
}

// pollDuringLoad polls the replicas once a second, and at both ends of the window, until the load ends.
func (d *loadRun) pollDuringLoad(ctx context.Context, p *observations, begun time.Time) error {
	w := d.scenario.Window
	before := make([]node.Counters, len(d.monitor.replicas))
	reached := make([]uint64, len(d.monitor.replicas))
	for i, f := range d.monitor.replicas {
		before[i], reached[i] = f.totalCounters(), f.speculativeTail.To
	}
	second := 0
	for at := time.Duration(0); at < w.Total(); {
		next := time.Duration(second+1) * time.Second
		for _, end := range []time.Duration{w.Start(), w.End(), w.Total()} {
			if end > at && end < next {
				next = end
			}
		}
		if at == 0 && w.Start() == 0 && p.atWindowStart.replicas == nil {
			next = 0
		}
		at = next
		if ctxtime.Sleep(ctx, time.Until(begun.Add(at))) != nil {
			return ctx.Err()
		}
		if changed, err := d.testbed.Refresh(); err != nil {
			return err
		} else if changed {
			if err := d.monitor.updateMembers(d.testbed); err != nil {
				return err
			}
			for len(before) < len(d.monitor.replicas) {
				before, reached = append(before, node.Counters{}), append(reached, 0)
			}
		}
		m := d.takeCounterSnapshot(ctx)
		if at == w.Start() {
			p.atWindowStart = m
			d.gossipMeter.recordTraffic(ctx, false)
		}
		if at == w.End() {
			p.atWindowEnd = m
			d.gossipMeter.recordTraffic(ctx, true)
		}
		if at != time.Duration(second+1)*time.Second && at != w.Total() {
			continue
		}
		d.monitor.pollOrders(ctx)
		for i, f := range d.monitor.replicas {
			now := m.replicas[i]
			row := result.ReplicaRow{
				Second: second, Replica: f.id, View: now.View, Up: f.isUp,
				CPU: now.CPU - before[i].CPU, Queued: result.NotRecorded,
			}
			row.MessagesOut, row.MessagesIn = int64(now.Sent-before[i].Sent), int64(now.Received-before[i].Received)
			row.BytesOut, row.BytesIn = int64(now.SentBytes-before[i].SentBytes), int64(now.ReceivedBytes-before[i].ReceivedBytes)
			// Requests do not count if they were re-executed after a restart or skipped by a state transfer.
			if f.byzantine { // a Byzantine replica's execution order is not tracked
				row.Committed = int64(now.Executed - before[i].Executed)
			} else if f.speculativeTail.To > reached[i] {
				row.Committed = int64(min(f.speculativeTail.To-reached[i], now.Executed-before[i].Executed))
				reached[i] = f.speculativeTail.To
			}
			before[i] = now
			p.timeline = append(p.timeline, row)
		}
		second++
	}
	return nil
}
