// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Figure describes one figure of a suite. The first fields select its content, and the rest control its appearance.
type Figure struct {
	Name  string `key:"name" doc:"file name; the kind if left out"`
	Kind  string `key:"kind" enum:"tput-latency,peak-n,latency-n,messages-n,bytes-n,latency-cdf,latency-tail,latency-breakdown,fault-timeline,load-classes,bars,robustness,instances,switching,ratio,metric-clients,metric-axis,gossip-upload,gossip-causes,gossip-reached,gossip-timeline,disclosure,scorecard,claims,grid" doc:"kind of figure"`
	By    string `key:"by" doc:"axis that defines the series; protocol if left out"`
	X     string `key:"x" doc:"axis of the suite whose values are numbers, for example gossip.nodes (metric-axis)"`
	Y     string `key:"y" doc:"metric of the vertical axis, where the kind leaves a choice"`
	Band  string `key:"band" doc:"second metric, drawn as a thin line"`
	Where Match  `key:"where" doc:"only cells that match"`
	// Claims holds claim ids.
	Claims []string `key:"claims" doc:"claims with for_each whose values are drawn, over the protocols (claims)"`
	// The field Of holds the names of the figures that become the panels of a figure of kind "grid".
	Of []string `key:"of" later:"1" doc:"figures of the suite that become the panels (grid)"`
	// PanelBy is the name of the suite axis that gets one panel per value, or OnePanel.
	PanelBy string `key:"panel_by" doc:"axis with one panel for each value; if left out, the workload and the topology where they differ; none draws one panel"`
	// Cap is the latency cap for a figure of kind "peak-n"; 0 means no cap.
	Cap   strict.Duration `key:"cap" doc:"latency cap of peak throughput; no cap if left out"`
	Title string          `key:"title" doc:"caption"`
	// The field Published holds reference points from other publications.
	Published Curves `key:"published" doc:"published points [x, y] by series in the units of the axes, drawn as thin lines (tput-latency, metric-axis, gossip-upload)"`

	Heading string `key:"heading" doc:"title at the top of the figure; papers use the caption instead"`
	XLabel  string `key:"x_label" doc:"label of the horizontal axis"`
	YLabel  string `key:"y_label" doc:"label of the vertical axis (of the top panel if there are several)"`
	XScale  string `key:"x_scale" enum:"linear,log,log2" doc:"scale of the horizontal axis; log2 is logarithmic with a tick at each value of the data"`
	YScale  string `key:"y_scale" enum:"linear,log,log2" doc:"scale of the vertical axis (of the top panel if there are several)"`
	// Limits are in the unit of their axis.
	XMin *Limit `key:"x_min" doc:"minimum of the horizontal axis, in its unit"`
	XMax *Limit `key:"x_max" doc:"maximum of the horizontal axis"`
	YMin *Limit `key:"y_min" doc:"minimum of the vertical axis (of the top panel if there are several)"`
	YMax *Limit `key:"y_max" doc:"maximum of the vertical axis"`
	// The fields Order, Names and Colours identify a series by its displayed name or by its axis value.
	Order   []string          `key:"order" doc:"names of series in the order of the legend; others follow"`
	Names   map[string]string `key:"names" doc:"names of series in the figure, for example {pbft: PBFT}"`
	Colours map[string]Colour `key:"colours" doc:"colours of series, for example {mine: black}; by default a protocol has the same colour in all figures"`
	Panels  []string          `key:"panels" doc:"which panels are drawn, of fault-timeline: throughput, latency, messages, waiting, view; of instances: throughput, latency, instance"`
	Width   strict.Length     `key:"width" min:"40000" max:"600000" doc:"width on paper, for example 85mm; that of the style if left out"`
	Height  strict.Length     `key:"height" min:"30000" max:"600000" doc:"height on paper; it follows from the width if left out"`
}

// OnePanel is the value of Figure.PanelBy that keeps all workloads and topologies in one panel.
const OnePanel = "none"

// Limit is the minimum or maximum of a figure's axis.
type Limit float64

// DecodeNode implements strict.NodeDecoder.
func (l *Limit) DecodeNode(v *strict.Value) error {
	var b strict.Bound
	if err := v.Decode(&b); err != nil {
		return err
	}
	n, err := b.Number()
	if err != nil {
		return v.Errorf("%q is not a plain number; limits use the unit of the axis", string(b))
	}
	*l = Limit(n)
	return nil
}

// JSONSchema implements strict.Schematic.
func (Limit) JSONSchema() map[string]any { return map[string]any{"type": "number"} }

// Colour is one of ColourNames, or #RRGGBB.
type Colour string

// ColourNames returns the palette of all figures. Colour-blind readers can distinguish its colours.
func ColourNames() []string {
	return []string{"blue", "vermilion", "green", "purple", "orange", "sky", "black", "yellow", "wine", "olive", "indigo"}
}

var hexColourPattern = regexp.MustCompile(`^#[0-9A-Fa-f]{6}$`)

// ParseScalar implements strict.Scalar.
func (c *Colour) ParseScalar(text string) error {
	if !slices.Contains(ColourNames(), text) && !hexColourPattern.MatchString(text) {
		return fmt.Errorf("%q is not a valid colour%s, or \"#RRGGBB\"", text, strict.Suggest(text, ColourNames()))
	}
	*c = Colour(text)
	return nil
}

// JSONSchema implements strict.Schematic.
func (Colour) JSONSchema() map[string]any {
	return map[string]any{"type": "string", "pattern": "^(" + strings.Join(ColourNames(), "|") + "|#[0-9A-Fa-f]{6})$"}
}

// PanelNames returns the selectable panels of a figure kind, from top to bottom.
func PanelNames(kind string) []string {
	switch kind {
	case "fault-timeline":
		return []string{"throughput", "latency", "messages", "waiting", "view"}
	case "instances":
		return []string{"throughput", "latency", "instance"}
	}
	return nil
}

// ValueName returns the display name of an axis value in figures and tables.
func ValueName(axis, value string) string {
	switch axis {
	case "protocol", Variant, "run", "topology":
		return value
	case "wifi.far.replicas":
		return "replica " + value + " is far"
	}
	return display.AxisName(axis) + " = " + value
}

// barChartKinds are the figure kinds with bars, which need a categorical x axis and a linear y axis from zero.
var barChartKinds = []string{"bars", "latency-breakdown", "gossip-causes", "scorecard", "claims"}

// check returns the invalid key and the reason. reason is "" if the figure is valid.
func (f *Figure) check() (key, reason string) {
	switch {
	case f.Kind == "":
		return "", "a figure needs a kind"
	case strings.ContainsAny(f.FigureName(), `/\ .`):
		return "name", fmt.Sprintf("%q is not a valid file name; use letters, digits and -", f.Name)
	case len(f.Published) > 0 && !slices.Contains([]string{"tput-latency", "metric-axis", "gossip-upload"}, f.Kind):
		return "published", f.Kind + " has no published points; tput-latency, metric-axis and gossip-upload have"
	case (f.X != "") != (f.Kind == "metric-axis"):
		return "x", "a figure of kind metric-axis needs x, and no other kind accepts it"
	case (len(f.Claims) > 0) != (f.Kind == "claims"):
		return "claims", "a figure of kind claims needs the ids of claims, and no other kind has them"
	case (len(f.Of) > 0) != (f.Kind == "grid"):
		return "of", "a figure of kind grid needs the names of other figures, and no other kind accepts them"
	case f.PanelBy == "" || f.PanelBy == OnePanel:
	case f.Kind == "disclosure":
		return "panel_by", "a figure of kind disclosure is calculated without runs, so it has no axis for panels; leave it out"
	case f.PanelBy == cmp.Or(f.By, "protocol") || f.PanelBy == f.X:
		return "panel_by", f.PanelBy + " is already shown within each panel; choose another axis for the panels, or change by or x"
	}
	if slices.Contains(barChartKinds, f.Kind) {
		for _, x := range []struct {
			key   string
			given bool
		}{{"x_scale", f.XScale != ""}, {"x_min", f.XMin != nil}, {"x_max", f.XMax != nil}, {"y_scale", f.YScale != "" && f.YScale != "linear"}} {
			if x.given {
				return x.key, "a figure of kind " + f.Kind + " has bars, which are drawn side by side on a linear axis; leave it out"
			}
		}
	}
	for _, a := range []struct {
		axis     string
		scale    string
		min, max *Limit
	}{{"x", f.XScale, f.XMin, f.XMax}, {"y", f.YScale, f.YMin, f.YMax}} {
		if a.min != nil && a.max != nil && *a.min >= *a.max {
			return a.axis + "_max", fmt.Sprintf("%v is not above %s_min, which is %v", *a.max, a.axis, *a.min)
		}
		if a.scale != "" && a.scale != "linear" {
			for i, l := range []*Limit{a.min, a.max} {
				if l != nil && *l <= 0 {
					return a.axis + []string{"_min", "_max"}[i], fmt.Sprintf("%v cannot be shown on a logarithmic axis; write more than 0, or %s_scale: linear", *l, a.axis)
				}
			}
		}
	}
	usedNames := map[string]bool{}
	for _, series := range slices.Sorted(maps.Keys(f.Names)) {
		name := f.Names[series]
		if usedNames[name] {
			return "names", "two series would be called " + name + "; they could not be told apart"
		}
		usedNames[name] = true
	}
	known := PanelNames(f.Kind)
	for i, p := range f.Panels {
		switch {
		case known == nil:
			return "panels", "a figure of kind " + f.Kind + " has one panel; only fault-timeline and instances have selectable panels"
		case !slices.Contains(known, p):
			return "panels", fmt.Sprintf("unknown panel %q%s", p, strict.Suggest(p, known))
		case slices.Contains(f.Panels[:i], p):
			return "panels", p + " is given twice"
		}
	}
	return "", ""
}

// checkFigures validates the figures, fills in default names, and returns the set of names.
func (s *Suite) checkFigures() (map[string]bool, error) {
	var drawable []string
	for _, c := range s.Claims {
		if len(c.Check.ForEach) > 0 {
			drawable = append(drawable, c.ID)
		}
	}
	names := map[string]bool{}
	for i := range s.Figures {
		f, at := &s.Figures[i], fmt.Sprintf("figures[%d]", i)
		f.By, f.PanelBy, f.X = canonicalKey(f.By), canonicalKey(f.PanelBy), canonicalKey(f.X)
		if key, reason := f.check(); reason != "" {
			if key != "" {
				at += "." + key
			}
			return nil, s.doc.Errorf(at, "%s", reason)
		}
		for _, id := range f.Claims {
			if !slices.Contains(drawable, id) {
				return nil, s.doc.Errorf(at+".claims", "the suite has no claim %q with for_each%s", id, strict.Suggest(id, drawable))
			}
		}
		if f.Name = f.FigureName(); names[f.Name] {
			return nil, s.doc.Errorf(at+".name", "two figures are called %s; give one another name", f.Name)
		}
		names[f.Name] = true
	}
	return names, s.checkGrids()
}

// ClaimsOf returns the claims that are drawn in f, which is a figure of kind "claims".
func (s *Suite) ClaimsOf(f *Figure) []Claim {
	return slices.DeleteFunc(slices.Clone(s.Claims), func(c Claim) bool { return !slices.Contains(f.Claims, c.ID) })
}

// Restyle returns a copy of the suite with the additional figures in the parameter "more", and with overrides of the
// form key=value. The overrides apply to the figure with the given name, or to all figures if name is "". Restyle also
// returns that figure's name after the overrides.
func (s *Suite) Restyle(name string, more []Figure, overrides []string) (*Suite, string, error) {
	doc := s.doc.Clone()
	at := len(s.Figures)
	for i := range more {
		if err := encodeAtKey(doc, fmt.Sprintf("figures[%d]", at+i), strict.Text(more[i], nil)); err != nil {
			return nil, "", err
		}
	}
	all := append(slices.Clone(s.Figures), more...)
	chosen, before := -1, figureNames(doc)
	for i := range all {
		if name != "" && all[i].FigureName() != name {
			continue
		}
		chosen = i
		for _, o := range overrides {
			key, value, ok := strings.Cut(o, "=")
			if !ok || key == "" {
				return nil, "", &strict.Error{File: "--set " + o, Msg: "an override is written key=value, for example y_scale=linear"}
			}
			if err := doc.Set(fmt.Sprintf("figures[%d].%s", i, key), value, "--set "+o); err != nil {
				return nil, "", err
			}
		}
	}
	if name != "" && chosen >= 0 {
		name = figureNames(doc)[chosen]
	}
	pruneGrids(doc, before)
	out, err := FromDocument(doc, "")
	if err != nil {
		return nil, "", err
	}
	out.profile = s.profile
	return out, name, nil
}
