// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
)

// reportRadios reports each place's use of its Wi-Fi channel between two counter readings, and labels the result.
func (x *run) reportRadios(r *result.Result, from, to counters) {
	for i, b := range to.radios {
		radio, place := x.Topology.RadioOf(b.Place), &x.Topology.Places[b.Place]
		row := result.Radio{
			Place: place.Name, Channel: place.Channel, Stations: b.Stations,
			RateMbit: result.FixedRatio(radio.Rate, 1e6), Errors: result.Fixed(radio.ErrorsPPM),
			Airtime: result.FixedRatio(b.Airtime-from.radios[i].Airtime, max(int64(x.s.Window.Measure), 1)),
		}
		for id := range x.s.Machines() {
			if x.Place(id) == b.Place {
				row.Replicas = append(row.Replicas, id)
			}
		}
		r.Radios = append(r.Radios, row)
	}
	labels := x.wifiLabels(r.Radios, to.radios)
	if x.losesPacketsOnWiFi(to.radios) {
		labels = append(labels, "packet loss reaches TCP, whereas Wi-Fi repeats lost frames first; "+
			"for frame errors, use wifi.errors on a shared channel")
	}
	if labels == nil && len(r.Radios) > 0 {
		labels = append(labels, display.IdealChannel)
	}
	if w := x.s.WiFi; w != nil && w.Rate != nil {
		labels = append(labels, fmt.Sprintf("the Wi-Fi channel has %g Mbit/s", float64(*w.Rate)/1e6))
	}
	r.Labels = append(r.Labels, labels...)
}

// wifiLabels describes how the channels depart from the ideal, in which all radios have one rate, lose no frame and
// have no neighbours.
func (x *run) wifiLabels(rows []result.Radio, used []netsim.RadioStats) (labels []string) {
	var slowest *result.Radio
	var errorsPPM, neighboursPPM int64
	for i := range rows {
		row := &rows[i]
		isFaster := func(other result.Radio) bool { return other.Channel == row.Channel && other.RateMbit > row.RateMbit }
		channel := &x.Topology.Channels[x.Topology.ChannelOf(used[i].Place)]
		isSlow := slices.ContainsFunc(rows, isFaster) || x.Topology.RadioOf(used[i].Place).Rate < channel.Rate
		if isSlow && (slowest == nil || row.RateMbit < slowest.RateMbit) {
			slowest = row
		}
		errorsPPM, neighboursPPM = max(errorsPPM, int64(row.Errors)), max(neighboursPPM, channel.NeighboursPPM)
	}
	if slowest != nil {
		labels = append(labels, fmt.Sprintf("the slowest Wi-Fi radio (%s) has %g Mbit/s",
			display.RadioOwner(slowest.Place, slowest.Replicas), slowest.RateMbit.Float()))
	}
	if errorsPPM > 0 {
		labels = append(labels, fmt.Sprintf("the worst Wi-Fi radio loses and repeats %g %% of its frames", float64(errorsPPM)/1e4))
	}
	if neighboursPPM > 0 {
		labels = append(labels, fmt.Sprintf("neighbours take %g %% of the Wi-Fi airtime", float64(neighboursPPM)/1e4))
	}
	return labels
}

// losesPacketsOnWiFi reports whether the key "loss", or the loss of a path, stands in for frame errors.
func (x *run) losesPacketsOnWiFi(used []netsim.RadioStats) bool {
	t := x.Topology
	// Some topologies model Wi-Fi as private paths, and mention it only in their description.
	if x.s.Loss > 0 && (len(used) > 0 || strings.Contains(t.Doc, "Wi-Fi")) {
		return true
	}
	for _, a := range used {
		for _, b := range used {
			if t.ChannelOf(a.Place) == t.ChannelOf(b.Place) && t.Paths[a.Place][b.Place].LossPPM > 0 {
				return true
			}
		}
	}
	return false
}

// replaceSlowRadios returns a rerun in which the slowest radios are as good as the best radio on their channel.
// Doubling their rate would not suffice, because one radio can be ten times slower than the others. The description is
// empty if all radios of each channel are equal.
func (x *run) replaceSlowRadios() resourceDoubling {
	t := x.Topology
	var used []int
	for _, r := range x.Sim.Stats().Radios {
		used = append(used, r.Place)
	}
	rate := func(place int) int64 { return t.RadioOf(place).EffectiveRate() }
	slices.SortStableFunc(used, func(a, b int) int { return cmp.Compare(rate(a), rate(b)) })
	replacements := map[int]topology.Radio{}
	var names []string
	var slowestRate int64
	for _, place := range used {
		best := place
		for _, other := range used {
			if t.ChannelOf(other) == t.ChannelOf(place) {
				best = other
			}
		}
		if rate(place) == rate(best) {
			continue
		}
		// Include the radios that are nearly as slow, because replacing only one of them would gain little.
		if slowestRate = cmp.Or(slowestRate, rate(place)); rate(place) < 2*slowestRate {
			replacements[place] = t.RadioOf(best)
			names = append(names, t.Places[place].Name)
		}
	}
	return resourceDoubling{
		resource: display.SlowRadio, description: strings.Join(names, ", "),
		changeHardware: func(a *assembly.Assembly) {
			places := cloneTopology(a).Places
			for i := range places {
				places[i].Radio = cmp.Or(replacements[i], places[i].Radio)
			}
		},
	}
}
