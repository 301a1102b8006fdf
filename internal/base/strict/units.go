// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Scalar is implemented by pointers to values that are written as one word.
type Scalar interface {
	// ParseScalar sets the value, or returns an error with the allowed forms.
	ParseScalar(text string) error
}

// Based is implemented by values that [Canonical] encodes as a single integer or string. Base returns that integer or
// string.
type Based interface{ Base() any }

// These types are quantities with units. Each is stored in the base unit that its comment gives, and [Canonical]
// encodes it in that unit.
type (
	// Duration in nanoseconds, written 5ms, 1m30s or "30 days".
	Duration int64
	// Rate is a request rate, written 10k/s, 0.5/s or 30/min. It is stored in millionths of a request per second,
	// because edge workloads can have less than one request per second.
	Rate int64
	// Bytes is a size, written 200B, 4kB or 1MiB.
	Bytes int64
	// BitRate in bit/s, written 100Mbit/s.
	BitRate int64
	// PPM is a fraction in parts per million, written 5% or 200ppm.
	PPM int64
	// Milli is a plain decimal number in thousandths, written 0.99.
	Milli int64
	// Length is a length on a printed page, in micrometres, written 85mm or 3.33in.
	Length int64
)

// Std returns the duration as a time.Duration.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// PerSecond returns whole requests per second, rounded down.
func (r Rate) PerSecond() int64 { return int64(r) / 1e6 }

// Base implements Based.
func (d Duration) Base() any { return int64(d) }

// Base implements Based.
func (r Rate) Base() any { return int64(r) }

// Base implements Based.
func (b Bytes) Base() any { return int64(b) }

// Base implements Based.
func (b BitRate) Base() any { return int64(b) }

// Base implements Based.
func (p PPM) Base() any { return int64(p) }

// Base implements Based.
func (m Milli) Base() any { return int64(m) }

// Base implements Based.
func (l Length) Base() any { return int64(l) }

type unit struct {
	suffix string
	num    int64 // one unit equals num/den base units
	den    int64
}

var rateUnits = []unit{
	{"/s", 1e6, 1},
	{"k/s", 1e9, 1},
	{"M/s", 1e12, 1},
	{"/min", 1e6, 60},
	{"k/min", 1e9, 60},
	{"/h", 1e6, 3600},
}

var byteUnits = []unit{
	{"B", 1, 1},
	{"kB", 1e3, 1},
	{"MB", 1e6, 1},
	{"GB", 1e9, 1},
	{"KiB", 1 << 10, 1},
	{"MiB", 1 << 20, 1},
	{"GiB", 1 << 30, 1},
}

var bitRateUnits = []unit{
	{"bit/s", 1, 1},
	{"kbit/s", 1e3, 1},
	{"Mbit/s", 1e6, 1},
	{"Gbit/s", 1e9, 1},
}

var ppmUnits = []unit{{"%", 10000, 1}, {"ppm", 1, 1}}

var milliUnits = []unit{{"", 1000, 1}}

var lengthUnits = []unit{{"mm", 1e3, 1}, {"cm", 1e4, 1}, {"in", 25400, 1}}

// ParseScalar implements Scalar.
func (d *Duration) ParseScalar(s string) error {
	v, err := parseDuration(s)
	*d = Duration(v)
	return err
}

// ParseScalar implements Scalar.
func (r *Rate) ParseScalar(s string) error {
	v, err := parseQuantity(s, "rate", "10k/s, 500/s or 30/min", rateUnits)
	*r = Rate(v)
	return err
}

// ParseScalar implements Scalar.
func (b *Bytes) ParseScalar(s string) error {
	v, err := parseQuantity(s, "size", "200B, 4kB or 1MiB", byteUnits)
	*b = Bytes(v)
	return err
}

// ParseScalar implements Scalar.
func (b *BitRate) ParseScalar(s string) error {
	v, err := parseQuantity(s, "bit rate", "100Mbit/s or 1Gbit/s", bitRateUnits)
	*b = BitRate(v)
	return err
}

// ParseScalar implements Scalar.
func (p *PPM) ParseScalar(s string) error {
	v, err := parseQuantity(s, "fraction", "5% or 200ppm", ppmUnits)
	*p = PPM(v)
	return err
}

// ParseScalar implements Scalar.
func (m *Milli) ParseScalar(s string) error {
	v, err := parseQuantity(s, "number", "0.99 (at most three decimals)", milliUnits)
	*m = Milli(v)
	return err
}

// ParseScalar implements Scalar.
func (l *Length) ParseScalar(s string) error {
	v, err := parseQuantity(s, "length", "85mm, 8.5cm or 3.33in", lengthUnits)
	*l = Length(v)
	return err
}

// parseQuantity parses a decimal number followed by one of the units, without rounding. If s uses another notation, the
// error shows the accepted form.
func parseQuantity(s, what, example string, units []unit) (int64, error) {
	v, err := parseExact(s, what, example, units)
	if err != nil {
		if better := suggestNotation(s, what, units); better != nil {
			err = better
		}
		return 0, err
	}
	return v, nil
}

// suggestNotation returns an error that shows the accepted form if s is a quantity in another notation, and otherwise
// nil.
func suggestNotation(s, what string, units []unit) error {
	meant := normalizeNumber(s)
	if _, err := parseExact(meant, what, "", units); err != nil || meant == s {
		return nil
	}
	return fmt.Errorf("%q is not a %s; write %s", s, what, meant)
}

// lenientNumberPattern matches numbers in other common notations: with an exponent, a decimal comma, a plus sign,
// underscores between digits, a space before the unit, or a trailing comma.
var lenientNumberPattern = regexp.MustCompile(`^(-?)\+?([0-9][0-9_]*)(?:[.,]([0-9]+))?(?:[eE]\+?([0-9]{1,2}))?[ \x{a0}]*([^0-9 ].*)?$`)

// normalizeNumber rewrites a number in this package's notation. It returns s unchanged if s is not a number.
func normalizeNumber(s string) string {
	m := lenientNumberPattern.FindStringSubmatch(strings.TrimRight(s, ",;"))
	if m == nil || len(m[3]) == 3 && m[4] == "" { // ambiguous: 1,000 may mean one or a thousand
		return s
	}
	whole, fraction := strings.ReplaceAll(m[2], "_", ""), m[3]
	if exponent, err := strconv.Atoi(m[4]); err == nil {
		fraction += strings.Repeat("0", max(exponent-len(fraction), 0))
		whole, fraction = whole+fraction[:exponent], fraction[exponent:]
	}
	if whole = strings.TrimLeft(whole, "0"); whole == "" {
		whole = "0"
	}
	if fraction = strings.TrimRight(fraction, "0"); fraction != "" {
		fraction = "." + fraction
	}
	return m[1] + whole + fraction + m[5]
}

// parseExact parses a quantity in this package's notation only.
func parseExact(s, what, example string, units []unit) (int64, error) {
	i := 0
	for i < len(s) && (s[i] == '-' || s[i] == '.' || s[i] >= '0' && s[i] <= '9') {
		i++
	}
	number, suffix := s[:i], s[i:]
	if number == "" || len(s) > 40 || !isDecimal(number) {
		return 0, fmt.Errorf("%q is not a %s; write for example %s", s, what, example)
	}
	var u *unit
	for k := range units {
		if units[k].suffix == suffix {
			u = &units[k]
		}
	}
	if u == nil {
		names := make([]string, len(units))
		for k := range units {
			names[k] = units[k].suffix
		}
		if suffix == "" {
			return 0, fmt.Errorf("%s %q has no unit; write for example %s (units: %s)", what, s, example, strings.Join(names, ", "))
		}
		return 0, fmt.Errorf("%s %q has the unknown unit %q; allowed: %s", what, s, suffix, strings.Join(names, ", "))
	}
	r, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, fmt.Errorf("%q is not a %s; write for example %s", s, what, example)
	}
	r.Mul(r, big.NewRat(u.num, u.den))
	if !r.IsInt() {
		return 0, fmt.Errorf("%s %q is finer than this field can hold; write for example %s", what, s, example)
	}
	if !r.Num().IsInt64() {
		return 0, fmt.Errorf("%s %q is too large", what, s)
	}
	return r.Num().Int64(), nil
}

// isDecimal reports whether s matches -?(0|[1-9][0-9]*)(\.[0-9]+)?.
func isDecimal(s string) bool {
	s = strings.TrimPrefix(s, "-")
	whole, frac, dot := strings.Cut(s, ".")
	if whole == "" || len(whole) > 1 && whole[0] == '0' || !isDigits(whole) {
		return false
	}
	return !dot || frac != "" && isDigits(frac)
}

func isDigits(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return true
}

// formatQuantity writes v in the largest unit in which it can be written exactly and with few digits.
func formatQuantity(v int64, order ...unit) string {
	for _, u := range order {
		if u.num >= u.den && v%(u.num/u.den) == 0 && v != 0 {
			return strconv.FormatInt(v/(u.num/u.den), 10) + u.suffix
		}
	}
	last := order[len(order)-1]
	return formatFixed(v, last.num) + last.suffix
}

// formatFixed prints v/scale exactly; scale is a power of ten.
func formatFixed(v, scale int64) string {
	sign := ""
	u := uint64(v)
	if v < 0 {
		sign, u = "-", -u
	}
	s := strconv.FormatUint(u/uint64(scale), 10)
	if rem := u % uint64(scale); rem != 0 {
		d := strconv.FormatUint(rem+uint64(scale), 10)[1:]
		s += "." + strings.TrimRight(d, "0")
	}
	return sign + s
}

func (d Duration) String() string {
	return formatQuantity(int64(d), unit{"s", 1e9, 1}, unit{"ms", 1e6, 1}, unit{"us", 1e3, 1}, unit{"ns", 1, 1})
}

func (r Rate) String() string {
	return formatQuantity(int64(r), unit{"M/s", 1e12, 1}, unit{"k/s", 1e9, 1}, unit{"/s", 1e6, 1})
}

func (b Bytes) String() string {
	return formatQuantity(int64(b), unit{"GiB", 1 << 30, 1}, unit{"MB", 1e6, 1}, unit{"MiB", 1 << 20, 1}, unit{"kB", 1e3, 1}, unit{"KiB", 1 << 10, 1}, unit{"B", 1, 1})
}

func (b BitRate) String() string {
	return formatQuantity(int64(b), unit{"Gbit/s", 1e9, 1}, unit{"Mbit/s", 1e6, 1}, unit{"kbit/s", 1e3, 1}, unit{"bit/s", 1, 1})
}

func (p PPM) String() string { return formatQuantity(int64(p), unit{"%", 10000, 1}, unit{"ppm", 1, 1}) }

func (m Milli) String() string { return formatFixed(int64(m), 1000) }

func (l Length) String() string { return formatFixed(int64(l), 1000) + "mm" }
