// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/cost"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
)

// reportUplinks reports the use of the shared uplinks between two counter readings.
func (x *run) reportUplinks(r *result.Result, from, to counters) {
	micros := max(x.s.Window.Measure.Std().Microseconds(), 1)
	direction := func(rate *topology.Rate, a, b netsim.UplinkTraffic) result.UplinkTraffic {
		if name, length := rate.Trace(); name != "" {
			label := fmt.Sprintf("rate trace %s of %v", filepath.Base(name), time.Duration(length))
			if !slices.Contains(r.Labels, label) {
				r.Labels = append(r.Labels, label)
			}
		}
		return result.UplinkTraffic{
			Mbit:         result.FixedRatio(8*(b.Bytes-a.Bytes), micros),
			CapacityMbit: result.FixedRatio(8*(b.Capacity-a.Capacity), micros),
			Utilization:  uplinkUtilization(a, b),
			WaitMS:       result.Millis((b.Wait - a.Wait) / max(b.Packets-a.Packets, 1)),
			Dropped:      b.Dropped - a.Dropped,
		}
	}
	for i, b := range to.uplinks {
		if b.Up.Packets+b.Down.Packets == 0 { // an unused site
			continue
		}
		a, place := from.uplinks[i], &x.Topology.Places[b.Place]
		r.Uplinks = append(r.Uplinks, result.Uplink{
			Site: place.Name, Up: direction(place.Uplink.Up, a.Up, b.Up), Down: direction(place.Uplink.Down, a.Down, b.Down),
		})
	}
}

func uplinkUtilization(from, to netsim.UplinkTraffic) result.Fixed {
	return result.FixedRatio(to.Bytes-from.Bytes, max(to.Capacity-from.Capacity, 1))
}

// uplinkBusyTime returns for how many nanoseconds of the measurement window the busiest shared uplink was busy.
func (x *run) uplinkBusyTime(from, to counters) int64 {
	var highest result.Fixed
	for i, b := range to.uplinks {
		highest = max(highest, uplinkUtilization(from.uplinks[i].Up, b.Up), uplinkUtilization(from.uplinks[i].Down, b.Down))
	}
	return int64(x.s.Window.Measure) / int64(result.FixedRatio(1, 1)) * int64(highest)
}

// uplinkTraffic returns the bytes on the shared uplinks, with their prices.
func (x *run) uplinkTraffic(from, to counters) (list []cost.Traffic) {
	for i, b := range to.uplinks {
		a := from.uplinks[i]
		list = append(list, cost.Traffic{
			Bytes: b.Up.Bytes - a.Up.Bytes + b.Down.Bytes - a.Down.Bytes, GB: x.Topology.Places[b.Place].Uplink.GB,
		})
	}
	return list
}

func doubleUplinks(a *assembly.Assembly) {
	places := cloneTopology(a).Places
	for i := range places {
		if u := places[i].Uplink; u != nil {
			u = new(*u)
			u.Up, u.Down = u.Up.Doubled(), u.Down.Doubled()
			places[i].Uplink = u
		}
	}
}
