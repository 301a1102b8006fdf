// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"
	"reflect"
)

// maxSeenPerType bounds the values of one type that a mutator stores. At the bound, a new value replaces a random one.
const maxSeenPerType = 32

// mutator changes one randomly chosen part of any value: an exported field, a list element or a whole list. It copies
// each pointer's target and each list on the way, so that the original data stays unchanged for its other users.
type mutator struct {
	rand *rand.Rand
	seen map[reflect.Type][]reflect.Value
}

// observe stores v and its parts, to use them in later mutations. v must not change afterwards.
func (m *mutator) observe(v reflect.Value) {
	if m.seen == nil {
		m.seen = make(map[reflect.Type][]reflect.Value)
	}
	if list := m.seen[v.Type()]; len(list) < maxSeenPerType {
		m.seen[v.Type()] = append(list, v)
	} else {
		list[m.rand.IntN(len(list))] = v
	}
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		m.observe(v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() && !field.IsZero() {
				m.observe(field)
			}
		}
	case v.Kind() == reflect.Slice && v.Len() > 0:
		m.observe(v.Index(m.rand.IntN(v.Len())))
	}
}

// mutate changes one part of v, which must be settable.
func (m *mutator) mutate(v reflect.Value) {
	odds := 3
	if k := v.Kind(); k == reflect.Struct || k == reflect.Pointer || k == reflect.Slice {
		odds = 10
	}
	if seen := m.seen[v.Type()]; len(seen) > 0 && m.rand.IntN(odds) == 0 {
		v.Set(pickRandom(m.rand, seen))
		return
	}
	switch {
	case v.CanUint():
		v.SetUint(m.mutateNumber(v.Uint(), v.Type().Bits()))
	case v.CanInt():
		v.SetInt(int64(m.mutateNumber(uint64(v.Int()), v.Type().Bits())))
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.Kind() == reflect.String:
		v.SetString(v.String() + "x")
	case v.Kind() == reflect.Array && m.rand.IntN(4) == 0:
		v.SetZero()
	case v.Kind() == reflect.Array:
		m.mutate(v.Index(m.pickIndex(v.Len())))
	case v.Kind() == reflect.Pointer && !v.IsNil():
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		m.mutate(target.Elem())
	case v.Kind() == reflect.Slice:
		m.mutateList(v, reflect.Value{})
	case v.Kind() == reflect.Struct:
		m.mutateStruct(v)
	}
}

// mutateNumber returns a neighbour of n, or an extreme value with the given number of bits.
func (m *mutator) mutateNumber(n uint64, bits int) uint64 {
	top := uint64(1) << (bits - 1)
	return oneOf(m.rand, n+1, n+1, n-1, n-1, n+2, 2*n, 0, 1, top-1, top, 2*top-1, n^1<<m.rand.IntN(bits))
}

// pickIndex prefers the first and the last element, at which loops tend to be wrong.
func (m *mutator) pickIndex(n int) int { return oneOf(m.rand, 0, n-1, m.rand.IntN(n), m.rand.IntN(n)) }

func (m *mutator) mutateStruct(v reflect.Value) {
	i := m.pickField(v.Type())
	field := v.Field(i)
	if field.Kind() == reflect.Slice && i+1 < v.NumField() && m.rand.IntN(4) > 0 {
		if next := v.Field(i + 1); next.CanSet() && next.Kind() == reflect.Slice && next.Len() == field.Len() {
			m.mutateList(field, next)
			return
		}
	}
	m.mutate(field)
}

// pickField returns the index of an exported field, of which the type must have one. In most draws, a field weighs
// as much as all its nested fields, so that deep fields are not neglected.
func (m *mutator) pickField(t reflect.Type) (picked int) {
	flat, total := m.rand.IntN(4) > 0, 0
	for i := range t.NumField() {
		if field := t.Field(i); field.IsExported() {
			weight := 1
			if flat {
				weight = countLeaves(field.Type)
			}
			if total += weight; m.rand.IntN(total) < weight {
				picked = i
			}
		}
	}
	return picked
}

// countLeaves counts the fields in a type, at any depth. A list counts as one more than its element.
func countLeaves(t reflect.Type) (count int) {
	switch t.Kind() {
	case reflect.Pointer:
		count = countLeaves(t.Elem())
	case reflect.Slice:
		count = 1 + countLeaves(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			count += countLeaves(t.Field(i).Type)
		}
	}
	return max(count, 1)
}

// mutateList changes an element, or drops, duplicates, reorders or adds elements. If parallel is valid, it is a list
// whose elements belong to those of v, like signatures to signers, and it is rearranged in the same way.
func (m *mutator) mutateList(v, parallel reflect.Value) {
	if v.Len() == 0 {
		if seen := m.seen[v.Type().Elem()]; len(seen) > 0 {
			v.Set(reflect.Append(reflect.Zero(v.Type()), pickRandom(m.rand, seen)))
		}
		return
	}
	order := make([]int, v.Len())
	for i := range order {
		order[i] = i
	}
	i, j, changed := m.pickIndex(v.Len()), m.pickIndex(v.Len()), -1
	switch m.rand.IntN(12) {
	case 0:
		order = append(order[:i], order[i+1:]...)
	case 1:
		order = order[:i]
	case 2:
		order = order[i+1:]
	case 3:
		order[i], order[j] = j, i
	case 4:
		order[i] = j
	case 5:
		order = append(order, i)
	case 6:
		order, changed = append(order, i), v.Len()
	default:
		changed = i
	}
	rearrange(v, order)
	if parallel.IsValid() {
		rearrange(parallel, order)
	}
	if changed >= 0 {
		m.mutate(v.Index(changed))
	}
}

// rearrange replaces a list with a new one that has the elements with the given indexes.
func rearrange(list reflect.Value, order []int) {
	out := reflect.MakeSlice(list.Type(), len(order), len(order))
	for i, from := range order {
		out.Index(i).Set(list.Index(from))
	}
	list.Set(out)
}
