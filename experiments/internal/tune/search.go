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
	if settings > stages[0].settings { // otherwise the first stage already includes the runs that dropInert needs
		runs += options
	}
	return runs
}

// measure returns the scores of each setting with the seeds from first up to but excluding end. An error ends the
// search.
type measure func(settings []setting, first, end int) ([][]score, error)

// pair holds the scores of the default and of another setting on the same seeds.
type pair struct{ defaults, tuned []score }

// outcome is the winner of a search, with its scores on the fresh seeds and on the search seeds.
type outcome struct {
	best            setting
	fresh, searched pair
}

func search(sp space, seed int64, run measure) (*outcome, error) {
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
	best, err := dropInert(ranked[0], run)
	if err != nil {
		return nil, err
	}
	fresh, err := run([]setting{{}, best}, searchSeeds, searchSeeds+freshSeeds)
	if err != nil {
		return nil, err
	}
	return &outcome{best, pair{fresh[0], fresh[1]}, pair{searched[0], searched[1]}}, nil
}

// dropInert resets each option whose default gives the same trace. In a space that is only sampled, the winner would
// otherwise keep arbitrary values for the options that have no effect on this scenario.
func dropInert(best setting, run measure) (setting, error) {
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

// wins reports whether the winner beats the default beyond the confidence interval: either in meeting the constraints,
// or in the objective without being worse in the constraints.
func (o *outcome) wins() bool {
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
func (p pair) moments(of func(score) float64) (mean, squares float64) {
	for i := range p.tuned {
		mean += (of(p.tuned[i]) - of(p.defaults[i])) / float64(len(p.tuned))
	}
	for i := range p.tuned {
		d := of(p.tuned[i]) - of(p.defaults[i]) - mean
		squares += float64(d * d) // the conversion prevents a fused multiply-add
	}
	return mean, squares
}
