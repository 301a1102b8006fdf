// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// IO holds the output streams of a subcommand, its output format, and the names that the program adds.
type IO struct {
	Out, Err io.Writer
	// Terminal says that Err is a terminal.
	Terminal bool
	// JSON asks for machine-readable results, Quiet for no progress.
	JSON, Quiet bool
	// Own are the protocols, applications and topologies of the program itself.
	Own *catalog.Own
}

// catalog returns the catalog that scenarios are resolved against.
func (w IO) catalog() *scenario.Catalog { return run.CatalogOf(w.Own) }

// noteOwnApplication reminds the user that the program's application is not the default.
func (w IO) noteOwnApplication() {
	if w.Own != nil && len(w.Own.Applications) > 0 {
		fmt.Fprintf(w.Err, "note: using a built-in workload; select this program's application with --workload %s\n",
			w.Own.Applications[0].Name)
	}
}

func (w IO) json(v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = w.Out.Write(append(b, '\n'))
	return err
}

// SimOptions are the flags of edgebft sim.
type SimOptions struct {
	// File is a scenario file, a scenario as JSON text, or "" for the defaults.
	File string
	// Set are overrides path=value, applied in order.
	Set []string
	// Machines run a scenario of mode cluster.
	Machines MachineOptions
	// DryRun prints the resolved scenario and does not run it.
	DryRun bool
}

// readScenario reads a scenario from a file, from JSON text, or from overrides alone.
func readScenario(file string, set []string) (s *scenario.Scenario, err error) {
	switch {
	case file == "":
		s, err = scenario.Parse("command line", []byte("{}"), set...)
	case strings.HasPrefix(strings.TrimSpace(file), "{"):
		s, err = scenario.Parse("command line", []byte(file), set...)
	default:
		s, err = scenario.Load(file, set...)
	}
	return s, exit.Wrap(exit.Usage, err)
}

// loadScenario reads and resolves a scenario.
func loadScenario(c *scenario.Catalog, file string, set []string) (*scenario.Scenario, error) {
	s, err := readScenario(file, set)
	if err == nil {
		err = exit.Wrap(exit.Usage, s.Resolve(c))
	}
	return s, err
}

// Sim runs one scenario in the simulator, or on real processes in mode local, and prints its
// result.
func Sim(ctx context.Context, w IO, o SimOptions) error {
	c := w.catalog()
	s, err := loadScenario(c, o.File, o.Set)
	if err != nil {
		return err
	}
	if o.DryRun {
		return w.json(s)
	}
	if !s.Document().HasKey("workload.app") {
		w.noteOwnApplication()
	}
	defer heap.Floor()()
	r, err := o.run(ctx, w, c, s)
	if err != nil {
		return err
	}
	if err := printResult(w, r); err != nil {
		return err
	}
	return verdict(s, r)
}

// run runs a resolved scenario in its mode.
func (o *SimOptions) run(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario) (r *result.Result, err error) {
	var out *result.Outcome
	if s.Mode != scenario.Sim || o.Machines.named() {
		out, err = real(ctx, w, c, s, &o.Machines)
	} else {
		out, err = run.Sim(ctx, c, s, run.Options{})
	}
	if err != nil {
		return nil, err
	}
	stats.Judge(out, stats.DefaultGates)
	return out.Result, nil
}

// real runs a scenario on real processes, which end also when this program is interrupted.
func real(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario, o *MachineOptions) (out *result.Outcome, err error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer func() {
		if err != nil && ctx.Err() != nil {
			out, err = nil, exit.Errorf(exit.Interrupted, "interrupted; the processes were stopped and their files removed")
		}
	}()
	cell := []*suite.Cell{{Scenario: s}}
	bench, err := w.bench(ctx, o, cell, cell)
	if err != nil {
		return nil, err
	}
	if bench != nil {
		defer func() { err = errors.Join(err, bench.Close()) }()
	}
	options := runOptions(w, ".", bench) // the directory for temporary files may be in memory, where a sync costs nothing
	options.Progress = loading(w)
	return deploy.Run(ctx, c, s, options)
}

// verdict turns a result into the error that the program ends with. A safety violation comes with the line
// that reproduces it.
func verdict(s *scenario.Scenario, r *result.Result) error {
	state, reason := r.Judge()
	if state == result.OK {
		return nil
	}
	if state == result.Violated {
		reason += "\nreproduce: " + Reproduce(s, nil)
	}
	if s.Mode == scenario.Sim && state == result.NoProgress && r.Safety.Liveness != result.Fail {
		reason += "; try a longer --duration" // the window ended before the first reply
	}
	return exit.Errorf(r.ExitCode(), "%s", reason)
}

// Reproduce returns the command line that runs a scenario again, with the program that ran it: the one that
// wrote m, or this one if m is nil.
func Reproduce(s *scenario.Scenario, m *store.Manifest) string {
	// Absolute paths work from every directory.
	named := *s
	if f := s.TopologyFile; f != nil && f.From != "" {
		named.Topology = f.From
	}
	if f := s.CostsFile; f != nil {
		named.Costs = f.From
	}
	if f := s.Workload.TraceFile; f != nil {
		named.Workload.Trace = f.From
	}
	b, err := json.Marshal(&named)
	if err != nil {
		return err.Error()
	}
	rev, version, system, arch := "", runtime.Version(), runtime.GOOS, runtime.GOARCH
	if m != nil {
		rev, version, system, arch = m.Revision.String(), m.Build.Go, m.Build.GOOS, m.Build.GOARCH
	} else {
		rev = store.Discover("").Revision.String()
	}
	return fmt.Sprintf("edgebft sim '%s'   # rev %s, %s, %s/%s", quotable(b), rev, version, system, arch)
}

// quotable writes JSON so that it can stand between single quotes of a shell: an apostrophe can only occur in
// strings, where JSON has an escape sequence for it.
func quotable(text []byte) []byte { return bytes.ReplaceAll(text, []byte("'"), []byte("\\u0027")) }

func printResult(w IO, r *result.Result) error {
	if w.JSON {
		b, err := r.Encode()
		if err != nil {
			return err
		}
		_, err = w.Out.Write(b)
		return err
	}
	rows := [][]string{
		{"protocol", fmt.Sprintf("%s, n=%d, f=%d", r.Protocol, r.N, r.F)},
		{"workload", fmt.Sprintf("%s, %s loop, %d clients", r.Workload, r.Load, r.Clients)},
		{"topology, costs", r.Topology + ", " + r.Costs},
		{"committed", fmt.Sprintf("%d in %s s (%d refused by rule, %d timed out, %d not submitted)", r.Committed, r.DurationS, r.Rejected, r.TimedOut, r.Failed)},
		{"throughput", short(r.ThroughputTPS) + " requests/s"},
	}
	if st := r.Steady; st.Attempts > 0 {
		rows = append(rows, []string{"adaptive window", fmt.Sprintf("%s s after a warm-up of %s s; goodput within %.1f %%",
			r.DurationS, st.WarmupS, 100*st.Interval.Float())})
	}
	rows = append(rows, usefulWork(r)...)
	rows = append(rows, [][]string{
		{"latency p50, p95, p99, max", fmt.Sprintf("%s, %s, %s, %s ms", short(r.LatencyMS.P50), short(r.LatencyMS.P95), short(r.LatencyMS.P99), short(r.LatencyMS.Max))},
		{"checks", checks(&r.Safety)},
		{"view changes", fmt.Sprint(r.ViewChanges)},
	}...)
	if c := r.Contention; c != nil {
		share := func(p *result.Fixed) string {
			if p == nil {
				return "not measured"
			}
			return fmt.Sprintf("%.4g %%", 100*p.Float())
		}
		rows = append(rows, []string{"at once, in different orders, in conflict", fmt.Sprintf("%.4g, %s, %s", c.Overlap.Float(), share(c.Divergence), share(c.Conflict))})
	}
	rows = append(rows, instances(r)...)
	rows = append(rows, gossipRows(r.Gossip)...)
	if c := r.Counters; c["gateway_requests"] > 0 {
		rows = append(rows, []string{"gateways", fmt.Sprintf("%d transactions in %d requests; devices timed out %d times, had %d replies verified and detected %d false replies",
			c["gateway_transactions"], c["gateway_requests"], c["gateway_silent"], c["gateway_checks"], c["gateway_lies"])})
	}
	rows = append(rows, [][]string{
		{"messages, bytes per request", short(r.Cost.MsgsPerReq) + ", " + short(r.Cost.BytesPerReq)},
		{"MACs per request, busiest replica", short(r.Cost.MACOpsBottleneckPerReq)},
		{"signatures, verifications per request", short(r.Cost.SignPerReq) + ", " + short(r.Cost.VerifyPerReq)},
	}...)
	rows = append(rows, channelRows(r.Channels)...)
	rows = append(rows, price(&r.Cost)...)
	if r.Sim != nil {
		rows = append(rows, []string{"simulated", fmt.Sprintf("%s s in %s s, %s events/s", short(r.Sim.VirtualS), short(r.Sim.WallS), short(r.Sim.EventsPerS))},
			[]string{"trace hash", r.Sim.TraceHash})
	}
	if x := r.Real; x != nil {
		fsync := x.Fsync
		if x.LogFS != "" { // it is not known of replicas on other machines
			fsync += " (" + x.LogFS + ")"
		}
		rows = append(rows, []string{"fsync, MACs", fsync + ", " + x.MAC},
			[]string{"machine busy, by others", fmt.Sprintf("%s, %s of %d cores; %d threads per replica", percent(x.HostPermille), percent(x.OthersPermille), x.Cores, x.Threads)},
			[]string{"executions compared", fmt.Sprintf("%d of %d positions", x.Compared, x.Positions)})
		if r.Cost.CPUMSPerReq != nil {
			rows = append(rows, []string{"CPU time of replicas per request", short(r.Cost.CPUMSPerReq) + " ms"})
		}
		if r.Cost.WrittenBytesPerReq != nil {
			rows = append(rows, []string{"written to the disk of a replica per request", short(r.Cost.WrittenBytesPerReq) + " bytes"})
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
	rows = append(rows, explainRows(r)...)
	return sweep.WriteTable(w.Out, []string{"", "seed " + fmt.Sprint(r.Seed)}, rows)
}

// usefulWork returns the rows on the work that the application accepted. A workload that has no outcomes and no
// rejected requests, such as micro, needs none.
func usefulWork(r *result.Result) (rows [][]string) {
	if r.Committed > 0 && (len(r.Outcomes) > 0 || r.Rejected > 0) {
		rows = append(rows, []string{"goodput", fmt.Sprintf("%s requests/s (%.3g %% rejected)", short(r.GoodputTPS), 100*r.RejectedShare().Float())})
	}
	for _, o := range r.Outcomes {
		rows = append(rows, []string{strings.ReplaceAll(o.Name, "_", " "), fmt.Sprintf("%d (%s/s)", o.Count, short(o.PerS))})
	}
	if r.Validity.GeneratorLimited {
		rows = append(rows, []string{"limited by", "the workload, which left clients idle; the protocol may be faster"})
	}
	return rows
}

// short rounds a number for people; --json has all digits.
func short(v interface{ Float() float64 }) string { return stats.Number(v.Float()) }

// checks lists the verdicts on a run, the broken ones first.
func checks(s *result.Safety) string {
	by := map[result.Verdict][]string{}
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
		by[c.v] = append(by[c.v], c.name)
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
	return strings.Join(parts, "; ")
}

// price describes the energy of a transaction and the cost of a million.
func price(c *result.Cost) [][]string {
	if c.CPCTUSD == nil {
		if c.CPUMSPerReq != nil {
			return [][]string{{"cost", "- (no transaction was confirmed)"}}
		}
		return [][]string{{"cost", "unknown without CPU costs"}}
	}
	var rows [][]string
	if c.EnergyJPerReq != nil {
		rows = append(rows, []string{"energy per transaction", short(c.EnergyJPerReq) + " J"})
	}
	million := func(d result.Dollars) string { return fmt.Sprintf("%.4g", d.Float()*1e6) }
	p := c.CPCTParts
	return append(rows, []string{"cost per million transactions", fmt.Sprintf("%s USD (hosts %s, energy %s, network %s, storage %s)",
		million(*c.CPCTUSD), million(p.HostsUSD), million(p.EnergyUSD), million(p.NetworkUSD), million(p.StorageUSD))})
}

// shownSwitches bounds the printed switches; the result has more.
const shownSwitches = 8

// instances describes which instances of a composition served, and when they changed.
func instances(r *result.Result) [][]string {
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
	for _, s := range r.Switches[:min(len(r.Switches), shownSwitches)] {
		took := "nothing committed after it"
		if s.TookMS != nil {
			took = "next commit after " + s.TookMS.String() + " ms"
		}
		rows = append(rows, []string{"  at " + s.AtS.String() + " s", fmt.Sprintf("%s -> %s (%s), %s", s.From, s.To, s.Reason, took)})
	}
	return rows
}

// percent writes thousandths as per cent; -1 is unknown.
func percent(permille int) string {
	if permille < 0 {
		return "unknown"
	}
	return fmt.Sprintf("%d.%d %%", permille/10, permille%10)
}

// channelRows describes the use of shared channels.
func channelRows(channels []result.Channel) (rows [][]string) {
	for _, c := range channels {
		rows = append(rows, []string{"channel " + c.Name, fmt.Sprintf("%.0f %% busy (collisions %.0f %%, neighbours %.0f %%); stations: %d, device radios: %d",
			100*c.Utilization.Float(), 100*c.Collisions.Float(), 100*c.Neighbours.Float(), c.Stations, c.DeviceRadios)})
		if c.AirtimeMSPerReq != nil {
			rows = append(rows, []string{"airtime of " + c.Name + " per request", fmt.Sprintf("%s ms, with %.1f packets per transmission", short(*c.AirtimeMSPerReq), c.PacketsPerAggregate.Float())})
		}
	}
	return rows
}
