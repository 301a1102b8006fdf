// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

const (
	// releaseBenchmarkWindow is long enough to include snapshots.
	releaseBenchmarkWindow = 10 * time.Second
	// stopTimeout is the time that an interrupted command has to stop its replicas and remove their files.
	stopTimeout = 30 * time.Second
)

// releaseBenchmarks returns benchmarks that compare this program with Bench.Baseline. The targets of the benchmarks
// named release-* assume that the baseline is release 0.3. The other targets assume release 0.4.
func releaseBenchmarks() (list []Contest) {
	for _, protocol := range syncedLogProtocols {
		list = append(list, newBaselineBenchmark("release-"+protocol,
			"marketplace goodput of "+protocol+" with 512 clients", 1.3, measureMarketGoodput(protocol)))
	}
	list = append(list, newBaselineBenchmark("release-portal",
		fmt.Sprintf("transfers of %d accounts through the portal on chain", portalAccountCount), 1.7,
		measurePortalGoodput("chain", portalAccountCount, 1)))
	for _, protocol := range portalProtocols {
		doc := fmt.Sprintf("transfers of %d accounts through the portal on %s", devicesPerSite, protocol)
		list = append(list,
			newBaselineBenchmark("portal-"+protocol, doc, 2, measurePortalGoodput(protocol, devicesPerSite, 1)),
			newBaselineBenchmark("portal-batches-"+protocol,
				fmt.Sprintf("%s, %d per request", doc, devicesPerConcentrator), 2,
				measurePortalGoodput(protocol, devicesPerSite, devicesPerConcentrator)))
	}
	return list
}

// programMeasureFunc measures an edgebft binary through its command line.
type programMeasureFunc func(ctx context.Context, p program, window time.Duration) (*Value, error)

func newBaselineBenchmark(name, doc string, target float64, measure programMeasureFunc) Contest {
	side := func(name string, find func(*Bench) (string, error)) Side {
		return Side{Name: name, Measure: func(ctx context.Context, b *Bench, _ *scenario.Scenario) (*Value, error) {
			path, err := find(b)
			if err != nil {
				return nil, err
			}
			return measure(ctx, program{path, b.Dir}, max(b.Duration, releaseBenchmarkWindow))
		}}
	}
	return Contest{
		Name: name, Doc: doc + " versus the release in --baseline; runs only if named", Unit: "tx/s",
		A:   side("current", func(*Bench) (string, error) { return os.Executable() }),
		B:   side("baseline", (*Bench).baselinePath),
		Aim: Aim{Least: target}, Window: releaseBenchmarkWindow, needsBaseline: true,
	}
}

func (b *Bench) baselinePath() (string, error) {
	path, err := filepath.Abs(b.Baseline)
	if err != nil {
		return "", err
	}
	return exec.LookPath(path)
}

// baselineVersion returns the version that the baseline reports, or "" if no benchmark needs a baseline.
func (b *Bench) baselineVersion(ctx context.Context, contests []Contest) (string, error) {
	switch i := slices.IndexFunc(contests, func(c Contest) bool { return c.needsBaseline }); {
	case i < 0 && b.Baseline == "":
		return "", nil
	case i < 0:
		return "", exit.Errorf(exit.Usage, "--baseline applies only to the release benchmarks; name one, such as release-chain")
	case b.Baseline == "":
		return "", exit.Errorf(exit.Usage, "%s needs the edgebft binary of an earlier release; pass --baseline", contests[i].Name)
	}
	var out []byte
	path, err := b.baselinePath()
	if err == nil {
		out, err = program{path, b.Dir}.run(ctx, "version")
	}
	if err != nil {
		return "", exit.Errorf(exit.Usage, "--baseline is not a usable edgebft binary: %v", err)
	}
	return strings.Join(strings.Fields(string(out)), " "), nil
}

// program is an edgebft binary and its working directory.
type program struct{ path, dir string }

// command prepares a command. Spaces separate the arguments.
func (p program) command(ctx context.Context, args string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.path, strings.Fields(args)...)
	cmd.Dir = p.dir
	cmd.Env = append(cmd.Environ(), "PATH=") // PATH may contain the edgebftd of another release
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, stopTimeout
	return cmd
}

// run returns the standard output of a command, even if the command fails.
func (p program) run(ctx context.Context, args string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := p.command(ctx, args)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %v: %s", p.path, args, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}

// measureMarketGoodput returns a function that measures the goodput of the "market" workload, with logs synced to disk.
func measureMarketGoodput(protocol string) programMeasureFunc {
	return func(ctx context.Context, p program, window time.Duration) (*Value, error) {
		out, failure := p.run(ctx, fmt.Sprintf("sim --json --quiet --mode local --workload market --clients 512 "+
			"--set fsync=always --set checks.linearizability=false --protocol %s --set window.warmup=%v "+
			"--set window.measure=%v", protocol, min(window, maxWarmup), window))
		r, err := result.Decode(out)
		// The command also fails if its run is invalid or violates an invariant. In that case the result gives the reason.
		if failure != nil && (err != nil || r.ExitCode() == 0) {
			return nil, failure
		} else if err != nil {
			return nil, fmt.Errorf("reading the result of %s: %w", p.path, err)
		}
		return metricValue(&result.Outcome{Result: r}, "goodput")
	}
}
