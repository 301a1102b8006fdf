// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"cmp"
	"embed"
	"fmt"
	"os"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

//go:embed suites/*.yaml
var embeddedSuites embed.FS

// Suite is a suite file.
type Suite struct {
	Name      string      `key:"suite" doc:"name of the suite and of its result directory"`
	Doc       string      `key:"doc" doc:"one-line description"`
	Question  string      `key:"question" doc:"question that the suite answers"`
	Mode      string      `key:"mode" enum:"sim,local,cluster" doc:"mode of every cell"`
	Base      Base        `key:"base" doc:"the scenario that the axes vary"`
	Matrix    Matrix      `key:"matrix" doc:"axes by path in the scenario; their cross product is run"`
	Runs      []Run       `key:"runs" doc:"cells in addition to the matrix"`
	Exclude   []Match     `key:"exclude" doc:"cells to leave out: all of the keys must match"`
	Profiles  Profiles    `key:"profiles" doc:"named overrides of this file, for example laptop and paper"`
	Modes     Profiles    `key:"modes" doc:"overrides of this file that --mode applies after the profile, by mode; real processes are then compared with the simulator"`
	Auto      Auto        `key:"auto" doc:"search for the saturation point, used with rate: auto"`
	Tune      *Tuning     `key:"tune" doc:"tune the options of every protocol with the same budget before the cells run"`
	Figures   []Figure    `key:"figures" doc:"figures to draw"`
	Columns   []string    `key:"columns" doc:"additional metrics for the table of results, for example energy_j_per_req"`
	Claims    []Claim     `key:"claims" doc:"claims that the results shall support"`
	Published []Published `key:"published" doc:"published numbers, printed next to the results of the suite"`
	// QuickCPU is a measured CPU time of the suite. It is the reference from which the running time of any profile or
	// part of the suite is estimated.
	QuickCPU   strict.Duration `key:"quick_cpu" doc:"measured CPU time of the suite with the profile quick, or without a profile if it has none"`
	Thresholds []Threshold     `key:"thresholds" doc:"bounds that every matching cell must meet"`
	Cells      []ListCell      `key:"cells" doc:"a list of cells as printed by sweep expand --json, instead of base and matrix"`

	KnownUnsteady []KnownUnsteady `key:"known_unsteady" doc:"cells that are known to end undecided because they do not become steady"`

	CellLimit strict.Duration `key:"cell_limit" doc:"CPU time after which a simulated cell is stopped and reported as undecided; 0s is unlimited"`

	doc     *strict.Document
	profile string
	// hasTwin is set if [Suite.In] converted the suite to real processes using an entry of Modes; see Twin.
	hasTwin bool
	// unrestrictedSuite is the suite before OnMachines excluded the clusters that are too large.
	unrestrictedSuite *Suite
}

// Base is the base scenario of a suite, not yet decoded.
type Base struct{ v *strict.Value }

// DecodeNode implements strict.NodeDecoder.
func (b *Base) DecodeNode(v *strict.Value) error {
	if !v.IsMap() {
		return v.Errorf("a scenario (a mapping) is needed")
	}
	b.v = v
	return nil
}

// JSONSchema implements strict.Schematic.
func (b Base) JSONSchema() map[string]any {
	s := scenario.JSONSchema()
	delete(s, "$schema")
	return s
}

// Matrix holds the axes in the order of the file.
type Matrix struct{ axes []axis }

type axis struct {
	path   string
	values []axisValue
}

// axisValue is one point on an axis: a YAML node to store at the axis's path or, on the Variant axis, a set of
// overrides.
type axisValue struct {
	text      string
	node      *strict.Value
	overrides []strict.Pair
	isSearch  bool
}

// Variant is the axis whose values are named sets of overrides.
const Variant = "variant"

// The axes that may have the value "auto": the load of an open loop, and the load of a closed loop.
const ratePath, clientsPath = "workload.rate", "clients"

// canonicalKey returns the canonical name of a scenario key that has an alias. Results record the key under that name.
func canonicalKey(key string) string {
	if key == "devices" {
		return clientsPath
	}
	return key
}

// DecodeNode implements strict.NodeDecoder.
func (m *Matrix) DecodeNode(v *strict.Value) error {
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	m.axes = nil
	for _, p := range pairs {
		p.Key = canonicalKey(p.Key)
		a := axis{path: p.Key}
		switch {
		case p.Key == Variant:
			variants, err := p.Value.Pairs()
			if err != nil {
				return err
			}
			for _, one := range variants {
				set, err := one.Value.Pairs()
				if err != nil {
					return err
				}
				a.values = append(a.values, axisValue{text: one.Key, overrides: set})
			}
		case p.Key == "seed" && p.Value.IsMap():
			var seeds struct {
				Count int   `key:"count" min:"1" max:"1000000"`
				From  int64 `key:"from" min:"0"`
			}
			seeds.From = 1
			if err := p.Value.Decode(&seeds); err != nil {
				return err
			}
			if seeds.Count == 0 {
				return p.Value.Errorf("count is missing; write for example {count: 7, from: 1}")
			}
			for i := int64(0); i < int64(seeds.Count); i++ {
				text := fmt.Sprint(seeds.From + i)
				a.values = append(a.values, axisValue{text: text, node: p.Value.Scalar(text)})
			}
		default:
			items, err := p.Value.Items()
			if err != nil {
				return err
			}
			for i, it := range items {
				x := axisValue{node: it, text: cmp.Or(siteCoordinate(p.Key, it.Node), fmt.Sprintf("#%d", i+1))}
				if !it.IsMap() && !it.IsList() {
					text, err := it.Text()
					if err != nil {
						return err
					}
					x.text = text
					x.isSearch = (p.Key == ratePath || p.Key == clientsPath) && text == "auto"
				}
				a.values = append(a.values, x)
			}
		}
		if len(a.values) == 0 {
			return p.Value.Errorf("an axis needs at least one value; leave it out to keep the base")
		}
		seen := map[string]bool{}
		for _, x := range a.values {
			if seen[x.text] {
				return p.Value.Errorf("the value %s is given twice", x.text)
			}
			seen[x.text] = true
		}
		m.axes = append(m.axes, a)
	}
	return nil
}

// JSONSchema implements strict.Schematic.
func (m Matrix) JSONSchema() map[string]any {
	return map[string]any{
		"type": "object",
		"properties": map[string]any{
			"seed": map[string]any{"anyOf": []any{
				map[string]any{"type": "array", "items": map[string]any{"type": "integer"}},
				map[string]any{"type": "object", "properties": map[string]any{"count": map[string]any{"type": "integer", "minimum": 1}, "from": map[string]any{"type": "integer", "minimum": 0}}, "required": []any{"count"}, "additionalProperties": false},
			}},
			Variant: map[string]any{"type": "object", "description": "named sets of overrides", "additionalProperties": map[string]any{"type": "object"}},
		},
		"additionalProperties": map[string]any{"type": "array", "minItems": 1},
	}
}

// Run is a named cell or matrix of cells in addition to the main matrix.
type Run struct {
	Name   string    `key:"name" doc:"name, for figures and exclude"`
	Set    Overrides `key:"set" doc:"overrides of the base by path"`
	Matrix Matrix    `key:"matrix" doc:"axes of this run"`
}

// Overrides assigns values to scenario paths.
type Overrides struct{ pairs []strict.Pair }

// DecodeNode implements strict.NodeDecoder.
func (o *Overrides) DecodeNode(v *strict.Value) (err error) {
	o.pairs, err = v.Pairs()
	return err
}

// JSONSchema implements strict.Schematic.
func (o Overrides) JSONSchema() map[string]any {
	return map[string]any{"type": "object", "description": "values by path, for example {workload.rate: 1k/s}"}
}

// Profiles are named sets of overrides, which apply to the suite file.
type Profiles struct{ byName []profile }

type profile struct {
	name      string
	overrides []strict.Pair
}

// DecodeNode implements strict.NodeDecoder.
func (p *Profiles) DecodeNode(v *strict.Value) error {
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	p.byName = nil
	for _, kv := range pairs {
		set, err := kv.Value.Pairs()
		if err != nil {
			return err
		}
		p.byName = append(p.byName, profile{kv.Key, set})
	}
	return nil
}

// JSONSchema implements strict.Schematic.
func (p Profiles) JSONSchema() map[string]any {
	return map[string]any{"type": "object", "additionalProperties": map[string]any{"type": "object", "description": "paths in this file, for example matrix.seed or base.window.measure"}}
}

// Claim is a statement that the results are expected to support.
type Claim struct {
	ID    string `key:"id" doc:"stable name, by which compare matches the claim across revisions of the suite"`
	Text  string `key:"text" doc:"the claim as a sentence that can be read alone"`
	Check Check  `key:"check"`

	Known []KnownFailure `key:"known" doc:"recorded failures; the sweep fails only if a failure is new, worse or gone"`
}

// Check is the test behind a claim. Exactly one of Ratio and Value names a
// metric.
type Check struct {
	Ratio string        `key:"ratio" doc:"metric whose ratio is bounded: the cells selected by of, divided by those selected by to"`
	Of    Match         `key:"of" doc:"numerator"`
	To    Match         `key:"to" doc:"denominator"`
	Value string        `key:"value" doc:"metric that is bounded itself; outage[1] is the length of the first outage of a run, before_outage[1] and after_outage[1] the throughput around it"`
	Where Match         `key:"where" doc:"cells of value"`
	Min   *strict.Bound `key:"min" doc:"minimum ratio or value: with its unit (10k/s, 5ms, 4kB), or a plain number in the unit of the metric (ops/s, ms, B, 1)"`
	Max   *strict.Bound `key:"max" doc:"maximum ratio or value, in the same format as min"`
	Over  string        `key:"over" doc:"metric of the denominator, if it differs from that of ratio; for example peak_tput"`
	// ForEach turns the check into one check per configuration.
	ForEach []string `key:"for_each" doc:"axes or fields, for example [protocol, f]: every configuration that of or where selects is checked, a ratio against the cells of to that have the same values of these keys"`
	Except  []Match  `key:"except" doc:"configurations that for_each leaves out"`
}

// Subject returns the selection of cells that the check tests: the numerator's cells for a ratio, and c.Where
// otherwise.
func (c *Check) Subject() Match {
	if c.Ratio != "" {
		return c.Of
	}
	return c.Where
}

// Threshold bounds a metric of every matching cell.
type Threshold struct {
	Metric string        `key:"metric" doc:"metric that is bounded"`
	Min    *strict.Bound `key:"min" doc:"minimum value: with its unit (10k/s, 5ms, 4kB), or a plain number in the unit of the metric (ops/s, ms, B, 1)"`
	Max    *strict.Bound `key:"max" doc:"maximum value, in the same format as min"`
	// BelowLoad applies the bound only to cells whose offered load is below this
	// share of the peak of their series.
	BelowLoad strict.Milli `key:"below_load" max:"1000" doc:"only cells below this share of the peak load, for example 0.8"`
	Where     Match        `key:"where" doc:"only cells that match"`
}

// Auto configures the search that the axis value "workload.rate: auto" requests. The search finds the knee: the highest
// rate at which Metric stays at or below Cap and the backlog does not grow. The search starts at From, doubles the rate
// until it is too high, and then bisects until the interval is narrower than Precision.
type Auto struct {
	Cap       strict.Duration `key:"cap" min:"1" doc:"latency cap"`
	Metric    string          `key:"metric" enum:"latency_p50,latency_p95,latency_p99" doc:"metric that must stay below the cap"`
	From      strict.Rate     `key:"from" min:"1000000" doc:"first rate"`
	To        strict.Rate     `key:"to" min:"1000000" max:"1000000000000000" doc:"highest rate"`
	Precision strict.PPM      `key:"precision" min:"1000" max:"500000" doc:"width of the final bracket"`
}

func defaultSuite() *Suite {
	return &Suite{Auto: Auto{Cap: 500e6, Metric: "latency_p99", From: 100e6, To: 10_000_000e6, Precision: 50_000}}
}

// Names lists the embedded suites.
func Names() []string {
	entries, err := embeddedSuites.ReadDir("suites")
	if err != nil {
		panic(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(e.Name(), ".yaml"))
	}
	sort.Strings(names)
	return names
}

// Load reads a suite. The parameter name is either the name of an embedded suite or the path of a file. The profile may
// be "".
func Load(name, profile string) (*Suite, error) {
	var doc *strict.Document
	var err error
	if !strings.ContainsAny(name, `/\.`) {
		data, rerr := embeddedSuites.ReadFile(path.Join("suites", name+".yaml"))
		if rerr != nil {
			if _, serr := os.Stat(name); serr != nil {
				return nil, &strict.Error{File: name, Msg: "is neither an embedded suite nor a file" + protocols.Suggest(name, Names())}
			}
			doc, err = strict.Read(name)
		} else {
			doc, err = strict.Parse("suites/"+name+".yaml", data)
		}
	} else {
		doc, err = strict.Read(name)
	}
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, profile)
}

// Parse reads a suite from memory.
func Parse(file string, data []byte, profile string) (*Suite, error) {
	doc, err := strict.Parse(file, data)
	if err != nil {
		return nil, err
	}
	return FromDocument(doc, profile)
}

// FromDocument decodes a suite and applies a profile.
func FromDocument(doc *strict.Document, profileName string) (*Suite, error) {
	doc = doc.Clone()
	s := defaultSuite()
	if err := doc.Decode(s); err != nil {
		return nil, err
	}
	if profileName != "" {
		var names []string
		var set []strict.Pair
		found := false
		for _, p := range s.Profiles.byName {
			names = append(names, p.name)
			if p.name == profileName {
				set, found = p.overrides, true
			}
		}
		if !found {
			return nil, doc.Errorf("profiles", "unknown profile %q%s", profileName, protocols.Suggest(profileName, names))
		}
		for _, kv := range set {
			if err := applyProfileOverride(doc, kv); err != nil {
				return nil, err
			}
		}
		s = defaultSuite()
		if err := doc.Decode(s); err != nil {
			return nil, err
		}
	}
	s.doc, s.profile = doc, profileName
	return s, s.check()
}

// applyProfileOverride applies one override of a profile. Axis names contain dots, so everything after "matrix." is a
// single key.
func applyProfileOverride(doc *strict.Document, kv strict.Pair) error {
	top, rest, _ := strings.Cut(kv.Key, ".")
	if top != "matrix" || rest == "" {
		return doc.SetNode(kv.Key, kv.Value.Node, "")
	}
	return doc.SetKey("matrix", rest, kv.Value.Node)
}

// Profile is the profile that was applied, "" for none.
func (s *Suite) Profile() string { return s.profile }

// ResolvedWith records that the suite was read from the output of Resolved, with the given profile already applied.
func (s *Suite) ResolvedWith(profile string) { s.profile = profile }

// ProfileNames lists the profiles of the suite.
func (s *Suite) ProfileNames() []string {
	var names []string
	for _, p := range s.Profiles.byName {
		names = append(names, p.name)
	}
	return names
}

// Document returns the document that the suite was read from.
func (s *Suite) Document() *strict.Document { return s.doc }

func (s *Suite) check() error {
	if s.Name == "" {
		return s.doc.Errorf("suite", "a suite needs a name: suite: peak")
	}
	if strings.ContainsAny(s.Name, `/\ `) || s.Name == "." || s.Name == ".." || s.Name == "latest" {
		return s.doc.Errorf("suite", "%q is not a valid directory name; use letters, digits and -", s.Name)
	}
	if len(s.Cells) > 0 {
		if s.Base.v != nil || len(s.Matrix.axes) > 0 || len(s.Runs) > 0 {
			return s.doc.Errorf("cells", "cells is an already expanded list; leave base, matrix and runs out")
		}
	} else if s.Base.v == nil {
		return s.doc.Errorf("", "a suite needs a base")
	}
	for _, m := range s.Modes.byName {
		if modes := []string{scenario.Sim, scenario.Local, scenario.Cluster}; !slices.Contains(modes, m.name) {
			return s.doc.Errorf("modes."+m.name, "unknown mode %q%s", m.name, strict.Suggest(m.name, modes))
		}
	}
	if s.Auto.To < s.Auto.From {
		return s.doc.Errorf("auto.to", "%s is below auto.from (%s)", s.Auto.To, s.Auto.From)
	}
	names := map[string]bool{}
	for i, r := range s.Runs {
		if r.Name == "" || names[r.Name] {
			return s.doc.Errorf(fmt.Sprintf("runs[%d]", i), "a run needs a unique name")
		}
		names[r.Name] = true
	}
	if err := s.checkMatchKeys(); err != nil {
		return err
	}
	figures, err := s.checkFigures()
	if err != nil {
		return err
	}
	ids := map[string]bool{}
	for i, c := range s.Claims {
		at := fmt.Sprintf("claims[%d]", i)
		if c.ID == "" || c.Text == "" || ids[c.ID] {
			return s.doc.Errorf(at, "a claim needs a unique id and a text")
		}
		ids[c.ID] = true
		if (c.Check.Ratio == "") == (c.Check.Value == "") {
			return s.doc.Errorf(at+".check", "a check has either ratio (with of and to) or value (with where)")
		}
		if c.Check.Min == nil && c.Check.Max == nil {
			return s.doc.Errorf(at+".check", "a check needs min or max")
		}
		if c.Check.Over != "" && c.Check.Ratio == "" {
			return s.doc.Errorf(at+".check.over", "over names the denominator of a ratio; write ratio instead of value, or leave it out")
		}
		if len(c.Check.Except) > 0 && len(c.Check.ForEach) == 0 {
			return s.doc.Errorf(at+".check.except", "except needs for_each, for example for_each: [protocol]")
		}
	}
	for i, p := range s.Published {
		if p.Text == "" || p.By == "" || len(p.Values) == 0 || (p.Metric == "") != (p.By == MetricKey) {
			return s.doc.Errorf(fmt.Sprintf("published[%d]", i), "published numbers need a text, by, values, and a metric unless by is metric")
		}
		if p.ID == ClaimsID || strings.ContainsAny(p.ID, `/\:. `) {
			return s.doc.Errorf(fmt.Sprintf("published[%d].id", i), "%q is not a valid id; use letters, digits and -, and not %s", p.ID, ClaimsID)
		}
		if p.Figure != "" && !figures[p.Figure] {
			return s.doc.Errorf(fmt.Sprintf("published[%d].figure", i), "the suite has no figure %q", p.Figure)
		}
	}
	for i, t := range s.Thresholds {
		if t.Metric == "" || t.Min == nil && t.Max == nil {
			return s.doc.Errorf(fmt.Sprintf("thresholds[%d]", i), "a threshold needs a metric, and min or max")
		}
	}
	return nil
}
