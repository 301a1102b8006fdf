// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/internal/runner"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// IO holds the output streams of a subcommand, its output format, and the custom protocols, applications and topologies
// that the program adds.
type IO struct {
	Out, Err io.Writer
	// Terminal is set if Err is a terminal.
	Terminal bool
	// JSON requests machine-readable results. Quiet suppresses progress output.
	JSON, Quiet bool
	// Brief limits the tables of List to the main entries.
	Brief bool
	// Own holds the protocols, applications and topologies that a custom program adds to the built-in catalog.
	Own *catalog.Own
}

// catalog returns the catalog that scenarios are resolved against.
func (w IO) catalog() *scenario.Catalog { return run.CatalogOf(w.Own) }

// printCustomApplicationHint reminds the user that the program's custom application is not selected by default.
func (w IO) printCustomApplicationHint() {
	if w.Own != nil && len(w.Own.Applications) > 0 {
		fmt.Fprintf(w.Err, "note: using a built-in workload; select this program's application with --workload %s\n",
			w.Own.Applications[0].Name)
	}
}

func (w IO) printJSON(v any) error {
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
	// Set holds overrides of the form path=value, which are applied in order.
	Set []string
	// Machines selects the machines for a scenario in mode "cluster".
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

// Sim runs one scenario in the simulator, or on real processes in mode "local", and prints its result.
func Sim(ctx context.Context, w IO, o SimOptions) error {
	c := w.catalog()
	s, err := loadScenario(c, o.File, o.Set)
	if err != nil {
		return err
	}
	w.warnOfLongRecordedLoads(&suite.Cell{Scenario: s})
	if o.DryRun {
		w.printPlacements(&suite.Cell{Scenario: s})
		if err := w.checkMachinesForDryRun(ctx, &o.Machines, &suite.Cell{Scenario: s}); err != nil {
			return err
		}
		return w.printJSON(s)
	}
	if !s.Document().HasKey("workload.app") {
		w.printCustomApplicationHint()
	}
	defer heap.Floor()()
	if s.Federation != nil { // a federation's ledgers can occupy gigabytes
		defer heap.Limit(store.Discover("").Host.Usable())()
	}
	r, err := o.run(ctx, w, c, s)
	if err != nil {
		return err
	}
	if err := printResult(w, r); err != nil {
		return err
	}
	return resultError(s, r)
}

// run runs a resolved scenario in its mode.
func (o *SimOptions) run(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario) (r *result.Result, err error) {
	var out *result.Outcome
	if s.Mode != scenario.Sim || o.Machines.hasMachines() {
		out, err = runOnProcesses(ctx, w, c, s, &o.Machines)
	} else {
		out, err = run.Sim(ctx, c, s, run.Options{})
	}
	if err != nil {
		return nil, err
	}
	stats.Judge(out, stats.DefaultGates)
	return out.Result, nil
}

// runOnProcesses runs a scenario on real processes, and stops them if this program is interrupted.
func runOnProcesses(ctx context.Context, w IO, c *scenario.Catalog, s *scenario.Scenario, o *MachineOptions) (out *result.Outcome, err error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer func() {
		if err != nil && ctx.Err() != nil {
			out, err = nil, exit.Errorf(exit.Interrupted, "interrupted; the processes were stopped and their files removed")
		}
	}()
	cell := []*suite.Cell{{Scenario: s}}
	bench, err := w.openBench(ctx, o, cell, cell)
	if err != nil {
		return nil, err
	}
	// Use the working directory: the temporary directory may be a RAM disk, where a sync costs nothing.
	options := runOptions(w, ".", bench)
	options.Progress = newLoadProgressPrinter(w)
	measure := withMachineInfo(bench, runner.New(c, options))
	if bench == nil {
		return measure(ctx, cell[0])
	}
	err = bench.Guard(ctx, func(ctx context.Context) (err error) {
		out, err = measure(ctx, cell[0])
		return err
	})
	return out, errors.Join(err, bench.Close())
}

// resultError converts a result to the command's error. For a safety violation, the error includes the command that
// reproduces it.
func resultError(s *scenario.Scenario, r *result.Result) error {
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

// Reproduce returns the command line that reruns a scenario, annotated with the build that wrote m. If m is nil, it
// names the running build.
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
	return fmt.Sprintf("edgebft sim '%s'   # rev %s, %s, %s/%s", escapeApostrophes(b), rev, version, system, arch)
}

// escapeApostrophes makes JSON safe to put in a shell's single quotes. An apostrophe can occur only inside a JSON
// string, where it can be escaped.
func escapeApostrophes(text []byte) []byte {
	return bytes.ReplaceAll(text, []byte("'"), []byte("\\u0027"))
}
