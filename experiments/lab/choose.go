// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/choose"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/consensus/edge"
)

// ChooseOptions are the flags of edgebft choose.
type ChooseOptions struct {
	// File describes the cluster: a file, the name of an example, or "" for the defaults. Set holds overrides of the form
	// key=value.
	File string
	Set  []string
	// Sweep holds the options for running the generated suite. Sweep.Suite is ignored.
	Sweep SweepOptions
	// DryRun prints the suite and runs nothing.
	DryRun bool
	// Out is the path of the scenario file for edgebft cluster up. By default it is written to the results directory.
	Out string
}

// chooseOutput is the output of edgebft choose --json.
type chooseOutput struct {
	Protocol string          `json:"protocol" doc:"empty if none fits"`
	Why      string          `json:"why,omitempty"`
	Change   string          `json:"change,omitempty"`
	Measured []candidate     `json:"measured"`
	Unfit    []unfitProtocol `json:"unfit"`
	Need     *choose.Need    `json:"-"`
	Results  string          `json:"results"`
	Cluster  string          `json:"cluster,omitempty"`
	Tuning   *tune.Report    `json:"tuning,omitempty"`
	Warning  string          `json:"warning,omitempty"`

	// Site and Command are set only if the cluster description includes devices. Command is the command line that repeats
	// the site's simulation with a crash.
	Site    *choose.SiteAdvice `json:"site,omitempty"`
	Command string             `json:"command,omitempty"`
	// Lifetime is set if a protocol is recommended for a site.
	Lifetime *capacity.Lifetime `json:"lifetime,omitempty"`

	// Boards is set if the machines' radios differ.
	Boards []advisedBoard `json:"boards,omitempty"`

	// hasRadioSettings is set if local processes cannot emulate the topology.
	hasRadioSettings bool
	faultNote        string // see sweep.Report.FaultNote
}

type candidate struct {
	Protocol string   `json:"protocol"`
	N        int      `json:"n"`
	P50MS    *float64 `json:"latency_p50_ms"`
	P99MS    *float64 `json:"latency_p99_ms"`
	PeakTPS  *float64 `json:"peak_tps"`
	PauseMS  *float64 `json:"pause_ms"`
	CostUSD  *float64 `json:"usd_per_million"`
	EnergyJ  *float64 `json:"energy_j_per_req"`
	CPUMS    *float64 `json:"cpu_ms_per_req"`
	Margin   float64  `json:"margin"`
	Verdict  string   `json:"verdict"`
	Devices  int      `json:"devices,omitempty"`
}

type unfitProtocol struct {
	Protocol string `json:"protocol"`
	Why      string `json:"why"`
}

// Choose simulates the protocols that a cluster could run, and recommends one of them.
func Choose(ctx context.Context, w IO, o ChooseOptions) error {
	need, err := choose.Load(o.File, o.Set...)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	catalog := w.catalog()
	top, err := topofile.LoadSites(need.Topology, catalog.TopologyFiles[need.Topology], need.Sites)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	candidates, out, err := choose.CandidatesAt(need, catalog.Registry, top)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	c := chooseOutput{Need: need, hasRadioSettings: top.HasRadioSettings()}
	for _, u := range out {
		c.Unfit = append(c.Unfit, unfitProtocol(u))
	}
	if len(candidates) == 0 {
		return c.print(w, nil, exit.Errorf(exit.Liveness, "no protocol tolerates %d %s fault(s) on %d nodes (reasons above); add nodes or relax the requirements", need.Survive, need.Faults, need.Nodes))
	}
	text, note, err := choose.CoveringSuite(catalog, need, candidates)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	c.Warning = note
	if o.DryRun {
		if w.JSON {
			return w.printJSON(map[string]string{"suite": string(text)})
		}
		_, err := w.Out.Write(text)
		return err
	}
	x := &openedSuite{catalog: catalog, env: discoverEnvironment(catalog)}
	if x.suite, err = suite.Parse(need.Name, text, ""); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if x.cells, err = x.suite.Expand(catalog); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	for _, warning := range doubt.Warnings(x.cells[0].Scenario) {
		c.Warning = strings.TrimPrefix(c.Warning+"; "+warning, "; ")
	}
	c.Results = filepath.Join(o.Sweep.Results, need.Name)
	x.store = store.At(c.Results)
	if err := x.announceChooseDuration(ctx, w, o.Sweep, need); err != nil {
		return err
	}
	if need.Tune && !w.Quiet {
		fmt.Fprintln(w.Err, "tuning every candidate first; --no-tune gives a quicker answer with default options")
	}
	if c.Tuning, err = x.tune(ctx, w, o.Sweep, nil); err != nil {
		return err
	}
	rep, err := runSuite(ctx, w, x, o.Sweep, suite.Shard{N: 1}, nil)
	if err != nil {
		return err
	}
	if rep.Interrupted {
		return exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")
	}
	if err := writeFiguresAndReport(x, rep.Records, new(sweepOutput)); err != nil {
		return err
	}
	advice, err := choose.Advise(need, candidates, rep.Groups)
	if err != nil {
		return err
	}
	c.Change, c.Site, c.faultNote = advice.Change, advice.Site, rep.FaultNote
	if advice.Best == nil {
		return c.print(w, advice, exit.Errorf(exit.Liveness, "no protocol meets all requirements; %s", advice.Change))
	}
	c.Protocol, c.Why = advice.Best.Name, advice.Why
	c.Boards = adviseBoards(top, &advice.Best.Candidate, need.Portals)
	if text, err = choose.Cluster(need, c.withTunedOptions(advice.Best.Candidate)); err != nil {
		return err
	}
	// Never overwrite a file that the user named. The default file may be replaced, because it is derived from the
	// results.
	if c.Cluster = o.Out; c.Cluster != "" {
		err = writeNewFile(c.Cluster, text)
	} else {
		c.Cluster = filepath.Join(c.Results, "cluster.yaml")
		err = store.Replace(c.Cluster, text)
	}
	if err != nil {
		return err
	}
	if c.Site != nil {
		c.Command = simCommand(c.Cluster, c.Site.Trial)
		if c.Lifetime, err = simulateLifetime(ctx, w, catalog, need, c.Cluster); err != nil {
			return err
		}
	}
	return c.print(w, advice, nil)
}

// simulateLifetime returns what the site in a scenario file needs in the long run.
func simulateLifetime(
	ctx context.Context, w IO, c *scenario.Catalog, need *choose.Need, file string,
) (*capacity.Lifetime, error) {
	s, err := scenario.Load(file)
	if err != nil {
		return nil, err
	}
	site, err := capacity.NewSite(c, s, capacity.NewRule("p99", need.Latency.Std()), need.Interval.Std())
	if err != nil {
		return nil, err
	}
	return site.Lifetime(ctx, new(CapacityOptions).newRunner(w, c), need.Devices)
}

// announceChooseDuration prints the expected duration of the cells that have no result yet.
func (x *openedSuite) announceChooseDuration(ctx context.Context, w IO, o SweepOptions, need *choose.Need) error {
	if need.Devices == 0 || w.Quiet {
		return x.announceCPUTime(ctx, w, o, suite.Shard{N: 1}, nil)
	}
	due, _, _, err := x.cellsToRun(suite.Shard{N: 1}, nil)
	if err != nil {
		return err
	}
	var cpu time.Duration
	for _, c := range due {
		cpu += capacity.CPUTime(c.Scenario.N, float64(c.Scenario.Workload.Rate)/1e6, c.Scenario.Window.Total())
	}
	line := "expected duration: roughly " + simwatch.Rough(wallTime(cpu, o.Jobs))
	if need.Tune {
		line += ", and several times as long for tuning"
	}
	fmt.Fprintln(w.Err, line)
	return nil
}

// withTunedOptions returns a copy of best that also has the tuned options with which best was measured.
func (c *chooseOutput) withTunedOptions(best choose.Candidate) *choose.Candidate {
	if c.Tuning == nil {
		return &best
	}
	options := map[string]string{}
	for _, r := range c.Tuning.Results {
		if r.Where[suite.Variant] == best.Name {
			maps.Copy(options, r.Options)
		}
	}
	maps.Copy(options, best.Options)
	best.Options = options
	return &best
}

// print writes the advice. Unless writing fails, it returns the parameter verdict as the command's error.
func (c *chooseOutput) print(w IO, a *choose.Advice, verdict error) error {
	var rows [][]string
	if a != nil {
		for _, m := range a.All {
			c.Measured = append(c.Measured, candidate{m.Name, m.N, nilIfNaN(m.P50), nilIfNaN(m.P99), nilIfNaN(m.Peak), nilIfNaN(m.Pause), nilIfNaN(m.Cost), nilIfNaN(m.Energy), nilIfNaN(m.CPU), m.Margin(), m.Verdict(), m.Devices})
			pause := "-"
			switch {
			case m.Stuck:
				pause = "not steady"
			case m.Pause > 0:
				pause = formatNumber(m.Pause/1000) + " s"
			}
			peak := formatNumber(m.Peak)
			if c.Site != nil {
				peak = fmt.Sprint(m.Devices)
			} else if m.Unbounded {
				peak = "over " + peak
			}
			rows = append(rows, []string{m.Name, fmt.Sprint(m.N), formatNumber(m.P50), formatNumber(m.P99), peak, pause, formatNumber(m.Cost), formatNumber(m.Energy), formatNumber(m.CPU), m.Verdict()})
		}
	}
	if w.JSON {
		if err := w.printJSON(c); err != nil {
			return err
		}
		return verdict
	}
	if err := writeTuning(w.Out, c.Tuning); err != nil {
		return err
	}
	load := "peak ops/s"
	if c.Site != nil {
		load = "devices passed"
		fmt.Fprintf(w.Out, "%s; one transaction per device every %s\n", c.Site.Shape, c.Need.Interval)
	}
	if len(rows) > 0 {
		if err := sweep.WriteTable(w.Out, []string{"protocol", "replicas", "p50 ms", "p99 ms", load, "leader crash", "USD/million", "J/op", "CPU ms/op", "verdict"}, rows); err != nil {
			return err
		}
		fmt.Fprintln(w.Out, "J/op omits radios and devices")
	}
	if a != nil && slices.ContainsFunc(a.All, func(m *choose.Measured) bool { return m.Options[edge.Name] != "" }) {
		fmt.Fprintln(w.Out, "(edge): with options.edge=true, which departs from the published protocol to save airtime")
	}
	for _, u := range c.Unfit {
		fmt.Fprintf(w.Out, "%s: %s\n", u.Protocol, u.Why)
	}
	if c.Warning != "" {
		fmt.Fprintln(w.Out, "warning:", c.Warning)
	}
	if c.faultNote != "" {
		fmt.Fprintln(w.Out, c.faultNote)
	}
	if c.Site != nil {
		fmt.Fprintln(w.Out, strings.Join(append([]string{"rule: " + c.Site.Rule}, c.Site.Notes...), "\nnote: "))
	}
	if c.Command != "" {
		fmt.Fprintln(w.Out, "repeat:", c.Command)
	}
	if c.Protocol != "" {
		fmt.Fprintf(w.Out, "\n%s: %s; %s\n", c.Protocol, a.Best.Verdict(), c.Why)
		printBoards(w.Out, c.Boards)
		if c.Lifetime != nil {
			fmt.Fprint(w.Out, c.Lifetime.Describe())
		}
		fmt.Fprintf(w.Out, "results  %s\nreport   %s\n", c.Results, filepath.Join(c.Results, "report.html"))
		if !c.hasRadioSettings {
			fmt.Fprintf(w.Out, "start    edgebft cluster up --scenario %s\n", c.Cluster)
		}
		if c.Site != nil || c.hasRadioSettings {
			fmt.Fprintf(w.Out, "deploy   edgebft cluster init DIR --scenario %s --hosts %s\n", c.Cluster, hostsArgument(c.Boards))
		}
	}
	return verdict
}

func nilIfNaN(v float64) *float64 {
	if math.IsNaN(v) {
		return nil
	}
	return &v
}

func formatNumber(v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	return stats.Number(v)
}
