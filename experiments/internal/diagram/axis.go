// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Horizontal dimensions, in pixels.
const (
	axisLeft       = 112 // position of the first instant
	preferredWidth = 760 // axis width; exceeded if a message delay would get less than minDelayWidth
	minDelayWidth  = 56
	maxDelayWidth  = 190
	axisBreakWidth = 44
)

// A gap between two drawn instants is cut out of the axis if it is longer than maxIdleGapDelays times the median
// message delay.
const (
	maxIdleGapDelays     = 3
	maxInFlightGapDelays = 12 // replaces maxIdleGapDelays while a drawn message is in flight
)

// segment is an interval of time that is drawn to scale.
type segment struct {
	from, to protocols.Time
	left     int
}

// axis maps times to horizontal positions. All segments have the same scale, and an axis break (a cut) separates each
// segment from the next.
type axis struct {
	segments       []segment
	medianDelay    protocols.Time // median delay of the delivered messages; positive
	pixelsPerDelay int            // width of one median message delay
}

// newAxis returns an axis that covers all arrows, events and markers, of which there must be at least one.
func newAxis(arrows []arrow, events []event, markers []marker) *axis {
	x := &axis{medianDelay: medianDelay(arrows)}
	var instants []protocols.Time
	for _, a := range arrows {
		instants = append(instants, a.sentAt, x.arrowEnd(a))
	}
	for _, e := range events {
		instants = append(instants, e.at)
	}
	for _, m := range markers {
		instants = append(instants, m.at)
	}
	slices.Sort(instants)

	x.segments = []segment{{from: instants[0], to: instants[0]}}
	var timeToScale protocols.Time
	for _, at := range instants {
		last := &x.segments[len(x.segments)-1]
		gap := at - last.to
		inFlight := slices.ContainsFunc(arrows, func(a arrow) bool { return a.sentAt < at && at <= a.arrivedAt })
		if gap <= maxIdleGapDelays*x.medianDelay || inFlight && gap <= maxInFlightGapDelays*x.medianDelay {
			last.to = at
			timeToScale += gap
		} else {
			x.segments = append(x.segments, segment{from: at, to: at})
		}
	}

	available := protocols.Time(preferredWidth - axisBreakWidth*(len(x.segments)-1))
	x.pixelsPerDelay = int(min(max(available*x.medianDelay/max(timeToScale, 1), minDelayWidth), maxDelayWidth))
	left := axisLeft
	for i, s := range x.segments {
		x.segments[i].left = left
		left += x.pixels(s.to-s.from) + axisBreakWidth
	}
	return x
}

// medianDelay returns the median delay of the delivered messages, or 1 ms if there are none.
func medianDelay(arrows []arrow) protocols.Time {
	var delays []protocols.Time
	for _, a := range arrows {
		if a.dropReason == "" && a.arrivedAt > a.sentAt {
			delays = append(delays, a.arrivedAt-a.sentAt)
		}
	}
	if len(delays) == 0 {
		return protocols.Time(time.Millisecond)
	}
	slices.Sort(delays)
	return delays[len(delays)/2]
}

// arrowEnd returns the time at which an arrow ends. The simulator may drop a message as it is sent, so the arrow of a
// dropped message is given a minimum length.
func (x *axis) arrowEnd(a arrow) protocols.Time {
	if a.dropReason != "" {
		return max(a.arrivedAt, a.sentAt+x.medianDelay*3/4)
	}
	return a.arrivedAt
}

func (x *axis) pixels(d protocols.Time) int {
	return int(d * protocols.Time(x.pixelsPerDelay) / x.medianDelay)
}

// position returns the horizontal position of a time. A time outside all segments is moved to the start of the next
// segment, or to the end of the axis.
func (x *axis) position(at protocols.Time) int {
	for _, s := range x.segments {
		if at <= s.to {
			return s.left + x.pixels(max(at-s.from, 0))
		}
	}
	return x.position(x.end())
}

func (x *axis) start() protocols.Time { return x.segments[0].from }
func (x *axis) end() protocols.Time   { return x.segments[len(x.segments)-1].to }

// tickInterval returns the time between two ticks. It is the shortest duration of the form 1, 2 or 5 times a power of
// ten that leaves space for a tick's label.
func (x *axis) tickInterval() protocols.Time {
	for power := protocols.Time(1); ; power *= 10 {
		for _, factor := range []protocols.Time{1, 2, 5} {
			if x.pixels(factor*power) >= 50 {
				return factor * power
			}
		}
	}
}

// formatMilliseconds formats a time in milliseconds, without a unit or trailing zeros.
func formatMilliseconds(at protocols.Time) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%06d", at/1e6, at%1e6), "0"), ".")
}

// formatRoundedDuration formats a duration with three significant digits.
func formatRoundedDuration(d protocols.Time) string {
	unit := time.Duration(1)
	for time.Duration(d)/unit >= 1000 {
		unit *= 10
	}
	return time.Duration(d).Round(unit).String()
}
