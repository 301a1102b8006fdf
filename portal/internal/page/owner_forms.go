// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// detailFields are the form values of a device's position and attributes. Unset values are empty.
type detailFields struct {
	Lat, Lon   string
	Attributes []attributeField
}

type attributeField struct {
	Key          int64
	Label, Value string
}

func (s *server) detailFieldsOf(d *market.Device) (f detailFields) {
	if hasPosition(d.Lat, d.Lon) {
		f.Lat, f.Lon = fmt.Sprint(float64(d.Lat)/1000), fmt.Sprint(float64(d.Lon)/1000)
	}
	names := s.options.Vocabulary.Attributes
	for _, name := range slices.Sorted(maps.Keys(names)) {
		field := attributeField{Key: names[name], Label: humanize(name)}
		for _, a := range d.Attrs {
			if int64(a.Key) == field.Key {
				field.Value = fmt.Sprint(a.Value)
			}
		}
		f.Attributes = append(f.Attributes, field)
	}
	return f
}

// serveSensorDescription generates a Thing Description for the form that registers a device. The description has the
// same format as those that the device program writes. The handler stores nothing.
func (s *server) serveSensorDescription(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	device, ok := parseID(q.Get("device"))
	key, err := hex.DecodeString(q.Get("brokerKey"))
	if !ok || err != nil || len(key) != 32 {
		http.Error(w, "The device ID or the broker key is not valid.", http.StatusBadRequest)
		return
	}
	var chain uint32
	s.ledger.View(func(v *ledger.View) { chain = v.Chain() })
	description, err := thing.Sensor{
		Title: sanitizeLine(q.Get("title")), Quantity: sanitizeLine(q.Get("quantity")), Unit: sanitizeLine(q.Get("unit")),
		Broker: q.Get("broker"), BrokerKey: [32]byte(key),
	}.Describe(chain, device)
	if err != nil {
		http.Error(w, "The device's description is not valid. Check its name, quantity and unit, and the broker's address.",
			http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/td+json")
	_, _ = w.Write(description)
}

// serveSampleDevice serves a sample device's certificate and key, the two files that the registration form asks for.
func (s *server) serveSampleDevice(w http.ResponseWriter, _ *http.Request) {
	var files map[string]string // encoded as null without a sample
	if s.options.SampleDevice != nil {
		if certificate, key := s.options.SampleDevice(); certificate != nil {
			files = map[string]string{"certificate": string(certificate), "deviceKey": hex.EncodeToString(key[:])}
		}
	}
	writeJSON(w, files)
}
