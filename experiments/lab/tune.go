// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// TuneOptions are the flags of edgebft tune.
type TuneOptions struct {
	// Sweep.Suite is a suite with a "tune" section, a scenario file, or "" for a marketplace on Raspberry Pis.
	Sweep SweepOptions
	// Set overrides keys of the scenario. The key "protocol" may be a comma-separated list, and the key "seed" sets the
	// seed of the search.
	Set []string
	// Objective names a metric. Min and Max are constraints of the form metric=value.
	Objective string
	Min, Max  []string
}

// defaultTuneScenario is tuned if no file is given.
var defaultTuneScenario = []string{
	"protocol=quorum,chain,rbft,xpaxos,pbft", "topology=t1-site", "workload.app=registrations", "workload.kind=closed",
	"duration=5s", "checks.linearizability=false",
}

// The number of clients in the default scenario under a closed-loop load, and the maximum number of hosts for those
// clients.
const (
	defaultTuneClientsOverride = "clients=256"
	maxDefaultTuneHosts        = 64
)

// Tune searches for the best options of each protocol, and prints the default and the tuned results.
func Tune(ctx context.Context, w IO, o TuneOptions) error {
	rerun, err := o.Sweep.check()
	if err != nil {
		return err
	}
	x, err := o.open(w)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	rep, err := x.searchSettings(ctx, w, o.Sweep, rerun)
	if err != nil {
		return err
	}
	if len(rep.Results)+len(rep.Pending) == 0 {
		return exit.Errorf(exit.Usage, "tune.settings of %s covers all cells; remove it to search again", o.Sweep.Suite)
	}
	if err := printTuning(w, rep, x.siblingDir(x.tuningDirName())); err != nil {
		return err
	}
	for _, r := range rep.Results {
		if r.Runs > 0 && r.Tuned == nil && !o.Sweep.DryRun {
			return exit.Errorf(exit.Invalid, "%s has no valid measurement of the objective; lower the load, lengthen the "+
				"window, or choose another metric", r.Name)
		}
	}
	return nil
}

func printTuning(w IO, rep *tune.Report, dir string) error {
	if w.JSON {
		return w.printJSON(rep)
	}
	header, rows := rep.SpaceTable()
	if err := sweep.WriteTable(w.Out, header, rows); err != nil {
		return err
	}
	fmt.Fprintln(w.Out)
	if err := writeTuning(w.Out, rep); err != nil {
		return err
	}
	if rep.PendingRuns > 0 {
		fmt.Fprintf(w.Out, "Tuning for the %s needs up to %d simulated runs, at most %d for each row.\n", rep.Objective,
			rep.PendingRuns, rep.Budget)
	}
	_, err := fmt.Fprintf(w.Out, "runs   %s\napply  --set options.NAME=VALUE, or the key tune of a suite\n", dir)
	return err
}

// open reads the suite or the scenario to tune.
func (o *TuneOptions) open(w IO) (*openedSuite, error) {
	name := o.Sweep.Suite
	if name == "" || strings.HasPrefix(strings.TrimSpace(name), "{") {
		return o.openScenario(w)
	}
	if doc, err := strict.Read(name); err == nil && !doc.Has("suite") && !doc.Has("base") {
		return o.openScenario(w)
	}
	x, err := openSuite(w, o.Sweep)
	switch {
	case (err != nil || x.suite.Tune == nil) && slices.Contains(w.catalog().Registry.Names(), name):
		return nil, fmt.Errorf("%s is a protocol; run: edgebft tune --protocol %s", name, name)
	case err != nil:
		return nil, err
	case len(o.Set)+len(o.Min)+len(o.Max) > 0 || o.Objective != "":
		return nil, fmt.Errorf("the suite %s defines its own scenarios and objective; omit the flags that set them, and "+
			"select protocols with --where", name)
	case x.suite.Tune != nil:
		return x, nil
	}
	for _, profile := range x.suite.ProfileNames() {
		if s, err := suite.Load(name, profile); err == nil && s.Tune != nil {
			return nil, fmt.Errorf("the suite %s asks for tuning only in a profile; add --profile %s", name, profile)
		}
	}
	return nil, fmt.Errorf("the suite %s does not ask for tuning; add a key such as tune: {objective: goodput}, or tune "+
		"a scenario instead", name)
}

// openScenario returns a suite with one cell for each protocol.
func (o *TuneOptions) openScenario(w IO) (*openedSuite, error) {
	if o.Sweep.Profile != "" || len(o.Sweep.Where) > 0 {
		return nil, fmt.Errorf("--profile and --where need a suite, for example: edgebft tune marketplace --profile full")
	}
	set := o.Set
	if o.Sweep.Suite == "" {
		if !slices.Contains(set, "workload.kind=open") {
			set = append([]string{defaultTuneClientsOverride}, set...)
		}
		set = slices.Concat(defaultTuneScenario, set)
	}
	x := &openedSuite{catalog: w.catalog(), env: discoverEnvironment(w.catalog())}
	for _, one := range overridesPerProtocol(set) {
		s, err := rejectFederation(loadScenario(x.catalog, o.Sweep.Suite, one))
		if err == nil && o.Sweep.Suite == "" && !s.Document().Has("client_hosts") {
			s, err = loadScenario(x.catalog, "", append(one, fmt.Sprint("client_hosts=", min(s.Clients, maxDefaultTuneHosts))))
		}
		if err != nil {
			return nil, err
		}
		x.cells = append(x.cells, &suite.Cell{Scenario: s})
	}
	var err error
	if x.suite, err = o.objectiveSuite(x.cells[0].Scenario.Seed); err != nil {
		return nil, err
	}
	x.store = store.At(filepath.Join(o.Sweep.Results, x.suite.Name))
	return x, nil
}

// overridesPerProtocol expands an override "protocol=a,b" into one list of overrides per protocol. Only the last
// override of the keys "protocol" and "compose" counts.
func overridesPerProtocol(set []string) (lists [][]string) {
	var rest, names []string
	for _, s := range set {
		if list, ok := strings.CutPrefix(s, "protocol="); ok {
			names = strings.Split(list, ",")
			continue
		}
		if strings.HasPrefix(s, "compose=") {
			names = nil
		}
		rest = append(rest, s)
	}
	if names == nil {
		return [][]string{rest}
	}
	for _, name := range names {
		lists = append(lists, append([]string{"protocol=" + name}, rest...))
	}
	return lists
}

// objectiveSuite returns a suite that contains only the tuning objective and constraints from the command line.
func (o *TuneOptions) objectiveSuite(seed int64) (*suite.Suite, error) {
	doc, err := strict.Parse("command line", []byte("{suite: scenario, base: {}, tune: {constraints: []}}"))
	if err == nil {
		err = doc.Set("tune.seed", fmt.Sprint(seed), "--seed")
	}
	if err == nil && o.Objective != "" {
		err = doc.Set("tune.objective", o.Objective, "--objective "+o.Objective)
	}
	if err != nil {
		return nil, err
	}
	for i, text := range slices.Concat(o.Min, o.Max) {
		side := "max"
		if i < len(o.Min) {
			side = "min"
		}
		origin := "--" + side + " " + text
		metric, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, fmt.Errorf("%s: a constraint is written metric=value, for example --max latency_p99=1s", origin)
		}
		constraint := fmt.Sprintf("{metric: %q, %s: %q}", metric, side, value)
		if err := doc.Set(fmt.Sprintf("tune.constraints[%d]", i), constraint, origin); err != nil {
			return nil, err
		}
	}
	return suite.FromDocument(doc, "")
}
