// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Sensor is a device that sells readings of one physical quantity through a broker. Empty labels default to those of a
// smart plug.
type Sensor struct {
	Title, Quantity, Unit string
	Source                string // "simulated", "relayed", or empty if unknown
	Broker                string
	BrokerKey             [32]byte
}

// Describe returns the sensor's Thing Description.
func (s Sensor) Describe(chain uint32, device market.ID) ([]byte, error) {
	type object = map[string]any
	quantity := cmp.Or(s.Quantity, "Power")
	ops := []string{"observeproperty", "unobserveproperty"}
	free := object{"op": ops, "security": "free", "mqv:retain": true}
	if s.Source != "" {
		free["op"], free["security"] = append([]string{"readproperty"}, ops...), []string{"free"}
	}
	reading := func(name, topic string, form object) object {
		var forms []any
		if s.Source != "" { // the node-wot client uses the first entry of "forms", and takes the topic only from "href"
			first := maps.Clone(form)
			first["href"] = strings.TrimSuffix(s.Broker, "/") + "/" + feed.Topic(device, topic)
			forms = append(forms, first)
		}
		form["href"], form["mqv:filter"] = s.Broker, feed.Topic(device, topic)
		return object{
			"title": name, "type": "number", "unit": cmp.Or(s.Unit, "W"), "readOnly": true, "observable": true,
			"forms": append(forms, form),
		}
	}
	d := object{
		"@context": []any{"https://www.w3.org/2022/wot/td/v1.1", object{"mqv": "https://www.w3.org/2019/wot/mqtt#", "edge": "urn:edgebft:vocabulary#"}},
		"id":       URN(chain, device), "title": cmp.Or(s.Title, "Smart plug"),
		"securityDefinitions": object{
			"free": object{"scheme": "nosec"},
			"paid": object{"scheme": "basic", "in": "auto", "edge:brokerKey": base64.RawURLEncoding.EncodeToString(s.BrokerKey[:])},
		},
		"security": "paid",
		"properties": object{
			"power":   reading(quantity, feed.Live, object{"op": ops}),
			"power1m": reading(quantity+", mean of a minute", feed.Minute, free),
		},
	}
	if s.Source != "" {
		d["edge:source"] = s.Source
	}
	b, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	_, err = Check(b, chain)
	return b, err
}
