// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	pallet        = "urn:epc:id:sscc:4012345.0000000017"
	shippingEvent = `{"type":"ObjectEvent","eventTime":"2026-03-01T08:00:00.5-03:30","eventTimeZoneOffset":"-03:30","action":"OBSERVE","bizStep":"shipping","epcList":["` + pallet + `"]}`
	packingEvent  = `{"type":"AggregationEvent","eventTime":"2026-03-01T06:00:00Z","eventTimeZoneOffset":"+00:00","action":"ADD","bizStep":"packing","parentID":"` + pallet + `","childEPCs":["urn:b","urn:a"]}`
)

// shippingWith is the shipping event after some replacements.
func shippingWith(pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(shippingEvent)
}

func eventWithReports(step, reports string) string {
	return shippingWith(`"shipping"`, `"`+step+`","sensorElementList":[{"sensorMetadata":{},"sensorReport":[`+reports+`]}]`)
}

func document(events ...string) string {
	return `{"@context":[],"type":"EPCISDocument","schemaVersion":"2.0","epcisBody":{"eventList":[` + strings.Join(events, ",") + `]}}`
}

func read(t *testing.T, text string) []Event {
	t.Helper()
	list, err := Read(strings.NewReader(text))
	require.NoError(t, err, text)
	return list
}

func TestReadAcceptsCommonDocumentForms(t *testing.T) {
	id, err := ParcelID(pallet)
	require.NoError(t, err)
	want := market.EpcisAnchor{
		EventType: market.ObjectEvent, Action: market.ActionObserve, BizStep: market.Shipping, EventHash: sha256.Sum256([]byte(shippingEvent)), Parent: id,
		EventTime: uint64(time.Date(2026, 3, 1, 11, 30, 0, 5e8, time.UTC).UnixMilli()), ZoneMin: -210,
	}
	for _, text := range []string{
		shippingEvent, document(shippingEvent),
		"\ufeff" + strings.ReplaceAll(document(shippingEvent), ",", ",\r\n\t") + "\r\n",
		`{"type":"EPCISQueryDocument","epcisBody":{"queryResults":{"resultsBody":{"eventList":[` + shippingEvent + `]}}}}`,
	} {
		require.Equal(t, []market.EpcisAnchor{want}, read(t, text)[0].Anchors())
	}
	for _, step := range []string{"urn:epcglobal:cbv:bizstep:shipping", "https://ref.gs1.org/cbv/BizStep-shipping", "cbv:BizStep-shipping"} {
		require.Equal(t, market.Shipping, read(t, shippingWith("shipping", step))[0].Anchor.BizStep)
	}
	require.Empty(t, read(t, shippingWith("shipping", "https://firm.example/shipping"))[0].Anchors())

	list := read(t, document(shippingWith(`"]`, `","urn:other"]`), packingEvent))
	require.Len(t, list, 3, "one for each parcel")
	first := list[0].Anchor
	require.Equal(t, []any{market.Commissioning, id, uint16(2), market.Hash(sha256.Sum256([]byte("urn:a\nurn:b")))}, []any{first.BizStep, first.Parent, first.EpcCount, first.EpcRoot})
}

func TestTemperatures(t *testing.T) {
	for reports, tenths := range map[string]int{
		`{"type":"Temperature","value":9.1,"uom":"CEL"}`:                                                         91,
		`{"type":"Temperature","percRank":95,"percValue":14,"uom":"CEL","exception":"ALARM_CONDITION"}`:          140,
		`{"type":"Temperature","value":8.01,"uom":"CEL"}`:                                                        81,
		`{"type":"gs1:Temperature","value":46.4,"uom":"FAH"}`:                                                    80,
		`{"type":"https://gs1.org/voc/Temperature","value":255.15,"uom":"KEL"}`:                                  -180,
		`{"type":"Temperature","value":77,"uom":"KEL"}`:                                                          Coldest,
		`{"type":"Temperature","minValue":2,"maxValue":9.4,"uom":"CEL"},{"type":"Speed","value":90,"uom":"KMH"}`: 94,
	} {
		list := read(t, eventWithReports("sensor_reporting", reports))[0].Anchors()
		require.Len(t, list, 1)
		require.EqualValues(t, tenths+market.TempOffset, list[0].Disposition, reports)
	}
	require.Empty(t, read(t, eventWithReports("sensor_reporting", `{"type":"AbsoluteHumidity","value":12,"uom":"A93"}`))[0].Anchors())

	// A temperature is anchored with any step, and before the receipt that settles the escrow.
	for step, want := range map[string][]market.BizStep{
		"storing": {market.SensorReporting}, "shipping": {market.Shipping, market.SensorReporting}, "receiving": {market.SensorReporting, market.Receiving},
	} {
		list := read(t, eventWithReports(step, `{"type":"Temperature","value":9,"uom":"CEL"}`))[0].Anchors()
		require.Len(t, list, len(want))
		for i, a := range list {
			require.Equal(t, want[i], a.BizStep)
			require.True(t, i == 0 || a.EventHash != list[0].EventHash)
		}
	}
}

var rejectionCases = map[string]string{
	"":                                      "empty",
	"\xff\xfe{\x00}\x00":                    "UTF-16",
	"<epcis:EPCISDocument/>":                "XML",
	"{\n\n,}":                               "line 3",
	"[]":                                    "must be an object",
	document():                              "no event",
	document(shippingEvent, "{}"):           "event 2: type",
	shippingWith(`"action":"OBSERVE",`, ""): "action is",
	shippingWith(`"eventTimeZoneOffset":"-03:30",`, ""):                          "eventTimeZoneOffset is",
	shippingWith(`"-03:30"`, `"+15:00"`):                                         "eventTimeZoneOffset is",
	shippingWith(`.5-03:30`, ""):                                                 "eventTime is",
	shippingWith(`["`+pallet+`"]`, `7`):                                          "epcList has the wrong type: got number",
	shippingWith(pallet, "box 7"):                                                "not a valid parcel name",
	eventWithReports("storing", `{"type":"Temperature","value":9}`):              "CEL, FAH or KEL",
	eventWithReports("storing", `{"type":"Temperature","value":-1,"uom":"KEL"}`): "not a valid parcel temperature",
}

var skipCases = map[string]string{
	shippingWith(`["`+pallet+`"]`, `[]`):                                                "names no parcel",
	shippingWith(`"epcList"`, `"quantityList"`, `.5-03:30`, ""):                         "names no parcel",
	shippingWith(`"action"`, `"errorDeclaration":{},"eventID":"a:1","action"`):          "cannot retract",
	shippingWith("ObjectEvent", "TransformationEvent"):                                  "type TransformationEvent",
	shippingWith("ObjectEvent", "AssociationEvent"):                                     "type AssociationEvent",
	shippingWith("ObjectEvent", "firm:Audit"):                                           "type firm:Audit",
	shippingWith("OBSERVE", "DELETE"):                                                   "deletion",
	shippingWith("shipping", "unpacking", pallet, "box 7"):                              "does not support this step",
	eventWithReports("storing", `{"type":"Temperature","exception":"ALARM_CONDITION"}`): "alarm has no value",
}

func TestReadSkipsIrrelevantEvents(t *testing.T) {
	for text, reason := range skipCases {
		list := read(t, document(text, shippingEvent))
		require.Contains(t, list[0].Skip, reason)
		require.Empty(t, list[0].Anchors(), text)
		require.Len(t, list[1].Anchors(), 1, text)
	}
	list := read(t, document(shippingEvent, shippingWith(`"action"`, `"errorDeclaration":{},"action"`)))
	require.Empty(t, list[0].Anchors(), "the retracted event")
}

func TestEquivalentNamesHaveOneID(t *testing.T) {
	for link, names := range map[string][]string{
		"00/106141412345678908": {
			"urn:epc:id:sscc:0614141.1234567890", "urn:epc:id:sscc:061414123.14567890", "(00) 1 0614141 234567890 8",
			"00106141412345678908", "http://firm.example:81/track/00/106141412345678908/?linkType=all",
		},
		"01/09521234000013/21/a%2F1.2": {
			"urn:epc:id:sgtin:9521234.000001.a%2F1.2", "(01)09521234000013(10)L7(21)a/1.2",
			"https://firm.example/01/9521234000013/10/L7/21/a%2f1.2",
		},
		"8003/095212340000137":  {"urn:epc:id:grai:9521234.00001.7"},
		"8004/9521234x":         {"urn:epc:id:giai:9521234.x"},
		"401/9521234x":          {"urn:epc:id:ginc:9521234.x"},
		"402/95212340000000068": {"urn:epc:id:gsin:9521234.000000006"},
	} {
		for _, name := range append(names, digitalLinkPrefix+link) {
			id, err := ParcelID(name)
			require.NoError(t, err)
			require.Equal(t, LiteralID(digitalLinkPrefix+link), id, name)
		}
	}
	for _, name := range []string{"urn:box", "urn:epc:id:sscc:0614141.12", "https://firm.example/00/106141412345678909"} {
		require.Equal(t, name, canonicalName(name))
	}
	_, err := ParcelID("(00)106141412345678909")
	require.ErrorContains(t, err, "check digit")
}

func TestRefusalsNameTheCause(t *testing.T) {
	refused := func(text, cause string) {
		_, err := Read(strings.NewReader(text))
		require.ErrorContains(t, err, cause, "%.300s", text)
	}
	for text, cause := range rejectionCases {
		refused(text, cause)
	}
	refused(strings.Repeat(" ", DocumentMost+1), "16 MiB")
	refused(document(strings.Repeat("{},", EventsMost)+"{}"), "more than 10000 events")
	var many strings.Builder
	for i := range EventsMost {
		fmt.Fprintf(&many, `"a:%d",`, i)
	}
	refused(shippingWith("[", "["+many.String()), "more than 10000 events")
}

func TestWriteReadRoundTrip(t *testing.T) {
	at := time.Date(2026, 3, 1, 8, 0, 0, 0, time.FixedZone("", 3600))
	for step := market.Commissioning; step <= market.Receiving; step++ {
		text, err := Write(pallet, AccountURI(7, 12), step, at, -0.5)
		require.NoError(t, err)
		e := read(t, string(text))[0]
		require.True(t, e.Time.Equal(at))
		require.Equal(t, []any{pallet, step, int16(60), step == market.SensorReporting}, []any{e.Parcel, e.Anchor.BizStep, e.Anchor.ZoneMin, e.Tenths != nil && *e.Tenths == -5})
	}
}

// Every parsed event has only values that the ledger can represent.
func FuzzRead(f *testing.F) {
	f.Add([]byte(document(packingEvent, eventWithReports("receiving", `{"type":"Temperature","value":48,"uom":"FAH"}`))))
	for text := range rejectionCases {
		f.Add([]byte(text))
	}
	for text := range skipCases {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		list, _ := Read(bytes.NewReader(text))
		for _, e := range list {
			require.True(t, e.Tenths == nil || *e.Tenths >= Coldest && *e.Tenths <= Hottest)
			for _, a := range e.Anchors() {
				require.True(t, a.EventType >= market.ObjectEvent && a.EventType <= market.TransactionEvent)
				require.True(t, a.Action == market.ActionAdd || a.Action == market.ActionObserve)
				require.True(t, a.BizStep >= market.Commissioning && a.BizStep <= market.Receiving)
			}
		}
	})
}
