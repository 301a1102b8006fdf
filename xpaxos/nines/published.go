// SPDX-License-Identifier: Apache-2.0

package nines

// Table is one of the reliability tables in the paper's long version.
type Table struct {
	Number int
	T      int
	// Available is true for an availability table and false for a consistency table.
	Available bool
	Cells     []Cell
}

// Cell is one value of a Table: the nines of a system under one fault model, for a given replica reliability.
type Cell struct {
	Model   string // CFT, XFT or BFT
	Replica Replica
	Printed int
	// Misprinted is set if the paper's own formulas give a different value.
	Misprinted bool
}

// Calculate returns the value of a cell according to the paper's formulas.
func (t *Table) Calculate(c Cell) (int, error) {
	r, err := Calculate(t.T, c.Replica)
	if err != nil {
		return 0, err
	}
	m := r.Consistency
	if t.Available {
		m = r.Availability
	}
	switch c.Model {
	case "CFT":
		return Of(m.CFT), nil
	case "XFT":
		return Of(m.XFT), nil
	}
	return Of(m.BFT), nil
}

// consistencyRow is a row of a consistency table. xft has one column for each Sync from 2 to 6.
type consistencyRow struct {
	benign, correct int
	xft             [5]int
	cft, bft        int
}

// availabilityRow is a row of an availability table. cft has one column for each Benign from avail+1 to 8.
type availabilityRow struct {
	avail    int
	cft      []int
	bft, xft int
}

// Published returns tables 5 to 8 of the paper, with their cells as printed.
func Published() []Table {
	return []Table{
		{Number: 5, T: 1, Cells: consistencyCells(1, []consistencyRow{
			{3, 2, [5]int{3, 4, 4, 4, 4}, 2, 5},
			{4, 2, [5]int{4, 5, 5, 5, 5}, 3, 7},
			{4, 3, [5]int{5, 5, 6, 6, 6}, 3, 7},
			{5, 2, [5]int{5, 6, 6, 6, 6}, 4, 9},
			{5, 3, [5]int{6, 6, 7, 7, 7}, 4, 9},
			{5, 4, [5]int{6, 7, 7, 8, 8}, 4, 9},
			{6, 2, [5]int{6, 7, 7, 7, 7}, 5, 11},
			{6, 3, [5]int{7, 7, 8, 8, 8}, 5, 11},
			{6, 5, [5]int{7, 8, 9, 9, 10}, 5, 11},
			{7, 2, [5]int{7, 8, 8, 8, 8}, 6, 13},
			{7, 3, [5]int{8, 8, 9, 9, 9}, 6, 13},
			{7, 4, [5]int{8, 9, 9, 10, 10}, 6, 13},
			{7, 6, [5]int{8, 9, 10, 11, 11}, 6, 13},
			{8, 2, [5]int{8, 9, 9, 9, 9}, 7, 15},
			{8, 4, [5]int{9, 10, 10, 11, 11}, 7, 15},
			{8, 5, [5]int{9, 10, 11, 11, 12}, 7, 15},
			{8, 6, [5]int{9, 10, 11, 12, 12}, 7, 15},
			{8, 7, [5]int{9, 10, 11, 12, 13}, 7, 15},
		})},
		{Number: 6, T: 2, Cells: consistencyCells(2, []consistencyRow{
			{3, 2, [5]int{4, 5, 5, 5, 5}, 2, 7},
			{4, 2, [5]int{5, 6, 6, 6, 6}, 3, 10},
			{4, 3, [5]int{6, 7, 8, 8, 8}, 3, 10},
			{5, 2, [5]int{6, 7, 7, 7, 7}, 4, 13},
			{5, 3, [5]int{7, 8, 9, 9, 9}, 4, 13},
			{5, 4, [5]int{7, 9, 10, 11, 11}, 4, 13},
			{6, 2, [5]int{7, 8, 8, 8, 8}, 5, 16},
			{6, 4, [5]int{8, 10, 11, 12, 12}, 5, 16},
			{6, 5, [5]int{8, 10, 12, 13, 14}, 5, 16},
			{7, 2, [5]int{8, 9, 9, 9, 9}, 6, 19},
			{7, 3, [5]int{9, 19, 11, 11, 11}, 6, 19}, // 19 is a misprint for 10
			{7, 5, [5]int{9, 11, 13, 14, 15}, 6, 19},
			{7, 6, [5]int{9, 11, 13, 15, 16}, 6, 19},
			{8, 2, [5]int{9, 10, 10, 10, 10}, 7, 22},
			{8, 3, [5]int{10, 11, 12, 12, 12}, 7, 22},
			{8, 4, [5]int{10, 12, 13, 14, 14}, 7, 22},
			{8, 5, [5]int{10, 12, 13, 15, 16}, 7, 22}, // 13 is a misprint for 14
			{8, 7, [5]int{10, 12, 14, 16, 18}, 7, 22},
		})},
		{Number: 7, T: 1, Available: true, Cells: availabilityCells([]availabilityRow{
			{2, []int{2, 3, 3, 3, 3, 3}, 3, 3},
			{3, []int{3, 4, 5, 5, 5}, 5, 5},
			{5, []int{5, 6, 7}, 9, 9},
			{6, []int{6, 7}, 11, 11},
		})},
		{Number: 8, T: 2, Available: true, Cells: availabilityCells([]availabilityRow{
			{2, []int{2, 3, 4, 4, 4, 5}, 4, 5},
			{4, []int{4, 5, 6, 7}, 10, 11},
			{5, []int{5, 6, 7}, 13, 14},
			{6, []int{6, 7}, 16, 17},
		})},
	}
}

func consistencyCells(t int, rows []consistencyRow) []Cell {
	var out []Cell
	for _, row := range rows {
		r := Replica{Benign: row.benign, Correct: row.correct, Sync: 2}
		out = append(out,
			Cell{Model: "CFT", Replica: r, Printed: row.cft},
			Cell{Model: "BFT", Replica: r, Printed: row.bft})
		for _, n := range row.xft {
			wrong := t == 2 &&
				(r == Replica{Benign: 7, Correct: 3, Sync: 3} || r == Replica{Benign: 8, Correct: 5, Sync: 4})
			out = append(out, Cell{"XFT", r, n, wrong})
			r.Sync++
		}
	}
	return out
}

func availabilityCells(rows []availabilityRow) []Cell {
	var out []Cell
	for _, row := range rows {
		r := Replica{Benign: row.avail + 1, Avail: row.avail}
		out = append(out,
			Cell{Model: "XFT", Replica: r, Printed: row.xft},
			Cell{Model: "BFT", Replica: r, Printed: row.bft})
		for _, n := range row.cft {
			out = append(out, Cell{Model: "CFT", Replica: r, Printed: n})
			r.Benign++
		}
	}
	return out
}
