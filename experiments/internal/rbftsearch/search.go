// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"slices"
	"time"
)

// attackParam is one parameter of an attack. The function "set" applies a strength between 0 and 1, and "steps" is the
// number of bisection steps.
type attackParam struct {
	steps int
	set   func(a *attack, strength float64)
}

// strategy lists the attack parameters to raise, in order. The search for each parameter starts from the most harmful
// undetected attack so far.
type strategy struct {
	name   string
	params []attackParam
}

// strategies returns the strategies to search. Their parameter ranges are scaled to the fault-free goodput and to the
// options of RBFT's monitor, which an attacker knows.
func strategies(base measurement) []strategy {
	throttle := attackParam{5, func(a *attack, x float64) { a.proposalRate = max(1, int(base.goodput*(1-x))) }}
	// From 1,024 ms between messages down to 1 ms, on a logarithmic scale.
	flood := attackParam{3, func(a *attack, x float64) { a.floodInterval = time.Millisecond << int(11*(1-x)-1) }}
	// RBFT's omega_ratio check fires only after two slow monitoring windows in a row. A primary can therefore stall in
	// every second window without being detected.
	stall := attackParam{4, func(a *attack, x float64) {
		a.stallTime, a.serveTime = time.Duration(x*float64(base.lambda)), 3*base.monitorPeriod/2
	}}
	stallOften := attackParam{3, func(a *attack, x float64) { a.serveTime = time.Duration((1 - x) * 1.5 * float64(base.monitorPeriod)) }}
	return []strategy{
		{"throttle", []attackParam{throttle}},
		{"stall", []attackParam{stall, stallOften}},
		{"flood", []attackParam{flood}},
	}
}

// finding is an undetected attack and the goodput under it.
type finding struct {
	attack  attack
	goodput float64
}

type simulateFunc func(*attack, trial) (measurement, error)

// chooseInitialAttack returns the attack from which the searches start. It simulates attackers that do and do not
// propagate requests, because either can be more harmful. Withholding requests delays the quorums of the correct
// replicas, but relieves a saturated network.
func chooseInitialAttack(simulate simulateFunc) (attack, error) {
	withheld, err := simulate(&attack{}, probeTrial)
	if err != nil {
		return attack{}, err
	}
	sent, err := simulate(&attack{propagate: true}, probeTrial)
	return attack{propagate: withheld.detected || !sent.detected && sent.goodput < withheld.goodput}, err
}

// search returns the most harmful undetected attack and the goodput under it. It bisects with short probe runs, and
// then verifies the candidates in longer confirmation runs. If all candidates are detected there, it bisects again with
// confirmation runs. It returns nil if every attack is detected.
func (s *strategy) search(start attack, simulate simulateFunc) (*finding, error) {
	found, err := s.bisect(start, simulate, probeTrial)
	if len(found) == 0 {
		return nil, err
	}
	for _, f := range found {
		m, err := simulate(&f.attack, confirmationTrial)
		if err != nil {
			return nil, err
		}
		if !m.detected {
			return &finding{f.attack, m.goodput}, nil
		}
	}
	if found, err = s.bisect(start, simulate, confirmationTrial); len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// bisect returns the undetected attacks that it tried, the most harmful first.
func (s *strategy) bisect(start attack, simulate simulateFunc, t trial) ([]finding, error) {
	var found []finding
	for _, k := range s.params {
		a := start
		if len(found) > 0 {
			a = found[0].attack
		}
		low, high := 0.0, 1.0
		for range k.steps {
			strength := (low + high) / 2
			k.set(&a, strength)
			m, err := simulate(&a, t)
			if err != nil {
				return nil, err
			}
			if m.detected {
				high = strength
				continue
			}
			low, found = strength, append(found, finding{a, m.goodput})
		}
		if len(found) == 0 {
			break
		}
		slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(a.goodput, b.goodput) })
	}
	return found, nil
}
