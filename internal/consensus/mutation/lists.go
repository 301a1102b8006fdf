// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// entryCount returns the length of a list. A byte string counts as a list of signatures if its length allows that.
func entryCount(v reflect.Value) int {
	switch {
	case v.Kind() != reflect.Slice:
		return 0
	case !isBytes(v):
		return v.Len()
	case v.Len() > protocols.SignatureSize && v.Len()%protocols.SignatureSize == 0:
		return v.Len() / protocols.SignatureSize
	}
	return 0
}

// drawRows returns the indexes of the entries that make up a changed list. count must be positive.
func (ed *editor) drawRows(kind Kinds, count int) (rows []int) {
	if kind == Empty {
		return nil
	}
	for i := range count {
		rows = append(rows, i)
	}
	variant, at := ed.IntN(4), ed.IntN(count)
	next := (at + 1) % count
	switch {
	case kind == Short && variant == 0:
		return rows[:at]
	case kind == Short && variant == 1:
		return rows[:count-1]
	case kind == Short:
		return slices.Delete(rows, at, at+1)
	case variant == 0:
		return slices.Repeat([]int{at}, max(count, 2))
	case variant == 1 || count == 1:
		return append(rows, at)
	case variant == 2:
		rows[at] = next
	default:
		rows[at], rows[next] = next, at
	}
	return rows
}

// changeList removes, repeats or reorders the entries of a list. Certificates store signers and signatures in parallel
// lists or in a bitmap. The same change is therefore usually applied to sibling lists of equal length, and to a sibling
// bitmap with one set bit per entry.
func (ed *editor) changeList(kind Kinds, f field) {
	count, columns := entryCount(f.Value), []reflect.Value{f.Value}
	if count == 0 { // the same change has emptied this list as a sibling
		return
	}
	if ed.IntN(4) > 0 && f.parent.Kind() == reflect.Struct {
		columns = nil
		for i := range f.parent.NumField() {
			columns = append(columns, f.parent.Field(i))
		}
	}
	rows := ed.drawRows(kind, count)
	for _, c := range columns {
		switch {
		case !c.CanSet():
		case entryCount(c) == count:
			width, out := c.Len()/count, reflect.MakeSlice(c.Type(), 0, 0)
			for _, i := range rows {
				out = reflect.AppendSlice(out, c.Slice(i*width, (i+1)*width))
			}
			c.Set(out)
		case kind != Repeat && isBytes(c) && c.Len() <= (len(ed.mutator.replicas)+7)/8:
			keepBits(c.Bytes(), count, rows)
		}
	}
}

// keepBits numbers the set bits of a bitmap from 0, and clears each bit whose number is not listed in rows. It does
// nothing unless the number of set bits equals the given count.
func keepBits(bitmap []byte, count int, rows []int) {
	var set []int
	for i := range 8 * len(bitmap) {
		if bitmap[i/8]>>(i%8)&1 == 1 {
			set = append(set, i)
		}
	}
	for rank, i := range set {
		if len(set) == count && !slices.Contains(rows, rank) {
			bitmap[i/8] &^= 1 << (i % 8)
		}
	}
}
