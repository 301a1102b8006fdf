// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/xpaxos/nines"
)

// NinesOptions are the flags of edgebft nines. The first five fields are integers or ranges such as 3..8, or "" if the
// flag is not given.
type NinesOptions struct {
	// T is the number of tolerated faults.
	T string
	// Benign, Correct and Sync give the reliability of one replica, in nines. Avail replaces Correct and Sync.
	Benign, Correct, Sync, Avail string
	// Digits, if positive, adds the failure probabilities with this number of digits.
	Digits int
	// Plot names the file to which a figure is written. The file's extension selects the format.
	Plot string
}

const (
	// Limits on the number of points in a table and on the digits of a probability.
	maxNinesCombinations = 100_000
	maxNinesDigits       = 1000
)

// perModel has a value for each fault model.
type perModel[T any] struct {
	CFT T `json:"cft"`
	XFT T `json:"xft"`
	BFT T `json:"bft"`
}

// perProperty has a value for each property and fault model.
type perProperty[T any] struct {
	Consistency  perModel[T] `json:"consistency"`
	Availability perModel[T] `json:"availability"`
}

var (
	ninesProperties = [...]string{"consistency", "availability"}
	ninesModels     = [...]string{"CFT", "XFT", "BFT"}
)

// values returns the values as a matrix, indexed like ninesProperties and then like ninesModels.
func (p *perProperty[T]) values() [2][3]T {
	c, a := &p.Consistency, &p.Availability
	return [2][3]T{{c.CFT, c.XFT, c.BFT}, {a.CFT, a.XFT, a.BFT}}
}

// mapProbabilities applies f to the probabilities of consistency and availability under each fault model.
func mapProbabilities[T any](r *nines.Reliability, f func(*big.Rat) T) perProperty[T] {
	each := func(m nines.Models) perModel[T] { return perModel[T]{f(m.CFT), f(m.XFT), f(m.BFT)} }
	return perProperty[T]{each(r.Consistency), each(r.Availability)}
}

// ninesResult is the output of edgebft nines --json: the nines of each system and, with --digits, its failure
// probabilities. These are strings, because floats have too little precision and range. Keys may be added, but never
// removed.
type ninesResult struct {
	perProperty[int]
	Failure *perProperty[string] `json:"failure,omitempty"`
}

// ninesPoint is one element of the list that edgebft nines --json prints if a parameter is a range.
type ninesPoint struct {
	T       int `json:"t"`
	Benign  int `json:"benign"`
	Correct int `json:"correct,omitempty"`
	Sync    int `json:"sync,omitempty"`
	Avail   int `json:"avail,omitempty"`
	ninesResult
}

// ninesParam is a command-line parameter with its minimum and maximum value.
type ninesParam struct {
	flag   string
	lo, hi int
	// isRange is set if the parameter was written as a range, even a range of one value.
	isRange bool
	// field returns the parameter's field in a point.
	field func(*ninesPoint) *int
}

// parse reads a number or a range.
func (p *ninesParam) parse(text string, maxValue int) error {
	lo, hi, ranges := strings.Cut(text, "..")
	if !ranges {
		hi = lo
	}
	var errLo, errHi error
	p.lo, errLo = strconv.Atoi(lo)
	p.hi, errHi = strconv.Atoi(hi)
	if p.isRange = ranges; errLo != nil || errHi != nil || p.lo < 1 || p.hi < p.lo || p.hi > maxValue {
		return exit.Errorf(exit.Usage, "--%s %q: expected a whole number from 1 to %d, or an ascending range such as 3..8", p.flag, text, maxValue)
	}
	return nil
}

// params returns the parameters that are given.
func (o *NinesOptions) params() ([]*ninesParam, error) {
	if o.T == "" || o.Benign == "" || o.Avail == "" && (o.Correct == "" || o.Sync == "") {
		return nil, exit.Errorf(exit.Usage, "a parameter is missing; set --benign and either --avail or both --correct and --sync, for example --t 1 --benign 4 --correct 3 --sync 3")
	}
	var given []*ninesParam
	for _, f := range []struct {
		flag, text string
		maxValue   int
		field      func(*ninesPoint) *int
	}{
		{"t", o.T, nines.MaxFaults, func(p *ninesPoint) *int { return &p.T }},
		{"benign", o.Benign, nines.MaxNines, func(p *ninesPoint) *int { return &p.Benign }},
		{"correct", o.Correct, nines.MaxNines, func(p *ninesPoint) *int { return &p.Correct }},
		{"sync", o.Sync, nines.MaxNines, func(p *ninesPoint) *int { return &p.Sync }},
		{"avail", o.Avail, nines.MaxNines, func(p *ninesPoint) *int { return &p.Avail }},
	} {
		if f.text == "" {
			continue
		}
		p := &ninesParam{flag: f.flag, field: f.field}
		if err := p.parse(f.text, f.maxValue); err != nil {
			return nil, err
		}
		given = append(given, p)
	}
	return given, nil
}

// Nines prints how reliable systems are, given how reliable one replica is.
func Nines(w IO, o NinesOptions) error {
	params, err := o.params()
	if err != nil {
		return err
	}
	if o.Digits < 0 || o.Digits > maxNinesDigits {
		return exit.Errorf(exit.Usage, "--digits %d: expected 1 to %d, or 0 to omit probabilities", o.Digits, maxNinesDigits)
	}
	points, err := calculateNines(w, params, o.Digits)
	if err != nil {
		return err
	}
	if o.Plot != "" {
		if err := plotNines(o.Plot, params, points); err != nil {
			return err
		}
	}
	switch {
	case !w.JSON:
		return writeNines(w, params, points)
	case slices.ContainsFunc(params, func(p *ninesParam) bool { return p.isRange }):
		return w.printJSON(points)
	default:
		return w.printJSON(points[0].ninesResult)
	}
}

// calculateNines returns a point for each possible combination of the parameters, or an error if none is possible.
func calculateNines(w IO, params []*ninesParam, digits int) ([]ninesPoint, error) {
	all := []ninesPoint{{}}
	for _, p := range params {
		if len(all)*(p.hi-p.lo+1) > maxNinesCombinations {
			return nil, exit.Errorf(exit.Usage, "the ranges up to --%s %d..%d have more than %d combinations; make them shorter", p.flag, p.lo, p.hi, maxNinesCombinations)
		}
		var next []ninesPoint
		for _, pt := range all {
			for v := p.lo; v <= p.hi; v++ {
				*p.field(&pt) = v
				next = append(next, pt)
			}
		}
		all = next
	}
	var points []ninesPoint
	var impossible error // the error of the first impossible combination
	for _, pt := range all {
		r, err := nines.Calculate(pt.T, nines.Replica{Benign: pt.Benign, Correct: pt.Correct, Sync: pt.Sync, Avail: pt.Avail})
		if err != nil {
			if impossible == nil {
				impossible = err
			}
			continue
		}
		pt.perProperty = mapProbabilities(r, nines.Of)
		if digits > 0 {
			f := mapProbabilities(r, func(p *big.Rat) string { return nines.Failure(p, digits) })
			pt.Failure = &f
		}
		points = append(points, pt)
	}
	if len(points) == 0 {
		return nil, exit.Wrap(exit.Usage, impossible)
	}
	if impossible != nil && !w.Quiet {
		fmt.Fprintf(w.Err, "skipped %d of %d combinations as impossible; the first: %v\n", len(all)-len(points), len(all), impossible)
	}
	return points, nil
}

// writeNines prints the consistency of all points, then their availability.
func writeNines(w IO, params []*ninesParam, points []ninesPoint) error {
	header := []string{"property"}
	for _, p := range params {
		header = append(header, p.flag)
	}
	var rows [][]string
	for i, property := range ninesProperties {
		for _, pt := range points {
			row := []string{property}
			for _, p := range params {
				row = append(row, strconv.Itoa(*p.field(&pt)))
			}
			for j, n := range pt.values()[i] {
				cell := strconv.Itoa(n)
				if pt.Failure != nil {
					cell += " (" + pt.Failure.values()[i][j] + ")"
				}
				row = append(row, cell)
			}
			rows = append(rows, row)
		}
	}
	return sweep.WriteTable(w.Out, append(header, ninesModels[:]...), rows)
}
