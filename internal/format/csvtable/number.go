// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"math/big"
	"strconv"
	"strings"
)

// Blank reports whether a cell holds no value: it is empty, or has a dash or one of the words that data frames
// and databases write there.
func Blank(cell string) bool {
	switch strings.ToLower(cell) {
	case "", "-", "–", "—", "nan", "na", "n/a", "<na>", "#n/a", "null", "none", "nat":
		return true
	}
	return false
}

// Number reads the cell of a column as a number from 0 to most in units of 10^-decimals, rounded to the nearest
// one. Without decimals only whole numbers are allowed, but 3.0 is one. It returns false for an empty cell, and for
// one with an error.
func (r *Reader) Number(column, decimals int, most int64) (int64, bool) {
	whole, cell := decimals == 0, r.bare(r.Text(column))
	if v, ok := r.short(cell, decimals); ok && v <= most {
		return v, true
	}
	if Blank(cell) || r.err != nil {
		return 0, false
	}
	plain, ok := r.plain(cell, whole)
	if !ok {
		r.Failf(column, "is %q, which may be %s0 or %s; write one of the two", cell, strings.Replace(cell, ",", ".", 1), strings.NewReplacer(",", "", ".", "").Replace(cell))
		return 0, false
	}
	v, ok := new(big.Rat).SetString(plain)
	switch {
	case !ok:
		r.Failf(column, "is %q; a number is needed", cell)
		return 0, false
	case whole && !v.IsInt():
		r.Failf(column, "is %q; a whole number is needed", cell)
		return 0, false
	}
	scale := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil)
	v.Mul(v, new(big.Rat).SetInt(scale))
	if v.Sign() < 0 || v.Cmp(new(big.Rat).SetInt64(most)) > 0 {
		r.Failf(column, "is %q; allowed is 0 to %s", cell, new(big.Rat).SetFrac(big.NewInt(most), scale).FloatString(0))
		return 0, false
	}
	v.Add(v, big.NewRat(1, 2))
	return new(big.Int).Div(v.Num(), v.Denom()).Int64(), true
}

// IsNumber reports whether the cell of a column has the form of a number.
func (r *Reader) IsNumber(column int) bool {
	plain, unambiguous := r.plain(r.Text(column), false)
	return plain != "" || !unambiguous
}

// bare returns a cell without the table's unit.
func (r *Reader) bare(cell string) string { return strings.TrimSpace(strings.TrimSuffix(cell, r.unit)) }

// short reads the usual cells, digits with at most a point among them, without the arithmetic of long numbers.
func (r *Reader) short(cell string, decimals int) (int64, bool) {
	if len(cell) == 0 || len(cell)+decimals > 18 {
		return 0, false
	}
	v, left, point := int64(0), decimals, false
	for i := range len(cell) {
		switch c := cell[i]; {
		case c >= '0' && c <= '9' && (!point || left > 0):
			v = 10*v + int64(c-'0')
			if point {
				left--
			}
		case c == '.' && r.decimal == '.' && !point && i > 0 && i < len(cell)-1:
			point = true
		default:
			return 0, false
		}
	}
	for range left {
		v *= 10
	}
	return v, true
}

// plain returns a number as programs write it, with a point before the decimals and nothing between thousands.
// It returns false if the cell may be two numbers, and "" if it is no number.
func (r *Reader) plain(cell string, whole bool) (string, bool) {
	if len(cell) > 64 {
		return "", true
	}
	body, exponent, scientific := strings.Cut(strings.ToLower(cell), "e")
	if scientific {
		if e, err := strconv.Atoi(exponent); err != nil || e < -30 || e > 30 {
			return "", true
		}
		exponent = "e" + exponent
	}
	sign := ""
	if rest, ok := strings.CutPrefix(body, "-"); ok {
		sign, body = "-", rest
	} else {
		body = strings.TrimPrefix(body, "+")
	}
	mark, sure := markOf(body)
	if mark != 0 && !sure {
		switch {
		case r.decimal != 0:
			mark = r.decimal // the other one stands between thousands
		case mark == ',' || whole: // a point before decimals is the rule
			return "", false
		}
	}
	before, after := body, ""
	if at := strings.LastIndexByte(body, mark); mark != 0 && at >= 0 {
		before, after = body[:at], body[at+1:]
	}
	before, ok := ungrouped(before)
	if !ok || !digits(before+after) || before+after == "" {
		return "", true
	}
	return sign + "0" + before + "." + after + "0" + exponent, true
}

// grouping are the marks between thousands.
const grouping = ".,'\u2019 \u00a0\u202f"

// ungrouped removes the marks between thousands, which all are the same and have three digits behind them.
func ungrouped(whole string) (string, bool) {
	at := strings.IndexAny(whole, grouping)
	if at < 0 {
		return whole, true
	}
	mark := []rune(whole[at:])[0]
	groups := strings.Split(whole, string(mark))
	for i, g := range groups {
		if !digits(g) || i > 0 && len(g) != 3 || i == 0 && (len(g) > 3 || g == "") {
			return "", false
		}
	}
	return strings.Join(groups, ""), true
}

func digits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// markOf returns the mark before the decimals of a number without a sign, 0 if there is none, and whether that
// is certain: 1,234 may be two numbers, while 12,5 or 1.234,5 are one.
func markOf(body string) (mark byte, sure bool) {
	points, commas := strings.Count(body, "."), strings.Count(body, ",")
	last := strings.LastIndexAny(body, ".,")
	switch {
	case last < 0, points > 1 && commas == 0, commas > 1 && points == 0: // nothing, or thousands only
		return 0, true
	case points > 0 && commas > 0:
		return body[last], true
	}
	before, after := body[:last], body[last+1:]
	return body[last], len(after) != 3 || before == "" || before[0] == '0' || len(before) > 3 || !digits(before)
}

// mark finds the mark before the decimals in a table, by a number in which it is certain. It returns 0 if
// there is no such number.
func (r *Reader) mark(text string, separator rune) byte {
	var sure, doubtful [2]bool // a point, a comma
	rows := &Reader{file: r.file, columns: r.columns, csv: parser(text, separator), place: r.place}
	for rows.next() && !(sure[0] && sure[1]) {
		for i, c := range r.columns {
			body, _, _ := strings.Cut(strings.ToLower(strings.TrimLeft(r.bare(rows.Text(i)), "+-")), "e")
			if !c.Number || strings.Trim(body, "0123456789"+grouping) != "" {
				continue
			}
			mark, is := markOf(body)
			switch { // a mark that occurs twice stands between thousands, so that the other one is for decimals
			case strings.Count(body, ".") > 1:
				mark = ','
			case strings.Count(body, ",") > 1:
				mark = '.'
			}
			if mark != 0 {
				at := strings.IndexByte(".,", mark)
				sure[at], doubtful[at] = sure[at] || is, doubtful[at] || !is
			}
		}
	}
	switch {
	case sure[0] && sure[1]:
		return 0
	case sure[1]:
		return ','
	case sure[0], !doubtful[0] && !doubtful[1]:
		return '.'
	}
	return 0
}
