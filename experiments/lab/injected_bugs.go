// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Defaults of the search for an injected bug: the number of schedules, and the number of runs for shrinking a finding.
const (
	ZooSeeds  = 50_000
	ZooShrink = 40
)

// catalogWithBugs returns a catalog that also contains the protocol variants with injected bugs.
func catalogWithBugs(w IO) *scenario.Catalog {
	c := w.catalog()
	c.Registry = w.Own.WithMistakes()
	return c
}

// checkInjectedBugs searches for the named injected bugs, or for all of them.
func checkInjectedBugs(ctx context.Context, w IO, o CheckOptions) error {
	injected, err := selectInjectedBugs(o.Mistakes, o.Strategies)
	if err != nil {
		return err
	}
	if err := (&explore.Campaign{First: o.First, Seeds: o.Seeds, Jobs: o.Jobs}).Check(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	// Each bug gets its own worker, because shrinking a finding is sequential.
	workers := o.Jobs
	if workers == 0 {
		workers = runtime.GOMAXPROCS(0)
	}
	c := catalogWithBugs(w)
	caught := make([]explore.Catch, len(injected))
	var mu sync.Mutex
	ended := 0
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(workers)
	for i := range injected {
		h := explore.Hunt{
			Catalog: c, Mistake: &injected[i], Strategies: o.Strategies, Harm: o.Harm,
			First: o.First, Seeds: o.Seeds, Jobs: max(workers/len(injected), 1), Shrink: o.Shrink,
		}
		g.Go(func() error {
			got, err := h.Run(groupCtx)
			if err != nil {
				return fmt.Errorf("%s: %w", h.Mistake.Name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			caught[i] = got
			if ended++; !w.Quiet {
				fmt.Fprintf(w.Err, "%d of %d: %s, %s\n", ended, len(injected), got.Mistake, describeSearchResult(&got))
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	var missed []string
	for i := range caught {
		if got := &caught[i]; !got.Found && got.Hidden == "" {
			missed = append(missed, got.Mistake)
		}
	}
	if w.JSON {
		err = w.printJSON(caught)
	} else {
		err = printInjectedBugs(w, caught)
	}
	if err == nil && len(missed) > 0 {
		return exit.Errorf(exit.Liveness, "not found in %d schedules: %s", o.Seeds, strings.Join(missed, ", "))
	}
	return err
}

// allInjectedBugs returns the injected bugs of protocols and of federations.
func allInjectedBugs() []zoo.Mistake {
	all := catalog.Mistakes()
	for _, b := range bugs.All() {
		all = append(all, zoo.Mistake{
			Name: b.Name, Of: protocols.Entry{Name: bugs.Correct}, Wrong: b.Wrong, Breaks: b.Breaks, Source: zoo.Own,
		})
	}
	return all
}

func selectInjectedBugs(names, strategies []string) ([]zoo.Mistake, error) {
	if len(names) == 0 && len(strategies) > 0 { // omit the federation bugs: these strategies do not apply to them
		return catalog.Mistakes(), nil
	}
	all := allInjectedBugs()
	if len(names) == 0 {
		return all, nil
	}
	known := make([]string, len(all))
	for i := range all {
		known[i] = all[i].Name
	}
	var some []zoo.Mistake
	for _, name := range names {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, exit.Errorf(exit.Usage, "unknown injected bug %q%s; see edgebft list mistakes", name, protocols.Suggest(name, known))
		}
		some = append(some, all[i])
	}
	return some, nil
}

// describeSearchResult summarizes the search for one injected bug.
func describeSearchResult(c *explore.Catch) string {
	switch {
	case c.Hidden != "":
		return "cannot be seen: " + c.Hidden
	case !c.Found:
		return "not found"
	}
	return "found by " + c.Shows
}

func printInjectedBugs(w IO, caught []explore.Catch) error {
	rows := make([][]string, len(caught))
	for i := range caught {
		c := &caught[i]
		rows[i] = []string{c.Mistake, c.Breaks, "", "", "", describeSearchResult(c)}
		if c.Hidden == "" {
			rows[i][2], rows[i][3] = fmt.Sprint(c.Schedules), c.Wall.Round(10*time.Millisecond).String()
		}
		if c.Found {
			rows[i][4] = fmt.Sprint(c.Size.Total())
		}
	}
	if err := sweep.WriteTable(w.Out, []string{"injected bug", "breaks", "schedules", "time", "length", "result"}, rows); err != nil {
		return err
	}
	for i := range caught {
		if caught[i].Found {
			fmt.Fprintln(w.Out, "trace:", caught[i].Trace)
		}
	}
	if explore.Median(caught) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(w.Out, "median: %d schedules to a finding; length: faults, Byzantine nodes and requests that remain after shrinking\n", explore.Median(caught))
	return err
}

// listInjectedBugs describes the injected bugs for edgebft list.
func listInjectedBugs() []listEntry {
	var all []listEntry
	for _, m := range allInjectedBugs() {
		all = append(all, listEntry{Name: m.Name, Doc: m.Wrong, Of: m.Of.Name, Breaks: m.Breaks, Paper: m.Source})
	}
	return all
}
