// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
)

func printResult(w IO, r *result.Result) error {
	if w.JSON {
		b, err := r.Encode()
		if err != nil {
			return err
		}
		_, err = w.Out.Write(b)
		return err
	}
	costs := r.Costs
	if costs == "topology" {
		costs = "CPU and disk costs of its machines"
	}
	rows := [][]string{
		{"protocol", fmt.Sprintf("%s, n=%d, f=%d", display.WithEdge(r.Protocol, r.Edge), r.N, r.F)},
		{"workload", fmt.Sprintf("%s, %s loop, %d clients", r.Workload, r.Load, r.Clients)},
		{"topology, costs", r.Topology + ", " + costs},
		{"committed", fmt.Sprintf("%d in %s s (%d rejected by the application, %d timed out, %d not submitted)", r.Committed, r.DurationS, r.Rejected, r.TimedOut, r.Failed)},
		{"throughput", formatShort(r.ThroughputTPS) + " requests/s"},
	}
	if shape := r.DescribeShape(); shape != "" && r.Federation != nil {
		rows = slices.Insert(rows, 2, []string{"all sites", shape})
	} else if shape != "" {
		rows = slices.Insert(rows, 2, []string{"site", shape})
	}
	if st := r.Steady; st.Attempts > 0 {
		rows = append(rows, []string{"adaptive window", fmt.Sprintf("%s s after a warm-up of %s s; goodput within %.1f %%",
			r.DurationS, st.WarmupS, 100*st.Interval.Float())})
	}
	rows = append(rows, goodputRows(r)...)
	rows = append(rows, [][]string{
		{"latency p50, p95, p99, max", fmt.Sprintf("%s, %s, %s, %s ms", formatShort(r.LatencyMS.P50), formatShort(r.LatencyMS.P95), formatShort(r.LatencyMS.P99), formatShort(r.LatencyMS.Max))},
		{"checks", describeChecks(&r.Safety)},
		{"view changes", fmt.Sprint(r.ViewChanges)},
	}...)
	if r.LongestOutageMS > 0 && (r.ViewChanges > 0 || r.InstanceChanges > 0 || r.Recovery != nil) {
		rows = append(rows, []string{"longest outage", formatShort(r.LongestOutageMS) + " ms"})
	}
	rows = append(rows, federationRows(r.Federation)...)
	rows = append(rows, recoveryRows(r.Recovery)...)
	rows = append(rows, placementRows(r.Placement)...)
	rows = append(rows, contentionRows(r.Contention)...)
	rows = append(rows, instanceRows(r)...)
	rows = append(rows, gossipRows(r.Gossip)...)
	if c := r.Counters; c["gateway_requests"] > 0 {
		text := fmt.Sprintf("%d transactions in %d requests; devices timed out %d times",
			c["gateway_transactions"], c["gateway_requests"], c["gateway_silent"])
		if r.Shape != nil && r.Shape.Portals > 0 {
			rows = append(rows, []string{"portals", text})
		} else {
			text += fmt.Sprintf(", had %d replies verified and detected %d false replies", c["gateway_checks"], c["gateway_lies"])
			rows = append(rows, []string{"gateways", text})
		}
	}
	rows = append(rows, [][]string{
		{"messages, bytes per request", formatShort(r.Cost.MsgsPerReq) + ", " + formatShort(r.Cost.BytesPerReq)},
		{"MACs per request, busiest replica", formatShort(r.Cost.MACOpsBottleneckPerReq)},
		{"signatures, verifications per request", formatShort(r.Cost.SignPerReq) + ", " + formatShort(r.Cost.VerifyPerReq)},
	}...)
	rows = append(rows, channelRows(r)...)
	rows = append(rows, storageRows(r.Storage)...)
	rows = append(rows, priceRows(&r.Cost)...)
	if r.Sim != nil {
		rows = append(rows, []string{"simulated", fmt.Sprintf("%s s in %s s, %s events/s", formatShort(r.Sim.VirtualS), formatShort(r.Sim.WallS), formatShort(r.Sim.EventsPerS))},
			[]string{"trace hash", r.Sim.TraceHash})
	}
	if x := r.Real; x != nil {
		fsync := x.Fsync
		if x.LogFS != "" { // unknown for remote replicas
			fsync += " (" + x.LogFS + ")"
		}
		rows = append(rows, []string{"fsync, MACs", fsync + ", " + x.MAC},
			[]string{"machine busy, by others", fmt.Sprintf("%s, %s of %d cores; %d threads per replica", formatPermilleAsPercent(x.HostPermille), formatPermilleAsPercent(x.OthersPermille), x.Cores, x.Threads)},
			[]string{"executions compared", fmt.Sprintf("%d of %d positions", x.Compared, x.Positions)})
		if r.Cost.CPUMSPerReq != nil {
			rows = append(rows, []string{"CPU time of replicas per request", formatShort(r.Cost.CPUMSPerReq) + " ms"})
		}
		if r.Cost.WrittenBytesPerReq != nil {
			rows = append(rows, []string{"written to the disk of a replica per request", formatShort(r.Cost.WrittenBytesPerReq) + " bytes"})
		}
	}
	if r.Committed == 0 {
		rows = append(rows, []string{"note", "no request was answered in the measured window, so latency and cost are undefined"})
	}
	for _, key := range slices.Sorted(maps.Keys(r.Derived)) {
		rows = append(rows, []string{"derived from the topology", key + ": " + r.Derived[key]})
	}
	for _, l := range r.Labels {
		rows = append(rows, []string{"note", l})
	}
	for _, warning := range r.Warnings {
		rows = append(rows, []string{"warning", warning})
	}
	rows = append(rows, explanationRows(r)...)
	if err := sweep.WriteTable(w.Out, []string{"", "seed " + fmt.Sprint(r.Seed)}, rows); err != nil {
		return err
	}
	if len(r.Traffic) == 0 {
		return nil
	}
	if err := writeLayers(w.Out, r.Layers); err != nil {
		return err
	}
	if err := writeRadios(w.Out, r.Radios); err != nil {
		return err
	}
	return writeTraffic(w.Out, r.Traffic)
}

// storageRows describes the growth of the state and the disk writes. Only an application whose state grows needs them.
func storageRows(s *result.Storage) (rows [][]string) {
	if s == nil {
		return nil
	}
	if g := s.State; g != nil {
		rows = append(rows, []string{"state growth per request", fmt.Sprintf("%.0f bytes of memory; history: %.0f",
			g.BytesPerReq.Float(), g.HistoryBytesPerReq.Float())})
	}
	if s.LogBytesPerDay != nil && s.SnapshotBytesPerDay != nil {
		rows = append(rows, []string{"a replica writes per day", fmt.Sprintf("%s, plus %s once the state is large",
			lifetime.FormatGB(*s.LogBytesPerDay), lifetime.FormatGB(*s.SnapshotBytesPerDay))})
	}
	return rows
}

// recoveryRows describes the latency before and after a crash.
func recoveryRows(r *result.Recovery) [][]string {
	if r == nil {
		return nil
	}
	percentiles := func(l result.Latency) string {
		return fmt.Sprintf("%s, %s, %s ms", formatShort(l.P50), formatShort(l.P95), formatShort(l.P99))
	}
	return [][]string{
		{"p50, p95, p99 before the crash", percentiles(r.BeforeMS)},
		{
			fmt.Sprintf("the same from %s s after it", r.AfterS-r.CrashS),
			fmt.Sprintf("%s, without one failover of %s ms per radio", percentiles(r.AfterMS), r.FailoverMS),
		},
	}
}

// contentionRows describes how the requests of different clients overlapped. It omits shares that were not measured.
func contentionRows(c *result.Contention) [][]string {
	if c == nil {
		return nil
	}
	rows := [][]string{{"concurrent clients", fmt.Sprintf("%.4g on average", c.Overlap.Float())}}
	if p := c.Divergence; p != nil {
		rows = append(rows, []string{"reordered requests", fmt.Sprintf("%.4g %% reached replicas in different orders", 100*p.Float())})
	}
	if p := c.Conflict; p != nil {
		rows = append(rows, []string{"conflicts", fmt.Sprintf("%.4g %% of requests were sent during a data conflict", 100*p.Float())})
	}
	return rows
}

// goodputRows returns the rows that describe the work that the application accepted. A workload that has neither
// outcomes nor rejected requests, such as micro, needs no such rows.
func goodputRows(r *result.Result) (rows [][]string) {
	if r.Committed > 0 && (len(r.Outcomes) > 0 || r.Rejected > 0) {
		rows = append(rows, []string{"goodput", fmt.Sprintf("%s requests/s (%.3g %% rejected)", formatShort(r.GoodputTPS), 100*r.RejectedShare().Float())})
	}
	for _, o := range r.Outcomes {
		rows = append(rows, []string{strings.ReplaceAll(o.Name, "_", " "), fmt.Sprintf("%d (%s/s)", o.Count, formatShort(o.PerS))})
	}
	for _, e := range r.StoryEvents {
		rows = append(rows, []string{strings.ReplaceAll(e.Name, "_", " "), fmt.Sprintf("%d (%s/s)", e.Count, formatShort(e.PerS))})
	}
	if r.Validity.GeneratorLimited {
		rows = append(rows, []string{"limited by", "the workload, which left clients idle; the protocol may be faster"})
	}
	return rows
}

// formatShort rounds a number for human-readable output. The JSON output keeps all digits.
func formatShort(v interface{ Float() float64 }) string { return stats.Number(v.Float()) }

// describeChecks lists the verdicts of a run's checks, with the failed checks first.
func describeChecks(s *result.Safety) string {
	by, skipped := map[result.Verdict][]string{}, ""
	for _, c := range []struct {
		name string
		v    result.Verdict
	}{
		{"agreement", s.Agreement},
		{"integrity", s.Integrity},
		{"validity", s.Validity},
		{"linearizability", s.Linearizable},
		{"state roots", s.Root},
		{"application", s.Application},
		{"liveness", s.Liveness},
	} {
		if c.name == "application" && c.v == result.Undecided {
			skipped = "; no application invariants were checked"
			continue
		}
		by[c.v] = append(by[c.v], c.name)
	}
	for _, v := range s.Violations { // protocol-specific invariants have no verdict field
		if !slices.Contains(by[result.Fail], v.Invariant) && v.Invariant != "linearizable" && v.Invariant != "root" {
			by[result.Fail] = append(by[result.Fail], v.Invariant)
		}
	}
	var parts []string
	for _, v := range []struct {
		v    result.Verdict
		text string
	}{{result.Fail, "BROKEN"}, {result.Pass, "ok"}, {result.Undecided, "undecided"}} {
		if len(by[v.v]) > 0 {
			parts = append(parts, v.text+": "+strings.Join(by[v.v], ", "))
		}
	}
	return strings.Join(parts, "; ") + skipped
}

// priceRows describes the energy per transaction and the cost per million transactions.
func priceRows(c *result.Cost) [][]string {
	if c.CPCTUSD == nil {
		if c.CPUMSPerReq != nil {
			return [][]string{{"cost", "- (no transaction was confirmed)"}}
		}
		return [][]string{{"cost", "unknown without CPU costs"}}
	}
	var rows [][]string
	if c.EnergyJPerReq != nil {
		rows = append(rows, []string{"energy per transaction", formatShort(c.EnergyJPerReq) + " J, without radios and devices"})
	}
	million := func(d result.Dollars) string { return fmt.Sprintf("%.4g", d.Float()*1e6) }
	p := c.CPCTParts
	return append(rows, []string{"cost per million transactions", fmt.Sprintf("%s USD (hosts %s, energy %s, network %s, storage %s)",
		million(*c.CPCTUSD), million(p.HostsUSD), million(p.EnergyUSD), million(p.NetworkUSD), million(p.StorageUSD))})
}

// maxShownSwitches limits the number of printed instance switches. The JSON result lists more.
const maxShownSwitches = 8

// instanceRows describes which protocol instances of a composition served the requests, and when the composition
// switched between them.
func instanceRows(r *result.Result) [][]string {
	if len(r.Instances) == 0 {
		return nil
	}
	var served, shares []string
	for _, k := range r.Instances {
		served = append(served, fmt.Sprintf("%s %d", k.Kind, k.Committed))
		if k.Share != nil {
			shares = append(shares, fmt.Sprintf("%s %.1f %%", k.Kind, 100*k.Share.Float()))
		}
	}
	var rows [][]string
	if len(shares) > 0 {
		rows = append(rows, []string{"share served in the window", strings.Join(shares, ", ")})
	}
	rows = append(rows,
		[]string{"requests served in the whole run", strings.Join(served, ", ")}, []string{"switches", fmt.Sprint(r.InstanceChanges)})
	for _, s := range r.Switches[:min(len(r.Switches), maxShownSwitches)] {
		took := "nothing committed after it"
		if s.TookMS != nil {
			took = "next commit after " + formatShort(s.TookMS) + " ms"
		}
		rows = append(rows, []string{"  at " + s.AtS.String() + " s", fmt.Sprintf("%s -> %s (%s), %s", s.From, s.To, s.Reason, took)})
	}
	return rows
}

// formatPermilleAsPercent formats a value in thousandths as a percentage. A negative value gives "unknown".
func formatPermilleAsPercent(permille int) string {
	if permille < 0 {
		return "unknown"
	}
	return fmt.Sprintf("%d.%d %%", permille/10, permille%10)
}

// channelRows describes the use of shared channels and uplinks.
func channelRows(r *result.Result) (rows [][]string) {
	for _, u := range r.Uplinks {
		describe := func(t result.UplinkTraffic) string {
			return fmt.Sprintf("%.0f %% of %s Mbit/s", 100*t.Utilization.Float(), formatShort(t.CapacityMbit))
		}
		rows = append(rows, []string{"uplink of " + u.Site, fmt.Sprintf("up %s, down %s; packets dropped: %d",
			describe(u.Up), describe(u.Down), u.Up.Dropped+u.Down.Dropped)})
	}
	for _, c := range r.Channels {
		rows = append(rows, []string{"channel " + c.Name, fmt.Sprintf("%.0f %% busy (collisions %.0f %%, neighbours %.0f %%); stations: %d, device radios: %d",
			100*c.Utilization.Float(), 100*c.Collisions.Float(), 100*c.Neighbours.Float(), c.Stations, c.DeviceRadios)})
		if c.AirtimeMSPerReq != nil {
			rows = append(rows, []string{"airtime of " + c.Name + " per request", fmt.Sprintf("%s ms, with %.1f packets per transmission", formatShort(*c.AirtimeMSPerReq), c.PacketsPerAggregate.Float())})
		}
		if limit := c.LimitTPS.Float(); limit > 0 {
			rows = append(rows, []string{"limit of " + c.Name, fmt.Sprintf("%.0f transactions/s, of which the goodput is %.0f %%",
				limit, 100*r.GoodputTPS.Float()/limit)})
		}
	}
	return rows
}
