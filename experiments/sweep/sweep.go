// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/anacrolix/chansync"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// Run runs one cell. It returns ctx.Err() if ctx is cancelled. An error means that the run produced no result; a safety
// violation is a result, not an error.
type Run func(ctx context.Context, c *suite.Cell) (*result.Outcome, error)

// Config configures a sweep.
type Config struct {
	// Suite may have only a Name and no document. The cells are then recorded and indexed, but neither evaluated nor
	// marked as the latest results.
	Suite *suite.Suite
	// Cells to run, as Suite.Expand returned them.
	Cells []*suite.Cell
	Store *store.Store
	Run   Run
	Env   *store.Environment
	// Jobs is how many cells run at once; 0 means as many as GOMAXPROCS allows.
	Jobs int
	// Estimate forecasts the work and the memory (bytes) of a cell; it may be nil. Cells with the most work start first,
	// so that the parallel jobs finish at about the same time.
	Estimate func(*suite.Cell) (work float64, memory int64)
	// Memory bounds the estimated memory of the running cells, in bytes; 0 is no bound. A cell whose estimate exceeds
	// this bound is run alone.
	Memory int64
	// Shard selects a part of the cells.
	Shard suite.Shard
	// The callback Only, if not nil, filters the cells further.
	Only func(*suite.Cell) bool
	// Rerun selects the recorded cells to run again, by their status, such as failed, invalid or stale.
	Rerun    map[store.Status]bool
	FailFast bool
	// CellLimit bounds the CPU time of each simulated cell or probe; 0 is unlimited. A cell that exceeds the limit is
	// recorded as undecided, does not fail the sweep, and is rerun by a sweep with a larger limit.
	CellLimit time.Duration
	// Stop is set to interrupt the sweep, for example by NotifyInterrupt.
	Stop *chansync.SetOnce
	// Stderr receives progress and failures; nil discards them. Terminal is set if Stderr is a terminal. Quiet suppresses
	// the progress, but not the failures.
	Stderr   io.Writer
	Terminal bool
	Quiet    bool
	// Verbose reports every cell when it ends, not only the cells that failed.
	Verbose bool
	// Reproduce, if not nil, returns the command line that reruns a cell with the program that the manifest describes.
	Reproduce func(*suite.Cell, *store.Manifest) string
	Gates     *stats.Gates
	// Catalog provides the protocols' fault models for the scorecards; it may be nil.
	Catalog *scenario.Catalog
}

type sweeper struct {
	Config
	ctx          context.Context
	stop         *chansync.SetOnce
	memoryBudget *semaphore.Weighted
	progress     *progress

	mu      sync.Mutex
	reports map[string]CellReport
	halted  bool
}

// Sweep runs the missing cells. An error means that the sweep itself could not run; failing cells are in the
// report.
func Sweep(ctx context.Context, cfg Config) (*Report, error) {
	if cfg.Jobs <= 0 {
		cfg.Jobs = runtime.GOMAXPROCS(0)
	}
	if cfg.Stderr == nil {
		cfg.Stderr = io.Discard
	}
	if cfg.Stop == nil {
		cfg.Stop = new(chansync.SetOnce)
	}
	if cfg.Gates == nil {
		cfg.Gates = &stats.DefaultGates
	}
	if err := stats.CheckMetrics(cfg.Suite); err != nil {
		return nil, err
	}
	cellsOnly := cfg.Suite.Document() == nil
	if !cellsOnly {
		resolved, err := cfg.Suite.Resolved()
		if err != nil {
			return nil, err
		}
		if err := cfg.Store.WriteSuite(suiteRecord(resolved, cfg.Suite.Profile(), cfg.Cells)); err != nil {
			return nil, err
		}
	}
	var err error
	rep := &Report{Columns: cfg.Suite.Columns}
	if rep.Removed, err = cfg.Store.RemoveDead(); err != nil {
		return nil, err
	}
	if rep.Removed > 0 {
		fmt.Fprintf(cfg.Stderr, "removed %d unfinished cells of earlier processes\n", rep.Removed)
	}
	var cells []*suite.Cell
	for _, c := range cfg.Cells {
		if cfg.Shard.Has(c.ID) && (cfg.Only == nil || cfg.Only(c)) {
			cells = append(cells, c)
		}
	}
	rep.Total = len(cells)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &sweeper{Config: cfg, stop: cfg.Stop, ctx: ctx, reports: map[string]CellReport{}}
	if cfg.Memory > 0 && cfg.Estimate != nil {
		s.memoryBudget = semaphore.NewWeighted(cfg.Memory)
	}
	// One goroutine turns the one-way stop signal into a cancelled context.
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-s.stop.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	defer heap.Floor()()
	s.progress = newProgress(cfg.Suite.Name, len(cells), cfg.Stderr, cfg.Terminal, cfg.Quiet)
	if len(s.Rerun) == 0 {
		s.progress.initETA(s.Store, cells, s.CellLimit)
	}
	err = s.runAll(s.sortLongestFirst(cells))
	s.progress.finish()
	cancel()
	<-watched
	if err != nil {
		return nil, err
	}
	for _, c := range cells {
		if r, ok := s.reports[c.ID]; ok {
			rep.Cells = append(rep.Cells, r)
		}
	}
	rep.Halted = len(rep.Cells) < rep.Total && s.halted
	rep.Interrupted = len(rep.Cells) < rep.Total && !s.halted
	if rep.Records, err = s.Store.WriteIndex(); err != nil {
		return nil, err
	}
	if cellsOnly {
		return rep, nil
	}
	if err := s.Store.MarkLatest(); err != nil {
		return nil, err
	}
	positions, err := Positions(cfg.Cells, s.Store)
	if err != nil {
		return nil, err
	}
	// The store may hold cells of earlier versions of the suite.
	var suiteRecords []*store.Record
	for _, r := range rep.Records {
		if positions[r.Manifest.Cell] != nil {
			suiteRecords = append(suiteRecords, r)
		}
	}
	if rep.Groups, err = stats.GroupsAt(suiteRecords, positions); err != nil {
		return nil, err
	}
	rep.omittedNote = stats.Omitted(suiteRecords, rep.Groups)
	if rep.Cards = stats.SuiteScorecards(cfg.Catalog, cfg.Suite, rep.Groups); len(rep.Cards) > 0 {
		rep.Scores, rep.SameConditions = rep.Cards[0].Scores, rep.Cards[0].SameLoads
	}
	if !rep.Interrupted && !rep.Halted && cfg.Shard.N <= 1 {
		if rep.Claims, rep.Breaches, err = stats.Evaluate(cfg.Suite, rep.Groups); err == nil {
			stats.ReopenClaims(rep.Claims, stats.Absences(cfg.Cells, suiteRecords, rep.Groups))
			rep.Compared, err = stats.Compared(cfg.Suite, rep.Groups)
		}
	}
	return rep, err
}

// suiteRecord returns the record of a suite for the store.
func suiteRecord(text []byte, profile string, cells []*suite.Cell) store.Suite {
	x := store.Suite{Text: text, Profile: profile, Files: map[string]*scenario.File{}}
	for _, c := range cells {
		x.Cells = append(x.Cells, c.ID)
		for _, f := range []*scenario.File{c.Scenario.TopologyFile, c.Scenario.CostsFile, c.Scenario.Workload.TraceFile} {
			if f != nil {
				x.Files[f.Path] = f
			}
		}
	}
	sort.Strings(x.Cells)
	return x
}

// SearchWork is the estimated cost of a search, as a multiple of the cost of one probe.
const SearchWork = 20

// sortLongestFirst returns the cells in their starting order, with the most estimated work first.
func (s *sweeper) sortLongestFirst(cells []*suite.Cell) []*suite.Cell {
	if s.Estimate == nil {
		return cells
	}
	work := make(map[*suite.Cell]float64, len(cells))
	for _, c := range cells {
		work[c], _ = s.Estimate(c)
		if c.Auto != nil {
			work[c] *= SearchWork
		}
	}
	order := slices.Clone(cells)
	slices.SortStableFunc(order, func(a, b *suite.Cell) int { return cmp.Compare(work[b], work[a]) })
	return order
}

func (s *sweeper) runAll(cells []*suite.Cell) error {
	var g errgroup.Group
	g.SetLimit(s.Jobs)
	for _, c := range cells {
		if s.isStopping() {
			break
		}
		// g.Go blocks while all jobs are busy, so cells start in this order.
		g.Go(func() error {
			if s.isStopping() {
				return nil
			}
			err := s.runCellOrSearch(c)
			if err != nil && !isInterruption(err) {
				s.stop.Set()
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// isStopping reports whether no further cell may start. It checks the stop signal as well as the context, because
// another goroutine cancels the context, slightly later than the signal is set.
func (s *sweeper) isStopping() bool { return s.stop.IsSet() || s.ctx.Err() != nil }

func isInterruption(err error) bool { return errors.Is(err, context.Canceled) }
