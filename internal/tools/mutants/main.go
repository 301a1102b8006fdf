// SPDX-License-Identifier: Apache-2.0

// Command mutants uses mutation testing to measure how many bugs the tests and "edgebft check" detect. Run it with
// "make mutants". It changes one rule of a protocol at a time, such as a signature check or a quorum comparison. It
// then reports whether the tests of the rule's package, or a short run of "edgebft check", fail. sites.go defines the
// kinds of rule.
//
// The sources stay unchanged. All selected mutants are compiled into one binary through go build -overlay, and an
// environment variable activates one of them. A first run of each test, without a mutant, records which mutants would
// have changed a decision during that test. Each mutant is then run only against the tests that recorded it.
//
// Each package lists its known survivors, the mutants that no test detects, in testdata/survivors.txt. The command
// exits with code 1 if a survivor is new, or if a known survivor is killed or no longer exists.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// defaultPackages are the packages to mutate by default: the protocols, the layers that they share, the followers, and
// the ledgerPackages.
var defaultPackages = []string{
	"./abstract/...", "./rbft", "./xpaxos", "./protocols/internal/...", "./protocols/aardvark", "./protocols/bullshark",
	"./protocols/epoch", "./protocols/hotstuff", "./protocols/pbft", "./protocols/prime", "./protocols/raft",
	"./protocols/smr", "./protocols/spinning", "./protocols/tendermint", "./protocols/kit/...", "./protocols/simplex",
	"./internal/follow/...", "./internal/server/followhost", "./pag", "./pag/blocks", "./pag/roster",
	"./internal/contract/bundle", "./internal/contract/device", "./internal/app/kvstore", "./internal/app/federation",
	"./internal/app/federation/relayer",
}

type options struct {
	root                                   string // of the module
	packages                               []string
	sampleSize, scheduleCount, parallelism int
	seed                                   uint64
	testPattern, retryFile, kinds          string
	testPackage, mutantListFile            string
	listOnly                               bool
}

func main() {
	o := options{root: "."}
	flag.IntVar(&o.sampleSize, "sample", 300, "number of mutants; 0 means all")
	flag.Uint64Var(&o.seed, "seed", 1, "seed of the sample")
	flag.IntVar(&o.scheduleCount, "schedules", 300, "maximum number of check schedules per mutant; 0 runs only the tests")
	flag.IntVar(&o.parallelism, "jobs", runtime.GOMAXPROCS(0), "number of mutants run in parallel")
	flag.StringVar(&o.testPattern, "run", ".", "run only the tests that match this regular expression")
	flag.StringVar(&o.retryFile, "retry", "", "run only the unexplained survivors in this file of earlier output")
	flag.StringVar(&o.kinds, "kinds", "", "run only these kinds of mutant, of "+strings.Join(kinds, ","))
	flag.StringVar(&o.testPackage, "tests-of", "", "run the tests of this directory instead of the mutant's package")
	flag.StringVar(&o.mutantListFile, "only", "", "run only the mutants in this file: a directory, a tab and a key on each line")
	flag.BoolVar(&o.listOnly, "list", false, "list the mutants without running them")
	flag.Parse()
	if o.packages = flag.Args(); len(o.packages) == 0 {
		o.packages = defaultPackages
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, w io.Writer, o options) error {
	if o.sampleSize < 0 || o.scheduleCount < 0 || o.parallelism < 1 {
		return errors.New("-sample and -schedules must be at least 0, and -jobs at least 1")
	}
	if _, err := regexp.Compile(o.testPattern); err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	all, err := generate(o.root, o.packages)
	if err != nil {
		return err
	}
	if err := readSurvivorReasons(o.root, all); err != nil {
		return err
	}
	selected := slices.Clone(all)
	if o.kinds != "" {
		wanted := strings.Split(o.kinds, ",")
		for _, kind := range wanted {
			if !slices.Contains(kinds, kind) {
				return fmt.Errorf("-kinds: %q is not one of %s", kind, strings.Join(kinds, ","))
			}
		}
		selected = slices.DeleteFunc(selected, func(m *mutant) bool { return !slices.Contains(wanted, m.kind) })
	}
	if o.mutantListFile != "" {
		if selected, err = mutantsListedIn(o.mutantListFile, selected); err != nil {
			return err
		}
	}
	population := len(selected)
	if o.retryFile != "" {
		earlier, err := os.ReadFile(o.retryFile)
		if err != nil {
			return err
		}
		selected = slices.DeleteFunc(selected, func(m *mutant) bool {
			return !regexp.MustCompile(regexp.QuoteMeta(m.file) + `:\d+\t` + regexp.QuoteMeta(m.key) + `\t` + unexplainedLabel).Match(earlier)
		})
	}
	selected = sample(selected, o.sampleSize, o.seed)
	fmt.Fprintf(w, "%d of %d mutants, seed %d\n", len(selected), population, o.seed)
	if o.listOnly {
		for _, m := range selected {
			fmt.Fprintln(w, m)
		}
		return nil
	}
	results, err := evaluate(ctx, w, o, selected)
	if err != nil {
		return err
	}
	return report(w, results)
}

// mutantsListedIn returns the mutants that a file names. Edits of the sources can remove mutants, so it fails only if
// more than half of the listed mutants no longer exist.
func mutantsListedIn(path string, all []*mutant) ([]*mutant, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "#") })
	all = slices.DeleteFunc(all, func(m *mutant) bool { return !slices.Contains(lines, m.dir+"\t"+m.key) })
	if 2*len(all) < len(lines) {
		return nil, fmt.Errorf("%s: only %d of %d mutants exist; update the file", path, len(all), len(lines))
	}
	return all, nil
}
