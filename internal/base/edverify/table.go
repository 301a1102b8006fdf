// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"sync"

	"filippo.io/edwards25519"
)

// table holds multiples of a point P. Row j holds [m][2^(j*span)]P for each odd m below 2^(window-1). Multiplying P by
// a scalar then needs span doublings and about 253/(window+1) additions.
type table struct {
	window, span uint // span is a power of two
	multiples    []addend
}

const (
	scalarBits = 256
	// The window widths in bits. A public key's table has 16 multiples per row, and the base point's table has 64.
	keyWindowBits, baseWindowBits = 6, 8
	// largeTableSpan is the span of a table with eight rows, which needs fewer doublings. The extra rows speed up only
	// unbatched verification, because the signatures of a batch already share their doublings.
	largeTableSpan = 32
)

// newTables returns a table for each point.
func newTables(points []point, window, span uint) []*table {
	if len(points) == 0 {
		return nil
	}
	perRow := 1 << (window - 2)
	size := perRow * int(scalarBits/span)
	multiples := make([]point, 0, size*len(points))
	for _, p := range points {
		for row := range scalarBits / span {
			if row > 0 {
				p.double(int(span))
			}
			odd, step := p, p
			step.double(1)
			multiples = append(multiples, odd)
			for range perRow - 1 {
				odd.add(step)
				multiples = append(multiples, odd)
			}
		}
	}
	all := make([]addend, len(multiples))
	toAddends(all, multiples)
	tables := make([]*table, len(points))
	for i := range tables { // copied, so that one cached table does not keep the others alive
		tables[i] = &table{window, span, append([]addend(nil), all[i*size:][:size]...)}
	}
	return tables
}

// baseTable is the table of the base point B.
var baseTable = sync.OnceValue(func() *table {
	b := []decoding{{bytes: [32]byte(edwards25519.NewGeneratorPoint().Bytes())}}
	decode(b)
	return newTables([]point{b[0].point()}, baseWindowBits, largeTableSpan)[0]
})
