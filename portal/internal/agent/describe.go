// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// place is where the readings of a device are to be had: a broker, and the key that buyers seal their credentials to.
type place struct {
	address string
	key     [32]byte
}

type object = map[string]any

// label holds the parts of a description that do not depend on the broker. Empty fields have defaults.
type label struct {
	title, quantity, unit string
	source                string // sourceSimulated, sourceRelayed, or empty if unknown
}

const (
	sourceSimulated = "simulated"
	sourceRelayed   = "relayed"
)

// labelIn extracts the label from any description, or returns an empty label.
func labelIn(description []byte) label {
	var d struct {
		Title      string
		Source     string `json:"edge:source"`
		Properties struct{ Power struct{ Title, Unit string } }
	}
	if json.Unmarshal(description, &d) != nil {
		return label{}
	}
	return label{d.Title, d.Properties.Power.Title, d.Properties.Power.Unit, d.Source}
}

// describe returns a sensor's Thing Description. The property names are the same for every quantity. A label without
// a source reproduces the format of earlier releases, so that it can be distinguished from a hand-written description.
func describe(chain uint32, device market.ID, l label, at place) ([]byte, error) {
	quantity := cmp.Or(l.quantity, "Power")
	ops := []string{"observeproperty", "unobserveproperty"}
	free := object{"op": ops, "security": "free", "mqv:retain": true}
	if l.source != "" {
		free["op"], free["security"] = append([]string{"readproperty"}, ops...), []string{"free"}
	}
	reading := func(name, topic string, form object) object {
		var forms []any
		if l.source != "" { // node-wot uses the first form, and takes the topic only from href
			first := maps.Clone(form)
			first["href"] = strings.TrimSuffix(at.address, "/") + "/" + feed.Topic(device, topic)
			forms = append(forms, first)
		}
		form["href"], form["mqv:filter"] = at.address, feed.Topic(device, topic)
		return object{
			"title": name, "type": "number", "unit": cmp.Or(l.unit, "W"), "readOnly": true, "observable": true,
			"forms": append(forms, form),
		}
	}
	d := object{
		"@context": []any{"https://www.w3.org/2022/wot/td/v1.1", object{"mqv": "https://www.w3.org/2019/wot/mqtt#", "edge": "urn:edgebft:vocabulary#"}},
		"id":       thing.URN(chain, device), "title": cmp.Or(l.title, "Smart plug"),
		"securityDefinitions": object{
			"free": object{"scheme": "nosec"},
			"paid": object{"scheme": "basic", "in": "auto", "edge:brokerKey": base64.RawURLEncoding.EncodeToString(at.key[:])},
		},
		"security": "paid",
		"properties": object{
			"power":   reading(quantity, feed.Live, object{"op": ops}),
			"power1m": reading(quantity+", mean of a minute", feed.Minute, free),
		},
	}
	if l.source != "" {
		d["edge:source"] = l.source
	}
	b, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	_, err = thing.Check(b, chain)
	return b, err
}

// describeSilent makes the description of a device that has no readings to sell.
func describeSilent(chain uint32, device market.ID, title string) ([]byte, error) {
	return json.Marshal(object{
		"@context": "https://www.w3.org/2022/wot/td/v1.1", "id": thing.URN(chain, device), "title": title,
		"securityDefinitions": object{"free": object{"scheme": "nosec"}}, "security": "free",
	})
}

// placeIn finds the broker of the live readings in any description.
func placeIn(description []byte, device market.ID) (p place, err error) {
	var d struct {
		SecurityDefinitions map[string]struct {
			Key string `json:"edge:brokerKey"`
		}
		Properties map[string]struct {
			Forms []struct {
				Href   string
				Filter string `json:"mqv:filter"`
			}
		}
	}
	if err := json.Unmarshal(description, &d); err != nil {
		return p, fmt.Errorf("the description of the device: %w", err)
	}
	for _, x := range d.Properties {
		for _, f := range x.Forms {
			if f.Filter == feed.Topic(device, feed.Live) {
				p.address = f.Href
			}
		}
	}
	if p.address == "" {
		return p, fmt.Errorf("the description of the device names no broker for %s", feed.Live)
	}
	for _, x := range d.SecurityDefinitions {
		if x.Key == "" {
			continue
		}
		b, err := base64.RawURLEncoding.DecodeString(x.Key)
		if err != nil || len(b) != len(p.key) {
			return p, fmt.Errorf("the device description has an invalid broker key %q", x.Key)
		}
		copy(p.key[:], b)
		return p, nil
	}
	return p, errors.New("the device description has no broker key to encrypt a password to")
}
