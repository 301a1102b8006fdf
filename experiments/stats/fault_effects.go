// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// crashEffect summarises the configurations in which nodes crash during the measured window. Each number is the worst
// of the configurations' medians.
type crashEffect struct {
	groups                 []*Group
	outageMS, timeoutCount float64
}

// degradation holds the worst effects of attacks and other faults. Each number is the ratio of a median with faults to
// the same median without faults, or NaN if it is missing.
type degradation struct {
	groups                                   []*Group
	goodputRatio, outcomeRatio, latencyRatio float64
}

// hasOnlyCrashesInWindow reports whether crashes are a group's only disturbance, and at least one crash may occur after
// the warm-up.
func (g *Group) hasOnlyCrashesInWindow() bool {
	s := g.Scenario
	return len(s.Adversaries) == 0 &&
		!slices.ContainsFunc(s.Faults, func(f scenario.Fault) bool { return f.Kind != "crash" }) &&
		slices.ContainsFunc(s.Faults, func(f scenario.Fault) bool { return f.On != nil || f.At >= s.Window.Warmup })
}

// baselineKey returns the key that pairs a faulty run with its fault-free baseline: the scenario as text, without
// faults, attacks and the keys that only observe a run.
func (g *Group) baselineKey() string {
	s := *g.Scenario
	s.Faults, s.Adversaries, s.Checks, s.Trace, s.Window.Cooldown = nil, nil, scenario.Checks{}, scenario.Trace{}, 0
	// Within a row, workload options differ only in derived values, such as the longer horizon of a run with faults.
	s.Workload.Options = scenario.Workload{}.Options
	return scenarioText(&s)
}

// measureFaults evaluates the runs of a row that have faults or attacks.
func (s *Score) measureFaults(row []*Group) {
	healthy := map[string]*Group{}
	for _, g := range filter(row, (*Group).faultFree) {
		healthy[g.baselineKey()] = g
	}
	none := math.NaN()
	crash, d := &crashEffect{outageMS: none}, &degradation{goodputRatio: none, outcomeRatio: none, latencyRatio: none}
	for _, g := range filter(row, func(g *Group) bool { return !g.faultFree() }) {
		if g.hasOnlyCrashesInWindow() {
			s.crash, crash.groups = crash, append(crash.groups, g)
			crash.outageMS = maxIgnoringNaN(crash.outageMS, medianOf("longest_outage", g))
			crash.timeoutCount = maxIgnoringNaN(crash.timeoutCount, medianOf("timed_out", g))
			continue
		}
		base := healthy[g.baselineKey()]
		if base == nil {
			continue
		}
		ratio := func(metric string) float64 { return quotient(medianOf(metric, g), medianOf(metric, base)) }
		s.degradation, d.groups = d, append(d.groups, g)
		d.goodputRatio, d.outcomeRatio = minIgnoringNaN(d.goodputRatio, ratio("goodput")), minIgnoringNaN(d.outcomeRatio, ratio("outcome"))
		d.latencyRatio = maxIgnoringNaN(d.latencyRatio, ratio("latency_mean"))
		if len(g.Scenario.Faults) == 0 {
			s.Attacks++
			if !g.anyRun(func(r *store.Record) bool { return r.State() != result.OK }) {
				s.Survived++
			}
			s.Kept = minIgnoringNaN(s.Kept, minIgnoringNaN(ratio("goodput"), ratio("outcome")))
		}
	}
}

// maxIgnoringNaN returns the maximum of a and b, ignoring NaN.
func maxIgnoringNaN(a, b float64) float64 { return -minIgnoringNaN(-a, -b) }

// hasFaultRuns reports whether a row has its own runs with faults or attacks, as opposed to results that were copied
// from another card.
func (s *Score) hasFaultRuns() bool {
	return s.faultRunsLoadName == "" && (s.crash != nil || s.degradation != nil)
}

// copyFaultResults fills in the fault results of scorecard rows that have no runs with faults. It copies them from the
// same system on another card. That card may differ only in the workload and in how devices reach the replicas. A card
// with the same application and the same access path is preferred.
//
// Copying is needed because runs with faults end up on separate cards. Such runs use a fixed rate and a portal that
// survives the fault, whereas peaks are measured in a closed loop.
func copyFaultResults(cards []Card) {
	copyFaultResultsAcross(cards, "workload")
	copyFaultResultsAcross(cards, "workload", accessKey, radiosKey, "gateways")
}

func copyFaultResultsAcross(cards []Card, paths ...string) {
	for _, sameApp := range []bool{true, false} {
		for _, to := range cards {
			for _, from := range cards {
				if (!sameApp || to.app() == from.app()) && to.differsOnlyIn(from, paths...) {
					to.adoptFaultRuns(from)
				}
			}
		}
	}
}

func (c Card) adoptFaultRuns(from Card) {
	for i := range c.Scores {
		s := &c.Scores[i]
		for _, o := range from.Scores {
			if o.system != s.system || !o.hasFaultRuns() || s.crash != nil || s.degradation != nil {
				continue
			}
			s.crash, s.degradation, s.Attacks, s.Survived, s.Kept = o.crash, o.degradation, o.Attacks, o.Survived, o.Kept
			s.faultRunsLoadName = from.app() + ", " + from.conditions["workload.kind"] + " loop"
			for _, key := range []string{radiosKey, accessKey} {
				if from.conditions[key] != c.conditions[key] {
					s.faultRunsLoadName += ", " + from.conditions[key]
				}
			}
			if o.safety == violatedText {
				s.safety = violatedText
			}
		}
	}
}

func (c Card) app() string { return c.conditions["workload.app"] }

// differsOnlyIn reports whether two cards have the same conditions, except for the keys under paths.
func (c Card) differsOnlyIn(other Card, paths ...string) bool {
	a, b := maps.Clone(c.conditions), maps.Clone(other.conditions)
	for _, m := range []map[string]string{a, b} {
		maps.DeleteFunc(m, func(key, _ string) bool { return isUnderPath(key, paths...) })
	}
	return maps.Equal(a, b)
}

func (s *Score) securityText() string {
	parts := []string{s.faultModel, "", s.safety, "no attack run"}
	if s.peak != nil {
		parts[1] = fmt.Sprintf("f = %d", s.peak.medianGroup.Scenario.F)
	}
	if s.Attacks > 0 {
		parts[3] = fmt.Sprintf("%d of %d attacks survived, at least %s kept", s.Survived, s.Attacks, ratioText(s.Kept))
	}
	text := strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ", ")
	if d := s.degradation; d != nil {
		text += "; " + disturbanceName(d.groups) + ": goodput " + formatPercent(d.goodputRatio)
		if !math.IsNaN(d.outcomeRatio) {
			text += ", outcomes " + formatPercent(d.outcomeRatio)
		}
		text += ", latency " + factorText(d.latencyRatio)
	}
	if c := s.crash; c != nil {
		text += "; crash: outage " + c.outageText() + ", " + countWithNoun(int(math.Ceil(c.timeoutCount)), "timeout")
	}
	if s.faultRunsLoadName != "" {
		text += " (" + s.faultRunsLoadName + ")"
	}
	return text
}

func factorText(ratio float64) string { return display.Decimals(ratio, 1) + "×" }

func (c *crashEffect) outageText() string {
	if math.IsNaN(c.outageMS) {
		return "not measured"
	}
	return display.Decimals(c.outageMS/1000, 2) + " s"
}

// disturbanceName returns a short name for the faults and attacks of the groups. If the groups differ in their kinds of
// fault or attack, the result gives the number of distinct combinations. Otherwise the result is the name of the
// suite's variant or run. If those names merely repeat the protocol, the result is the kind of fault.
func disturbanceName(groups []*Group) string {
	kinds := func(g *Group) string {
		var list []string
		for _, f := range g.Scenario.Faults {
			list = append(list, "fault "+f.Kind)
		}
		for _, a := range g.Scenario.Adversaries {
			list = append(list, "attack "+a.Attack)
		}
		return joinWithAnd(slices.Compact(list))
	}
	runs, n := groupBy(groups, func(g *Group) string { return g.Run }), len(groupBy(groups, kinds))
	variant := func(g *Group) string { return g.Value("variant") }
	variants := groupBy(groups, variant)
	switch run := groups[0].Run; {
	case n > 1:
		return fmt.Sprintf("worst of %d faults and attacks", n)
	case len(variants) == 1 && variant(groups[0]) != "" && !strings.Contains(variant(groups[0]), groups[0].protocol()):
		return strings.ReplaceAll(variant(groups[0]), "-", " ")
	case len(runs) == 1 && run != "" && run != groups[0].protocol():
		return strings.ReplaceAll(run, "-", " ")
	}
	return kinds(groups[0])
}

// faultSentences reports the effects of the card's own fault runs.
func (c Card) faultSentences(name func(*Score) string) []string {
	var crashes, degradations, out []string
	var crashed, degraded []*Group
	outcomes := slices.ContainsFunc(c.Scores, func(s Score) bool {
		return s.degradation != nil && !math.IsNaN(s.degradation.outcomeRatio)
	})
	for i := range c.Scores {
		s := &c.Scores[i]
		if !s.hasFaultRuns() {
			continue
		}
		if x := s.crash; x != nil {
			crashed = append(crashed, x.groups...)
			crashes = append(crashes, fmt.Sprintf("%s %s / %.0f", name(s), x.outageText(), math.Ceil(x.timeoutCount)))
		}
		if d := s.degradation; d != nil {
			kept := formatPercent(d.goodputRatio)
			if outcomes {
				kept += " / " + formatPercent(d.outcomeRatio)
			}
			degraded = append(degraded, d.groups...)
			degradations = append(degradations, name(s)+" "+kept+" / "+factorText(d.latencyRatio))
		}
	}
	add := func(subject, legend string, groups []*Group, rows []string) {
		setting := display.Title(groups[0].Scenario.Workload.App)
		if len(groupBy(groups, (*Group).loadText)) == 1 {
			setting += ", " + groups[0].loadText()
		}
		if entry := c.conditions[accessKey]; entry != "" {
			setting += ", " + entry
		}
		if len(groups) > len(rows) && !strings.HasPrefix(subject, "worst") {
			setting += ", worst case"
		}
		out = append(out, fmt.Sprintf("%s (%s), %s: %s.", capitalise(subject), setting, legend, strings.Join(rows, ", ")))
	}
	if crashed != nil {
		add("crash", "longest outage / timeouts", crashed, crashes)
	}
	if degraded != nil {
		legend := "goodput"
		if outcomes {
			legend += " / outcomes"
		}
		add(disturbanceName(degraded), legend+" / mean latency against a healthy run", degraded, degradations)
	}
	return out
}

func capitalise(s string) string {
	letters := []rune(s)
	return strings.ToUpper(string(letters[:1])) + string(letters[1:])
}
