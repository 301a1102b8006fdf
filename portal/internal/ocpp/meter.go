// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// register is the measurand that is billed: all energy that ever went out. It is meant where a sample names none.
const register = "Energy.Active.Import.Register"

// Contexts of the samples at the two ends of a transaction.
const (
	Begin = "Transaction.Begin"
	End   = "Transaction.End"
)

// whMost bounds a register: up to there, numbers of JSON are exact.
const whMost = 1 << 53

// MeterValue is what a station has measured at one time.
type MeterValue struct {
	Timestamp time.Time `json:"timestamp"`
	Samples   []Sample  `json:"sampledValue"`
}

// Sample is one measurement. Without the other fields it is the register in Wh, of all phases, at the outlet.
type Sample struct {
	Value     *float64 `json:"value"`
	Context   string   `json:"context,omitempty"`
	Measurand string   `json:"measurand,omitempty"`
	Phase     string   `json:"phase,omitempty"`
	Location  string   `json:"location,omitempty"`
	Unit      struct {
		Unit string `json:"unit,omitempty"`
		// Multiplier is a power of ten.
		Multiplier int32 `json:"multiplier,omitempty"`
	} `json:"unitOfMeasure,omitzero"`
}

// Reading is the register at a time. Begins says that the station calls it the first of the transaction.
type Reading struct {
	Wh     uint64
	Time   time.Time
	Begins bool
}

// Readings returns the registers in an event, the earliest first. The error names one that cannot be read; the others are returned all the same.
func (e *TransactionEvent) Readings() (list []Reading, err error) {
	for _, v := range e.MeterValues {
		r, found, wrong := v.reading()
		if wrong != nil {
			err = wrong
		} else if found {
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b Reading) int { return a.Time.Compare(b.Time) })
	return list, err
}

// reading takes the register of all phases, or adds up those of single ones if there is none.
func (v *MeterValue) reading() (r Reading, found bool, err error) {
	var byPhase [4]float64 // all together, L1, L2, L3
	var has [4]bool
	for _, s := range v.Samples {
		phase := slices.Index([]string{"", "L1", "L2", "L3", "", "L1-N", "L2-N", "L3-N"}, s.Phase)
		if s.Measurand != "" && s.Measurand != register || s.Location != "" && s.Location != "Outlet" || phase < 0 {
			continue
		}
		if byPhase[phase%4], err = s.wh(); err != nil {
			return r, false, err
		}
		has[phase%4], found, r.Begins = true, true, r.Begins || s.Context == Begin
	}
	if !has[0] {
		byPhase[0] = byPhase[1] + byPhase[2] + byPhase[3]
	}
	r.Wh, r.Time = uint64(math.Round(byPhase[0])), v.Timestamp
	return r, found, nil
}

func (s *Sample) wh() (float64, error) {
	exponent := int(s.Unit.Multiplier)
	switch s.Unit.Unit {
	case "", "Wh":
	case "kWh":
		exponent += 3
	default:
		return 0, fmt.Errorf("the register must be in Wh or kWh, not in %.20q", s.Unit.Unit)
	}
	if s.Value == nil {
		return 0, fmt.Errorf("a sample of %s has no value", register)
	}
	wh := *s.Value * math.Pow10(exponent)
	if !(wh >= 0 && wh <= whMost) {
		return 0, fmt.Errorf("invalid register value %v Wh", wh)
	}
	return wh, nil
}
