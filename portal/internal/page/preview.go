// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// preview is the free data of a device. It never contains a live reading.
type preview struct {
	sensor
	Topic string
	Means []feed.Mean // oldest first
}

// sensor describes a device's readings, according to its Thing Description.
type sensor struct{ Quantity, Unit, Broker string }

// sensorCache caches the parsed sensors of at most maxCachedTitles Thing Descriptions.
type sensorCache struct {
	mu     sync.Mutex
	byHash map[market.Hash]sensor
}

func (s *server) previewOf(id market.ID, d *market.Device) preview {
	p := preview{sensor: s.sensorOf(d.TDHash), Topic: feed.Topic(id, feed.Minute)}
	if s.options.Means != nil {
		p.Means = s.options.Means(id)
	}
	return p
}

func (s *server) sensorOf(hash market.Hash) sensor {
	c := &s.sensors
	c.mu.Lock()
	defer c.mu.Unlock()
	if x, ok := c.byHash[hash]; ok || s.options.Description == nil {
		return x
	}
	description, err := s.options.Description(hash)
	if err != nil { // cache nothing, because the description may be uploaded later
		return sensor{}
	}
	if c.byHash == nil || len(c.byHash) >= maxCachedTitles {
		c.byHash = make(map[market.Hash]sensor)
	}
	live, free := sensorIn(description, feed.Live), sensorIn(description, feed.Minute)
	c.byHash[hash] = sensor{
		cmp.Or(live.Quantity, free.Quantity), cmp.Or(free.Unit, live.Unit), cmp.Or(free.Broker, live.Broker),
	}
	return c.byHash[hash]
}

// sensorIn finds the property of a Thing Description that is published under the given topic name, and returns it as a
// sensor.
func sensorIn(description []byte, topic string) sensor {
	var d struct {
		Properties map[string]struct {
			Title, Unit string
			Forms       []struct {
				Href   string
				Filter string `json:"mqv:filter"`
			}
		}
	}
	if json.Unmarshal(description, &d) != nil {
		return sensor{}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Properties)) {
		p := d.Properties[name]
		for _, f := range p.Forms {
			if strings.HasSuffix(f.Filter, "/"+topic) {
				return sensor{sanitizeLine(p.Title), sanitizeLine(p.Unit), sanitizeLine(f.Href)}
			}
		}
	}
	return sensor{}
}

// Latest returns the most recent one-minute mean, rounded and without its unit, or "" if there is none.
func (p preview) Latest() string {
	if len(p.Means) == 0 {
		return ""
	}
	v := p.Means[len(p.Means)-1].Value
	if size := math.Abs(v); size >= 100 && size < 1e12 {
		return formatSigned(int64(math.Round(v)))
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

// Points returns the means as an SVG polyline in the box 0 0 120 32, or "" if there are none.
func (p preview) Points() string {
	switch len(p.Means) {
	case 0:
		return ""
	case 1:
		return "0,16 120,16"
	}
	low, high := math.Inf(1), math.Inf(-1) // Values are halved so that their differences cannot overflow.
	for _, m := range p.Means {
		low, high = min(low, m.Value/2), max(high, m.Value/2)
	}
	first, last := p.Means[0].Time, p.Means[len(p.Means)-1].Time
	points := make([]string, len(p.Means))
	for i, m := range p.Means {
		y := 16.0
		if high > low {
			y = 30 - 28*((m.Value/2-low)/(high-low))
		}
		points[i] = fmt.Sprintf("%d,%.3g", 120*(m.Time-first)/max(1, last-first), y)
	}
	return strings.Join(points, " ")
}
