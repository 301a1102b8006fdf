// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// WiFi changes the Wi-Fi channels of the topology, and the radios on them. A nil field keeps the topology's value.
type WiFi struct {
	Rate       *strict.BitRate  `key:"rate" later:"1" doc:"physical bit rate of the radios that have none of their own"`
	Errors     *strict.PPM      `key:"errors" later:"1" doc:"share of lost frames, at most 50%, for the radios that have none of their own; the link layer repeats them"`
	Preamble   *strict.Duration `key:"preamble" later:"1" doc:"fixed time before each transmission"`
	Neighbours *strict.PPM      `key:"neighbours" later:"1" doc:"share of the airtime that other networks take"`
	Queue      *strict.Bytes    `key:"queue" later:"1" doc:"queue size of the access point"`

	Places map[string]Radio `key:"places" later:"1" doc:"radios of the topology's places, by name"`
	Far    *FarRadio        `key:"far" later:"1" doc:"replicas whose radios differ from those of their place"`
}

// Radio changes the link between some hosts and their access point.
type Radio struct {
	Rate   *strict.BitRate `key:"rate" later:"1" doc:"physical bit rate, such as 7.2Mbit/s"`
	Errors *strict.PPM     `key:"errors" later:"1" doc:"share of lost frames, at most 50%"`
}

// FarRadio moves some replicas to a copy of their place that has another radio.
type FarRadio struct {
	Replicas ReplicaIDs      `key:"replicas" doc:"ids of the replicas; replica 0 leads first and holds the first portal"`
	Rate     *strict.BitRate `key:"rate" later:"1" doc:"their physical bit rate, such as 7.2Mbit/s"`
	Errors   *strict.PPM     `key:"errors" later:"1" doc:"their share of lost frames, at most 50%"`
}

// ReplicaIDs is a set of replicas, written as one id, a list or a comma-separated string.
type ReplicaIDs []int

// DecodeNode implements strict.NodeDecoder.
func (r *ReplicaIDs) DecodeNode(v *strict.Value) error {
	texts, err := decodeList(v)
	*r = nil
	for _, text := range texts {
		id, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return v.Errorf("%q is not a valid replica id; write for example 1 or [2, 3]", text)
		}
		*r = append(*r, int(id))
	}
	slices.Sort(*r)
	*r = slices.Compact(*r)
	return err
}

// JSONSchema implements strict.Schematic.
func (*ReplicaIDs) JSONSchema() map[string]any {
	return map[string]any{"type": []string{"array", "integer", "string"}, "items": map[string]any{"type": "integer"}}
}
