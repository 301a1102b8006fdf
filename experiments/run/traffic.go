// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/measure/layers"
)

// transportTrafficLabel labels the airtime that cannot be attributed to any message type.
const transportTrafficLabel = "TCP acknowledgements and losses"

// trafficByMessageType returns the cost of each message type between two counter readings, if the scenario sets the key
// "explain".
func (x *run) trafficByMessageType(committed int64, from, to counters) (rows []result.Traffic) {
	if x.s.Explain == "" || committed == 0 {
		return nil
	}
	add := func(name string, messages, bytes uint64, airtime int64) {
		if messages > 0 || airtime > 0 {
			rows = append(rows, result.Traffic{
				Type: name, MsgsPerReq: result.FixedRatio(int64(messages), committed),
				BytesPerReq:     result.FixedRatio(int64(bytes), committed),
				AirtimeMSPerReq: result.FixedRatio(airtime, committed*int64(time.Millisecond)),
			})
		}
	}
	rest := totalAirtime(from, to)
	for i, b := range to.messageTypes {
		a := from.messageTypes[i]
		add(b.Name, b.Sent-a.Sent, b.Bytes-a.Bytes, b.Airtime-a.Airtime)
		rest -= b.Airtime - a.Airtime
	}
	add(transportTrafficLabel, 0, 0, rest)
	slices.SortStableFunc(rows, byDescendingCost)
	return rows
}

func byDescendingCost(a, b result.Traffic) int {
	return cmp.Or(cmp.Compare(b.AirtimeMSPerReq, a.AirtimeMSPerReq), cmp.Compare(b.BytesPerReq, a.BytesPerReq))
}

func totalAirtime(from, to counters) (airtime int64) {
	for i, c := range to.channels {
		airtime += c.Airtime - from.channels[i].Airtime
	}
	return airtime
}

// trafficByLayer returns each layer's share of the traffic between two counter readings, or nil if there was none.
func trafficByLayer(from, to counters) (rows []result.Layer) {
	bytes, airtime := make(map[string]int64), make(map[string]int64)
	var messageBytes, messageAirtime int64
	for i, b := range to.messageTypes {
		a, layer := from.messageTypes[i], layers.Of(b.Tag)
		bytes[layer] += int64(b.WireBytes - a.WireBytes)
		airtime[layer] += b.Airtime - a.Airtime
		messageBytes += int64(b.WireBytes - a.WireBytes)
		messageAirtime += b.Airtime - a.Airtime
	}
	// A message counts when it is queued, and a packet when it leaves. The messages can thus exceed the total.
	allBytes, allAirtime := max(int64(to.wireBytes-from.wireBytes), messageBytes), max(totalAirtime(from, to), messageAirtime)
	if allBytes == 0 {
		return nil
	}
	bytes[layers.Transport], airtime[layers.Transport] = allBytes-messageBytes, allAirtime-messageAirtime
	for _, name := range layers.All() {
		row := result.Layer{Name: name, BytesShare: result.FixedRatio(bytes[name], allBytes)}
		if allAirtime > 0 {
			row.AirtimeShare = new(result.FixedRatio(airtime[name], allAirtime))
		}
		rows = append(rows, row)
	}
	return rows
}
