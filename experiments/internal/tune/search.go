// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"cmp"
	"math"
	"slices"
)

// A search numbers its seeds from 0. The stages share the first searchSeeds, and the freshSeeds after them are used
// only to compare the winner with the default.
const (
	searchSeeds = 9
	freshSeeds  = 5
)

// Two-sided 95 % quantiles of Student's t, with the degrees of freedom of the fresh seeds and of both sets of seeds.
const (
	freshT, freshDegrees   = 2.776, freshSeeds - 1
	pooledT, pooledDegrees = 2.179, freshDegrees + searchSeeds - 1
)

// stages gives the number of settings, including the default, and the number of seeds of each stage.
var stages = []struct{ settings, seeds int }{{27, 1}, {9, 3}, {3, searchSeeds}}

// maxRuns bounds the runs of a search per load.
func maxRuns(settings, options int) int {
	runs, seeds := 2*freshSeeds, 0
	for _, st := range stages {
		runs += min(st.settings, settings) * (st.seeds - seeds)
		seeds = st.seeds
	}
	if settings > stages[0].settings { // otherwise the first stage already includes the runs that resetIneffectiveOptions needs
		runs += options
	}
	return runs
}

// measureFunc returns the scores of each setting with the seeds from first up to but excluding end. An error ends the
// search.
type measureFunc func(settings []setting, first, end int) ([][]score, error)

// pairedScores holds the scores of the default and of another setting on the same seeds.
type pairedScores struct{ defaults, tuned []score }

// outcome is the winner of a search, with its scores on the fresh seeds and on the search seeds.
type outcome struct {
	best            setting
	fresh, searched pairedScores
}

func search(sp space, seed int64, run measureFunc) (*outcome, error) {
	ranked := sp.draw(stages[0].settings, seed)
	for _, st := range stages {
		if ranked = ranked[:min(st.settings, len(ranked))]; !slices.Contains(ranked, setting{}) {
			ranked[len(ranked)-1] = setting{}
		}
		scores, err := run(ranked, 0, st.seeds)
		if err != nil {
			return nil, err
		}
		means := map[setting]score{}
		for i, s := range ranked {
			means[s] = mean(scores[i])
		}
		slices.SortFunc(ranked, func(a, b setting) int {
			return cmp.Or(means[a].compare(means[b]), cmp.Compare(a.distance(), b.distance()), slices.Compare(a[:], b[:]))
		})
	}
	searched, err := run([]setting{{}, ranked[0]}, 0, searchSeeds)
	if err != nil {
		return nil, err
	}
	best, err := resetIneffectiveOptions(ranked[0], run)
	if err != nil {
		return nil, err
	}
	fresh, err := run([]setting{{}, best}, searchSeeds, searchSeeds+freshSeeds)
	if err != nil {
		return nil, err
	}
	return &outcome{best, pairedScores{fresh[0], fresh[1]}, pairedScores{searched[0], searched[1]}}, nil
}

// resetIneffectiveOptions resets each option of best to its default if that leaves the run's trace hash unchanged. A
// large space is only sampled, so the winner would otherwise keep arbitrary values for options that have no effect on
// this scenario.
func resetIneffectiveOptions(best setting, run measureFunc) (setting, error) {
	for i := range best {
		reset := best
		reset[i] = 0
		scores, err := run([]setting{best, reset}, 0, 1)
		if err != nil {
			return best, err
		}
		if a, b := scores[0][0].run, scores[1][0].run; a != nil && b != nil && a.Sim.TraceHash == b.Sim.TraceHash {
			best = reset
		}
	}
	return best, nil
}

// beatsDefault reports whether the best setting is significantly better than the default. It must improve either the
// constraint violation or the objective by more than the confidence interval. It must never violate the constraints
// more than the default does.
func (o *outcome) beatsDefault() bool {
	if tuned := mean(o.fresh.tuned); math.IsNaN(tuned.utility) || tuned.excess > mean(o.fresh.defaults).excess {
		return false
	}
	relief, reliefMargin := o.difference(func(s score) float64 { return -s.excess })
	gain, gainMargin := o.gain()
	return relief > reliefMargin || gain > gainMargin
}

func (o *outcome) gain() (mean, margin float64) {
	return o.difference(func(s score) float64 { return s.utility })
}

// difference returns the mean of tuned minus default on the fresh seeds, and the half-width of its 95 % interval.
// Selecting the winner biases its mean on the search seeds, so they contribute only to the estimate of the variance.
// An estimate from five seeds alone would hide real gains on lossy links.
func (o *outcome) difference(of func(score) float64) (mean, margin float64) {
	mean, squares := o.fresh.moments(of)
	if _, more := o.searched.moments(of); !math.IsNaN(more) {
		return mean, pooledT * math.Sqrt((squares+more)/pooledDegrees/freshSeeds)
	}
	return mean, freshT * math.Sqrt(squares/freshDegrees/freshSeeds)
}

// moments returns the mean of the differences by seed, and the sum of their squared deviations.
func (p pairedScores) moments(of func(score) float64) (mean, squares float64) {
	for i := range p.tuned {
		mean += (of(p.tuned[i]) - of(p.defaults[i])) / float64(len(p.tuned))
	}
	for i := range p.tuned {
		d := of(p.tuned[i]) - of(p.defaults[i]) - mean
		squares += float64(d * d) // the conversion prevents a fused multiply-add
	}
	return mean, squares
}
