// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
	"go.yaml.in/yaml/v3"
)

// override is one assignment to a scenario key in all cells.
type override struct {
	key, value string
	// origin is the name of the assignment in error messages.
	origin string
	// isAxis is set if the value is a list of values to vary, or "auto", which requests a load search.
	isAxis bool
	// values are the key's values in the cells after the override.
	values []string
	// displacedKeys are the keys that would contradict the assignment.
	displacedKeys []string
	// needsOpenLoop is set if the key is valid only in an open loop, and no other assignment sets the kind of loop.
	needsOpenLoop bool
}

// With returns the suite with assignments of the form key=value applied to every cell. The assignments take precedence
// over the base, runs, variants and axes. If a list is assigned to a key that takes a single value, the list becomes an
// axis of every run. Figures are updated to select the new values, and claims about replaced values are dropped. The
// returned suite has a different name, and therefore its own result directory.
func (s *Suite) With(assignments []string) (*Suite, error) {
	if len(assignments) == 0 {
		return s, nil
	}
	if len(s.Cells) > 0 {
		return nil, s.doc.Errorf("cells", "a list of cells cannot be changed; change the suite that it was expanded from")
	}
	overrides, err := parseOverrides(s.adaptToRadiosAndPortals(assignments))
	if err != nil {
		return nil, err
	}
	doc := s.doc.Clone()
	for _, o := range overrides {
		if err := o.apply(doc); err != nil {
			return nil, err
		}
		o.adaptSelections(doc)
	}
	labelWithOverrides(doc, overrides)
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile, out.hasTwin = s.profile, s.hasTwin
	}
	return out, err
}

// parseOverrides returns the last assignment to each key, sorted so that a section precedes its keys. The key "portals"
// comes first, because the keys under "gateways" refine its effect.
func parseOverrides(assignments []string) ([]*override, error) {
	byKey := map[string]*override{}
	for _, assignment := range assignments {
		o, err := parseOverride(assignment)
		if err != nil {
			return nil, err
		}
		byKey[portalkey.Recorded(o.key)] = o
	}
	for key, other := range map[string]string{"n": "f", "f": "n"} { // each of n and f is derived from the other
		if o := byKey[key]; o != nil && byKey[other] == nil {
			o.displacedKeys = append(o.displacedKeys, other)
		}
	}
	for _, key := range scenario.Displaced("workload.kind=closed") {
		if o := byKey[key]; o != nil {
			o.needsOpenLoop = byKey["workload.kind"] == nil
		}
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b *override) int {
		return strings.Compare(strings.TrimPrefix(a.key, portalsPath), strings.TrimPrefix(b.key, portalsPath))
	}), nil
}

func parseOverride(assignment string) (*override, error) {
	o := &override{origin: "--set " + assignment}
	o.key, o.value, _ = strings.Cut(assignment, "=")
	switch {
	case o.key == "" || o.value == "":
		return nil, o.errorf("an override is written key=value, for example seed=2 or 'n=[4, 7]'")
	case o.key == "mode":
		return nil, o.errorf("use --mode to run a suite in another mode")
	case o.key == Variant || o.key == "run":
		return nil, o.errorf("%s is not a scenario key; select cells with --where %s", o.key, assignment)
	case o.key == "duration":
		o.key = "window.measure"
	}
	o.key = canonicalKey(o.key)
	o.displacedKeys = scenario.Displaced(o.key + "=" + o.value)
	doc := strict.New(o.origin)
	if err := doc.Set("value", o.value, o.origin); err != nil {
		return nil, err
	}
	v := doc.At("value")
	switch {
	case v.IsList() && len(v.Node.Content) > 0 && siteCoordinate(o.key, v.Node.Content[0]) != "":
		o.isAxis = true
	case v.IsList():
		_, err := scenario.FromDocument(strict.New(o.origin), o.key+"=[]")
		o.isAxis = err != nil // otherwise the key itself takes a list, like the key "faults"
	case v.IsMap():
		o.isAxis = o.key == "seed"
	case o.value == "auto" && (o.key == ratePath || o.key == "clients"):
		o.isAxis, o.value, o.values = true, "[auto]", []string{"auto"}
	default:
		o.values = []string{v.Node.Value}
	}
	if o.isAxis && v.IsList() {
		for _, item := range v.Node.Content {
			o.values = append(o.values, cmp.Or(siteCoordinate(o.key, item), item.Value))
		}
	}
	return o, nil
}

func (o *override) errorf(format string, args ...any) error {
	return &strict.Error{File: o.origin, Msg: fmt.Sprintf(format, args...)}
}

// isNestedIn reports whether path is inside the section or list at parent.
func isNestedIn(path, parent string) bool {
	return strings.HasPrefix(path, parent+".") || strings.HasPrefix(path, parent+"[")
}

// replaces reports whether the override supersedes the suite's own value at path.
func (o *override) replaces(path string) bool {
	isInDisplaced := func(section string) bool {
		return slices.Contains(o.displacedKeys, section) && isNestedIn(path, section)
	}
	return path == o.key || isNestedIn(path, o.key) || slices.Contains(o.displacedKeys, path) ||
		isInDisplaced("gateways") || isInDisplaced(portalkey.Section)
}

// apply applies the override to the suite's base scenario, matrix and runs.
func (o *override) apply(doc *strict.Document) error {
	o.removeReplacedKeys(child(doc.Root, "base"), "")
	// Parse the value by storing it under a temporary key. The document then also records the value's origin for error
	// messages.
	const scratch = "override"
	if err := doc.Set(scratch, o.value, o.origin); err != nil {
		return err
	}
	value := doc.At(scratch).Node
	doc.Delete(scratch)
	runs := append([]*yaml.Node{doc.Root}, child(doc.Root, "runs").Content...)
	runs = slices.DeleteFunc(runs, o.skipsRun)
	open := slices.DeleteFunc(slices.Clone(runs), func(run *yaml.Node) bool { return !selectsOpenLoop(child(run, "set")) })
	onlyOpen := o.needsOpenLoop && len(open) > 0 && !selectsOpenLoop(child(doc.Root, "base"))
	if onlyOpen {
		runs = open
	} else if !o.isAxis {
		if err := doc.SetNode("base."+o.key, value, o.origin); err != nil {
			return err
		}
	}
	clearPositions(value)
	for _, run := range runs {
		o.applyToSet(child(run, "set"), value)
		if onlyOpen && !o.isAxis {
			setKey(child(run, "set"), o.key, value)
		}
		if err := o.applyToMatrix(run, value); err != nil {
			return err
		}
	}
	return nil
}

// selectsOpenLoop reports whether a scenario or a set of overrides selects an open loop.
func selectsOpenLoop(m *yaml.Node) bool {
	return child(m, "workload.kind").Value == "open" || child(child(m, "workload"), "kind").Value == "open"
}

// removeReplacedKeys recursively removes the replaced keys from a mapping. prefix is the path of the mapping itself.
func (o *override) removeReplacedKeys(m *yaml.Node, prefix string) {
	if m.Kind != yaml.MappingNode {
		return
	}
	deleteKeys(m, func(key string) bool { return o.replaces(prefix + key) })
	for key, value := range mappingEntries(m) {
		o.removeReplacedKeys(value, prefix+key+".")
	}
}

// applyToSet applies the override to the "set" mapping of a run or variant, by removing the keys that the override
// replaces. If the mapping assigns a whole section that contains o.key, the override is also appended to the mapping,
// so that the override takes precedence.
func (o *override) applyToSet(set, value *yaml.Node) {
	o.removeReplacedKeys(set, "")
	for key := range mappingEntries(set) {
		if isNestedIn(o.key, key) && !o.isAxis {
			setKey(set, o.key, value)
			return
		}
	}
}

// applyToMatrix applies the override to the matrix of a run, or to the suite's main matrix.
func (o *override) applyToMatrix(run, value *yaml.Node) error {
	matrix, needsAxis := child(run, "matrix"), o.isAxis
	for name, set := range mappingEntries(child(matrix, Variant)) {
		if o.replaces("protocol") && (hasKey(set, "protocol") || hasKey(set, "compose")) {
			return o.errorf("the variant %s would be named after another protocol; select protocols with --where", name)
		}
		o.applyToSet(set, value)
	}
	for path, values := range mappingEntries(matrix) {
		needsAxis = needsAxis || canonicalKey(path) == o.key || isNestedIn(o.key, path)
		if path != Variant {
			for _, v := range values.Content {
				o.removeReplacedKeys(v, path+".")
			}
		}
	}
	deleteKeys(matrix, o.replaces)
	if !o.isAxis {
		value = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: []*yaml.Node{value}}
	}
	if needsAxis { // the last axis takes precedence
		setKey(matrix, o.key, value)
		setKey(run, "matrix", matrix)
	}
	return nil
}

var unsafeNameCharsPattern = regexp.MustCompile(`[^A-Za-z0-9]+`)

// labelWithOverrides appends a description of the overrides to the suite's name, question, documentation and figure
// titles. It skips a text that already contains the description.
func labelWithOverrides(doc *strict.Document, overrides []*override) {
	var assignments []string
	for _, o := range overrides {
		assignments = append(assignments, o.key+"="+strings.TrimPrefix(o.value, "./"))
	}
	text := strings.Join(assignments, ", ")
	add := func(n *yaml.Node, suffix string) {
		if n.Value != "" && !strings.Contains(n.Value, suffix) {
			n.SetString(n.Value + suffix)
		}
	}
	slug := strings.Trim(fmt.Sprintf("%.24s", unsafeNameCharsPattern.ReplaceAllString(text, "-")), "-")
	add(child(doc.Root, "suite"), fmt.Sprintf("-%s-%.3x", slug, sha256.Sum256([]byte(text))))
	note := " (changed: " + text + ")"
	add(child(doc.Root, "question"), note)
	add(child(doc.Root, "doc"), note)
	for _, f := range child(doc.Root, "figures").Content {
		add(child(f, "title"), note)
	}
}
