// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// DurationTermPattern matches one number with its unit, such as 5ms or "30 days", in a JSON schema.
const DurationTermPattern = `([0-9]+(,[0-9]{3})*(\.[0-9]+)?[` + spaceChars + `]*` +
	`(ns|us|µs|ms|s|m|min|h|d|(millisecond|second|minute|hour|day)s?)[` + spaceChars + `]*)`

// spaceChars lists the characters that may surround a unit. It includes the no-break space, because text that is copied
// from a web page may contain that character.
const spaceChars = " \u00a0"

var durationUnits = []unit{
	{"ns", 1, 1},
	{"us", 1e3, 1},
	{"µs", 1e3, 1},
	{"ms", 1e6, 1},
	{"s", 1e9, 1},
	{"m", 60e9, 1},
	{"h", 3600e9, 1},
	{"d", 86400e9, 1},
}

var (
	unitSymbols = map[string]string{"millisecond": "ms", "second": "s", "minute": "m", "hour": "h", "day": "d"}
	// minutesSecondsPattern matches the form 12:30, which many people use for minutes and seconds.
	minutesSecondsPattern = regexp.MustCompile(`^0?([0-9]+):0?([0-9]{1,2})$`)
	thousandsPattern      = regexp.MustCompile(`^[1-9][0-9]{0,2}(,[0-9]{3})+$`)
)

// ParseDuration accepts the forms of a Duration and those of time.ParseDuration, such as 0 and .5s.
func ParseDuration(s string) (time.Duration, error) {
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	ns, err := parseDuration(s)
	return time.Duration(ns), err
}

// parseDuration parses a sequence of numbers with units. It accepts every form in which edgebft's commands and web
// pages print durations.
func parseDuration(s string) (int64, error) {
	const example = "5ms, 2s or 1m30s"
	whole, negative := strings.CutPrefix(s, "-")
	if whole == "" {
		return 0, fmt.Errorf("a duration is needed, for example %s", example)
	}
	if m := minutesSecondsPattern.FindStringSubmatch(whole); m != nil {
		return 0, fmt.Errorf("%q is not a duration; write %sm%ss, or %[2]sh%[3]sm if hours are meant", s, m[1], m[2])
	}
	var total int64
	for rest := whole; rest != ""; {
		var term string
		term, rest = cutDurationTerm(rest)
		v, err := parseQuantity(term, "duration", example, durationUnits)
		if err != nil {
			if better := suggestNotation(whole, "duration", durationUnits); better != nil { // 1e3s is not 1e followed by 3s
				err = better
			}
			return 0, err
		}
		if v > math.MaxInt64-total {
			return 0, fmt.Errorf("duration %s is too large", s)
		}
		total += v
	}
	if negative {
		return -total, nil
	}
	return total, nil
}

// cutDurationTerm splits the first number and its unit off s, and returns them in their short form: "1,000 days"
// becomes 1000d. A comma counts as a thousands separator only before a spelled-out unit, because 1,500s may mean 1.5s.
func cutDurationTerm(s string) (term, rest string) {
	name := strings.TrimLeft(s, "0123456789.,")
	number := s[:len(s)-len(name)]
	if i := strings.IndexAny(name, "0123456789."); i >= 0 {
		name, rest = name[:i], name[i:]
	}
	name = strings.Trim(name, spaceChars)
	if symbol, ok := unitSymbols[strings.TrimSuffix(name, "s")]; ok && number != "" {
		if name = symbol; thousandsPattern.MatchString(number) {
			number = strings.ReplaceAll(number, ",", "")
		}
	} else if name == "min" {
		name = "m"
	}
	return number + name, rest
}
