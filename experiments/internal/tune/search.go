// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"cmp"
	"math"
	"slices"
)

// A search numbers its seeds from 0. The first searchSeedCount seeds are shared by all stages. The next freshSeedCount
// seeds are used only to compare the winner with the default.
const (
	searchSeedCount = 9
	freshSeedCount  = 5
)

// Two-sided 95 % quantiles of Student's t, and their degrees of freedom. The first pair is for the fresh seeds alone,
// and the second for the fresh seeds and the search seeds together.
const (
	freshTQuantile, freshDegreesOfFreedom   = 2.776, freshSeedCount - 1
	pooledTQuantile, pooledDegreesOfFreedom = 2.179, freshDegreesOfFreedom + searchSeedCount - 1
)

// searchStages gives the number of settings, including the default, and the number of seeds of each stage.
var searchStages = []struct{ settings, seeds int }{{27, 1}, {9, 3}, {3, searchSeedCount}}

// maxRuns returns the maximum number of runs that a search needs for each load.
func maxRuns(settings, options int) int {
	runs, seeds := 2*freshSeedCount, 0
	for _, st := range searchStages {
		runs += min(st.settings, settings) * (st.seeds - seeds)
		seeds = st.seeds
	}
	// Add one run per option for resetIneffectiveOptions. A space that fits into the first stage needs no such runs,
	// because that stage tries every setting.
	if settings > searchStages[0].settings {
		runs += options
	}
	return runs
}

// measureFunc returns the scores of each setting on the seeds with the numbers in [first, end). An error ends the
// search.
type measureFunc func(settings []setting, first, end int) ([][]score, error)

// pairedScores holds the scores of the default and of another setting on the same seeds.
type pairedScores struct{ defaults, tuned []score }

// outcome is the winner of a search, with its scores on the fresh seeds and on the search seeds.
type outcome struct {
	best                      setting
	freshScores, searchScores pairedScores
}

func search(sp space, seed int64, run measureFunc) (*outcome, error) {
	ranked := sp.draw(searchStages[0].settings, seed)
	for _, st := range searchStages {
		if ranked = ranked[:min(st.settings, len(ranked))]; !slices.Contains(ranked, setting{}) {
			ranked[len(ranked)-1] = setting{}
		}
		scores, err := run(ranked, 0, st.seeds)
		if err != nil {
			return nil, err
		}
		means := map[setting]score{}
		for i, s := range ranked {
			means[s] = meanScore(scores[i])
		}
		slices.SortFunc(ranked, func(a, b setting) int {
			return cmp.Or(means[a].compare(means[b]), cmp.Compare(a.distance(), b.distance()), slices.Compare(a[:], b[:]))
		})
	}
	searched, err := run([]setting{{}, ranked[0]}, 0, searchSeedCount)
	if err != nil {
		return nil, err
	}
	best, err := resetIneffectiveOptions(ranked[0], run)
	if err != nil {
		return nil, err
	}
	fresh, err := run([]setting{{}, best}, searchSeedCount, searchSeedCount+freshSeedCount)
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
	if tuned := meanScore(o.freshScores.tuned); math.IsNaN(tuned.utility) ||
		tuned.constraintExcess > meanScore(o.freshScores.defaults).constraintExcess {
		return false
	}
	relief, reliefMargin := o.difference(func(s score) float64 { return -s.constraintExcess })
	gain, gainMargin := o.gain()
	return relief > reliefMargin || gain > gainMargin
}

func (o *outcome) gain() (mean, margin float64) {
	return o.difference(func(s score) float64 { return s.utility })
}

// difference returns the mean difference between the tuned and the default score, and the half-width of its 95 %
// confidence interval.
//
// The mean uses only the fresh seeds, because the winner's score is biased on the seeds with which it was selected. The
// variance uses both sets of seeds. With only the five fresh seeds, the interval would be too wide to show real gains
// on lossy links.
func (o *outcome) difference(of func(score) float64) (mean, margin float64) {
	mean, squares := o.freshScores.moments(of)
	if _, more := o.searchScores.moments(of); !math.IsNaN(more) {
		return mean, pooledTQuantile * math.Sqrt((squares+more)/pooledDegreesOfFreedom/freshSeedCount)
	}
	return mean, freshTQuantile * math.Sqrt(squares/freshDegreesOfFreedom/freshSeedCount)
}

// moments returns the mean of the per-seed differences between the tuned and the default score, and the sum of their
// squared deviations.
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
