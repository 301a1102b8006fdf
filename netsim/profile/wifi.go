// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

func (p *Profile) parseWiFi(v strict.Cursor) {
	m := v.Map("bus", "delay")
	if e := m.Get("bus"); e.Present() {
		p.WiFiBus = e.Int(minBusRate, maxBusRate)
	}
	if e := m.Get("delay"); e.Present() {
		p.WiFiDelay = e.Int(0, maxCost)
	}
}

// encodeWiFi returns the entries of the wifi mapping that are set.
func (p *Profile) encodeWiFi() string {
	var keys []string
	if p.WiFiBus > 0 {
		keys = append(keys, fmt.Sprintf("bus: %d", p.WiFiBus))
	}
	if p.WiFiDelay > 0 {
		keys = append(keys, fmt.Sprintf("delay: %d", p.WiFiDelay))
	}
	return strings.Join(keys, ", ")
}
