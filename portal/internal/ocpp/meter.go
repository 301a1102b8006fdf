// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"
)

// billedMeasurand is OCPP's name for the total energy that the meter has ever delivered. It is the default for a sample
// that names no measurand.
const billedMeasurand = "Energy.Active.Import.Register"

// Contexts of the samples at the two ends of a transaction.
const (
	Begin = "Transaction.Begin"
	End   = "Transaction.End"
)

// maxWh bounds a meter reading to the range in which JSON numbers are exact.
const maxWh = 1 << 53

// MeterValue holds the samples that a station took at one time.
type MeterValue struct {
	Timestamp time.Time `json:"timestamp"`
	Samples   []Sample  `json:"sampledValue"`
}

// Sample is one measurement. If only Value is set, it is the energy register at the outlet, in Wh, summed over all
// phases.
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

// UnmarshalJSON implements json.Unmarshaler. It omits malformed parts, so that they cannot invalidate the event.
func (v *MeterValue) UnmarshalJSON(text []byte) error {
	var raw struct {
		Timestamp    lenientString
		SampledValue []Sample
	}
	_ = json.Unmarshal(text, &raw)
	v.Timestamp, _ = time.Parse(time.RFC3339, string(raw.Timestamp))
	v.Samples = raw.SampledValue
	return nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts a quoted number, and leaves a malformed sample without a value.
func (s *Sample) UnmarshalJSON(text []byte) error {
	type fields Sample
	var raw struct {
		fields
		Value json.Number `json:"value"`
	}
	malformed := json.Unmarshal(text, &raw) != nil
	*s = Sample(raw.fields)
	if value, err := raw.Value.Float64(); err == nil && !malformed {
		s.Value = &value
	}
	return nil
}

// Location is an index into billableLocations. The zero value is the outlet.
type Location int

// billableLocations lists the meters that can be billed, best first. The car's meter is not trusted, and the meter at
// the grid inlet also counts other cars.
var billableLocations = []string{"Outlet", "Cable", "Body"}

// meterAndPhase returns the meter that took a sample, and the electrical phase (0 for the sum of all phases). ok is
// true only if the sample is an energy reading that can be billed.
func (s *Sample) meterAndPhase() (at Location, phase int, ok bool) {
	at = Location(slices.Index(billableLocations, cmp.Or(s.Location, "Outlet")))
	phase = slices.Index([]string{"", "L1", "L2", "L3", "", "L1-N", "L2-N", "L3-N"}, s.Phase)
	return at, phase % 4, at >= 0 && phase >= 0 && cmp.Or(s.Measurand, billedMeasurand) == billedMeasurand
}

// Reading is the value of the energy register at one time. The field Begins is true if the station marks the reading as
// the first of the transaction.
type Reading struct {
	Wh       uint64
	Time     time.Time
	Begins   bool
	Location Location
}

// Readings returns the energy meter readings in an event, ordered by location and then from first to last. If a sample
// cannot be read, Readings returns an error together with the remaining readings.
func (e *TransactionEvent) Readings() (list []Reading, err error) {
	for at := range Location(len(billableLocations)) {
		groups, wrong := e.groupSamples(at)
		err = cmp.Or(err, wrong)
		phases := 0
		for _, g := range groups {
			phases = max(phases, g.phaseCount())
		}
		slices.SortStableFunc(groups, func(a, b *sampleGroup) int {
			return cmp.Or(cmp.Compare(rankByContext[a.context], rankByContext[b.context]), a.time.Compare(b.time))
		})
		for _, g := range groups {
			if wh := g.totalWh(); g.phaseCount() == phases && !math.IsNaN(wh) { // a reading must cover all phases
				list = append(list, Reading{uint64(math.Round(wh)), g.time, g.context == Begin, at})
			}
		}
	}
	return list, err
}

// rankByContext gives the sort rank of the OCPP field "context" of a sample: Begin comes first and End comes last. The
// rank takes precedence over timestamps, because stations repeat the first sample with the timestamp of the last
// sample.
var rankByContext = map[string]int{Begin: -1, End: 1}

// maxPhaseSkew is the longest time between the samples of one reading.
const maxPhaseSkew = 2 * time.Second

// sampleGroup holds the samples of one reading, which may be spread over several meter values.
type sampleGroup struct {
	time        time.Time
	context     string
	wh          [4]float64 // total, L1, L2, L3; NaN if unreadable
	presentMask uint8      // one bit for each element of wh
}

func (g *sampleGroup) phaseCount() int {
	if g.presentMask&1 != 0 {
		return 3
	}
	return bits.OnesCount8(g.presentMask)
}

func (g *sampleGroup) totalWh() float64 {
	if g.presentMask&1 != 0 {
		return g.wh[0]
	}
	return g.wh[1] + g.wh[2] + g.wh[3]
}

// groupSamples collects the samples of one meter's energy register, grouped by reading.
func (e *TransactionEvent) groupSamples(at Location) (list []*sampleGroup, err error) {
	values := slices.Clone(e.MeterValues)
	for i := range values {
		values[i].Timestamp = cmp.Or(values[i].Timestamp, e.Timestamp)
	}
	slices.SortStableFunc(values, func(a, b MeterValue) int { return a.Timestamp.Compare(b.Timestamp) })
	latest := make(map[string]*sampleGroup) // by context
	for _, v := range values {
		for _, s := range v.Samples {
			location, phase, ok := s.meterAndPhase()
			if !ok || location != at {
				continue
			}
			g := latest[s.Context]
			if g == nil || g.presentMask&(1<<phase) != 0 || v.Timestamp.Sub(g.time) > maxPhaseSkew {
				g = &sampleGroup{time: v.Timestamp, context: s.Context}
				latest[s.Context], list = g, append(list, g)
			}
			wh, wrong := s.wh()
			if wrong != nil {
				wh, err = math.NaN(), wrong
			}
			g.wh[phase] = wh
			g.presentMask |= 1 << phase
		}
	}
	return list, err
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
		return 0, fmt.Errorf("a sample of %s has no value", billedMeasurand)
	}
	wh := *s.Value * math.Pow10(exponent)
	if !(wh >= 0 && wh <= maxWh) {
		return 0, fmt.Errorf("invalid register value %v Wh", wh)
	}
	return wh, nil
}
