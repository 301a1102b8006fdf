// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/resources"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	appusage "github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// counters holds cumulative totals since the start of a run.
type counters struct {
	messages, bytes                      uint64
	wireBytes                            uint64   // sent by all nodes, with packet headers
	macsByReplica                        []uint64 // per replica
	signs, verifies                      uint64
	cpuNanos                             int64
	cpuByReplica                         []int64                 // per replica
	busyTimeByLane                       []int64                 // CPU time of each event loop of the non-Byzantine replicas
	runnableTimeByLoop                   []int64                 // CPU time and wait for a core, of each correct replica or gateway with one lane
	cpuByGateway                         []int64                 // CPU of each gateway or portal
	fullTimeByPortal                     []time.Duration         // time behind a full window
	cpuByHost                            map[netsim.HostID]int64 // CPU time
	syncTimeByHost                       map[netsim.HostID]int64 // time spent in disk syncs
	sentBytesByHost, receivedBytesByHost map[netsim.HostID]int64 // bytes on the link
	busTimeByHost                        map[netsim.HostID]int64 // busy time of the Wi-Fi bus
	channels                             []netsim.ChannelStats
	radios                               []netsim.RadioStats
	uplinks                              []netsim.UplinkStats
	messageTypes                         []netsim.TypeStats
	payload                              payloadTotals
	clientStats                          []*netsim.NodeStats // the processes that generate the load
	generators                           loadcheck.Counts
	operationBytes                       uint64 // bytes of submitted operations
	clientLinkBytes                      uint64 // bytes on the links of clients, in both directions
	gossip                               gossip.Counters

	logBytesByReplica []uint64 // what a real replica would write, without snapshots
	gatewayRequests   uint64
	transactionBytes  uint64           // like operationBytes, but before gateways bundle them
	state             *appusage.Report // nil unless the application counts its state
}

func (x *run) readCounters() counters {
	st := x.Sim.Stats()
	perHost := func() map[netsim.HostID]int64 { return make(map[netsim.HostID]int64) }
	c := counters{
		macsByReplica: make([]uint64, x.s.Machines()), cpuByReplica: make([]int64, x.s.Machines()), cpuByHost: perHost(),
		syncTimeByHost: perHost(), sentBytesByHost: perHost(), receivedBytesByHost: perHost(),
		busTimeByHost: perHost(), channels: st.Channels, radios: st.Radios, uplinks: st.Uplinks, messageTypes: st.Types,
		logBytesByReplica: make([]uint64, x.s.Machines()), state: x.stateUsage(),
	}
	for _, l := range x.loads {
		if !l.isByzantine {
			st := l.Stats()
			c.generators.Add(&st)
			c.operationBytes += st.Bytes
			c.payload.add(&st)
		}
	}
	c.transactionBytes = c.operationBytes
	if g := x.workload.Gateways; g != nil {
		c.gatewayRequests = g.Stats().Requests
		c.operationBytes = g.Stats().Bytes // the replicas store the gateways' requests, not the devices'
		for _, id := range g.Gateways() {
			c.fullTimeByPortal = append(c.fullTimeByPortal, x.portalWindows.FullTime(id))
		}
	}
	c.gossip = x.gossip.Count(&st)
	for i := range st.Nodes {
		n := &st.Nodes[i]
		for _, t := range n.Sent {
			c.wireBytes += t.Wire
		}
		if n.ID >= scenario.FirstMember { // gossip members do not count towards the cost of requests
			continue
		}
		for class, t := range n.Sent {
			c.messages += t.Messages
			c.bytes += t.Bytes
			c.sentBytesByHost[n.Host] += int64(t.Wire)
			c.receivedBytesByHost[n.Host] += int64(n.Received[class].Wire)
		}
		c.cpuByHost[n.Host] += n.CPU
		c.busTimeByHost[n.Host] = n.BusTime
		isServer := n.ID.IsReplica() || n.ID >= gateway.First && n.ID.IsClient()
		if isServer && !x.Lies(n.ID) && len(n.LaneCPU) == 1 {
			c.runnableTimeByLoop = append(c.runnableTimeByLoop, n.LaneCPU[0]+n.CoreWait)
		}
		switch {
		case n.ID.IsReplica():
			if !x.Lies(n.ID) {
				c.busyTimeByLane = append(c.busyTimeByLane, n.LaneCPU...)
			}
			if p := x.Costs.Replica(x.Place(int(n.ID))); p != nil {
				c.syncTimeByHost[n.Host] += p.DiskTime(int64(n.Fsyncs), int64(n.Records), int64(n.LogBytes)) / 1000
			}
			c.logBytesByReplica[n.ID] = lifetime.LogBytes(n.LogBytes-n.SnapshotBytes, n.Records, n.Fsyncs)
			c.macsByReplica[n.ID] = n.Ops[protocols.OpMAC] + n.Ops[protocols.OpMACVerify]
			c.cpuNanos += n.CPU
			c.cpuByReplica[n.ID] = n.CPU
			c.signs += n.Ops[protocols.OpSign]
			c.verifies += n.Ops[protocols.OpVerify] + n.Ops[protocols.OpAppVerify]
		case n.ID >= gateway.First && n.ID.IsClient(), enrol.IsAgent(n.ID):
			c.cpuByGateway = append(c.cpuByGateway, n.CPU)
			c.cpuNanos += n.CPU
		case x.isLoadGenerator(n.ID):
			c.clientStats = append(c.clientStats, n)
			for class := range n.Sent {
				c.clientLinkBytes += n.Sent[class].Wire + n.Received[class].Wire
			}
		}
	}
	return c
}

// isLoadGenerator reports whether a node is a client or device of the workload.
func (x *run) isLoadGenerator(id protocols.NodeID) bool { return id.IsClient() && id < x.Collector() }

// maxTimelineRows limits the size of the timeline. Later rows are dropped, and a label in the result reports that.
const maxTimelineRows = 1 << 20

// sampleTimeline appends the timeline rows for the second that has just ended.
func (x *run) sampleTimeline() {
	if len(x.timeline)+x.s.Machines() > maxTimelineRows {
		x.timelineFull = true
		return
	}
	st := x.Sim.Stats()
	second := int((x.Sim.Now() - 1) / protocols.Time(time.Second))
	for i := range st.Nodes {
		n := &st.Nodes[i]
		if !n.ID.IsReplica() {
			continue
		}
		row := result.ReplicaRow{Second: second, Replica: int(n.ID), View: x.progress.viewByReplica[n.ID], Up: !n.Down && !n.Paused}
		// The count decreases only if speculative execution was rolled back.
		row.Committed = max(x.progress.executedCounts[n.ID]-x.lastExecutedCounts[n.ID], 0)
		x.lastExecutedCounts[n.ID] = x.progress.executedCounts[n.ID]
		var old netsim.NodeStats
		if i < len(x.lastNodeStats) {
			old = x.lastNodeStats[i]
		}
		row.CPU, row.Queued = n.CPU-old.CPU, n.Queued-old.Queued
		for c := range n.Sent {
			row.MessagesOut += int64(n.Sent[c].Messages - old.Sent[c].Messages)
			row.MessagesIn += int64(n.Received[c].Messages - old.Received[c].Messages)
			row.BytesOut += int64(n.Sent[c].Bytes - old.Sent[c].Bytes)
			row.BytesIn += int64(n.Received[c].Bytes - old.Received[c].Bytes)
		}
		x.timeline = append(x.timeline, row)
	}
	x.lastNodeStats = st.Nodes
	x.messageStats.appendSecond(second, st.Types)
}

func (x *run) measure(from, to counters) *result.Outcome {
	s := x.s
	r := result.New(s)
	r.Placement = assembly.Placement(s, x.Topology)
	l := x.recorder.Finish()
	r.SetLoad(l)
	r.LatencyBreakdownMS = x.latencyBreakdown(r.LatencyMS)
	r.Counters = x.sumLoadCounters()
	found := x.Sim.Finish()
	x.reportSafety(r, found)
	x.checkDeviceLiveness(r)
	x.checkAnyAnswered(r)
	x.reportAnarchy(r, append(found, x.checkLateAnswers(r)...))
	for k := range x.progress.seenViews { //lint:allow determinism counting only
		if k.view > 0 {
			r.ViewChanges++
		}
	}
	r.Contention = new(result.Contention)
	x.contentionMeter.Report(r.Contention)
	x.arrivalOrder.Report(r.Contention)
	x.switches.report(r)
	r.Ratios = x.ratios.recordedRatios
	total := s.Window.Total()
	for i := range s.Faults {
		if iv, ok := Interval(&s.Faults[i], total); ok {
			r.Faults = append(r.Faults, iv)
		}
	}
	sort.SliceStable(r.Faults, func(i, j int) bool { return r.Faults[i].FromS < r.Faults[j].FromS })
	x.usage().Report(r, s)
	x.storageUsage(from, to).Report(r, s)
	x.gossip.Report(r, from.gossip, to.gossip, s.Window.Measure.Std(), x.Costs.Charged())
	r.Labels = append(r.Labels, cpuCostLabels(x.Costs)...)
	if x.timelineFull {
		r.Labels = append(r.Labels, fmt.Sprintf("the timeline ends after %d s, at its bound of %d rows", len(x.timeline)/s.Machines(), maxTimelineRows))
	}
	if s.Workload.Kind == "closed" {
		r.Labels = append(r.Labels, "closed loop")
	}
	if s.Gateways != nil && s.Gateways.Mode != "portal" {
		r.Labels = append(r.Labels, "gateway mode "+s.Gateways.Mode)
	}
	x.reportChannels(r, from, to)
	x.reportRadios(r, from, to)
	x.reportUplinks(r, from, to)
	r.Traffic, r.Layers = x.trafficByMessageType(r.Committed, from, to), trafficByLayer(from, to)
	window := int64(s.Window.Measure)
	if x.Costs.Charged() {
		busiest := int64(0)
		for i, n := range to.clientStats {
			busiest = max(busiest, n.CPU-from.clientStats[i].CPU)
		}
		r.Validity.GeneratorCPUPermille = int(busiest * 1000 / max(window, 1))
		resource, busy := x.findBottleneck(from, to)
		r.Validity.Bottleneck, r.Validity.BottleneckPermille = resource, int(busy*1000/max(window, 1))
	}
	loadcheck.Apply(r, l, x.workload, from.generators, to.generators)
	x.validityEvidence.Overruns = x.Sim.Overruns()
	loadcheck.SelfCheck(r, l, s, x.validityEvidence)
	r.SetSpike(s, l)
	r.Recovery = x.recovery.result()
	r.Warn(s, l)
	x.warnOfClientHostBottleneck(r, from, to)
	return &result.Outcome{Result: r, Load: l, Timeline: x.timeline}
}

// outcome returns the measurements, together with the results of the validity checks and the attached files.
func (x *run) outcome() (*result.Outcome, error) {
	out := x.measure(x.windowCounters[0], x.windowCounters[1])
	stats.Judge(out, stats.DefaultGates)
	for _, a := range []attachment{x.trace, x.requestLog, &x.messageStats, ChainsOf(x.Sim), gossipEvidence{x}} {
		if err := a.attach(out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// sumLoadCounters aggregates the counters of the correct clients' load generators.
func (x *run) sumLoadCounters() map[string]uint64 {
	all := make(map[string]uint64)
	for _, l := range x.loads {
		if l.isByzantine {
			continue
		}
		l.Counters(func(name string, v uint64, peak bool) {
			if peak {
				all[name] = max(all[name], v)
				return
			}
			all[name] += v
		})
	}
	if g := x.workload.Gateways; g != nil {
		g.Stats().Report(all)
	}
	return all
}

// checkAnyAnswered marks a run as failed if requests were submitted but none completed. Observers see requests only
// through client events, so a protocol whose clients emit no events would otherwise pass all checks.
func (x *run) checkAnyAnswered(r *result.Result) {
	if !x.s.Checks.Liveness || x.s.Gateways != nil || r.Safety.Liveness != result.Pass {
		return
	}
	var submitted, completed uint64
	for _, l := range x.loads {
		if !l.isByzantine {
			st := l.Stats()
			submitted, completed = submitted+st.Submitted, completed+st.Completed
		}
	}
	if submitted == 0 || completed > 0 {
		return
	}
	r.Safety.Liveness = result.Fail
	r.Safety.Violations = append(r.Safety.Violations, result.Violation{
		Invariant: "liveness", AtS: result.Seconds(x.Sim.Now()), Node: int(protocols.FirstClient),
		Detail: fmt.Sprintf("none of %d requests was answered; if clients get replies, they have to end requests with Env.Complete, and emit EventInvoked and EventAccepted", submitted),
	})
}

// checkDeviceLiveness checks that all requests of the devices behind gateways were answered. The observers see only the
// gateways, some of which may have failed.
func (x *run) checkDeviceLiveness(r *result.Result) {
	if x.workload.Gateways == nil || !x.s.Checks.Liveness {
		return
	}
	r.Safety.Liveness = result.Pass
	if n := x.openRequestCount(); n > 0 {
		r.Safety.Liveness = result.Fail
		r.Safety.Violations = append(r.Safety.Violations, result.Violation{
			Invariant: "liveness", AtS: result.Seconds(x.Sim.Now()), Node: int(protocols.FirstClient), Detail: fmt.Sprintf("%d operations of devices have no answer", n),
		})
	}
}

// checkLateAnswers marks a run as failed if all its requests were answered, but some only after the liveness bound. It
// returns the violation.
func (x *run) checkLateAnswers(r *result.Result) []protocols.Violation {
	if x.liveness == nil || r.Safety.Liveness == result.Fail {
		return nil
	}
	v, late := x.liveness.Violation()
	if !late {
		return nil
	}
	r.Safety.Liveness = result.Fail
	r.Safety.Violations = append(r.Safety.Violations, result.Violation{
		Invariant: v.Invariant, AtS: result.Seconds(v.At), Node: int(v.Node), Detail: v.Detail,
	})
	return []protocols.Violation{v}
}

// usage returns the resources that were used in the measured window.
func (x *run) usage() *resources.Window {
	from, to := x.windowCounters[0], x.windowCounters[1]
	w := &resources.Window{
		Messages: to.messages - from.messages, Bytes: to.bytes - from.bytes,
		Signs: to.signs - from.signs, Verifies: to.verifies - from.verifies,
		OperationBytes: to.operationBytes - from.operationBytes, ClientBytes: new(to.clientLinkBytes - from.clientLinkBytes),
	}
	busiest := int64(0)
	for i := range to.macsByReplica {
		w.MaxReplicaMACs = max(w.MaxReplicaMACs, to.macsByReplica[i]-from.macsByReplica[i])
		busiest = max(busiest, to.cpuByReplica[i]-from.cpuByReplica[i])
	}
	if x.Costs.Charged() { // without CPU profiles, CPU time and the price of hosts are unknown
		w.CPU, w.MaxReplicaCPU = new(to.cpuNanos-from.cpuNanos), &busiest
		w.Hosts, w.Traffic = x.Metered(
			func(h netsim.HostID) int64 { return to.cpuByHost[h] - from.cpuByHost[h] },
			func(h netsim.HostID) int64 {
				return to.sentBytesByHost[h] - from.sentBytesByHost[h] + to.receivedBytesByHost[h] - from.receivedBytesByHost[h]
			})
		// Add the uplinks' prices only if the scenario sets no traffic price, because such a price overrides all prices in
		// the topology.
		if x.s.Prices.Traffic == 0 {
			w.Traffic = append(w.Traffic, x.uplinkTraffic(from, to)...)
		}
	}
	return w
}

func (x *run) reportSafety(r *result.Result, found []protocols.Violation) {
	rep := x.checker.Report()
	verdict := func(v observe.Verdict) result.Verdict { return result.Verdict(v) }
	r.Safety = result.Safety{
		Agreement: verdict(rep.Agreement), Integrity: verdict(rep.Integrity), Validity: verdict(rep.Validity),
		Linearizable: verdict(rep.Linearizable), Liveness: verdict(rep.Liveness), Root: verdict(rep.Root), Application: verdict(rep.Application),
		Unchecked: rep.Unchecked,
	}
	for _, v := range found {
		if v.Invariant == observe.Liveness {
			stats := x.Sim.Stats()
			v.Detail += "; " + stats.Rejections()
		}
		r.Safety.Violations = append(r.Safety.Violations, result.Violation{Invariant: v.Invariant, AtS: result.Seconds(v.At), Node: int(v.Node), Detail: v.Detail})
	}
}
