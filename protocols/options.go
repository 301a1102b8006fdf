// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"fmt"
	"math"
	"sort"
	"strings"
	"time"
)

// OptionKind is the type of an option's value.
type OptionKind uint8

// Kinds of option. All values are int64 in base units: nanoseconds, bytes, 0 or
// 1, an index into Choices.
const (
	OptionInt OptionKind = iota
	OptionDuration
	OptionBytes
	OptionBool
	OptionChoice
)

// Option declares one parameter of a protocol or an attack.
type Option struct {
	Name    string
	Kind    OptionKind
	Default int64
	// Min and Max are the inclusive bounds of the value. They are unused for boolean options and for choice options.
	Min, Max int64
	Choices  []string
	Doc      string
	// The flag Weakens is set if non-default values give up a guarantee of the protocol. Such an option exists to measure
	// the cost of that guarantee, so random schedule exploration does not vary it.
	Weakens bool
	// Memory marks a duration option as a validity or retention period rather than a timeout. Unlike a timeout, such a
	// period cannot unblock a stalled cluster by expiring.
	Memory bool
	// Hops and ClientHops scale a duration with the topology. If a scenario omits the option, its value is Hops times the
	// worst-case delay between replicas, plus ClientHops times the worst-case delay between a client and a replica. The
	// sum is rounded up, and the value is never less than Default. A scenario with long timing multiplies the value
	// further.
	Hops, ClientHops int
	// Batches and Passes give an option with Hops or ClientHops a further minimum, for protocols that forward a batch
	// from replica to replica. Batches multiplies the time to transmit one batch. Passes multiplies the latency of a
	// request that queues at the first replica and then passes through all others.
	Batches, Passes int
	// Legacy names the choice that reproduces the behaviour from before this option existed. It is set only if that
	// choice differs from Default. New scenarios always record the option, so a stored scenario without the option is old
	// and gets the Legacy choice.
	Legacy string
	// Tune lists the values that the command "edgebft tune" may try, in ascending order; Default is always tried too. A
	// protocol has at most five options with such a list, each with at most eight values. Set Tune only for options that
	// affect nothing but performance, such as batch sizes: never for a timeout or for an option that changes a guarantee.
	Tune []int64
}

// Options holds the resolved values of all declared options.
type Options struct {
	declared []Option
	values   map[string]int64
}

// ResolveOptions checks the given values against the declared options and fills in the defaults. An unknown name or a
// value out of bounds is an error that lists the valid choices.
func ResolveOptions(decl []Option, set map[string]int64) (Options, error) {
	o := Options{declared: decl, values: make(map[string]int64, len(decl))}
	for _, d := range decl {
		o.values[d.Name] = d.Default
	}
	names := make([]string, 0, len(set))
	for name := range set {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		i := 0
		for i < len(decl) && decl[i].Name != name {
			i++
		}
		if i == len(decl) {
			return Options{}, fmt.Errorf("unknown option %q%s", name, Suggest(name, optionNames(decl)))
		}
		v, d := set[name], decl[i]
		lo, hi := d.Min, d.Max
		switch d.Kind {
		case OptionBool:
			lo, hi = 0, 1
		case OptionChoice:
			lo, hi = 0, int64(len(d.Choices)-1)
		}
		if d.Kind == OptionChoice && (v < lo || v > hi) {
			return Options{}, fmt.Errorf("option %s is choice %d; valid choices are 0 to %d: %s", name, v, hi, strings.Join(d.Choices, ", "))
		}
		if v < lo || v > hi {
			return Options{}, fmt.Errorf("option %s is %s; the valid range is %s to %s", name, d.Format(v), d.Format(lo), d.Format(hi))
		}
		o.values[name] = v
	}
	return o, nil
}

// Nested returns the options of an inner protocol. Each option takes its value from the map "fixed" if it is listed
// there, and otherwise from the outer protocol's option prefix+name.
func (o Options) Nested(prefix string, decl []Option, fixed map[string]int64) Options {
	in := Options{declared: decl, values: make(map[string]int64, len(decl))}
	for _, d := range decl {
		v, ok := fixed[d.Name]
		if !ok {
			v = o.get(prefix + d.Name)
		}
		in.values[d.Name] = v
	}
	return in
}

// With returns the options with some values overridden. Undeclared names are ignored.
func (o Options) With(set map[string]int64) Options {
	in := Options{declared: o.declared, values: make(map[string]int64, len(o.declared))}
	for _, d := range o.declared {
		v, ok := set[d.Name]
		if !ok {
			v = o.get(d.Name)
		}
		in.values[d.Name] = v
	}
	return in
}

// Format prints a value of the option with its unit.
func (d Option) Format(v int64) string {
	switch d.Kind {
	case OptionDuration:
		return time.Duration(v).String()
	case OptionBytes:
		return fmt.Sprintf("%dB", v)
	case OptionBool:
		return fmt.Sprint(v != 0)
	case OptionChoice:
		if v >= 0 && v < int64(len(d.Choices)) {
			return d.Choices[v]
		}
	}
	return fmt.Sprint(v)
}

func optionNames(decl []Option) []string {
	names := make([]string, len(decl))
	for i, d := range decl {
		names[i] = d.Name
	}
	return names
}

func (o Options) get(name string) int64 {
	v, ok := o.values[name]
	if !ok {
		panic("protocols: option " + name + " was not declared")
	}
	return v
}

// Has reports whether an option is declared.
func (o Options) Has(name string) bool {
	_, ok := o.values[name]
	return ok
}

// Int returns an integer option. Reading an undeclared option panics: it is a
// programming error. On 32-bit platforms, larger values become math.MaxInt.
func (o Options) Int(name string) int { return int(min(o.get(name), math.MaxInt)) }

// Duration returns a duration option.
func (o Options) Duration(name string) time.Duration { return time.Duration(o.get(name)) }

// Bool returns a boolean option.
func (o Options) Bool(name string) bool { return o.get(name) != 0 }

// Choice returns the name of the chosen alternative.
func (o Options) Choice(name string) string {
	v := o.get(name)
	for _, d := range o.declared {
		if d.Name == name {
			return d.Choices[v]
		}
	}
	return ""
}

// Suggest returns the suffix `; did you mean "x"?` for an error message, where x is the most similar allowed name. If
// no name is similar, the suffix lists all allowed names.
func Suggest(got string, allowed []string) string {
	best, dist := "", max(len(got)/2, 2)+1
	for _, a := range allowed {
		if d := editDistance(strings.ToLower(got), strings.ToLower(a)); d < dist {
			best, dist = a, d
		}
	}
	if best != "" {
		return fmt.Sprintf("; did you mean %q?", best)
	}
	if len(allowed) == 0 {
		return "; nothing is allowed here"
	}
	sorted := append([]string(nil), allowed...)
	sort.Strings(sorted)
	return "; allowed: " + strings.Join(sorted, ", ")
}

func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		prev := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			prev, row[j] = row[j], min(row[j]+1, row[j-1]+1, prev+cost)
		}
	}
	return row[len(b)]
}

// String lists all options with their values, in the order of their declaration.
func (o Options) String() string {
	list := make([]string, len(o.declared))
	for i, d := range o.declared {
		list[i] = d.Name + "=" + d.Format(o.values[d.Name])
	}
	return strings.Join(list, " ")
}
