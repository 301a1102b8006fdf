// SPDX-License-Identifier: Apache-2.0

package run

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/app/federation/audit"
	"github.com/edgebft/edgebft/protocols"
)

// outcome merges the results of the ledgers.
func (f *federationRun) outcome() *result.Outcome {
	parts := make([]*result.Result, len(f.runs))
	_ = f.Parallel(func(i int) error { // returns no error
		x := f.runs[i]
		x.validityEvidence.Stopped = f.stopped
		x.closeLoads()
		parts[i] = x.measure(x.windowCounters[0], x.windowCounters[1]).Result
		parts[i].Sim = x.simStats(0)
		return nil
	})
	f.mergeSamples()
	r, load := result.New(f.s), f.recorder.Finish()
	r.SetLoad(load)
	r.SetSpike(f.s, load)
	fedsim.Merge(r, f.Ledgers, parts)
	r.Sim, r.Federation = mergeSimStats(parts, time.Since(f.watchedRun.Started)), f.federationResult(r.Committed)
	usage := f.runs[0].usage()
	for _, x := range f.runs[1:] {
		usage.Add(x.usage())
	}
	usage.Report(r, f.s)
	f.explain(r)
	f.checkPayments(r)
	out := &result.Outcome{Result: r, Load: load}
	stats.Judge(out, stats.DefaultGates)
	return out
}

// checkPayments adds the results of the cross-ledger payment audit to r.
func (f *federationRun) checkPayments(r *result.Result) {
	if v := f.auditor.Finish(); v != nil {
		r.Safety.Application = result.Fail
		f.addViolation(r, v.Invariant, fmt.Sprintf("%v: %s", f.Ledgers[v.Chain-f.Ledgers[0].Chain], v.Detail))
	} else if !f.auditor.Complete() {
		r.Safety.Unchecked = append(r.Safety.Unchecked, audit.Backing)
		r.Labels = append(r.Labels, "the audit across ledgers ended early, because a ledger's portals skipped blocks")
	}
	if f.s.Checks.Liveness && !f.stopped && (!f.Settled() || f.auditor.Complete() && f.auditor.Pending() > 0) {
		r.Safety.Liveness = result.Fail
		f.addViolation(r, "liveness", "remote payments have not ended")
	}
}

func (f *federationRun) addViolation(r *result.Result, invariant, detail string) {
	r.Safety.Violations = append(r.Safety.Violations, result.Violation{
		Invariant: invariant, AtS: result.Seconds(f.now), Node: int(protocols.Nobody), Detail: detail,
	})
}

func (f *federationRun) federationResult(committed int64) *result.Federation {
	hub, p := f.runs[0], f.Payments(f.now, !f.auditor.Complete())
	p.UplinkBytes = result.FixedRatio(hub.uplinkBytes(), p.Sent)
	from, window := slices.Concat(hub.windowCounters[0].busyTimeByLane, hub.windowCounters[0].cpuByGateway),
		int64(f.s.Window.Measure)
	for i, busy := range slices.Concat(hub.windowCounters[1].busyTimeByLane, hub.windowCounters[1].cpuByGateway) {
		p.HubBusy = max(p.HubBusy, result.FixedRatio(min(busy-from[i], window), window))
	}
	validators := 0
	for _, x := range f.runs {
		validators += x.s.N
	}
	return &result.Federation{
		Sites: f.s.Federation.Sites, Validators: validators, Hub: hub.s.Protocol, Payments: p,
		UplinkBytesPerReq: result.FixedRatio(hub.uplinkBytes(), committed),
	}
}

// uplinkBytes returns the traffic on all uplinks in the window.
func (x *run) uplinkBytes() (bytes int64) {
	for _, t := range x.uplinkTraffic(x.windowCounters[0], x.windowCounters[1]) {
		bytes += t.Bytes
	}
	return bytes
}

// mergeSimStats returns the first site's simulation statistics, with the event count and trace hash combined over all
// ledgers.
func mergeSimStats(parts []*result.Result, wall time.Duration) *result.Sim {
	sim, hash := *parts[1].Sim, sha256.New()
	sim.Events = 0
	for _, p := range parts {
		sim.Events += p.Sim.Events
		hash.Write([]byte(p.Sim.TraceHash))
	}
	sim.TraceHash = hex.EncodeToString(hash.Sum(nil))[:len(sim.TraceHash)]
	sim.WallS, sim.EventsPerS = result.Seconds(wall), result.FixedRatio(sim.Events*result.Second, max(int64(wall), 1))
	return &sim
}
