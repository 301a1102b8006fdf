// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/edgebft/edgebft/workloads/market"
)

type sensorElement struct {
	Reports []sensorReport `json:"sensorReport"`
}

type sensorReport struct {
	Type       string   `json:"type"`
	Value      *float64 `json:"value,omitempty"`
	Min        *float64 `json:"minValue,omitempty"`
	Mean       *float64 `json:"meanValue,omitempty"`
	Max        *float64 `json:"maxValue,omitempty"`
	Percentile *float64 `json:"percValue,omitempty"`
	Exception  string   `json:"exception,omitempty"`
	Unit       string   `json:"uom"`
}

// temperatureTypePattern matches the type of a report, as a word or a URI.
var temperatureTypePattern = regexp.MustCompile(`^(gs1:|https?://(www\.|ref\.)?gs1\.org/voc/)?(MT-|MeasurementType-)?Temperature$`)

// The temperatures that the ledger can hold, in tenths of °C.
const (
	Coldest = -market.TempOffset
	Hottest = math.MaxInt16
)

// maxTemperature returns the highest reported temperature in tenths of °C, or nil. It rounds up, so 8.01 °C exceeds a
// limit of 8. A temperature below the ledger's range counts as Coldest, which exceeds no limit.
func maxTemperature(elements []sensorElement) (tenths *int, _ error) {
	for _, e := range elements {
		for _, r := range e.Reports {
			if !temperatureTypePattern.MatchString(r.Type) {
				continue
			}
			for _, v := range []*float64{r.Value, r.Min, r.Mean, r.Max, r.Percentile} {
				if v == nil {
					continue
				}
				c, err := toCelsius(*v, r.Unit)
				if err != nil {
					return nil, err
				}
				t := max(int(math.Ceil(10*c-1e-6)), Coldest) // 1e-6 absorbs floating-point error
				if tenths == nil || t > *tenths {
					tenths = &t
				}
			}
		}
	}
	return tenths, nil
}

// hasTemperatureAlarm reports whether a temperature sensor raised an alarm.
func hasTemperatureAlarm(elements []sensorElement) bool {
	for _, e := range elements {
		for _, r := range e.Reports {
			if temperatureTypePattern.MatchString(r.Type) && strings.HasSuffix(r.Exception, "ALARM_CONDITION") {
				return true
			}
		}
	}
	return false
}

func toCelsius(v float64, unit string) (c float64, _ error) {
	const zero = 273.15 // 0 °C in K
	switch unit {
	case "CEL":
		c = v
	case "FAH":
		c = (v - 32) / 1.8
	case "KEL":
		c = v - zero
	default:
		return 0, fmt.Errorf("uom of a temperature is %.20q, but must be CEL, FAH or KEL", unit)
	}
	if c < -zero || 10*c > Hottest {
		return 0, fmt.Errorf("%v %s is not a valid parcel temperature", v, unit)
	}
	return c, nil
}
