// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"strings"
	"time"
	"unicode"
)

const digits = "0123456789"

// numericZone is the zone abbreviation used for a time with a numeric UTC offset.
const numericZone = "UTC"

// splitDateTime splits a cell into its date and its time of day. Either part may be empty.
func splitDateTime(cell string) (date, clock string) {
	before, _, found := strings.Cut(cell, ":")
	if !found {
		return cell, ""
	}
	date = strings.TrimRight(before, digits)
	return date, cell[len(date):]
}

// parseTimeOfDay parses a time of day such as 14:05, 2:05:09 PM or 14:05:09.25 +0200. If the text has a numeric UTC
// offset, the result is converted to UTC. The function also returns the zone's abbreviation, if any.
func parseTimeOfDay(text string) (since time.Duration, zone string, ok bool) {
	if strings.ContainsFunc(text, unicode.IsSpace) {
		text = strings.Join(strings.Fields(text), "")
	}
	zone = strings.TrimLeft(text, digits+":.,")
	text = text[:len(text)-len(zone)]
	if strings.Count(text, ":") == 1 {
		text += ":00"
	}
	layout := time.TimeOnly
	if half := strings.ToUpper(zone[:min(len(zone), 2)]); half == "AM" || half == "PM" {
		if len(zone) != len("AMT") { // AMT is a time zone
			layout, text, zone = "3:04:05PM", text+half, zone[2:]
		}
	}
	if sign := strings.IndexAny(zone, "+-"); sign >= 0 {
		if prefix := zone[:sign]; prefix != "" && prefix != "UTC" && prefix != "GMT" {
			return 0, "", false
		}
		name := strings.TrimLeft(zone[sign+1:], digits+":") // a name may follow the offset: +0200 CEST
		if name != "" && !isZoneName(name) && name[0] != '(' && name[0] != '[' {
			return 0, "", false
		}
		offset := strings.Replace(zone[sign+1:len(zone)-len(name)], ":", "", 1)
		if len(offset)%2 == 1 {
			offset = "0" + offset
		}
		if len(offset) == 2 {
			offset += "00"
		}
		layout, text, zone = layout+"-0700", text+zone[sign:sign+1]+offset, numericZone
	} else if zone == "Z" || zone == "ZUTC" {
		zone = numericZone
	}
	t, err := time.Parse(layout, text)
	return t.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC)), zone, err == nil && (zone == "" || isZoneName(zone))
}

func isZoneName(s string) bool {
	return len(s) >= 3 && len(s) <= 5 && !strings.ContainsFunc(s, func(c rune) bool { return c < 'A' || c > 'Z' })
}

// zones maps common time zone abbreviations to their UTC offsets in minutes. An ambiguous abbreviation has a partner,
// which is its standard-time or daylight-saving counterpart. Such an abbreviation is accepted only if the trace uses
// exactly that zone and its partner.
var zones = map[string]struct {
	minutes time.Duration
	partner string
}{
	"UTC": {}, "GMT": {}, "BST": {60, "GMT"}, "WET": {}, "WEST": {60, ""}, "CET": {60, ""}, "CEST": {120, ""},
	"MEZ": {60, ""}, "MESZ": {120, ""}, "EET": {120, ""}, "EEST": {180, ""}, "MSK": {180, ""},
	"JST": {540, ""}, "KST": {540, ""}, "HKT": {480, ""}, "SGT": {480, ""}, "AWST": {480, ""},
	"ACST": {570, ""}, "ACDT": {630, ""}, "AEST": {600, ""}, "AEDT": {660, ""}, "NZST": {720, ""}, "NZDT": {780, ""},
	"AST": {-240, "ADT"}, "ADT": {-180, "AST"}, "EST": {-300, ""}, "EDT": {-240, ""},
	"CST": {-360, "CDT"}, "CDT": {-300, "CST"}, "MST": {-420, "MDT"}, "MDT": {-360, ""},
	"PST": {-480, "PDT"}, "PDT": {-420, ""},
}

// zoneOffset returns the offset of one of the zones that a trace uses. If the trace uses only one zone, any zone name
// is accepted, because the offset is then irrelevant.
func zoneOffset(name string, used map[string]bool) (offset time.Duration, ok bool) {
	z, known := zones[name]
	return z.minutes * time.Minute, len(used) == 1 || known && (z.partner == "" || len(used) == 2 && used[z.partner])
}
