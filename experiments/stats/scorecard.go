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

// Card compares systems in five factors under one set of conditions.
type Card struct {
	// Title names the conditions, for example "auctions on t1-site, closed loop".
	Title  string
	Scores []Score
	// SameLoads reports whether the latencies were taken at one f and among loads that all rows were run with.
	SameLoads bool
	// Unranked has sentences on the series that are on no card. It is set on the first card only.
	Unranked []string `json:"-"`

	conditions map[string]string
	groups     []*Group
	// fixedLoad names the load whose values replace the peaks; see atMostDevices.
	fixedLoad string
}

// Score has the results of one protocol or variant in five factors. Missing numbers are NaN.
type Score struct {
	Of string
	// Replicas is the size behind throughput, latency and cost: the smallest one.
	Replicas int
	// Throughput is the peak goodput of the runs without faults, LatencyMS their lowest median latency.
	Throughput, LatencyMS float64
	// LowerBound is set if the loads did not reach the peak, MostlyBackup if a Backup served most requests there.
	LowerBound, MostlyBackup bool
	// Scalability is the peak with MostReplicas as a share of the peak with Replicas, or the same share at one load.
	Scalability  float64
	MostReplicas int
	// Attacks are those that were run beside the same scenario without them, Survived those in which
	// every run was safe and made progress. Kept is the lowest share of the goodput or outcomes that an attack left.
	// A row without such runs takes them from the same system under another load.
	Attacks, Survived int
	Kept              float64
	// CPCT is the cost of a million transactions in USD, Energy the energy of one in joules, both at the peak.
	CPCT, Energy float64

	// largest is nil if only one size was run, latency if every median is the timeout.
	peak, largest, latency *measurement
	// largestSearched is the peak at the largest size that clients: [auto] searched, if that is not the smallest.
	largestSearched *measurement
	// equalLoad names the load of Scalability if that does not compare peaks.
	equalLoad          string
	faultModel, safety string
	marketplace        bool
	// system identifies the row across cards.
	system string
	groups *[]*Group // a pointer keeps Score comparable
	// crash and degradation are nil without such runs. faultsFrom names their load if they belong to another card.
	crash       *crashEffect
	degradation *degradation
	faultsFrom  string
}

// SuiteScorecards returns the Scorecards that a suite asks for; see ScoreFigure.
func SuiteScorecards(c *scenario.Catalog, s *suite.Suite, groups []*Group) []Card {
	f := ScoreFigure(s)
	return scorecards(c, s.Tune, f.By, Select(groups, f.Where))
}

// Scorecards returns one card for each set of conditions: mode, topology, CPU profile, workload with its loop and
// sizes, the shape of the site, and every other key but the system, load, cluster size, faults and attacks. Rows are
// systems: a protocol with its options and those of its gateways. If by names an axis other than protocol and variant,
// rows are the values of that axis.
// Cards with one row are returned only if no card has more. The catalog gives the fault models and may be nil.
func Scorecards(c *scenario.Catalog, by string, groups []*Group) []Card {
	return scorecards(c, nil, by, groups)
}

// scorecards is Scorecards for a suite that may be tuned: a protocol is one row whatever settings its cells got.
func scorecards(c *scenario.Catalog, t *suite.Tuning, by string, groups []*Group) []Card {
	groups, _ = WithoutShortWindows(groups)
	cards := allCards(c, t, by, groups)
	compares := slices.ContainsFunc(cards, Card.Compares)
	if by != "" && by != "protocol" && by != suite.Variant {
		groups = filter(groups, func(g *Group) bool { return g.Value(by) != "" })
	}
	notes := unranked(groups, cards, func(c Card, _ *Score) bool { return c.Compares() == compares })
	if cards = slices.DeleteFunc(cards, func(c Card) bool { return c.Compares() != compares }); len(cards) > 0 {
		cards[0].Unranked = notes
	}
	return cards
}

// allCards includes the cards with one row.
func allCards(c *scenario.Catalog, t *suite.Tuning, by string, groups []*Group) []Card {
	if by == "protocol" || by == suite.Variant {
		by = ""
	}
	all := setups(t, by, groups)
	var cards []Card
	var conditions []map[string]string
	for _, same := range partition(all, func(s setup) string { return fmt.Sprint(s.conditions) }) {
		var names, systems []string
		var rows [][]*Group
		for _, row := range partition(same, func(s setup) string { return s.system }) {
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
	shareFaultRuns(cards)
	return cards
}

// Compares reports whether the card has more than one row.
func (c Card) Compares() bool { return len(c.Scores) > 1 }

// Scorecard returns the rows and SameLoads of the first of the Scorecards.
func Scorecard(by string, groups []*Group) (scores []Score, same bool) {
	cards := Scorecards(nil, by, groups)
	if len(cards) == 0 {
		return nil, false
	}
	return cards[0].Scores, cards[0].SameLoads
}

func (g *Group) faultFree() bool { return len(g.Scenario.Faults)+len(g.Scenario.Adversaries) == 0 }

// filter returns the groups that have a property.
func filter(groups []*Group, keep func(*Group) bool) []*Group {
	return slices.DeleteFunc(slices.Clone(groups), func(g *Group) bool { return !keep(g) })
}

// narrow keeps in each row the groups whose key all rows have. If they have none in common, it keeps all groups and
// returns false.
func narrow(rows [][]*Group, key func(*Group) int64) ([][]*Group, bool) {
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

// sameSize returns the groups of the size of one group.
func sameSize(groups []*Group, as *Group) []*Group {
	return filter(groups, func(g *Group) bool { return bySize(g, as) == 0 })
}

// newCard scores rows that each have a group without faults.
func newCard(c *scenario.Catalog, names []string, rows [][]*Group) Card {
	faultFree := make([][]*Group, len(rows))
	for i, row := range rows {
		faultFree[i] = filter(Distinct(row), (*Group).faultFree)
	}
	common, sameF := narrow(faultFree, func(g *Group) int64 { return int64(g.Scenario.F) })
	smallest := make([][]*Group, len(rows))
	for i, row := range common {
		smallest[i] = sameSize(row, slices.MinFunc(row, bySize))
	}
	sharedLoads, sameLoads := narrow(smallest, (*Group).load)
	card := Card{SameLoads: sameF && sameLoads}
	for i, row := range rows {
		peak, none := peakOf(smallest[i]), math.NaN()
		s := Score{
			Of: names[i], Replicas: peak.at.Scenario.N,
			Throughput: peak.median, LowerBound: peak.lowerBound, MostlyBackup: peak.at.MostlyBackup(),
			LatencyMS: none, Scalability: none, Kept: none,
			CPCT: medianOf("cpct_usd", peak.runs), Energy: medianOf("energy_j_per_req", peak.runs),
			groups: &row, peak: peak, latency: lowestLatency(sharedLoads[i]),
			faultModel: faultModel(c, peak.at), safety: safety(row), marketplace: slices.ContainsFunc(row, (*Group).marketplace),
		}
		if s.latency != nil {
			s.LatencyMS = s.latency.median
		}
		if most := slices.MaxFunc(faultFree[i], bySize); most.Scenario.N > s.Replicas {
			s.scale(smallest[i], sameSize(faultFree[i], most))
		}
		if found := filter(faultFree[i], func(g *Group) bool { return searched(g.Axes) && g.Scenario.N > s.Replicas }); len(found) > 0 {
			s.largestSearched = peakOf(sameSize(found, slices.MaxFunc(found, bySize)))
		}
		s.measureFaults(Distinct(row))
		card.Scores = append(card.Scores, s)
	}
	return card
}

// scale compares the peak of the largest size with that of the smallest. Where the largest size did not reach its peak
// and the ratio would mostly reflect the choice of loads, it compares both at the largest size's heaviest load.
func (s *Score) scale(smallest, largest []*Group) {
	s.MostReplicas, s.largest = largest[0].Scenario.N, peakOf(largest)
	s.Scalability = quotient(s.largest.median, s.peak.median)
	heaviest := slices.MaxFunc(largest, byLoad)
	if !s.largest.lowerBound || !s.peak.lowerBound && s.peak.at.load() <= heaviest.load() {
		return
	}
	if i := slices.IndexFunc(smallest, func(g *Group) bool { return g.load() == heaviest.load() }); i >= 0 {
		s.Scalability, s.equalLoad = quotient(medianOf("goodput", heaviest), medianOf("goodput", smallest[i])), heaviest.loadText()
	}
}

// quotient returns a/b, or NaN if b is 0.
func quotient(a, b float64) float64 {
	if b == 0 {
		return math.NaN()
	}
	return a / b
}

const violated = "SAFETY VIOLATED"

// safety sums up the safety checks of all runs, those with faults and attacks included.
func safety(groups []*Group) string {
	some := func(has func(*store.Record) bool) bool {
		return slices.ContainsFunc(groups, func(g *Group) bool { return g.anyRun(has) })
	}
	switch {
	case some(func(r *store.Record) bool { return r.State() == result.Violated }):
		return violated
	case some(func(r *store.Record) bool { return r.State() == result.UndecidedState }):
		return "checks undecided"
	case some(func(r *store.Record) bool { return len(r.Result.Safety.Excused) > 0 }):
		return "checks held outside anarchy"
	}
	return "checks held"
}

// textOf is a scenario as text, whatever its seed.
func textOf(s *scenario.Scenario) string {
	c := *s
	c.Seed, c.Name, c.Explain = 0, "", ""
	b, err := c.MarshalJSON()
	if err != nil {
		panic("stats: " + err.Error()) // it was read from JSON
	}
	return string(b)
}

// lower returns the lower of two numbers, or the one that is a number.
func lower(a, b float64) float64 {
	if math.IsNaN(a) || b < a {
		return b
	}
	return a
}

// ScoreFigure is the figure of a suite that draws its scorecard; one of all protocols if it has none.
func ScoreFigure(s *suite.Suite) suite.Figure {
	for _, f := range s.Figures {
		if f.Kind == "scorecard" {
			return f
		}
	}
	return suite.Figure{Name: "scorecard", Kind: "scorecard", By: "protocol", Title: "Five factors"}
}
