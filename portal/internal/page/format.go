// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// How numbers of the ledger read.

// grouped writes a number with commas between thousands.
func grouped(v uint64) string {
	s := strconv.FormatUint(v, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func tokens(v uint64) string {
	if v == 1 {
		return "1 token"
	}
	return grouped(v) + " tokens"
}

// count writes how many there are of something.
func count(n int, one, more string) string {
	if n == 1 {
		return "1 " + one
	}
	return grouped(uint64(n)) + " " + more
}

// span writes a duration with its greatest unit, rounded.
func span(d time.Duration) string {
	for _, u := range []struct {
		size      time.Duration
		one, more string
	}{{24 * time.Hour, "day", "days"}, {time.Hour, "hour", "hours"}, {time.Minute, "minute", "minutes"}, {time.Second, "second", "seconds"}} {
		if d >= u.size {
			return count(int(d.Round(u.size)/u.size), u.one, u.more)
		}
	}
	return "less than a second"
}

// hoursAndMinutes writes a time that is paid for, and so is not rounded to its greatest unit.
func hoursAndMinutes(ms uint64) string {
	if ms < 60_000 {
		return span(milliseconds(ms))
	}
	minutes := fmt.Sprintf("%d\u00a0min", ms/60_000%60)
	if ms < 3_600_000 {
		return minutes
	}
	return fmt.Sprintf("%d\u00a0h %s", ms/3_600_000, minutes)
}

// per writes what a unit of time is called in a price.
func per(ms uint64) string {
	switch ms {
	case 60_000:
		return "a minute"
	case 3_600_000:
		return "an hour"
	case 86_400_000:
		return "a day"
	}
	return "for " + periodOf(ms).String()
}

// units is what people count when they buy time.
func units(ms uint64) string {
	if one, ok := strings.CutPrefix(per(ms), "a"); ok { // a minute, an hour
		return strings.TrimPrefix(strings.TrimPrefix(one, "n"), " ") + "s"
	}
	return "times " + periodOf(ms).String()
}

// milliseconds is a time of the ledger as a duration, the longest one if it is beyond 292 years.
func milliseconds(ms uint64) time.Duration {
	if ms > math.MaxInt64/uint64(time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}

// moment is a time for people, who know what the clock on the wall says and how far away that is.
type moment struct{ at, now time.Time }

// at is a time of the ledger on the wall.
func (s *server) at(ms uint64) moment {
	return moment{s.o.Origin().Add(milliseconds(s.ledger.Wall(ms))).UTC(), s.o.Now()}
}

// ISO is for machines.
func (m moment) ISO() string { return m.at.Format(time.RFC3339) }

// NowISO is the time of rendering, whose date String omits.
func (m moment) NowISO() string { return m.now.UTC().Format(time.RFC3339) }

// String returns the time in UTC, in the layouts that static/times.js converts to local time.
func (m moment) String() string {
	layout := "2 Jan 2006, 15:04 MST"
	if m.at.Format(time.DateOnly) == m.now.UTC().Format(time.DateOnly) {
		layout = "15:04:05 MST"
	}
	return m.at.Format(layout)
}

// Away is how far the time is from now.
func (m moment) Away() string {
	if d := m.at.Sub(m.now); d > 0 {
		return "in " + span(d)
	}
	return ago(m.now.Sub(m.at))
}

func ago(d time.Duration) string {
	if d < time.Second {
		return "just now"
	}
	return span(d) + " ago"
}

// located reports whether a device has a position. The ledger stores a missing one as 0, 0.
func located(lat, lon int32) bool { return lat != 0 || lon != 0 }

// degrees writes a place, whose coordinates are in 1/1000 degree.
func degrees(lat, lon int32) string {
	if !located(lat, lon) {
		return "not given"
	}
	return degree(lat, "N", "S") + ", " + degree(lon, "E", "W")
}

func degree(v int32, positive, negative string) string {
	side := positive
	if v < 0 {
		side = negative
	}
	return fmt.Sprintf("%.3f°\u00a0%s", math.Abs(float64(v))/1000, side)
}

func wattHours(wh uint64) string { return grouped(wh) + "\u00a0Wh" }

// flow writes what a meter says.
func flow(wh int64) string {
	if wh < 0 {
		return wattHours(uint64(-wh)) + " drawn"
	}
	return wattHours(uint64(wh)) + " fed in"
}

func traded(side market.Side) string {
	if side == market.Buy {
		return "bought"
	}
	return "sold"
}

// slotStart returns the start of an energy slot. By convention its number is that time in Unix seconds, but the ledger
// accepts any number: the result is nil unless the start is within a week of the ledger time near.
func (s *server) slotStart(number, near uint64) *moment {
	m := s.at(near)
	start := time.Unix(int64(min(number, 1<<40)), 0).UTC()
	if start.Sub(m.at).Abs() > 7*24*time.Hour {
		return nil
	}
	return &moment{start, m.now}
}

func (s *server) slotName(id market.ID, near uint64) string {
	place, slot := market.SlotOf(id)
	if start := s.slotStart(slot, near); start != nil {
		return fmt.Sprintf("the %s slot of market %d", start, place)
	}
	return fmt.Sprintf("slot %d of market %d", slot, place)
}

// celsius writes a temperature that is in tenths of a degree.
func celsius(tenths int) string {
	return strings.Replace(fmt.Sprintf("%.1f\u00a0°C", float64(tenths)/10), "-", "−", 1)
}

// words turns a name of the vocabulary into words: "measures_power".
func words(name string) string { return strings.ReplaceAll(name, "_", " ") }

// nameOf returns the name that the vocabulary has for a number.
func nameOf(names map[string]int64, what string, n int64) string {
	found := ""
	for name, m := range names {
		if m == n && (found == "" || name < found) {
			found = name
		}
	}
	if found == "" {
		return fmt.Sprintf("%s %d", what, n)
	}
	return words(found)
}

func (s *server) class(n uint16) string { return nameOf(s.o.Vocabulary.Classes, "class", int64(n)) }

// abilities are the capabilities of a device.
func (s *server) abilities(caps uint32) (list []string) {
	for bit := range 32 {
		if caps&(1<<bit) != 0 {
			list = append(list, nameOf(s.o.Vocabulary.Capabilities, "capability", int64(bit)))
		}
	}
	slices.Sort(list)
	return list
}

// short is the beginning of an id, which tells devices apart that have the same title.
func short(id market.ID) string { return fmt.Sprintf("%x", id[:4]) }
