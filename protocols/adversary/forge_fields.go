// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Forgeable reports whether the attack "forge" can reach all content of a message type. It cannot change maps,
// interfaces, or structs that have only unexported fields.
func Forgeable(mt *protocols.MessageType) bool { return reachable(reflect.TypeOf(mt.New()), nil) }

func reachable(t reflect.Type, outer []reflect.Type) bool {
	if slices.Contains(outer, t) {
		return true
	}
	switch outer = append(outer, t); t.Kind() {
	case reflect.Map, reflect.Interface:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return reachable(t.Elem(), outer)
	case reflect.Struct:
		exported := t.NumField() == 0
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() || f.Anonymous {
				if exported = true; !reachable(f.Type, outer) {
					return false
				}
			}
		}
		return exported
	}
	return true
}

// field is a settable value inside a message, with the struct or list that contains it.
type field struct {
	reflect.Value
	parent reflect.Value
}

// fields returns the values in a message, at any depth, for which keep is true. Byte strings are not split.
func fields(m protocols.WireMessage, keep func(field) bool) (found []field) {
	var walk func(f field)
	walk = func(f field) {
		if f.CanSet() && f.parent.IsValid() && keep(f) {
			found = append(found, f)
		}
		switch kind := f.Kind(); {
		case kind == reflect.Pointer && !f.IsNil():
			walk(field{f.Elem(), f.parent})
		case kind == reflect.Struct:
			for i := range f.NumField() {
				if inner := f.Field(i); inner.CanSet() || f.Type().Field(i).Anonymous {
					walk(field{inner, f.Value})
				}
			}
		case (kind == reflect.Slice || kind == reflect.Array) && !isBytes(f.Value):
			for i := range f.Len() {
				walk(field{f.Index(i), f.Value})
			}
		}
	}
	walk(field{Value: reflect.ValueOf(m)})
	return found
}

func isBytes(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Type().Elem().Kind() == reflect.Uint8
}

func is[T any](f field) bool { return f.Type() == reflect.TypeFor[T]() }

// replaceAuthor replaces the author of a message: the first field that holds its id, outside lists of ids.
func replaceAuthor(m protocols.WireMessage, author, to protocols.NodeID) {
	if found := fields(m, func(f field) bool {
		return is[protocols.NodeID](f) && f.Int() == int64(author) && f.parent.Kind() == reflect.Struct
	}); len(found) > 0 {
		found[0].SetInt(int64(to))
	}
}

// editor changes the fields of a message.
type editor struct {
	*rand.Rand
	hasher   protocols.Hasher
	n        int                   // replicas
	donor    protocols.WireMessage // the source of stale values
	replaced []replacement
}

// apply makes one change of a kind, and reports whether the message has a suitable field.
func (ed *editor) apply(kind string, m protocols.WireMessage) bool {
	some := func(change func(field), suitable func(field) bool) bool {
		found := fields(m, suitable)
		if len(found) == 0 {
			return false
		}
		f := pick(found, ed.Rand)
		before := hashInput(f.Value)
		if change(f); len(before) > 0 {
			ed.replaced = append(ed.replaced, replacement{before, hashInput(f.Value)})
		}
		return true
	}
	switch kind {
	case forgeRequest:
		if r, ok := m.(*protocols.Request); ok {
			ed.request(r)
			return true
		}
		return some(func(f field) { ed.request(f.Addr().Interface().(*protocols.Request)) }, is[protocols.Request])
	case forgeEmpty, forgeShort, forgeRepeat:
		return some(func(f field) { ed.list(kind, f) }, func(f field) bool { return entries(f.Value) > 0 })
	case forgeStale:
		donors := make(map[reflect.Type][]reflect.Value)
		for _, d := range fields(ed.donor, func(f field) bool { return !isScalar(f) }) {
			donors[d.Type()] = append(donors[d.Type()], d.Value)
		}
		if ed.IntN(4) == 0 { // one more entry, even in a list that correct replicas leave empty
			return some(func(f field) {
				f.Set(reflect.Append(f.Value, pick(append(donors[f.Type().Elem()], reflect.Zero(f.Type().Elem())), ed.Rand)))
			}, func(f field) bool {
				return f.Kind() == reflect.Slice && !isBytes(f.Value) && f.Type().Elem().Kind() != reflect.Pointer
			})
		}
		return some(func(f field) { f.Set(pick(donors[f.Type()], ed.Rand)) }, func(f field) bool { return donors[f.Type()] != nil })
	case forgeField:
		return some(ed.scalar, func(f field) bool { return isScalar(f) || isBytes(f.Value) && f.Len() > 0 })
	}
	return false
}

func isScalar(f field) bool { return f.CanInt() || f.CanUint() || f.Kind() == reflect.Bool }

// hashInput returns the bytes by which a number or digest most likely enters a hash, or nil.
func hashInput(v reflect.Value) []byte {
	switch {
	case v.CanUint():
		return binary.BigEndian.AppendUint64(nil, v.Uint())[8-v.Type().Size():]
	case v.Kind() == reflect.Array && isBytes(v):
		return bytes.Clone(v.Bytes())
	}
	return nil
}

func (ed *editor) request(r *protocols.Request) {
	switch choice := ed.IntN(4); {
	case choice == 0 || len(r.Ident) > 0:
		r.Timestamp++
	case choice == 1: // the identifier form has the digest of the body
		d := r.Digest(ed.hasher)
		r.Op, r.Ident = nil, d[:]
	default:
		r.Op = append(slices.Clip(r.Op), 1)
	}
	if ed.IntN(8) == 0 {
		r.Signed, r.Auth = ed.IntN(2) == 0, nil
	}
}

func (ed *editor) scalar(f field) {
	switch {
	case is[protocols.NodeID](f):
		f.SetInt(int64(ed.IntN(ed.n+2) - 1))
	case f.CanInt():
		f.SetInt(int64(ed.number(uint64(f.Int()))))
	case f.CanUint():
		f.SetUint(ed.number(f.Uint()))
	case f.Kind() == reflect.Bool:
		f.SetBool(!f.Bool())
	case ed.IntN(4) == 0:
		f.SetZero()
	case f.Kind() == reflect.Slice && ed.IntN(4) == 0:
		f.SetLen(f.Len() - 1)
	default:
		f.Bytes()[ed.IntN(f.Len())] ^= 1 << ed.IntN(8)
	}
}

// number returns a replacement for x. It favours the next round, and the next round with the same leader.
func (ed *editor) number(x uint64) uint64 {
	return pick([]uint64{x + 1, x + 1, x + 1, x - 1, x - 1, x + 2, x + uint64(ed.n), 0, x + 1<<40, math.MaxUint64, math.MaxUint64 - 1<<ed.IntN(10)}, ed.Rand)
}

// entries returns the length of a list. A byte string counts as a list of signatures if its length allows that.
func entries(v reflect.Value) int {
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

// list empties a list, removes an entry, or repeats one. It mostly does the same to the other lists of the struct that
// have as many entries, and to a bitmap with as many bits, because certificates keep signers and signatures that way.
func (ed *editor) list(kind string, f field) {
	count, columns := entries(f.Value), []reflect.Value{f.Value}
	if f.parent.Kind() == reflect.Struct && ed.IntN(8) > 0 {
		columns = nil
		for i := range f.parent.NumField() {
			columns = append(columns, f.parent.Field(i))
		}
	}
	var rows []int // the entries of the result
	for i := 0; i < count && kind != forgeEmpty; i++ {
		rows = append(rows, i)
	}
	at := ed.IntN(count)
	switch {
	case kind == forgeShort:
		rows = slices.Delete(rows, at, at+1)
	case kind == forgeRepeat && ed.IntN(2) == 0:
		rows = slices.Repeat([]int{at}, max(count, 2))
	case kind == forgeRepeat:
		rows[at] = (at + 1) % count
	}
	for _, c := range columns {
		switch {
		case !c.CanSet():
		case entries(c) == count:
			width, out := c.Len()/count, reflect.MakeSlice(c.Type(), 0, 0)
			for _, i := range rows {
				out = reflect.AppendSlice(out, c.Slice(i*width, (i+1)*width))
			}
			c.Set(out)
		case kind != forgeRepeat && isBytes(c) && c.Len() <= (ed.n+7)/8:
			keepBits(c.Bytes(), count, rows)
		}
	}
}

// keepBits clears the set bits whose rank is not in rows, if the bitmap has count of them.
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
