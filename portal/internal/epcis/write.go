// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"encoding/json"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Write returns a document with one event of a parcel. The temperature, in °C, is for the step of a sensor.
func Write(parcel string, step market.BizStep, at time.Time, celsius float64) ([]byte, error) {
	if !uri.MatchString(parcel) { // EPCIS does not allow element strings
		parcel = canonical(parcel)
	}
	stamp := at.Format("2006-01-02T15:04:05.000Z07:00")
	e := event{Type: "ObjectEvent", Time: stamp, Zone: at.Format("-07:00"), Action: "OBSERVE", BizStep: steps[step-1], EPCs: []string{parcel}}
	switch step {
	case market.Commissioning:
		e.Action = "ADD"
	case market.SensorReporting:
		e.SensorElements = []sensorElement{{[]sensorReport{{Type: "Temperature", Value: &celsius, Unit: "CEL"}}}}
	}
	text, err := json.MarshalIndent(map[string]any{
		"@context": []string{"https://ref.gs1.org/standards/epcis/2.0.0/epcis-context.jsonld"},
		"type":     "EPCISDocument", "schemaVersion": "2.0", "creationDate": stamp,
		"epcisBody": map[string]any{"eventList": []event{e}},
	}, "", "  ")
	return append(text, '\n'), err
}
