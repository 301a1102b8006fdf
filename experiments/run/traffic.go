// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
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
	var rest int64
	for i, c := range to.channels {
		rest += c.Airtime - from.channels[i].Airtime
	}
	for i, b := range to.messageTypes {
		a := from.messageTypes[i]
		add(b.Name, b.Sent-a.Sent, b.Bytes-a.Bytes, b.Airtime-a.Airtime)
		rest -= b.Airtime - a.Airtime
	}
	add(transportTrafficLabel, 0, 0, rest)
	slices.SortStableFunc(rows, func(a, b result.Traffic) int {
		return cmp.Or(cmp.Compare(b.AirtimeMSPerReq, a.AirtimeMSPerReq), cmp.Compare(b.BytesPerReq, a.BytesPerReq))
	})
	return rows
}
