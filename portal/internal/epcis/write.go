// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// AccountURI returns the read point that identifies a ledger account.
func AccountURI(chain uint32, account uint64) string {
	return fmt.Sprintf("urn:edgebft:%d:account:%d", chain, account)
}

// Write returns a document with one event of a parcel. The read point may be empty. celsius is used only for the step
// SensorReporting.
func Write(parcel, readPoint string, step market.BizStep, at time.Time, celsius float64) ([]byte, error) {
	if !uriPattern.MatchString(parcel) { // EPCIS does not allow element strings
		parcel = canonicalName(parcel)
	}
	stamp := at.Format("2006-01-02T15:04:05.000Z07:00")
	e := event{Type: "ObjectEvent", Time: stamp, Zone: at.Format("-07:00"), Action: "OBSERVE", BizStep: stepNames[step-1], EPCs: []string{parcel}}
	if readPoint != "" {
		e.ReadPoint = map[string]string{"id": readPoint}
	}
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
