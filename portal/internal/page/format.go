// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/edgebft/edgebft/workloads/market"
)

// This file formats ledger values for display.

// groupDigits formats a number with commas as thousands separators.
func groupDigits(v uint64) string {
	s := strconv.FormatUint(v, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func formatTokens(v uint64) string {
	if v == 1 {
		return "1 token"
	}
	return groupDigits(v) + " tokens"
}

// capitalize converts the first letter to upper case.
func capitalize(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:size]) + text[size:]
}

// pluralize formats a count with the singular or the plural of its noun.
func pluralize(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return groupDigits(uint64(n)) + " " + plural
}

// formatDuration formats a duration, rounded to its largest unit.
func formatDuration(d time.Duration) string {
	for _, u := range []struct {
		size             time.Duration
		singular, plural string
	}{{24 * time.Hour, "day", "days"}, {time.Hour, "hour", "hours"}, {time.Minute, "minute", "minutes"}, {time.Second, "second", "seconds"}} {
		if d >= u.size {
			return pluralize(int(d.Round(u.size)/u.size), u.singular, u.plural)
		}
	}
	return "less than a second"
}

// formatHoursAndMinutes formats a billed duration, for which formatDuration would round too coarsely.
func formatHoursAndMinutes(ms uint64) string {
	if ms < 60_000 {
		return formatDuration(milliseconds(ms))
	}
	minutes := fmt.Sprintf("%d\u00a0min", ms/60_000%60)
	if ms < 3_600_000 {
		return minutes
	}
	return fmt.Sprintf("%d\u00a0h %s", ms/3_600_000, minutes)
}

// formatPerUnit returns the unit of time that follows a price, such as "an hour".
func formatPerUnit(ms uint64) string {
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

// unitsLabel returns the label for a number of purchased time units, such as "hours".
func unitsLabel(ms uint64) string {
	if one, ok := strings.CutPrefix(formatPerUnit(ms), "a"); ok { // a minute, an hour
		return strings.TrimPrefix(strings.TrimPrefix(one, "n"), " ") + "s"
	}
	return "times " + periodOf(ms).String()
}

// milliseconds converts ms to a duration, and saturates at the maximum of about 292 years.
func milliseconds(ms uint64) time.Duration {
	if ms > math.MaxInt64/uint64(time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}

// displayTime is a time that can be shown as a wall-clock time or relative to now.
type displayTime struct{ at, now time.Time }

// displayTime converts a ledger time to wall-clock time.
func (s *server) displayTime(ms uint64) displayTime {
	return displayTime{s.options.Origin().Add(milliseconds(s.ledger.Wall(ms))).UTC(), s.options.Now()}
}

// ISO returns the time in RFC 3339 format.
func (m displayTime) ISO() string { return m.at.Format(time.RFC3339) }

// NowISO returns the time at which the page was rendered, in RFC 3339 format. The method String omits the date from
// times that fall on the day of rendering.
func (m displayTime) NowISO() string { return m.now.UTC().Format(time.RFC3339) }

// String returns the time in UTC, in the layouts that static/times.js converts to local time.
func (m displayTime) String() string {
	layout := "2 Jan 2006, 15:04 MST"
	if m.at.Format(time.DateOnly) == m.now.UTC().Format(time.DateOnly) {
		layout = "15:04:05 MST"
	}
	return m.at.Format(layout)
}

// Away returns the time relative to now, such as "in 2 hours".
func (m displayTime) Away() string {
	if d := m.at.Sub(m.now); d > 0 {
		return "in " + formatDuration(d)
	}
	return formatAgo(m.now.Sub(m.at))
}

func formatAgo(d time.Duration) string {
	if d < time.Second {
		return "just now"
	}
	return formatDuration(d) + " ago"
}

// hasPosition reports whether a device has a position. The ledger stores a missing position as 0, 0.
func hasPosition(lat, lon int32) bool { return lat != 0 || lon != 0 }

// formatPosition formats a position whose coordinates are in 1/1000 degree.
func formatPosition(lat, lon int32) string {
	if !hasPosition(lat, lon) {
		return "not given"
	}
	return formatCoordinate(lat, "N", "S") + ", " + formatCoordinate(lon, "E", "W")
}

func formatCoordinate(v int32, positive, negative string) string {
	side := positive
	if v < 0 {
		side = negative
	}
	return fmt.Sprintf("%.3f°\u00a0%s", math.Abs(float64(v))/1000, side)
}

func formatWattHours(wh uint64) string { return groupDigits(wh) + "\u00a0Wh" }

// formatEnergyFlow formats a meter's report as energy drawn or fed in.
func formatEnergyFlow(wh int64) string {
	if wh < 0 {
		return formatWattHours(uint64(-wh)) + " drawn"
	}
	return formatWattHours(uint64(wh)) + " fed in"
}

func tradeVerb(side market.Side) string {
	if side == market.Buy {
		return "bought"
	}
	return "sold"
}

// slotStart returns the start time of an energy trading slot. By convention, a slot's number is its start in Unix
// seconds, but the ledger accepts any number. slotStart therefore returns nil if the start is implausible, that is,
// more than a week away from the given ledger time.
func (s *server) slotStart(number, near uint64) *displayTime {
	m := s.displayTime(near)
	start := time.Unix(int64(min(number, 1<<40)), 0).UTC()
	if start.Sub(m.at).Abs() > 7*24*time.Hour {
		return nil
	}
	return &displayTime{start, m.now}
}

func (s *server) slotName(id market.ID, near uint64) string {
	marketID, slot := market.SlotOf(id)
	if start := s.slotStart(slot, near); start != nil {
		return fmt.Sprintf("the %s slot of market %d", start, marketID)
	}
	return fmt.Sprintf("slot %d of market %d", slot, marketID)
}

// formatCelsius formats a temperature given in tenths of a degree.
func formatCelsius(tenths int) string {
	return strings.Replace(fmt.Sprintf("%.1f\u00a0°C", float64(tenths)/10), "-", "−", 1)
}

// humanize turns a vocabulary name such as "measures_power" into "measures power".
func humanize(name string) string { return strings.ReplaceAll(name, "_", " ") }

// nameOf returns the name that the vocabulary has for a number.
func nameOf(names map[string]int64, kind string, n int64) string {
	found := ""
	for name, m := range names {
		if m == n && (found == "" || name < found) {
			found = name
		}
	}
	if found == "" {
		return fmt.Sprintf("%s %d", kind, n)
	}
	return humanize(found)
}

func (s *server) className(n uint16) string {
	return nameOf(s.options.Vocabulary.Classes, "class", int64(n))
}

// capabilityNames returns the sorted names of the bits in caps.
func (s *server) capabilityNames(caps uint32) (list []string) {
	for bit := range 32 {
		if caps&(1<<bit) != 0 {
			list = append(list, nameOf(s.options.Vocabulary.Capabilities, "capability", int64(bit)))
		}
	}
	slices.Sort(list)
	return list
}

// shortID returns a prefix of an ID, which distinguishes devices with the same title.
func shortID(id market.ID) string { return fmt.Sprintf("%x", id[:4]) }
