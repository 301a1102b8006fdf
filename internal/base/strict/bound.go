// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"fmt"
	"strings"
)

// Bound is a limit whose unit is unknown at parse time. It is either a plain number in the unit of the limited value
// (0.99, at most three decimals), or a quantity with a unit (5ms, 10k/s, 4kB). The caller reads it with the method for
// the unit that it expects, such as Milliseconds. Each such method rejects other units. The text is kept as it was
// written.
type Bound string

// ParseScalar implements Scalar.
func (b *Bound) ParseScalar(s string) error {
	if strings.HasPrefix(s, "-") {
		return fmt.Errorf("%s is negative; write 0 or more", s)
	}
	*b = Bound(s)
	_, err := b.Number()
	if unitSuffix(s) == "" {
		return err
	}
	for _, parse := range []func() (float64, error){b.Milliseconds, b.PerSecond, b.Size} {
		if _, err := parse(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%q is not a valid limit; write a plain number in the unit of the metric, or for example 5ms, 10k/s or 4kB", s)
}

// unitSuffix returns the text after the leading number.
func unitSuffix(s string) string { return strings.TrimLeft(s, "-.0123456789") }

// Number returns the limit as a plain number, and rejects any unit.
func (b Bound) Number() (float64, error) {
	if u := unitSuffix(string(b)); u != "" {
		return 0, fmt.Errorf("%q has the unit %q; allowed is a plain number", string(b), u)
	}
	var m Milli
	err := m.ParseScalar(string(b))
	return float64(m) / 1000, err
}

// Milliseconds returns a limit on a time; plain numbers are milliseconds.
func (b Bound) Milliseconds() (float64, error) {
	if unitSuffix(string(b)) == "" {
		return b.Number()
	}
	var d Duration
	err := d.ParseScalar(string(b))
	return float64(d) / 1e6, err
}

// PerSecond returns a limit on a rate; plain numbers are per second.
func (b Bound) PerSecond() (float64, error) {
	if unitSuffix(string(b)) == "" {
		return b.Number()
	}
	var r Rate
	err := r.ParseScalar(string(b))
	return float64(r) / 1e6, err
}

// Size returns a limit on a size; plain numbers are bytes.
func (b Bound) Size() (float64, error) {
	if unitSuffix(string(b)) == "" {
		return b.Number()
	}
	var n Bytes
	err := n.ParseScalar(string(b))
	return float64(n), err
}

// JSONSchema implements Schematic.
func (Bound) JSONSchema() map[string]any {
	return map[string]any{"anyOf": []any{
		map[string]any{"type": "number", "minimum": 0},
		quantitySchema(durationPattern, "duration with a unit, where the metric is a time"),
		quantitySchema(ratePattern, "rate with a unit, where the metric is a rate"),
		quantitySchema(sizePattern, "size with a unit, where the metric is a size"),
	}}
}
