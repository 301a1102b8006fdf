// SPDX-License-Identifier: Apache-2.0

package suite

import "github.com/edgebft/edgebft/internal/base/strict"

// MetricKey is the value of Published.By if the published numbers are different metrics of one run, rather than one
// metric at different values of an axis.
const MetricKey = "metric"

// Published is a set of numbers from another publication, printed next to the suite's results. Unlike claims, these
// numbers are not bounds that the results must meet.
type Published struct {
	// ID makes the numbers a target of the command "edgebft reproduce". Entries with the same ID belong to one published
	// figure or table.
	ID     string `key:"id" doc:"name for edgebft reproduce, for example fig7a; several entries may share it"`
	Text   string `key:"text" doc:"description of the numbers, and reasons why they are hard to compare"`
	Source string `key:"source" doc:"where they are published, and whether they were read off a figure"`
	Metric string `key:"metric" doc:"metric that they are compared with"`
	Where  Match  `key:"where" doc:"cells that are compared"`
	To     Match  `key:"to" doc:"baseline cells: each value is divided by theirs, and the numbers are ratios"`
	By     string `key:"by" doc:"axis or field by whose values the numbers are keyed; metric if they belong to metrics, such as outage[1] and outage[2]"`
	// Values holds the published numbers. To mark numbers as not comparable, give a reason: either with a single number,
	// or in NotComparable for the whole set.
	Values        Numbers    `key:"values" doc:"published values, with units as in the bounds of claims; a value with its own reason is written {value: 5ms, reason: why it differs} or {value: 5ms, not_comparable: why}; known: 7ms in such a mapping records the result that is known to differ"`
	Tolerance     strict.PPM `key:"tolerance" max:"1000000" doc:"largest relative difference that counts as agreement; 10% if left out"`
	Bound         string     `key:"bound" enum:"min,max" doc:"the numbers are the minimum or maximum of many published values, so results above the minimum or below the maximum also agree"`
	Reason        string     `key:"reason" doc:"one line: why the results differ"`
	NotComparable string     `key:"not_comparable" doc:"one line: why the results are not comparable; differences are then ignored"`
	Calibrated    string     `key:"calibrated" doc:"one line: which input was fitted to the published numbers; agreement is then no independent confirmation"`
	Figure        string     `key:"figure" doc:"figure of this suite that draws published points with the results"`
}

// DefaultTolerance applies if Published.Tolerance is not set.
const DefaultTolerance strict.PPM = 100_000

// Numbers are published numbers by name, in the order of the file.
type Numbers []Number

// Number is one published number. If Reason or NotComparable is empty, the field of the same name in the enclosing
// Published applies.
type Number struct {
	Name                  string
	Value                 strict.Bound
	Reason, NotComparable string
	// Known is the result that this suite is known to give, if that result differs from Value.
	Known strict.Bound
}

// DecodeNode implements strict.NodeDecoder.
func (n *Numbers) DecodeNode(v *strict.Value) error {
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	*n = nil
	for _, p := range pairs {
		var x struct {
			Value         strict.Bound `key:"value"`
			Known         strict.Bound `key:"known"`
			Reason        string       `key:"reason"`
			NotComparable string       `key:"not_comparable"`
		}
		if p.Value.IsMap() {
			err = p.Value.Decode(&x)
			if err == nil && x.Value == "" {
				err = p.Value.Errorf("the value is missing; write {value: 5ms, reason: why it differs}")
			}
		} else {
			err = p.Value.Decode(&x.Value)
		}
		if err != nil {
			return err
		}
		*n = append(*n, Number{p.Key, x.Value, x.Reason, x.NotComparable, x.Known})
	}
	return nil
}

// JSONSchema implements strict.Schematic.
func (n Numbers) JSONSchema() map[string]any {
	number := map[string]any{"type": []any{"number", "string"}}
	text := map[string]any{"type": "string"}
	explained := map[string]any{
		"type": "object", "required": []any{"value"}, "additionalProperties": false,
		"properties": map[string]any{"value": number, "known": number, "reason": text, "not_comparable": text},
	}
	return map[string]any{"type": "object", "minProperties": 1, "additionalProperties": map[string]any{"anyOf": []any{number, explained}}}
}

// Curves are published points of a figure by series, in the order of the file.
type Curves []Curve

// Curve is the line of one series, in the units of the axes.
type Curve struct {
	Series string
	Points [][2]float64
}

// DecodeNode implements strict.NodeDecoder.
func (c *Curves) DecodeNode(v *strict.Value) error {
	pairs, err := v.Pairs()
	if err != nil {
		return err
	}
	*c = nil
	for _, p := range pairs {
		x := Curve{Series: p.Key}
		points, err := p.Value.Items()
		if err != nil {
			return err
		}
		for _, point := range points {
			xy, err := point.Items()
			if err != nil {
				return err
			}
			if len(xy) != 2 {
				return point.Errorf("a point is written [x, y]")
			}
			var at [2]float64
			for i, one := range xy {
				var b strict.Bound
				if err := one.Decode(&b); err != nil {
					return err
				}
				if at[i], err = b.Number(); err != nil {
					return one.Errorf("%v", err)
				}
			}
			x.Points = append(x.Points, at)
		}
		*c = append(*c, x)
	}
	return nil
}

// JSONSchema implements strict.Schematic.
func (c Curves) JSONSchema() map[string]any {
	point := map[string]any{"type": "array", "minItems": 2, "maxItems": 2, "items": map[string]any{"type": "number"}}
	return map[string]any{"type": "object", "additionalProperties": map[string]any{"type": "array", "items": point}}
}
