// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// brokerInfo identifies the broker that carries a device's readings: its address, and the public key to which buyers
// encrypt their credentials.
type brokerInfo struct {
	address string
	key     [32]byte
}

type jsonObject = map[string]any

// label holds the parts of a description that do not depend on the broker. Empty fields have defaults.
type label struct {
	title, quantity, unit string
	source                string // sourceSimulated, sourceRelayed, or empty if unknown
}

const (
	sourceSimulated = "simulated"
	sourceRelayed   = "relayed"
)

// parseLabel extracts the label from any description, or returns an empty label.
func parseLabel(description []byte) label {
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

// describe returns a sensor's Thing Description. The property names are the same for every quantity. If the label has
// no source, the result has the format of earlier releases. That lets callers distinguish a description that such a
// release generated from a hand-written description.
func describe(chain uint32, device market.ID, l label, at brokerInfo) ([]byte, error) {
	return thing.Sensor{
		Title: l.title, Quantity: l.quantity, Unit: l.unit, Source: l.source, Broker: at.address, BrokerKey: at.key,
	}.Describe(chain, device)
}

// describeWithoutReadings makes the description of a device that has no readings to sell.
func describeWithoutReadings(chain uint32, device market.ID, title string) ([]byte, error) {
	return json.Marshal(jsonObject{
		"@context": "https://www.w3.org/2022/wot/td/v1.1", "id": thing.URN(chain, device), "title": title,
		"securityDefinitions": jsonObject{"free": jsonObject{"scheme": "nosec"}}, "security": "free",
	})
}

// parseBroker finds the broker of the live readings in any description.
func parseBroker(description []byte, device market.ID) (p brokerInfo, err error) {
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
		return p, fmt.Errorf("cannot parse the device description: %w", err)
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
