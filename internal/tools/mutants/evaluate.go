// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/tools/mutants/toggle"
)

// seedsPerJob is the number of fault schedules, one per seed, in one run of "edgebft check".
const seedsPerJob = 50

// job is a command that may kill a mutant: one test, or "edgebft check" on one range of seeds of one protocol.
type job struct {
	name, dir string
	command   []string
	onlyFor   string // if set, the job runs only the mutants with this ledgerPackage.protocol

	baselineOnce   sync.Once // guards the results of the run without a mutant
	reachedMutants []string
	cpuTime        time.Duration
	err            error
}

// evaluator runs mutants. It builds binaries when the first mutant needs them.
type evaluator struct {
	options
	ctx                  context.Context
	workDir, overlayFile string
	testJobs             map[string]func() ([]*job, error) // by package
	checkJobs            func() ([]*job, error)
}

// evaluate runs the mutants and prints a line for each.
func evaluate(ctx context.Context, w io.Writer, o options, mutants []*mutant) ([]result, error) {
	work, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(o.parallelism)
	e := &evaluator{options: o, ctx: ctx, workDir: work, testJobs: map[string]func() ([]*job, error){}}
	if e.overlayFile, err = writeOverlay(o.root, work, mutants); err != nil {
		return nil, err
	}
	e.checkJobs = sync.OnceValues(e.buildCheckJobs)
	for _, m := range mutants {
		dir := cmp.Or(o.testPackage, m.testDir())
		e.testJobs[dir] = sync.OnceValues(func() ([]*job, error) { return e.buildTestJobs(dir) })
	}
	results := make([]result, len(mutants))
	var output sync.Mutex
	for i, m := range mutants {
		group.Go(func() (err error) {
			if results[i], err = e.tryMutant(strconv.Itoa(i+1), m); err == nil {
				output.Lock()
				defer output.Unlock()
				fmt.Fprintln(w, results[i])
			}
			return err
		})
	}
	return results, group.Wait()
}

// tryMutant runs the tests that reach a mutant. If the mutant survives them, tryMutant runs the fault schedules of
// "edgebft check" that reach it.
func (e *evaluator) tryMutant(id string, m *mutant) (result, error) {
	dir := cmp.Or(e.testPackage, m.testDir())
	r := result{mutant: m, ranOtherPackageTests: dir != m.testDir()}
	jobs, err := e.testJobs[dir]()
	if err == nil {
		err = e.tryJobs(&r, id, jobs, len(jobs))
	}
	if err != nil || r.killingJob != "" || e.scheduleCount == 0 {
		return r, err
	}
	if jobs, err = e.checkJobs(); err == nil {
		jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return j.onlyFor != ledgerPackages[m.dir].protocol })
		err = e.tryJobs(&r, id, jobs, (e.scheduleCount+seedsPerJob-1)/seedsPerJob)
	}
	r.killedByCheck = r.killingJob != ""
	return r, err
}

func (e *evaluator) tryJobs(r *result, id string, jobs []*job, limit int) error {
	for _, j := range jobs {
		if err := e.runBaseline(j); err != nil {
			return err
		}
		if !slices.Contains(j.reachedMutants, id) {
			continue
		}
		r.reached = true
		// A mutant may loop forever, so limit its CPU time. Unlike wall time, CPU time does not depend on the machine's
		// load.
		err := e.limitedCommand(j, 5*time.Second+10*j.cpuTime, toggle.Active+"="+id).Run()
		if failure := new(exec.ExitError); errors.As(err, &failure) {
			r.killingJob = j.name
			return e.ctx.Err()
		}
		if limit--; err != nil || limit == 0 {
			return err
		}
	}
	return nil
}

// runBaseline runs a job once without a mutant, and records its CPU time and the mutants that it reaches.
func (e *evaluator) runBaseline(j *job) error {
	j.baselineOnce.Do(func() {
		file, err := os.CreateTemp(e.workDir, "reached")
		if j.err = err; err != nil {
			return
		}
		defer file.Close()
		cmd := e.limitedCommand(j, 10*time.Minute, toggle.Reached+"="+file.Name())
		if out, err := cmd.CombinedOutput(); err != nil {
			j.err = fmt.Errorf("%s fails in %s without a mutant: %w\n%s", j.name, j.dir, err, out)
			return
		}
		text, err := io.ReadAll(file)
		j.reachedMutants, j.cpuTime, j.err = strings.Fields(string(text)),
			cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), err
	})
	return j.err
}

// limitedCommand returns the command of a job, limited to one core, some CPU time and 4 GiB of memory.
func (e *evaluator) limitedCommand(j *job, cpu time.Duration, variable string) *exec.Cmd {
	script := fmt.Sprintf(`ulimit -t %d; ulimit -d %d; exec "$@"`, int(cpu.Seconds()), 4<<20)
	cmd := exec.CommandContext(e.ctx, "sh", append([]string{"-c", script, "sh"}, j.command...)...)
	cmd.Dir = filepath.Join(e.root, j.dir)
	cmd.Env = append(os.Environ(), variable, "GOMAXPROCS=1", "GOGC=400", "RAPID_SEED=1", "RAPID_NOFAILFILE=true",
		"EDGEBFT_TEST_ALL=", "EDGEBFT_TEST_LONG=", "TMPDIR="+e.workDir)
	return cmd
}

func (e *evaluator) commandOutput(name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(e.ctx, name, args...)
	cmd.Dir = e.root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return out, nil
}

// buildTestJobs returns the quick tests of a package, the fastest first.
func (e *evaluator) buildTestJobs(dir string) ([]*job, error) {
	binary := filepath.Join(e.workDir, strings.ReplaceAll(dir, "/", "_")+".test")
	if _, err := e.commandOutput("go", "test", "-c", "-vet=off", "-ldflags=-s", "-overlay", e.overlayFile, "-o", binary, "./"+dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(binary); errors.Is(err, os.ErrNotExist) { // the package has no tests
		return nil, nil
	}
	names, err := e.commandOutput(binary, "-test.list", e.testPattern)
	if err != nil {
		return nil, err
	}
	var jobs []*job
	for name := range strings.FieldsSeq(string(names)) {
		if strings.HasPrefix(name, "Benchmark") {
			continue
		}
		j := &job{name: name, dir: dir, command: []string{binary, "-test.failfast", "-test.timeout=10m", "-test.run=^" + name + "$"}}
		if err := e.runBaseline(j); err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Compare(a.cpuTime, b.cpuTime) })
	return jobs, nil
}

// buildCheckJobs builds edgebft, and returns jobs that run "edgebft check" on the first seeds of every protocol that
// the simulator supports, and of federations.
func (e *evaluator) buildCheckJobs() ([]*job, error) {
	binary := filepath.Join(e.workDir, "edgebft")
	if _, err := e.commandOutput("go", "build", "-ldflags=-s", "-overlay", e.overlayFile, "-o", binary, "./cmd/edgebft"); err != nil {
		return nil, err
	}
	text, err := e.commandOutput(binary, "list", "protocols", "--json")
	if err != nil {
		return nil, err
	}
	var protocols []struct {
		Name  string
		Hosts []string
	}
	if err := json.Unmarshal(text, &protocols); err != nil {
		return nil, err
	}
	var jobs []*job
	for first := 1; first <= e.scheduleCount; first += seedsPerJob {
		add := func(protocol, onlyFor string) {
			name := fmt.Sprintf("check --protocol %s --first-seed %d --seeds %d", protocol, first, seedsPerJob)
			command := append([]string{binary}, strings.Fields(name+" --shrink 0 -q")...)
			jobs = append(jobs, &job{name: name, dir: ".", command: command, onlyFor: onlyFor})
		}
		for _, p := range protocols {
			if slices.Contains(p.Hosts, "sim") {
				add(p.Name, "")
			}
		}
		add("federation", "federation")
	}
	return jobs, nil
}
