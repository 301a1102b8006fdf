// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/machine"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/cgroup"
	"github.com/edgebft/edgebft/netsim/profile"
)

// Accuracy targets and load limits of edgebft validate, in thousandths. A row is checked only if total CPU utilisation
// is at most maxBusyPermille and unrelated processes use at most maxOtherCPUPermille. On a busier machine, the OS
// scheduler dominates the result.
const (
	maxThroughputErrorPermille = 150
	maxLatencyErrorPermille    = 100
	maxBusyPermille            = 800
	maxOtherCPUPermille        = 100
)

// ValidateOptions are the flags of edgebft validate.
type ValidateOptions struct {
	// N lists the cluster sizes (numbers of replicas) to measure.
	N []int
	// Set holds scenario overrides that apply to all rows of the comparison.
	Set []string
	// Costs is a cost profile of this machine. If it is empty, the machine is calibrated first.
	Costs string
	// Rounds is the number of times that each row is measured on real processes. The table shows the medians.
	Rounds int
	// Duration is the length of each measured window.
	Duration time.Duration
	// Clients is the number of closed-loop clients that measure the peak throughput.
	Clients int
	// Floor measures the echo baseline instead of validating the simulator; see [Floor].
	Floor bool
}

// validationRow is one row of the comparison.
type validationRow struct {
	N    int    `json:"n"`
	Load string `json:"load"`
	// RateTPS is the offered load, 0 in a closed loop.
	RateTPS int64       `json:"rate_tps"`
	Clients int         `json:"clients"`
	Real    measurement `json:"real"`
	Sim     measurement `json:"sim"`
	// Errors are signed: (sim - real) / real in thousandths.
	ThroughputError int64 `json:"throughput_error_permille"`
	P50Error        int64 `json:"latency_p50_error_permille"`
	P99Error        int64 `json:"latency_p99_error_permille"`
	// A spread is the maximum minus the minimum over the repeated real runs, in thousandths of the median.
	ThroughputSpread int64 `json:"throughput_spread_permille"`
	P50Spread        int64 `json:"latency_p50_spread_permille"`
	// Others is the CPU share of unrelated processes in thousandths, as the median over the repeated real runs.
	Others int `json:"others_cpu_permille"`
	// LagP99 is the 99th percentile of the real load generator's send lag, as the median over the repeated real runs.
	LagP99 result.Millis `json:"generator_lag_p99_ms"`
	// Judged is set if the row is checked against the targets. Otherwise Why gives the reason.
	Judged bool   `json:"judged"`
	Why    string `json:"not_judged_because,omitempty"`
	Within bool   `json:"within_targets"`
}

// measurement holds the results of either the real processes or the simulator.
type measurement struct {
	ThroughputTPS result.Fixed  `json:"throughput_tps"`
	P50           result.Millis `json:"latency_p50_ms"`
	P99           result.Millis `json:"latency_p99_ms"`
	// Busy is the utilisation of the machine in thousandths.
	Busy int `json:"cpu_permille"`
	// CPU time of the replicas per request.
	CPU result.Fixed `json:"cpu_ms_per_req"`
}

func measurementOf(r *result.Result) measurement {
	s := measurement{ThroughputTPS: r.ThroughputTPS, P50: r.LatencyMS.P50, P99: r.LatencyMS.P99, Busy: r.Validity.BottleneckPermille}
	if r.Cost.CPUMSPerReq != nil {
		s.CPU = *r.Cost.CPUMSPerReq
	}
	return s
}

// validationReport is the output of edgebft validate --json.
type validationReport struct {
	Host        profile.Host    `json:"host"`
	Profile     string          `json:"profile"`
	Hash        string          `json:"profile_hash"`
	Date        string          `json:"date"`
	Cores       int             `json:"cores"`
	Rounds      int             `json:"rounds"`
	Rows        []validationRow `json:"rows"`
	Marketplace marketRows      `json:"marketplace"`
}

// simulatorValidator runs the scenarios of edgebft validate.
type simulatorValidator struct {
	w          IO
	o          ValidateOptions
	c          *scenario.Catalog
	profile    *profile.Profile
	daemonPath string
}

// localProfileFile is the file name by which the simulated scenarios refer to this machine's cost profile.
const localProfileFile = "./this-machine.yaml"

// Validate runs the same scenarios in the simulator and on real processes, and prints the errors of the
// simulator.
func Validate(ctx context.Context, w IO, o ValidateOptions) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.Rounds < 1 || o.Duration <= 0 || o.Clients < 1 || len(o.N) == 0 {
		return exit.Errorf(exit.Usage, "--rounds is %d, --duration %v, --clients %d, and there are %d values of --n; each must be at least 1", o.Rounds, o.Duration, o.Clients, len(o.N))
	}
	if o.Floor {
		return Floor(ctx, w, o)
	}
	v, err := newSimulatorValidator(w, o)
	if err != nil {
		return err
	}
	out, err := v.runAll(ctx)
	if err != nil && ctx.Err() != nil {
		return exit.Errorf(exit.Interrupted, "interrupted; the processes were stopped and their files removed")
	}
	if err != nil {
		return err
	}
	if w.JSON {
		err = w.printJSON(out)
	} else {
		err = out.print(w)
	}
	if err != nil {
		return err
	}
	for _, r := range out.Rows {
		if r.Judged && !r.Within {
			return exit.Errorf(exit.Liveness, "n = %d, %s: throughput is off by %s and median latency by %s; the targets are %s and %s", r.N, r.Load, formatSignedPercent(r.ThroughputError), formatSignedPercent(r.P50Error), formatSignedPercent(maxThroughputErrorPermille), formatSignedPercent(maxLatencyErrorPermille))
		}
	}
	return out.Marketplace.check()
}

// newSimulatorValidator returns a validator. It locates the daemon binary now, so that a missing daemon is reported
// before anything runs.
func newSimulatorValidator(w IO, o ValidateOptions) (v *simulatorValidator, err error) {
	v = &simulatorValidator{w: w, o: o, c: w.catalog()}
	v.daemonPath, err = deploy.DaemonOf(v.c)
	return v, err
}

func (v *simulatorValidator) logf(format string, args ...any) {
	if !v.w.Quiet {
		fmt.Fprintf(v.w.Err, format+"\n", args...)
	}
}

func (v *simulatorValidator) runAll(ctx context.Context) (*validationReport, error) {
	var err error
	if v.o.Costs != "" {
		v.profile, err = profile.Load(v.o.Costs)
		err = exit.Wrap(exit.Usage, err)
	} else {
		v.logf("measuring this machine")
		// Accept a noisy calibration (Force), because the spread in the result rows shows the noise anyway.
		v.profile, err = machine.Measure(ctx, v.c, profile.Options{Name: "this-machine", Dir: ".", Force: true}, deploy.RunOptions{Dir: ".", Daemon: v.daemonPath, Logger: warningLogger(v.w.Err)})
	}
	if err != nil {
		return nil, err
	}
	v.useProfile(v.profile)
	out := &validationReport{
		Host: v.profile.Host, Profile: v.profile.Name, Hash: v.profile.Hash, Date: time.Now().UTC().Format(time.DateOnly),
		Cores: cgroup.Cores(), Rounds: v.o.Rounds,
	}
	// Measure the marketplace first, while the machine's calibration is still recent.
	if out.Marketplace, err = v.measureMarketplace(ctx); err != nil {
		return nil, err
	}
	for _, n := range v.o.N {
		rows, err := v.measureClusterSize(ctx, n)
		if err != nil {
			return nil, err
		}
		out.Rows = append(out.Rows, rows...)
	}
	return out, nil
}

// minWindowRequests is the approximate minimum number of requests per window for a meaningful median.
const minWindowRequests = 30

// measureClusterSize runs all loads with n replicas. It measures the peak first, because the other loads are fractions
// of it.
func (v *simulatorValidator) measureClusterSize(ctx context.Context, n int) ([]validationRow, error) {
	peak, err := v.measureRow(ctx, n, "closed loop", v.o.Clients, 0)
	if err != nil {
		return nil, err
	}
	var rows []validationRow
	for _, x := range []struct {
		name    string
		percent int64
	}{{"unloaded", 1}, {"light", 10}, {"half", 50}, {"near the knee", 80}} {
		rate := max(int64(peak.Real.ThroughputTPS)*x.percent/100/1e6, 1, int64(minWindowRequests*time.Second/v.o.Duration))
		r, err := v.measureRow(ctx, n, x.name, 4*v.o.Clients, rate)
		if err != nil {
			return nil, err
		}
		rows = append(rows, *r)
	}
	return append(rows, *peak), nil
}

// useProfile selects the cost profile for subsequent simulations.
func (v *simulatorValidator) useProfile(p *profile.Profile) {
	v.c.Files = map[string]*scenario.File{localProfileFile: scenario.NewFile(localProfileFile, localProfileFile, p.Encode())}
}

// measureRow runs one load in the simulator and on real processes. A rate of 0 selects a closed loop.
func (v *simulatorValidator) measureRow(
	ctx context.Context, n int, name string, clients int, rate int64,
) (*validationRow, error) {
	if v.o.Costs == "" { // recalibrate, because the machine's speed may have changed
		now, err := machine.Again(ctx, v.c, v.profile, deploy.RunOptions{Dir: ".", Daemon: v.daemonPath, Logger: warningLogger(v.w.Err)})
		if err != nil {
			return nil, err
		}
		v.useProfile(now)
	}
	real, model, err := v.realAndSimulatedScenarios(v.rowOverrides(n, clients, rate))
	if err != nil {
		return nil, err
	}
	out := &validationRow{N: n, Load: name, RateTPS: rate, Clients: clients}
	v.logf("n = %d, %s: simulating", n, name)
	sim, err := run.Sim(ctx, v.c, model, run.Options{})
	if err != nil {
		return nil, err
	}
	out.Sim = measurementOf(sim.Result)
	var rounds []measurement
	var others []int
	var lags []result.Millis
	for i := range v.o.Rounds {
		v.logf("n = %d, %s: round %d of %d", n, name, i+1, v.o.Rounds)
		r, err := deploy.Run(ctx, v.c, real, deploy.RunOptions{Dir: ".", Daemon: v.daemonPath, Logger: warningLogger(v.w.Err)})
		if err != nil {
			return nil, err
		}
		rounds, others = append(rounds, measurementOf(r.Result)), append(others, r.Result.Real.OthersPermille)
		// The simulator does not model generator lag, so the table reports it.
		lags = append(lags, r.Result.Validity.GeneratorLagP99MS)
		if state, reason := r.Result.Judge(); state == result.Violated || r.Result.ExitCode() == exit.Liveness {
			return nil, exit.Errorf(r.Result.ExitCode(), "n = %d, %s: %s", n, name, reason)
		}
	}
	slices.Sort(lags)
	out.LagP99 = lags[(len(lags)-1)/2]
	out.compare(rounds, others)
	return out, nil
}

// rowOverrides returns the overrides that the simulated and the real run of a row share.
func (v *simulatorValidator) rowOverrides(n, clients int, rate int64) []string {
	set := []string{
		"protocol=pbft", "n=" + strconv.Itoa(n), "clients=" + strconv.Itoa(clients), "client_hosts=1",
		"workload.app=micro", "workload.request_bytes=128B", "options.log=false", "window.measure=" + v.o.Duration.String(), "window.warmup=1s",
		"checks.linearizability=false",
	}
	if rate > 0 {
		set = append(set, "workload.kind=open", "workload.rate="+strconv.FormatInt(rate, 10)+"/s")
	}
	return append(set, v.o.Set...)
}

// realAndSimulatedScenarios builds two scenarios from the same overrides: one for real processes and one for the
// simulator.
func (v *simulatorValidator) realAndSimulatedScenarios(set []string) (real, model *scenario.Scenario, err error) {
	if real, err = v.scenario(append(set, "mode=local", "fsync=off")); err != nil {
		return nil, nil, err
	}
	model, err = v.scenario(append(set, "mode=sim", "placement=shared", "cores="+strconv.Itoa(cgroup.Cores()), "costs="+localProfileFile, "topology=lan"))
	return real, model, err
}

func (v *simulatorValidator) scenario(set []string) (*scenario.Scenario, error) {
	return loadScenario(v.c, "", set)
}

// compare takes the medians of the repeated real runs, and checks the row against the accuracy targets.
func (r *validationRow) compare(rounds []measurement, others []int) {
	var spread int64
	pick := func(of func(*measurement) int64) (median int64) {
		list := make([]int64, len(rounds))
		for i := range rounds {
			list[i] = of(&rounds[i])
		}
		slices.Sort(list)
		median = list[(len(list)-1)/2]
		spread = permille(list[len(list)-1]-list[0], median)
		return median
	}
	r.Real.ThroughputTPS = result.Fixed(pick(func(s *measurement) int64 { return int64(s.ThroughputTPS) }))
	r.ThroughputSpread = spread
	r.Real.P50 = result.Millis(pick(func(s *measurement) int64 { return int64(s.P50) }))
	r.P50Spread = spread
	r.Real.P99 = result.Millis(pick(func(s *measurement) int64 { return int64(s.P99) }))
	r.Real.Busy = int(pick(func(s *measurement) int64 { return int64(s.Busy) }))
	r.Real.CPU = result.Fixed(pick(func(s *measurement) int64 { return int64(s.CPU) }))
	slices.Sort(others)
	r.Others = others[(len(others)-1)/2]
	r.ThroughputError = permille(int64(r.Sim.ThroughputTPS)-int64(r.Real.ThroughputTPS), int64(r.Real.ThroughputTPS))
	r.P50Error = permille(int64(r.Sim.P50)-int64(r.Real.P50), int64(r.Real.P50))
	r.P99Error = permille(int64(r.Sim.P99)-int64(r.Real.P99), int64(r.Real.P99))
	switch {
	case r.Real.Busy > maxBusyPermille || r.Sim.Busy > maxBusyPermille:
		r.Why = fmt.Sprintf("the machine was busier than %d %%", maxBusyPermille/10)
	case r.Real.Busy < 0:
		r.Why = "the load of the machine is unknown"
	case r.Others > maxOtherCPUPermille:
		r.Why = fmt.Sprintf("other processes used more than %d %% of the machine", maxOtherCPUPermille/10)
	}
	r.Judged = r.Why == ""
	r.Within = max(r.ThroughputError, -r.ThroughputError) <= maxThroughputErrorPermille && max(r.P50Error, -r.P50Error) <= maxLatencyErrorPermille
}

// permille returns a / b in thousandths.
func permille(a, b int64) int64 {
	if b == 0 {
		return 0
	}
	return a * 1000 / b
}

// formatSignedPercent writes thousandths as per cent with a sign.
func formatSignedPercent(permille int64) string {
	sign := "+"
	if permille < 0 {
		sign, permille = "-", -permille
	}
	return fmt.Sprintf("%s%d.%d %%", sign, permille/10, permille%10)
}

func (x *validationReport) print(w IO) error {
	var rows [][]string
	for _, r := range x.Rows {
		verdict := "within"
		switch {
		case !r.Judged:
			verdict = "not checked"
		case !r.Within:
			verdict = "off"
		}
		load := r.Load
		if r.RateTPS > 0 {
			load += fmt.Sprintf(", %d/s", r.RateTPS)
		} else {
			load += fmt.Sprintf(", %d clients", r.Clients)
		}
		rows = append(rows, []string{
			strconv.Itoa(r.N), load,
			formatRoundedRate(r.Real.ThroughputTPS), formatRoundedRate(r.Sim.ThroughputTPS), formatSignedPercent(r.ThroughputError),
			r.Real.P50.String(), r.Sim.P50.String(), formatSignedPercent(r.P50Error), formatSignedPercent(r.P99Error),
			formatPermilleAsPercent(r.Real.Busy), formatPermilleAsPercent(r.Sim.Busy), formatPermilleAsPercent(r.Others), formatPermilleAsPercent(int(r.P50Spread)), r.LagP99.String(), r.Real.CPU.String(), r.Sim.CPU.String(), verdict,
		})
	}
	if err := sweep.WriteTable(w.Out, []string{"n", "load", "real op/s", "sim op/s", "error", "real p50 ms", "sim p50 ms", "error", "p99 error", "machine busy", "sim busy", "others", "p50 spread", "late p99 ms", "real CPU ms/op", "sim CPU ms/op", "targets"}, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w.Out, "\n%s, %d cores, %s/%s, Go %s, %s; profile %s (%s); medians of %d rounds; targets: throughput within %d %%, median latency within %d %%, where the machine is busy for at most %d %%\n",
		x.Host.CPU, x.Cores, x.Host.OS, x.Host.Arch, x.Host.Go, x.Date, x.Profile, x.Hash, x.Rounds, maxThroughputErrorPermille/10, maxLatencyErrorPermille/10, maxBusyPermille/10)
	if err != nil {
		return err
	}
	return x.Marketplace.print(w)
}

// formatRoundedRate writes a rate without a fraction.
func formatRoundedRate(f result.Fixed) string {
	return strconv.FormatInt((int64(f)+500_000)/1_000_000, 10)
}
