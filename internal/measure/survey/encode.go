// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/netsim/topology"
)

// Encode returns the model as a topology file, with one place (network location) per board. If a scenario has more
// replicas than boards, the extra replicas reuse the boards' parameters.
func (x *Model) Encode(name string) []byte {
	m := x.measured
	var out bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	var places []string
	for i := range m.boardCount() {
		places = append(places, fmt.Sprintf("board-%d", i))
	}
	places = append(places, "controller")

	line("# Measured by edgebft calibrate --machines. Each p99 is extrapolated from the 90th percentile.")
	line("schema: 1\nname: %q\ndoc: %q\nlinks:", name, fmt.Sprintf("%d measured boards; %s", m.boardCount(), x))
	for host, place := range places {
		details := ""
		if x.Sharing == Separate {
			details = x.formatPacketSettings("buffer")
		}
		line("  %s: {up: %s, down: %s%s} # %s",
			place, formatBitRate(x.upRates[host]), formatBitRate(x.downRates[host]), details, m.hostName(host))
	}
	if x.Sharing != Separate {
		rate := min(max(x.channelRate, minChannelRate), maxChannelRate)
		line("channels:\n  shared: {kind: %s, rate: %s%s}", x.Sharing, formatBitRate(rate), x.formatPacketSettings("queue"))
	}
	line("places:")
	for host, place := range places {
		channel := ""
		if x.isOnChannel(host) {
			channel = ", channel: shared"
		}
		radio, comment := x.formatRadio(host)
		if host < len(m.boardHosts) && x.hasSlowBoard() { // edgebft choose then orders the boards
			radio += fmt.Sprintf(", host: %q", m.boardHosts[host])
		}
		line("  - {name: %[1]s, link: %[1]s%s%s}%s", place, channel, radio, comment)
	}
	line("within: {%s} # between a board and its copies", x.pathRTTs[m.medianPath(false)].encode())
	line("paths:\n  - {between: [controller, controller], %s}", rttQuantiles{}.encode())
	for _, f := range slices.Concat(m.pingRounds()...) {
		line("  - {between: [%s, %s], %s}", places[f.from], places[f.to], x.pathRTTs[f].encode())
	}
	line("replicas: [%s]\nclients: [controller]", strings.Join(places[:m.boardCount()], ", "))
	return out.Bytes()
}

func (x *Model) formatPacketSettings(queueKey string) string {
	key := func(name string, value int64) string {
		if value == 0 {
			return ""
		}
		return fmt.Sprintf(", %s: %d", name, value)
	}
	return key("framing", x.framingBytes) + key("burst", x.burstBytes) + key(queueKey, x.queueBytes)
}

// medianPath returns the path with the median delay. If ofController is set, it considers the paths from the
// controller, and otherwise the paths between boards.
func (m *Measurements) medianPath(ofController bool) flow {
	flows := slices.Concat(m.pingRounds()...)
	flows = slices.DeleteFunc(flows, func(f flow) bool { return (f.from == m.controllerIndex()) != ofController })
	slices.SortStableFunc(flows, func(a, b flow) int { return cmp.Compare(m.rtt[a].median, m.rtt[b].median) })
	return flows[len(flows)/2]
}

func formatBitRate(rate float64) string {
	if rate == 0 {
		return "unlimited"
	}
	return fmt.Sprintf("%.0fkbit/s", math.Ceil(rate/1000))
}

// encode formats the median and the 99th percentile for a topology file. It extrapolates the 99th percentile from the
// 90th, because a survey has so few samples that a single outlier would determine a measured 99th percentile. The
// extrapolation uses the simulator's distribution, in which half of the median is constant and the rest is log-normal.
func (t rttQuantiles) encode() string {
	const z90, z99 = 1.2816, 2.3263 // quantiles of the standard normal distribution
	median := max(t.median, minRTT).Round(time.Microsecond)
	factor := math.Pow(max(2*float64(t.p90)/float64(median)-1, 1), z99/z90)
	p99 := time.Duration(float64(median) * min((1+factor)/2, topology.MaxRatio))
	return fmt.Sprintf("rtt: {median: %dus, p99: %dus}", median.Microseconds(), p99.Microseconds())
}
