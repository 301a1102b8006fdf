// SPDX-License-Identifier: Apache-2.0

package ratetrace

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Encode returns a trace as numbers separated by spaces. The first number is a unit of size, in bytes. Two numbers
// follow for each step: the step's duration in milliseconds, and its capacity as a multiple of that unit. The steps
// must pass [Check].
func Encode(steps []Step) string {
	var unit int64
	for _, s := range steps {
		for b := s.Bytes; b != 0; { // greatest common divisor
			unit, b = b, unit%b
		}
	}
	text := strconv.AppendInt(nil, unit, 10)
	for _, s := range steps {
		text = strconv.AppendInt(append(text, ' '), s.Millis, 10)
		text = strconv.AppendInt(append(text, ' '), s.Bytes/unit, 10)
	}
	return string(text)
}

var errMalformedText = errors.New("expected a unit in bytes, followed by the milliseconds and the units of each step")

// Decode reverses Encode.
func Decode(text string) ([]Step, error) {
	next := func() int64 {
		var word string
		word, text, _ = strings.Cut(text, " ")
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			return n
		}
		return -1
	}
	steps := make([]Step, 0, strings.Count(text, " ")/2)
	for unit := next(); text != ""; {
		millis, units := next(), next()
		if unit < 1 || millis < 0 || units < 0 || units > math.MaxInt64/unit {
			return nil, errMalformedText
		}
		steps = append(steps, Step{millis, units * unit})
	}
	return steps, Check(steps)
}
