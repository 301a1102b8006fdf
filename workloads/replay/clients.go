// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// minSerialDigits is the minimum length at which a number is treated as a serial number, such as an IMEI, instead of a
// client index.
const minSerialDigits = 8

// assignClientNumbers numbers the clients of a trace in the sort order of their names. It returns nil if the trace
// already uses client indexes.
func assignClientNumbers(r *csvtable.Reader, column csvtable.Column) map[string]int {
	if r.Position(clientColumn) == 0 {
		return nil
	}
	defer r.Rewind()
	var names []string
	numbers, named := map[string]int{}, !column.Number
	for r.Next() {
		cell := r.Text(clientColumn)
		if _, seen := numbers[cell]; !seen && !csvtable.Blank(cell) {
			cell = strings.Clone(cell)
			names, numbers[cell] = append(names, cell), 0
			_, err := strconv.ParseUint(cell, 10, 64)
			named = named || !r.IsNumber(clientColumn) || strings.Count(cell, ".") > 1 ||
				err == nil && len(strings.TrimLeft(cell, "0")) >= minSerialDigits
		}
	}
	if !named {
		return nil
	}
	slices.Sort(names)
	for i, name := range names {
		numbers[name] = i
	}
	return numbers
}

// readClient returns the client of the current row, or [Left] if the row names none.
func readClient(r *csvtable.Reader, names map[string]int) int {
	if names == nil {
		if number, ok := r.Number(clientColumn, 0, MaxClient-1); ok {
			return int(number)
		}
	} else if number, ok := names[r.Text(clientColumn)]; ok {
		if number >= MaxClient {
			r.Failf(clientColumn, "has %d different names; the limit is %d", len(names), MaxClient)
		}
		return number
	}
	return Left
}
