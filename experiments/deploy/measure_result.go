// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/cost"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/internal/resources"
	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// buildOutcome compares the replicas and gathers the result.
func (d *loadRun) buildOutcome(ctx context.Context, p *observations) (*result.Outcome, error) {
	s := d.scenario
	converged := d.awaitConvergence(ctx, p)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := result.New(s)
	r.Topology, r.Costs = setup.Loopback, "real" // the values in the scenario concern the simulator only
	where := "on one machine"
	if slices.ContainsFunc(d.monitor.replicas, func(f *nodePoller) bool { return f.remote }) {
		r.Topology = "real"
		where = "replicas on several machines; the load of the machine is that of the clients"
	}
	if t := d.testbed.Topology(); t != nil {
		r.Topology, r.Placement = t.Name, assembly.Placement(s, t)
	}
	l := d.recorder.Finish()
	r.SetLoad(l)
	r.Counters = d.sumLoadCounters(ctx)
	d.reportInstances(r, p)
	r.Contention = new(result.Contention)
	d.mu.Lock()
	d.contentionMeter.Report(r.Contention)
	d.mu.Unlock()
	for v, entered := range d.monitor.checker.views { //lint:allow determinism counting only
		if v.View > 0 && entered {
			r.ViewChanges++
		}
	}
	for i := range s.Faults {
		if iv, ok := setup.Interval(&s.Faults[i], s.Window.Total()); ok {
			r.Faults = append(r.Faults, iv)
		}
	}
	slices.SortStableFunc(r.Faults, func(a, b result.FaultInterval) int { return int(max(min(a.FromS-b.FromS, 1), -1)) })
	r.Labels = append(r.Labels, "real processes over TLS "+where)
	if settings := describeBaselineSettings(d.system.Entry, s.Options.Resolved); settings != "" {
		r.Labels = append(r.Labels, settings)
	}
	if s.Workload.Kind == workloads.Closed {
		r.Labels = append(r.Labels, "closed loop")
	}
	d.reportCost(r, p)
	d.reportProcesses(r, p)
	d.checkSafety(r, p, converged)
	d.reportLinks(r, p)
	if all := sumCounters(d.hosts.readCounters()); all.Dropped > 0 {
		r.Labels = append(r.Labels, fmt.Sprintf("%d messages of the clients were lost on the way", all.Dropped))
	}
	if g := s.Gateways; g != nil {
		if g.Mode != "portal" {
			r.Labels = append(r.Labels, "gateway mode "+g.Mode)
		}
		if !d.testbed.hasSeparateClientHosts && len(d.loads) > 1 && d.testbed.Topology() != nil {
			r.Labels = append(r.Labels, "all client hosts share the link of the first")
		}
		if g.Beside() && d.testbed.Topology() != nil {
			r.Labels = append(r.Labels, "a gateway and its replica each have the whole rate of their link")
		}
	}
	loadcheck.Apply(r, l, d.system.Load, p.atWindowStart.generators, p.atWindowEnd.generators)
	loadcheck.SelfCheck(r, l, s, d.validityEvidence)
	files, err := d.gossipMeter.finish(ctx, r, s.Window.Measure.Std())
	if err != nil {
		return nil, err
	}
	proofs, err := d.measureFollowers(ctx, r, p)
	if err != nil {
		return nil, err
	}
	files = append(files, proofs...)
	if p.profile != nil {
		files = append(files, result.Attachment{Name: ProfileFile, Data: p.profile})
	}
	r.SetSpike(s, l)
	if !d.sawOutage(p) {
		r.Warn(s, l)
	}
	out := &result.Outcome{Result: r, Load: l, Timeline: p.timeline, Attachments: files}
	stats.Judge(out, stats.DefaultGates)
	return out, nil
}

// sawOutage reports whether a replica was down, restarted or unresponsive. Such a fault explains expired timeouts even
// if the scenario does not list it.
func (d *loadRun) sawOutage(p *observations) bool {
	return len(p.atWindowStart.unresponsiveMembers)+len(p.atWindowEnd.unresponsiveMembers) > 0 ||
		slices.ContainsFunc(d.monitor.replicas, func(f *nodePoller) bool { return !f.isUp || f.restartCount > 0 })
}

// sumCounters adds up counters.
func sumCounters(lists ...[]node.Counters) (all node.Counters) {
	for _, c := range slices.Concat(lists...) {
		all.Add(&c)
	}
	return all
}

// bytesTransferred returns the bytes that a process sent and received between two counter readings.
func bytesTransferred(a, b *node.Counters) uint64 {
	return b.SentBytes - a.SentBytes + b.ReceivedBytes - a.ReceivedBytes
}

// reportCost fills in the cost of a request in the measured window.
func (d *loadRun) reportCost(r *result.Result, p *observations) {
	before, after := sumCounters(p.atWindowStart.clients, p.atWindowStart.gateways),
		sumCounters(p.atWindowEnd.clients, p.atWindowEnd.gateways)
	w := resources.Window{
		Messages: after.Sent - before.Sent, Bytes: after.SentBytes - before.SentBytes, CPU: new(after.CPU - before.CPU),
		OperationBytes: p.atWindowEnd.submittedBytes - p.atWindowStart.submittedBytes,
	}
	var dropped uint64
	if d.testbed.hasSeparateClientHosts { // a shared host would also count the requests that advance ledger time
		access := uint64(0)
		for i := range d.loads {
			access += bytesTransferred(&p.atWindowStart.clients[i], &p.atWindowEnd.clients[i])
		}
		w.ClientBytes = &access
	}
	for i := range p.atWindowEnd.replicas {
		a, b := p.atWindowStart.replicaCounters(i), &p.atWindowEnd.replicas[i]
		w.Messages += b.Sent - a.Sent
		w.Bytes += b.SentBytes - a.SentBytes
		w.MaxReplicaMACs = max(w.MaxReplicaMACs, b.MACs-a.MACs)
		w.Signs += b.Signs - a.Signs
		w.Verifies += b.Verifies - a.Verifies
		*w.CPU += b.CPU - a.CPU
		dropped += b.Dropped - a.Dropped
	}
	d.addPricedHosts(&w, p)
	w.Report(r, d.scenario)
	r.Cost.WrittenBytesPerReq = d.diskBytesPerRequest(p, r.Committed)
	d.storageUsage(p).Report(r, d.scenario)
	if dropped > 0 {
		r.Labels = append(r.Labels, fmt.Sprintf("%d messages of replicas were lost on the way", dropped))
	}
	// A killed process loses the counts since its last poll.
	restarts := 0
	for _, f := range d.monitor.replicas {
		restarts += f.restartCount
	}
	if restarts > 0 || len(p.atWindowStart.unresponsiveMembers)+len(p.atWindowEnd.unresponsiveMembers) > 0 {
		r.Labels = append(r.Labels, "counters of replicas that were killed or paused lack up to a second before that")
	}
	if slices.ContainsFunc(d.gateways, func(g *gatewayPoller) bool { return g.wasKilled.Load() }) {
		r.Labels = append(r.Labels, "counters of gateways that were killed lack up to a second before that")
	}
}

// addPricedHosts lists the machines and links to be priced. Every replica, and every gateway that does not share a
// replica's machine, counts as one host with the simulator's server profile. Link prices come from the scenario or the
// topology.
func (d *loadRun) addPricedHosts(use *resources.Window, p *observations) {
	s := d.scenario
	host, err := profile.Load(scenario.HostProfile)
	if err != nil {
		return // cannot happen: the profile is embedded
	}
	link := func(first protocols.NodeID, a, b *node.Counters) {
		use.Traffic = append(use.Traffic, cost.Traffic{
			Bytes: int64(bytesTransferred(a, b)),
			GB:    assembly.LinkPrice(s, d.testbed.Link(first)),
		})
	}
	machine := func(first protocols.NodeID, a, b *node.Counters) {
		use.Hosts = append(use.Hosts, cost.Used{Host: assembly.HostPrice(s, host, host.Cores), CPU: time.Duration(b.CPU - a.CPU)})
		link(first, a, b)
	}
	for i := range p.atWindowEnd.replicas {
		machine(protocols.NodeID(d.monitor.replicas[i].id), p.atWindowStart.replicaCounters(i), &p.atWindowEnd.replicas[i])
	}
	for i := range d.gateways {
		id, a, b := s.GatewayIDs(i)[0], &p.atWindowStart.gateways[i], &p.atWindowEnd.gateways[i]
		if !s.Gateways.Beside() {
			machine(id, a, b)
			continue
		}
		use.Hosts[i%s.N].CPU += time.Duration(b.CPU - a.CPU)
		link(id, a, b)
	}
	for i, h := range d.hosts {
		link(h.firstClient, &p.atWindowStart.clients[i], &p.atWindowEnd.clients[i])
	}
}

// reportProcesses describes the processes and the load of the machine.
func (d *loadRun) reportProcesses(r *result.Result, p *observations) {
	x := &result.Real{
		MAC: string(d.system.Directory.MAC), Transport: "tls 1.3 over tcp", Cores: runtime.NumCPU(),
		HostPermille: -1, OthersPermille: -1,
	}
	for i, f := range d.monitor.replicas {
		x.Restarts += f.restartCount
		switch {
		case i == 0:
			if x.Fsync = f.fsyncPolicy; !f.remote {
				x.LogFS = disk.FileSystem(f.dataDir)
			}
		case x.Fsync != f.fsyncPolicy:
			x.Fsync = "mixed"
		}
	}
	for i := range p.atWindowEnd.replicas {
		x.Threads = max(x.Threads, p.atWindowEnd.replicas[i].Threads)
	}
	if d.testbed.machines != nil {
		what, logs := d.testbed.machines.About()
		x.LogFS = disk.FileSystemName(logs)
		r.Labels = append(r.Labels, "replicas on "+what)
	}
	if d.usesPortals() {
		x.PortalCPURatio = portalCPURatio(&p.atWindowStart, &p.atWindowEnd)
	}
	reportCPUUsage(r, x, &p.atWindowStart.machineCPU, &p.atWindowEnd.machineCPU)
	if d.testbed.machines != nil { // this machine's CPU load is unrelated to the remote replicas
		r.Validity.Bottleneck, r.Validity.BottleneckPermille = "", -1
	}
	if x.OthersPermille > 100 {
		r.Labels = append(r.Labels, fmt.Sprintf("other processes used %d %% of the machine", x.OthersPermille/10))
	}
	if x.LogFS == "tmpfs" || x.LogFS == "ramfs" {
		r.Labels = append(r.Labels, "logs in memory")
	}
	r.Real = x
}

// reportLinks describes how the links between the processes were shaped.
func (d *loadRun) reportLinks(r *result.Result, p *observations) {
	r.Real.Links = "none"
	if t := d.testbed.Topology(); t != nil {
		r.Real.Links = fmt.Sprintf("userspace: topology %s, content %s", t.Name, t.Hash)
		note := "links shaped in user space like topology " + t.Name
		if slices.ContainsFunc(t.Paths, func(row []topology.Path) bool {
			return slices.ContainsFunc(row, func(x topology.Path) bool { return x.LossPPM > 0 })
		}) {
			note += ", without its losses"
		}
		if len(t.Channels) > 0 {
			note += ", with private links instead of its shared channel"
			r.Warnings = append(r.Warnings, setup.ChannelWarning)
		}
		r.Labels = append(r.Labels, note)
	}
	switch now := d.hosts[0].control.Going(); {
	case slices.ContainsFunc(d.scenario.Faults, func(f scenario.Fault) bool { return setup.OfNetwork(f.Kind) }):
		if r.Real.Links == "none" {
			r.Real.Links = "userspace"
		}
		r.Real.Links += ", and the faults of the scenario"
	case now.Revision != p.network.Revision:
		r.Labels = append(r.Labels, "the network was changed while the load ran (edgebft cluster fault)")
		r.Real.Links += ", changed by faults while the load ran"
	case len(now.Faults) > 0:
		faults := strings.Join(now.Faults, "; ")
		r.Labels = append(r.Labels, "faults of the network: "+faults)
		if r.Real.Links == "none" {
			r.Real.Links = "userspace: faults"
		}
		r.Real.Links += ": " + faults
	}
}

// sumLoadCounters adds up the counters of the correct load generators, the devices and the gateways. The clients must
// have stopped.
func (d *loadRun) sumLoadCounters(ctx context.Context) map[string]uint64 {
	all := make(map[string]uint64)
	if len(d.gateways) > 0 {
		_, st := d.gateways.pollCounters(ctx)
		for _, l := range d.loads {
			st.Add(l.deviceConfig.Stats())
		}
		st.Report(all)
	}
	for i, l := range d.system.Load.Loads {
		if d.loads[i].byzantine {
			continue
		}
		l.Counters(func(name string, value uint64, peak bool) {
			if peak {
				all[name] = max(all[name], value)
			} else {
				all[name] += value
			}
		})
	}
	return all
}
