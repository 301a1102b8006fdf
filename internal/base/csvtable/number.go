// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"math/big"
	"strconv"
	"strings"
)

// Blank reports whether a cell holds no value. Such a cell is empty, or holds a dash or a placeholder such as NaN, as
// data frames and databases write for missing values.
func Blank(cell string) bool {
	switch strings.ToLower(cell) {
	case "", "-", "–", "—", "nan", "na", "n/a", "<na>", "#n/a", "null", "none", "nat":
		return true
	}
	return false
}

// Number parses a cell as a number, and returns it multiplied by 10^decimals and rounded to the nearest integer. The
// result must be from 0 to limit. If decimals is 0, the number must be whole; 3.0 counts as whole. Number returns false
// for an empty or invalid cell.
func (r *Reader) Number(column, decimals int, limit int64) (int64, bool) {
	whole, cell := decimals == 0, r.trimUnit(r.Text(column))
	if v, ok := r.parseSimple(cell, decimals); ok && v <= limit {
		return v, true
	}
	if Blank(cell) || r.err != nil {
		return 0, false
	}
	plain, ok := r.normalizeNumber(cell, whole)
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
	if v.Sign() < 0 || v.Cmp(new(big.Rat).SetInt64(limit)) > 0 {
		r.Failf(column, "is %q; allowed is 0 to %s", cell, new(big.Rat).SetFrac(big.NewInt(limit), scale).FloatString(0))
		return 0, false
	}
	v.Add(v, big.NewRat(1, 2))
	return new(big.Int).Div(v.Num(), v.Denom()).Int64(), true
}

// IsNumber reports whether the cell of a column has the form of a number.
func (r *Reader) IsNumber(column int) bool {
	plain, unambiguous := r.normalizeNumber(r.Text(column), false)
	return plain != "" || !unambiguous
}

// trimUnit returns a cell without its unit suffix (Reader.unit).
func (r *Reader) trimUnit(cell string) string {
	return strings.TrimSpace(strings.TrimSuffix(cell, r.unit))
}

// parseSimple is the fast path for cells that have only digits and at most one decimal point. It avoids math/big.
func (r *Reader) parseSimple(cell string, decimals int) (int64, bool) {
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
		case c == '.' && r.decimalMark == '.' && !point && i > 0 && i < len(cell)-1:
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

// normalizeNumber rewrites a number so that it has a decimal point and no thousands separators. It returns false if the
// cell is ambiguous, and "" if the cell is not a number.
func (r *Reader) normalizeNumber(cell string, whole bool) (string, bool) {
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
	mark, sure := decimalMarkOf(body)
	if mark != 0 && !sure {
		switch {
		case r.decimalMark != 0:
			mark = r.decimalMark // the other mark separates thousands
		case mark == ',' || whole || r.start.separator == ';':
			// The cell is ambiguous. A point in a fractional column is assumed to be a decimal mark, except between
			// semicolons, which spreadsheets use in the locales where a point separates thousands.
			return "", false
		}
	}
	before, after := body, ""
	if at := strings.LastIndexByte(body, mark); mark != 0 && at >= 0 {
		before, after = body[:at], body[at+1:]
	}
	before, ok := removeGrouping(before)
	if !ok || !isDigits(before+after) || before+after == "" {
		return "", true
	}
	return sign + "0" + before + "." + after + "0" + exponent, true
}

// thousandsSeparators lists the characters that may separate groups of digits.
const thousandsSeparators = ".,'\u2019 \u00a0\u202f"

// removeGrouping removes the thousands separators. They must all be the same, and three digits must follow each.
func removeGrouping(whole string) (string, bool) {
	at := strings.IndexAny(whole, thousandsSeparators)
	if at < 0 {
		return whole, true
	}
	mark := []rune(whole[at:])[0]
	groups := strings.Split(whole, string(mark))
	for i, g := range groups {
		if !isDigits(g) || i > 0 && len(g) != 3 || i == 0 && (len(g) > 3 || g == "") {
			return "", false
		}
	}
	return strings.Join(groups, ""), true
}

func isDigits(s string) bool { return strings.Trim(s, "0123456789") == "" }

// decimalMarkOf returns the decimal mark of an unsigned number, or 0 if it has none. sure is false if the number is
// ambiguous: 1,234 has two readings, whereas 12,5 and 1.234,5 have only one.
func decimalMarkOf(body string) (mark byte, sure bool) {
	points, commas := strings.Count(body, "."), strings.Count(body, ",")
	last := strings.LastIndexAny(body, ".,")
	switch {
	case last < 0, points > 1 && commas == 0, commas > 1 && points == 0: // no marks, or only thousands separators
		return 0, true
	case points > 0 && commas > 0:
		return body[last], true
	}
	before, after := body[:last], body[last+1:]
	return body[last], len(after) != 3 || before == "" || before[0] == '0' || len(before) > 3 || !isDigits(before)
}

// detectDecimalMark infers a table's decimal mark from its unambiguous numbers. It returns 0 if the mark cannot be
// determined.
func (r *Reader) detectDecimalMark(text string, separator rune) byte {
	var sure, doubtful [2]bool // index 0 is the point, and index 1 the comma
	rows := &Reader{file: r.file, columns: r.columns, csv: newParser(text, separator), columnPositions: r.columnPositions}
	for rows.readLine() && !(sure[0] && sure[1]) {
		for i, c := range r.columns {
			body, _, _ := strings.Cut(strings.ToLower(strings.TrimLeft(r.trimUnit(rows.Text(i)), "+-")), "e")
			if !c.Number || strings.Trim(body, "0123456789"+thousandsSeparators) != "" {
				continue
			}
			mark, is := decimalMarkOf(body)
			switch { // a mark that occurs twice separates thousands, so the other mark is the decimal mark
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
