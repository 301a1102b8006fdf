// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
)

// MaxCells is the maximum number of cells in a suite.
const MaxCells = 100_000

// Cell is one run of a suite. If Auto is set, the cell is a search for the saturation point instead: it does not run
// itself, but generates one cell (a probe) for each load that the search tries.
type Cell struct {
	// ID identifies the cell or the search.
	ID string
	// Scenario is the cell's resolved scenario. For a search, the scenario's load is Auto.From or a nominal number of
	// clients.
	Scenario *scenario.Scenario
	Axes     []scenario.Axis
	// Run is the name of the entry of the suite's "runs" that the cell belongs to, or is "" for the main matrix.
	Run string
	// The field Shared lists the later positions in the suite that resolve to the same scenario. The cell runs once and
	// belongs to all of them.
	Shared []scenario.Position
	// Repetition is the 1-based index of the cell's seed on the seed axis.
	Repetition int
	// Auto is set for a search.
	Auto *Auto

	catalog *scenario.Catalog
}

// ListCell is the serialized form of a cell in a suite file's list of cells.
type ListCell struct {
	ID       string              `key:"id" doc:"checked against the scenario if given"`
	Run      string              `key:"run"`
	Axes     []scenario.Axis     `key:"axes"`
	Shared   []scenario.Position `key:"shared" doc:"further runs and coordinates that have the same scenario"`
	Auto     bool                `key:"auto" doc:"search for the saturation point"`
	Scenario Base                `key:"scenario"`

	ModelVersion int `key:"model_version" min:"0" doc:"model version that id belongs to, 1 if omitted; the id of an older version is replaced"`
}

// Label describes the cell by its coordinates: its run name and axis values.
func (c *Cell) Label() string {
	var parts []string
	if c.Run != "" {
		parts = append(parts, c.Run)
	}
	for _, a := range c.Axes {
		if a.Path == "protocol" || a.Path == Variant {
			parts = append(parts, a.Value)
			continue
		}
		parts = append(parts, display.AxisName(a.Path)+"="+a.Value)
	}
	if len(parts) == 0 {
		parts = []string{c.Scenario.Protocol}
	}
	return display.WithEdge(strings.Join(parts, " "), c.Scenario != nil && c.Scenario.Edge())
}

// Positions returns every place (run name and axis values) at which the cell occurs in its suite, starting with the
// first occurrence.
func (c *Cell) Positions() []scenario.Position {
	return append([]scenario.Position{{Run: c.Run, Axes: c.Axes}}, c.Shared...)
}

// SharedLabels returns the Label of each shared position.
func (c *Cell) SharedLabels() []string {
	var labels []string
	for _, p := range c.Shared {
		labels = append(labels, (&Cell{Run: p.Run, Axes: p.Axes, Scenario: c.Scenario}).Label())
	}
	return labels
}

// Expand returns the cells in the order of the file, without those that are
// excluded. A scenario that occurs more than once is one cell: see Cell.Shared.
func (s *Suite) Expand(c *scenario.Catalog) ([]*Cell, error) {
	e := expander{suite: s, catalog: c, cellsByID: map[string]*Cell{}}
	return e.expand()
}

func (e *expander) expand() ([]*Cell, error) {
	s := e.suite
	if len(s.Cells) > 0 {
		return e.expandList()
	}
	base, err := s.baseDocument()
	if err != nil {
		return nil, err
	}
	if err := e.expandMatrix(base, s.Matrix.axes, "", nil); err != nil {
		return nil, err
	}
	for _, r := range s.Runs {
		doc := base.Clone()
		for _, kv := range r.Set.pairs {
			if err := setScenarioKey(doc, kv.Key, kv.Value); err != nil {
				return nil, s.doc.Errorf("runs", "run %s: %v", r.Name, err)
			}
		}
		if err := e.expandMatrix(doc, r.Matrix.axes, r.Name, nil); err != nil {
			return nil, err
		}
	}
	if e.edgeError != nil && !slices.ContainsFunc(e.cells, func(c *Cell) bool { return c.Scenario.Edge() }) {
		return nil, e.edgeError
	}
	if len(e.cells) == 0 {
		return nil, s.doc.Errorf("exclude", "nothing is left to run: every cell is excluded")
	}
	return e.cells, nil
}

// keyAliases maps each scenario key that has an alternative name to the alternative name.
var keyAliases = map[string]string{
	"devices": clientsPath, clientsPath: "devices", "radios": "client_hosts", "client_hosts": "radios",
}

// setScenarioKey sets a scenario key, and removes its alias from the document.
func setScenarioKey(doc *strict.Document, key string, v *strict.Value) error {
	if other, ok := keyAliases[key]; ok {
		doc.Delete(other)
	}
	for _, other := range portalkey.Displaced(key) {
		doc.Delete(other)
	}
	return doc.SetNode(key, v.Node, "")
}

type expander struct {
	suite     *Suite
	catalog   *scenario.Catalog
	cells     []*Cell
	cellsByID map[string]*Cell
	// onResolveError, if not nil, is called for each cell that cannot be resolved. Expansion then skips the cell instead
	// of failing.
	onResolveError func(Cell, error)
	// edgeError is the error that adaptEdgeOption suppressed. It is reported if no protocol of the suite has the option.
	edgeError error
}

func (e *expander) expandMatrix(base *strict.Document, axes []axis, run string, coords []axisValue) error {
	if len(coords) == 0 {
		size := 1
		for _, a := range axes {
			if size *= len(a.values); size > MaxCells {
				return e.suite.doc.Errorf("matrix", "the axes span more than %d cells", MaxCells)
			}
		}
	}
	if len(coords) < len(axes) {
		for _, v := range axes[len(coords)].values {
			if err := e.expandMatrix(base, axes, run, append(coords[:len(coords):len(coords)], v)); err != nil {
				return err
			}
		}
		return nil
	}
	doc := base.Clone()
	cell := &Cell{Run: run, Repetition: 1, catalog: e.catalog}
	for i, a := range axes {
		v := coords[i]
		cell.Axes = append(cell.Axes, scenario.Axis{Path: a.path, Value: v.text})
		switch {
		case v.isSearch:
			auto := e.suite.Auto
			cell.Auto = &auto
			first := auto.From.String()
			if a.path == clientsPath {
				first = strconv.Itoa(placeholderClientCount)
				doc.Delete("devices")
			}
			if err := doc.Set(a.path, first, e.suite.doc.File); err != nil {
				return err
			}
		case a.path == Variant:
			for _, kv := range v.overrides {
				if err := setScenarioKey(doc, kv.Key, kv.Value); err != nil {
					return kv.Value.Errorf("%v", err)
				}
			}
		default:
			if a.path == portalsPath && v.text == "0" { // without portals, leftover gateway keys would enable device gateways
				doc.Delete("gateways")
			}
			if err := setScenarioKey(doc, a.path, v.node); err != nil {
				return v.node.Errorf("%v", err)
			}
		}
		if a.path == "seed" {
			for k := range a.values {
				if a.values[k].text == v.text {
					cell.Repetition = k + 1
				}
			}
		}
	}
	if !e.adaptEdgeOption(cell, base, doc) {
		return nil
	}
	return e.add(cell, doc)
}

func (e *expander) add(cell *Cell, doc *strict.Document) error {
	sc, err := scenario.FromDocument(doc)
	if err != nil {
		return err
	}
	cell.Scenario = sc
	// Check exclusions both before and after resolving. Cells are often excluded precisely because they cannot be
	// resolved, but derived values (n from f, the default topology) are known only afterwards.
	excludedAsWritten := e.isExcluded(cell)
	if err := sc.Resolve(e.catalog); err != nil {
		if excludedAsWritten {
			return nil
		}
		if e.onResolveError != nil {
			e.onResolveError(*cell, err)
			return nil
		}
		return err
	}
	if e.isExcluded(cell) {
		return nil
	}
	if sc, err = e.tunedScenario(cell); err != nil {
		return err
	}
	cell.Scenario, cell.ID = sc, sc.ID()
	if cell.Auto != nil {
		if !cell.SearchesClients() && slices.Contains(cell.Axes, scenario.Axis{Path: clientsPath, Value: "auto"}) {
			return doc.Errorf("workload.kind", "clients: [auto] needs a closed loop; search an open loop with workload.rate: [auto]")
		}
		cell.ID = searchID(sc, cell.Auto)
	}
	if first := e.cellsByID[cell.ID]; first != nil {
		for _, p := range cell.Positions() {
			known := func(q scenario.Position) bool { return q.Run == p.Run && slices.Equal(q.Axes, p.Axes) }
			if !slices.ContainsFunc(first.Positions(), known) {
				first.Shared = append(first.Shared, p)
			}
		}
		return nil
	}
	if len(e.cells) == MaxCells {
		return e.suite.doc.Errorf("matrix", "the suite has more than %d cells", MaxCells)
	}
	e.cellsByID[cell.ID] = cell
	e.cells = append(e.cells, cell)
	return nil
}

func (e *expander) isExcluded(c *Cell) bool {
	for _, m := range e.suite.Exclude {
		if m.Matches(c.Run, c.Axes, c.Scenario) {
			return true
		}
	}
	return false
}

func (e *expander) expandList() ([]*Cell, error) {
	for i, l := range e.suite.Cells {
		at := fmt.Sprintf("cells[%d]", i)
		if l.Scenario.v == nil {
			return nil, e.suite.doc.Errorf(at, "a cell needs a scenario")
		}
		cell := &Cell{Run: l.Run, Axes: l.Axes, Shared: l.Shared, Repetition: 1, catalog: e.catalog}
		if l.Auto {
			auto := e.suite.Auto
			cell.Auto = &auto
		}
		before := len(e.cells)
		doc := strict.Of(l.Scenario.v)
		if l.ID != "" { // the cell was expanded earlier, so its scenario already has all derived values
			doc = doc.Clone()
			if err := doc.Override(scenario.AsRecorded); err != nil {
				return nil, err
			}
		}
		if err := e.add(cell, doc); err != nil {
			return nil, err
		}
		if l.ModelVersion > scenario.ModelVersion {
			return nil, e.suite.doc.Errorf(at+".model_version", "is %d, but this program has model version %d; run the "+
				"program that expanded the suite", l.ModelVersion, scenario.ModelVersion)
		}
		// An id from an older model version cannot be checked: that id includes the hashes of topologies and profiles that
		// have since changed.
		older := len(l.ID) == len(cell.ID) && l.ModelVersion < cell.Scenario.ModelVersion()
		if len(e.cells) > before && !older && l.ID != "" && l.ID != cell.ID {
			return nil, e.suite.doc.Errorf(at+".id", "the scenario is cell %s, not %s; leave id out after a change", cell.ID, l.ID)
		}
	}
	return e.cells, nil
}

// faultClass classifies the faults of a scenario as none, crash or byzantine.
func faultClass(s *scenario.Scenario) string {
	switch {
	case len(s.Adversaries) > 0:
		return "byzantine"
	case len(s.Faults) > 0:
		return "crash"
	}
	return "none"
}

// matchableFields maps the name of each scenario field that a Match can select on to a function that reads the field.
var matchableFields = map[string]func(s *scenario.Scenario) string{
	"protocol":               func(s *scenario.Scenario) string { return s.Protocol },
	"mode":                   func(s *scenario.Scenario) string { return s.Mode },
	"n":                      func(s *scenario.Scenario) string { return strconv.Itoa(s.N) },
	"f":                      func(s *scenario.Scenario) string { return strconv.Itoa(s.F) },
	"clients":                func(s *scenario.Scenario) string { return strconv.Itoa(s.Clients) },
	"radios":                 func(s *scenario.Scenario) string { return strconv.Itoa(s.ClientHosts) },
	"portals":                portalsField,
	"topology":               func(s *scenario.Scenario) string { return s.Topology },
	"costs":                  func(s *scenario.Scenario) string { return s.Costs },
	"transport":              func(s *scenario.Scenario) string { return s.Transport },
	"seed":                   func(s *scenario.Scenario) string { return strconv.FormatInt(s.Seed, 10) },
	"workload.app":           func(s *scenario.Scenario) string { return s.Workload.App },
	"workload.kind":          func(s *scenario.Scenario) string { return s.Workload.Kind },
	"workload.request_bytes": func(s *scenario.Scenario) string { return s.Workload.RequestBytes.String() },
	scenario.EdgeKey:         func(s *scenario.Scenario) string { return strconv.FormatBool(s.Edge()) },
	"fault_class":            faultClass,
}

// OwnRadios is the value of the Match key "radios" that selects the cells in which each device has its own radio.
const OwnRadios = "own"

func portalsField(s *scenario.Scenario) string {
	if o := s.Gateways.Options(); o.Portals {
		return strconv.Itoa(o.Count)
	}
	return "0"
}

// Field returns the value of the scenario field at path if a Match can select on that field, or "" for any other path.
func Field(path string, s *scenario.Scenario) string {
	if f := matchableFields[path]; f != nil {
		return f(s)
	}
	return ""
}

// Matches reports whether m selects a cell with these coordinates.
func (m Match) Matches(run string, axes []scenario.Axis, s *scenario.Scenario) bool {
	for key, want := range m {
		if key == "run" {
			if !matchesValue(want, run) {
				return false
			}
			continue
		}
		got, ok := "", false
		for _, a := range axes {
			if a.Path == key {
				got, ok = a.Value, true
				if load, probe := strings.CutPrefix(got, "auto:"); probe && want == "auto" {
					got = "auto"
				} else if probe && matchesValue(want, load) {
					got = load
				}
			}
		}
		if f := matchableFields[key]; !ok && f != nil && s != nil {
			if got = f(s); key == "radios" && s.Clients == s.ClientHosts && matchesValue(want, OwnRadios) {
				got = OwnRadios
			}
		}
		if !matchesValue(want, got) {
			return false
		}
	}
	return true
}

// Selects reports whether any position of a cell matches. A search over the number of clients matches every value of
// clients, because its probes are not known in advance.
func (m Match) Selects(c *Cell) bool {
	if _, named := m[clientsPath]; named && c.SearchesClients() {
		m = maps.Clone(m)
		delete(m, clientsPath)
	}
	return slices.ContainsFunc(c.Positions(), func(p scenario.Position) bool { return m.Matches(p.Run, p.Axes, c.Scenario) })
}

// checkMatchKeys rejects keys that can never match.
func (s *Suite) checkMatchKeys() error {
	known := map[string]bool{"run": true}
	for k := range matchableFields {
		known[k] = true
	}
	for _, m := range append([]Matrix{s.Matrix}, matricesOfRuns(s.Runs)...) {
		for _, a := range m.axes {
			known[a.path] = true
		}
	}
	for _, c := range s.Cells {
		for _, p := range append([]scenario.Position{{Axes: c.Axes}}, c.Shared...) {
			for _, a := range p.Axes {
				known[a.Path] = true
			}
		}
	}
	names := make([]string, 0, len(known))
	for k := range known {
		names = append(names, k)
	}
	sort.Strings(names)
	check := func(path string, m Match) error {
		keys := make([]string, 0, len(m))
		for k := range m {
			keys = append(keys, k)
		}
		sort.Strings(keys)
		for _, k := range keys {
			if !known[k] {
				return s.doc.Errorf(path, "%q is neither an axis nor a field%s", k, strict.Suggest(k, names))
			}
		}
		return nil
	}
	for i, m := range s.Exclude {
		if err := check(fmt.Sprintf("exclude[%d]", i), m); err != nil {
			return err
		}
	}
	for i, f := range s.Figures {
		if err := check(fmt.Sprintf("figures[%d].where", i), f.Where); err != nil {
			return err
		}
	}
	series := make([]string, 0, len(names)+1)
	for _, k := range append(names, ratePath) {
		if k != "seed" && !slices.Contains(series, k) { // the runs of all seeds form one data point
			series = append(series, k)
		}
	}
	for i, f := range s.Figures {
		if f.By != "" && !slices.Contains(series, canonicalKey(f.By)) {
			return s.doc.Errorf(fmt.Sprintf("figures[%d].by", i), "%q is neither an axis nor a field that distinguishes series%s", f.By, strict.Suggest(f.By, series))
		}
		if f.PanelBy != "" && f.PanelBy != OnePanel && !slices.Contains(series, canonicalKey(f.PanelBy)) {
			return s.doc.Errorf(fmt.Sprintf("figures[%d].panel_by", i), "%q is neither an axis nor a field that distinguishes panels%s", f.PanelBy, strict.Suggest(f.PanelBy, series))
		}
	}
	for i, c := range s.Claims {
		at := fmt.Sprintf("claims[%d].check", i)
		for _, key := range c.Check.ForEach {
			if !slices.Contains(series, key) {
				return s.doc.Errorf(at+".for_each", "%q is neither an axis nor a field that distinguishes configurations%s", key, strict.Suggest(key, series))
			}
		}
		for _, m := range append([]Match{c.Check.Of, c.Check.To, c.Check.Where}, c.Check.Except...) {
			err := check(at, m)
			if err == nil && len(c.Check.ForEach) > 0 {
				err = s.checkMatchValues(at, m)
			}
			if err != nil {
				return err
			}
		}
	}
	for i, p := range s.Published {
		at := fmt.Sprintf("published[%d]", i)
		if err := check(at+".where", p.Where); err != nil {
			return err
		}
		if err := check(at+".to", p.To); err != nil {
			return err
		}
		if p.By != MetricKey {
			if err := check(at+".by", Match{p.By: ""}); err != nil {
				return err
			}
		}
	}
	for i, t := range s.Thresholds {
		if err := check(fmt.Sprintf("thresholds[%d].where", i), t.Where); err != nil {
			return err
		}
	}
	if err := s.checkKnownResults(check); err != nil {
		return err
	}
	return s.checkTuning(series, check)
}

func matricesOfRuns(runs []Run) []Matrix {
	var out []Matrix
	for _, r := range runs {
		out = append(out, r.Matrix)
	}
	return out
}

// Shard is the part with index I, counted from 0, of a suite that is split into N parts.
type Shard struct{ I, N int }

// autoShard is the --shard value that reads the shard index from the job scheduler.
const autoShard = "auto"

// Environment variables in which job schedulers pass the index of a task.
const (
	slurmIndexEnv      = "SLURM_ARRAY_TASK_ID"
	kubernetesIndexEnv = "JOB_COMPLETION_INDEX"
)

// FindShard is like ParseShard, but also accepts "auto/N" and "auto". With "auto/N", it uses getenv (usually os.Getenv)
// to read the task's index in a Slurm array or a Kubernetes Indexed Job. Plain "auto" also derives N from the bounds of
// a Slurm array, whose task ids may start at any number but must be consecutive.
func FindShard(text string, getenv func(string) string) (Shard, error) {
	kind, n, given := strings.Cut(text, "/")
	if kind != autoShard {
		return ParseShard(text)
	}
	fail := func(format string, args ...any) (Shard, error) {
		return Shard{}, &strict.Error{File: "--shard " + text, Msg: fmt.Sprintf(format, args...)}
	}
	index, name := getenv(slurmIndexEnv), slurmIndexEnv
	if index == "" {
		index, name = getenv(kubernetesIndexEnv), kubernetesIndexEnv
	}
	switch {
	case index == "":
		return fail("neither %s nor %s is set, so this is not a task of a job array; write i/N, for example 3/200", slurmIndexEnv, kubernetesIndexEnv)
	case given:
		s, err := ParseShard(index + "/" + n)
		if err != nil {
			return fail("%s is %s; auto/N is for tasks 0 to N-1", name, index)
		}
		return s, nil
	case name == kubernetesIndexEnv:
		return fail("%s gives the shard index but not the shard count; write auto/N, where N is .spec.completions of the job", name)
	}
	var v [4]int64
	for i, name := range []string{slurmIndexEnv, "SLURM_ARRAY_TASK_MIN", "SLURM_ARRAY_TASK_MAX", "SLURM_ARRAY_TASK_COUNT"} {
		var err error
		if v[i], err = strict.ParseInt(getenv(name)); err != nil {
			return fail("%s is %q, which is not a number; write auto/N", name, getenv(name))
		}
	}
	id, first, last, count := v[0], v[1], v[2], v[3]
	if count != last-first+1 {
		return fail("the array has %d tasks between %d and %d, so it is part of a larger array; write auto/N with the N of the whole array", count, first, last)
	}
	return ParseShard(fmt.Sprintf("%d/%d", id-first, count))
}

// ParseShard reads "i/N" with 0 <= i < N.
func ParseShard(text string) (Shard, error) {
	a, b, ok := strings.Cut(text, "/")
	i, err1 := strict.ParseInt(a)
	n, err2 := strict.ParseInt(b)
	if !ok || err1 != nil || err2 != nil || i < 0 || n < 1 || i >= n || n > 1<<20 {
		return Shard{}, &strict.Error{File: "--shard " + text, Msg: "a shard is written i/N with 0 <= i < N, for example 3/200"}
	}
	return Shard{int(i), int(n)}, nil
}

// Has reports whether a cell belongs to the shard. That depends only on the cell id, so adding cells never moves
// existing cells to other shards. The zero Shard contains all cells.
func (s Shard) Has(id string) bool {
	if s.N <= 1 {
		return true
	}
	sum := sha256.Sum256([]byte("shard " + id))
	return binary.BigEndian.Uint64(sum[:8])%uint64(s.N) == uint64(s.I)
}

// ExpandJSON prints cells as a suite file that Load reads back.
func (s *Suite) ExpandJSON(cells []*Cell) ([]byte, error) {
	type listed struct {
		ID       string              `json:"id"`
		Run      string              `json:"run,omitempty"`
		Axes     []scenario.Axis     `json:"axes"`
		Shared   []scenario.Position `json:"shared,omitempty"`
		Auto     bool                `json:"auto,omitempty"`
		Scenario *scenario.Scenario  `json:"scenario"`
		Model    int                 `json:"model_version,omitempty"`
	}
	out := struct {
		Suite string   `json:"suite"`
		Auto  any      `json:"auto"`
		Cells []listed `json:"cells"`
	}{Suite: s.Name, Auto: strict.Text(s.Auto, nil)}
	for _, c := range cells {
		axes := c.Axes
		if axes == nil {
			axes = []scenario.Axis{}
		}
		out.Cells = append(out.Cells, listed{c.ID, c.Run, axes, c.Shared, c.Auto != nil, c.Scenario, c.Scenario.ModelVersion()})
	}
	b, err := json.MarshalIndent(out, "", "  ")
	if err != nil {
		return nil, err
	}
	return append(b, '\n'), nil
}

// JSONSchema describes a suite file.
func JSONSchema() map[string]any {
	return strict.JSONSchema(Suite{}, "edgebft suite", "A base scenario, axes to vary, and what the results are for.")
}

// AxisValues returns the values of an axis in file order, starting with the main matrix.
func (s *Suite) AxisValues(path string) []string {
	var out []string
	seen := map[string]bool{}
	for _, m := range append([]Matrix{s.Matrix}, matricesOfRuns(s.Runs)...) {
		for _, a := range m.axes {
			if a.path != path {
				continue
			}
			for _, v := range a.values {
				if !seen[v.text] {
					seen[v.text] = true
					out = append(out, v.text)
				}
			}
		}
	}
	return out
}
