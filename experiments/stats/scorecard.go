// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Card is a scorecard: it compares the throughput, latency, scalability, security and cost of systems under one set of
// conditions.
type Card struct {
	// Title names the conditions, for example "auctions on t1-site, closed loop".
	Title  string
	Scores []Score
	// SameLoads reports whether all rows' latencies were measured with the same f and the same set of loads.
	SameLoads bool
	// The field Unranked holds sentences about the series that appear on no card. It is set on the first card only.
	Unranked []string `json:"-"`

	conditions map[string]string
	groups     []*Group
	// fixedLoadName names the load whose values replace the peaks; see atMaxCommonDevices.
	fixedLoadName string
}

// Score is one row of a Card: the results of one protocol or variant. Missing numbers are NaN.
type Score struct {
	Of string
	// Replicas is the smallest cluster size. Throughput, latency and cost are measured at this size.
	Replicas int
	// Throughput is the peak goodput of the runs without faults. LatencyMS is the lowest median latency of those runs.
	Throughput, LatencyMS float64
	// LowerBound is set if the loads did not reach the peak. MostlyBackup is set if a Backup instance served most
	// requests at the peak.
	LowerBound, MostlyBackup bool
	// Scalability is the peak at size MostReplicas divided by the peak at size Replicas. If a peak was not reached,
	// Scalability may instead compare the two sizes at the same load. MostReplicas is the largest size that the card's
	// rows have in common, or the row's own largest size if they have none.
	Scalability  float64
	MostReplicas int
	// The field Attacks counts the attacks for which a fault-free baseline was run. The field Survived counts the attacks
	// under which every run was safe and made progress. The field Kept is the lowest fraction of the baseline's goodput
	// or useful work that remained under any attack.
	//
	// If the row has no runs with attacks, the three values are copied from the same system under another load.
	Attacks, Survived int
	Kept              float64
	// CPCT is the cost of a million transactions in USD, and Energy is in joules per transaction. Both are measured at
	// the peak.
	CPCT, Energy float64

	// peakAtMaxSize is nil if only one cluster size was run. latency is nil if every median latency equals the timeout.
	peak, peakAtMaxSize, latency *measurement
	// peakAtMaxSearchedSize is the peak at the largest cluster size for which the number of clients was searched
	// ("clients: [auto]"). It is nil unless that size exceeds the smallest size.
	peakAtMaxSearchedSize *measurement
	// scaledPeak is the peak at size MostReplicas. maxReplicas is the row's largest size, which may exceed that size.
	scaledPeak  *measurement
	maxReplicas int
	// scalabilityLoadName names the load at which Scalability compares the sizes; "" if it compares peaks.
	scalabilityLoadName string
	faultModel, safety  string
	isMarketplace       bool
	// system identifies the system under test. It is used to find the same system on other scorecards.
	system string
	groups *[]*Group // a pointer keeps Score comparable
	// crash and degradation summarise the row's runs with crashes and with other faults. Each is nil without such runs.
	// They may be copied from a scorecard with another load, in which case faultRunsLoadName names that load.
	crash             *crashEffect
	degradation       *degradation
	faultRunsLoadName string
}

// SuiteScorecards returns the Scorecards that a suite asks for; see ScoreFigure.
func SuiteScorecards(c *scenario.Catalog, s *suite.Suite, groups []*Group) []Card {
	f := ScoreFigure(s)
	return scorecards(c, s.Tune, f.By, Select(groups, f.Where))
}

// Scorecards returns one card for each set of conditions. The conditions are all scenario keys except the system, load,
// cluster size, faults and attacks: for example the mode, topology, CPU profile, workload and site shape.
//
// Each row is a system: a protocol with its options and gateway settings. If the parameter "by" is the name of an axis
// other than "protocol" and "variant", the rows are the values of that axis instead. Cards with one row are returned
// only if no card has more than one row. The catalog provides the fault models and may be nil.
func Scorecards(c *scenario.Catalog, by string, groups []*Group) []Card {
	return scorecards(c, nil, by, groups)
}

// scorecards is like Scorecards, but supports a tuned suite: a protocol stays one row even if its cells have different
// tuned settings.
func scorecards(c *scenario.Catalog, t *suite.Tuning, by string, groups []*Group) []Card {
	groups, _ = WithoutShortWindows(groups)
	cards := allCards(c, t, by, groups)
	compares := slices.ContainsFunc(cards, Card.Compares)
	if by != "" && by != "protocol" && by != suite.Variant {
		groups = filter(groups, func(g *Group) bool { return g.Value(by) != "" })
	}
	notes := unrankedSentences(groups, cards, func(c Card, _ *Score) bool { return c.Compares() == compares })
	if cards = slices.DeleteFunc(cards, func(c Card) bool { return c.Compares() != compares }); len(cards) > 0 {
		cards[0].Unranked = notes
	}
	return cards
}

// allCards returns all cards, including cards with a single row.
func allCards(c *scenario.Catalog, t *suite.Tuning, by string, groups []*Group) []Card {
	if by == "protocol" || by == suite.Variant {
		by = ""
	}
	all := splitIntoSetups(t, by, groups)
	var cards []Card
	var conditions []map[string]string
	for _, same := range groupBy(all, func(s setup) string { return fmt.Sprint(s.conditions) }) {
		var names, systems []string
		var rows [][]*Group
		for _, row := range groupBy(same, func(s setup) string { return s.system }) {
			first := slices.IndexFunc(row, func(s setup) bool { return s.faultFree() })
			if first < 0 {
				continue
			}
			s := row[first]
			name := s.system
			if by == "" {
				name = systemName(s, all)
			}
			if slices.Contains(names, name) {
				name += " (" + s.Label() + ")"
			}
			var members []*Group
			for _, s := range row {
				members = append(members, s.Group)
			}
			systems = append(systems, s.system)
			names, rows = append(names, name), append(rows, members)
		}
		if len(rows) > 0 {
			card := newCard(c, names, rows)
			card.conditions = same[0].conditions
			for _, s := range same {
				card.groups = append(card.groups, s.Group)
			}
			for i, system := range systems {
				card.Scores[i].system = system
			}
			cards, conditions = append(cards, card), append(conditions, card.conditions)
		}
	}
	for i, title := range conditionTitles(conditions) {
		cards[i].Title = title
	}
	copyFaultResults(cards)
	return cards
}

// Compares reports whether the card has more than one row.
func (c Card) Compares() bool { return len(c.Scores) > 1 }

// Scorecard calls [Scorecards] and returns the fields Scores and SameLoads of the first card.
func Scorecard(by string, groups []*Group) (scores []Score, same bool) {
	cards := Scorecards(nil, by, groups)
	if len(cards) == 0 {
		return nil, false
	}
	return cards[0].Scores, cards[0].SameLoads
}

func (g *Group) faultFree() bool { return len(g.Scenario.Faults)+len(g.Scenario.Adversaries) == 0 }

// filter returns the groups for which keep is true.
func filter(groups []*Group, keep func(*Group) bool) []*Group {
	return slices.DeleteFunc(slices.Clone(groups), func(g *Group) bool { return !keep(g) })
}

// keepCommonKeys keeps only the groups whose key occurs in every row. If the rows have no key in common, it returns the
// unchanged rows and false.
func keepCommonKeys(rows [][]*Group, key func(*Group) int64) ([][]*Group, bool) {
	out := make([][]*Group, len(rows))
	for i, row := range rows {
		out[i] = filter(row, func(g *Group) bool {
			return !slices.ContainsFunc(rows, func(other []*Group) bool {
				return !slices.ContainsFunc(other, func(o *Group) bool { return key(o) == key(g) })
			})
		})
		if len(out[i]) == 0 {
			return rows, false
		}
	}
	return out, true
}

func bySize(a, b *Group) int {
	return cmp.Or(cmp.Compare(a.Scenario.N, b.Scenario.N), cmp.Compare(a.Scenario.F, b.Scenario.F))
}

// filterSameSize returns the groups that have the same n and f as the given group.
func filterSameSize(groups []*Group, as *Group) []*Group {
	return filter(groups, func(g *Group) bool { return bySize(g, as) == 0 })
}

// newCard scores the rows. Each row must include a fault-free group.
func newCard(c *scenario.Catalog, names []string, rows [][]*Group) Card {
	faultFree := make([][]*Group, len(rows))
	for i, row := range rows {
		faultFree[i] = filter(Distinct(row), (*Group).faultFree)
	}
	common, sameF := keepCommonKeys(faultFree, func(g *Group) int64 { return int64(g.Scenario.F) })
	smallest := make([][]*Group, len(rows))
	for i, row := range common {
		smallest[i] = filterSameSize(row, slices.MinFunc(row, bySize))
	}
	sharedLoads, sameLoads := keepCommonKeys(smallest, (*Group).loadLevel)
	loaded := make([][]*Group, len(rows))
	for i, row := range faultFree {
		loaded[i] = withoutLatencyOnlySizes(row)
	}
	scaled := largestCommonSize(loaded, smallest)
	card := Card{SameLoads: sameF && sameLoads}
	for i, row := range rows {
		peak, none := peakOf(smallest[i]), math.NaN()
		s := Score{
			Of: names[i], Replicas: peak.medianGroup.Scenario.N,
			Throughput: peak.median, LowerBound: peak.isLowerBound, MostlyBackup: peak.medianGroup.MostlyBackup(),
			LatencyMS: none, Scalability: none, Kept: none,
			CPCT: medianOf("cpct_usd", peak.runs), Energy: medianOf("energy_j_per_req", peak.runs),
			groups: &row, peak: peak, latency: lowestLatency(sharedLoads[i]),
			faultModel: faultModel(c, peak.medianGroup), safety: safetyText(row), isMarketplace: slices.ContainsFunc(row, (*Group).isMeasuredByGoodput),
		}
		if s.latency != nil {
			s.LatencyMS = s.latency.median
		}
		if most := slices.MaxFunc(loaded[i], bySize); most.Scenario.N > s.Replicas {
			s.maxReplicas = most.Scenario.N
			s.peakAtMaxSize = peakOf(filterSameSize(faultFree[i], most))
			s.setScalability(smallest[i], scaled[i])
		}
		if found := filter(faultFree[i], func(g *Group) bool { return isClientSearch(g.Axes) && g.Scenario.N > s.Replicas }); len(found) > 0 {
			s.peakAtMaxSearchedSize = peakOf(filterSameSize(found, slices.MaxFunc(found, bySize)))
		}
		s.measureFaults(Distinct(row))
		card.Scores = append(card.Scores, s)
	}
	return card
}

// measuresGoodput is false if the group's window was chosen for its latency.
func (g *Group) measuresGoodput() bool { return g.Scenario.Window.Metric == "" }

// withoutLatencyOnlySizes drops the cluster sizes at which a row measured only the latency, unless that drops all.
func withoutLatencyOnlySizes(row []*Group) []*Group {
	kept := filter(row, func(g *Group) bool { return slices.ContainsFunc(filterSameSize(row, g), (*Group).measuresGoodput) })
	if len(kept) == 0 {
		return row
	}
	return kept
}

// largestCommonSize returns each row's groups at the largest size that all rows ran, so that their scalability covers
// the same range. Sizes match by n or by f, whichever reaches the larger cluster. A row with no size above its entry in
// smallest gets nil and does not restrict the others. Rows without a common size get their own largest size.
func largestCommonSize(rows, smallest [][]*Group) [][]*Group {
	var larger [][]*Group
	var indexes []int
	for i, row := range rows {
		groups := filter(row, func(g *Group) bool { return g.Scenario.N > smallest[i][0].Scenario.N })
		if len(groups) > 0 {
			larger = append(larger, groups)
			indexes = append(indexes, i)
		}
	}
	out := make([][]*Group, len(rows))
	if len(larger) == 0 {
		return out
	}
	maxN := func(rows [][]*Group) int { return slices.MaxFunc(slices.Concat(rows...), bySize).Scenario.N }
	common, shareN := keepCommonKeys(larger, func(g *Group) int64 { return int64(g.Scenario.N) })
	commonF, shareF := keepCommonKeys(larger, func(g *Group) int64 { return int64(g.Scenario.F) })
	if shareF && (!shareN || maxN(commonF) > maxN(common)) {
		common = commonF
	}
	for i, row := range common {
		out[indexes[i]] = filterSameSize(row, slices.MaxFunc(row, bySize))
	}
	return out
}

// setScalability divides the peak of the largest cluster by the peak of the smallest. If the largest cluster did not
// reach its peak, that ratio may mostly reflect the choice of loads. In that case both clusters are compared at the
// largest cluster's heaviest load, provided that the smallest cluster also ran with that load.
func (s *Score) setScalability(smallest, largest []*Group) {
	s.MostReplicas, s.scaledPeak = largest[0].Scenario.N, peakOf(largest)
	s.Scalability = quotient(s.scaledPeak.median, s.peak.median)
	heaviest := slices.MaxFunc(largest, byLoad)
	if !s.scaledPeak.isLowerBound || !s.peak.isLowerBound && s.peak.medianGroup.loadLevel() <= heaviest.loadLevel() {
		return
	}
	if i := slices.IndexFunc(smallest, func(g *Group) bool { return g.loadLevel() == heaviest.loadLevel() }); i >= 0 {
		s.Scalability, s.scalabilityLoadName = quotient(medianOf("goodput", heaviest), medianOf("goodput", smallest[i])), heaviest.loadText()
	}
}

// quotient returns a/b, or NaN if b is 0.
func quotient(a, b float64) float64 {
	if b == 0 {
		return math.NaN()
	}
	return a / b
}

const violatedText = "SAFETY VIOLATED"

// safetyText sums up the safety checks of all runs, those with faults and attacks included.
func safetyText(groups []*Group) string {
	some := func(has func(*store.Record) bool) bool {
		return slices.ContainsFunc(groups, func(g *Group) bool { return g.anyRun(has) })
	}
	switch {
	case some(func(r *store.Record) bool { return r.State() == result.Violated }):
		return violatedText
	case some(func(r *store.Record) bool { return r.State() == result.UndecidedState && !isImprecise(r) }):
		return "checks undecided"
	case some(func(r *store.Record) bool { return len(r.Result.Safety.Excused) > 0 }):
		return "checks held outside anarchy"
	}
	return "checks held"
}

// scenarioText returns a scenario as text, without the keys "seed", "name" and "explain".
func scenarioText(s *scenario.Scenario) string {
	c := *s
	c.Seed, c.Name, c.Explain = 0, "", ""
	b, err := c.MarshalJSON()
	if err != nil {
		panic("stats: " + err.Error()) // unreachable: the scenario was read from JSON
	}
	return string(b)
}

// minIgnoringNaN returns the minimum of a and b, ignoring NaN.
func minIgnoringNaN(a, b float64) float64 {
	if math.IsNaN(a) || b < a {
		return b
	}
	return a
}

// ScoreFigure returns the suite's scorecard figure, or a default figure that compares all protocols.
func ScoreFigure(s *suite.Suite) suite.Figure {
	for _, f := range s.Figures {
		if f.Kind == "scorecard" {
			return f
		}
	}
	return suite.Figure{Name: "scorecard", Kind: "scorecard", By: "protocol", Title: "Five factors"}
}
