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
func Forgeable(mt *protocols.MessageType) bool { return isForgeableType(reflect.TypeOf(mt.New()), nil) }

func isForgeableType(t reflect.Type, outer []reflect.Type) bool {
	if slices.Contains(outer, t) {
		return true
	}
	switch outer = append(outer, t); t.Kind() {
	case reflect.Map, reflect.Interface:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return isForgeableType(t.Elem(), outer)
	case reflect.Struct:
		exported := t.NumField() == 0
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() || f.Anonymous {
				if exported = true; !isForgeableType(f.Type, outer) {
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

// findFields returns the values in a message, at any depth, that satisfy the given predicate. A byte string counts as
// one value.
func findFields(m protocols.WireMessage, keep func(field) bool) (found []field) {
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

func hasType[T any](f field) bool { return f.Type() == reflect.TypeFor[T]() }

// replaceAuthor changes the author of a message. It overwrites the first field that holds the author's ID, ignoring
// lists of IDs.
func replaceAuthor(m protocols.WireMessage, author, to protocols.NodeID) {
	if found := findFields(m, func(f field) bool {
		return hasType[protocols.NodeID](f) && f.Int() == int64(author) && f.parent.Kind() == reflect.Struct
	}); len(found) > 0 {
		found[0].SetInt(int64(to))
	}
}

// fieldEditor changes the fields of a message.
type fieldEditor struct {
	*rand.Rand
	hasher       protocols.Hasher
	replicaCount int                   // the number of replicas
	donor        protocols.WireMessage // another message, from which stale field values are copied
	replacements []replacement
}

// apply makes one change to m, using the given kind of forgery. It returns false if m has no field that suits this
// kind.
func (ed *fieldEditor) apply(kind string, m protocols.WireMessage) bool {
	some := func(change func(field), suitable func(field) bool) bool {
		found := findFields(m, suitable)
		if len(found) == 0 {
			return false
		}
		f := pickRandom(found, ed.Rand)
		before := hashInput(f.Value)
		if change(f); len(before) > 0 {
			ed.replacements = append(ed.replacements, replacement{before, hashInput(f.Value)})
		}
		return true
	}
	switch kind {
	case forgeRequest:
		if r, ok := m.(*protocols.Request); ok {
			ed.changeRequest(r)
			return true
		}
		return some(func(f field) { ed.changeRequest(f.Addr().Interface().(*protocols.Request)) }, hasType[protocols.Request])
	case forgeEmpty, forgeShort, forgeRepeat:
		return some(func(f field) { ed.changeList(kind, f) }, func(f field) bool { return entryCount(f.Value) > 0 })
	case forgeStale:
		donors := make(map[reflect.Type][]reflect.Value)
		for _, d := range findFields(ed.donor, func(f field) bool { return !isScalar(f) }) {
			donors[d.Type()] = append(donors[d.Type()], d.Value)
		}
		// Sometimes append an entry to a list. This also reaches lists that correct replicas always leave empty.
		if ed.IntN(4) == 0 {
			return some(func(f field) {
				f.Set(reflect.Append(f.Value, pickRandom(append(donors[f.Type().Elem()], reflect.Zero(f.Type().Elem())), ed.Rand)))
			}, func(f field) bool {
				return f.Kind() == reflect.Slice && !isBytes(f.Value) && f.Type().Elem().Kind() != reflect.Pointer
			})
		}
		return some(func(f field) { f.Set(pickRandom(donors[f.Type()], ed.Rand)) }, func(f field) bool {
			return donors[f.Type()] != nil
		})
	case forgeField:
		return some(ed.changeScalar, func(f field) bool { return isScalar(f) || isBytes(f.Value) && f.Len() > 0 })
	}
	return false
}

func isScalar(f field) bool { return f.CanInt() || f.CanUint() || f.Kind() == reflect.Bool }

// hashInput returns a guess at the bytes that encode v when a protocol hashes v. It returns nil unless v is a number or
// a digest.
func hashInput(v reflect.Value) []byte {
	switch {
	case v.CanUint():
		return binary.BigEndian.AppendUint64(nil, v.Uint())[8-v.Type().Size():]
	case v.Kind() == reflect.Array && isBytes(v):
		return bytes.Clone(v.Bytes())
	}
	return nil
}

func (ed *fieldEditor) changeRequest(r *protocols.Request) {
	switch choice := ed.IntN(4); {
	case choice == 0 || len(r.Ident) > 0:
		r.Timestamp++
	case choice == 1: // replace the operation with the request's digest
		d := r.Digest(ed.hasher)
		r.Op, r.Ident = nil, d[:]
	default:
		r.Op = append(slices.Clip(r.Op), 1)
	}
	if ed.IntN(8) == 0 {
		r.Signed, r.Auth = ed.IntN(2) == 0, nil
	}
}

func (ed *fieldEditor) changeScalar(f field) {
	switch {
	case hasType[protocols.NodeID](f):
		f.SetInt(int64(ed.IntN(ed.replicaCount+2) - 1))
	case f.CanInt():
		f.SetInt(int64(ed.forgeNumber(uint64(f.Int()))))
	case f.CanUint():
		f.SetUint(ed.forgeNumber(f.Uint()))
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

// forgeNumber returns a random replacement for x. Since x often identifies a round or view, the candidates include the
// next round (x+1) and the next round with the same leader (x+n).
func (ed *fieldEditor) forgeNumber(x uint64) uint64 {
	return pickRandom([]uint64{x + 1, x + 1, x + 1, x - 1, x - 1, x + 2, x + uint64(ed.replicaCount), 0, x + 1<<40, math.MaxUint64, math.MaxUint64 - 1<<ed.IntN(10)}, ed.Rand)
}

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

// changeList empties a list, removes an entry, or repeats an entry. Certificates store signers and signatures in
// parallel lists or in a bitmap. The same change is therefore usually applied to sibling lists of equal length, and to
// a sibling bitmap with one set bit per entry.
func (ed *fieldEditor) changeList(kind string, f field) {
	count, columns := entryCount(f.Value), []reflect.Value{f.Value}
	if f.parent.Kind() == reflect.Struct && ed.IntN(8) > 0 {
		columns = nil
		for i := range f.parent.NumField() {
			columns = append(columns, f.parent.Field(i))
		}
	}
	var rows []int // the indexes of the original entries that make up the result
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
		case entryCount(c) == count:
			width, out := c.Len()/count, reflect.MakeSlice(c.Type(), 0, 0)
			for _, i := range rows {
				out = reflect.AppendSlice(out, c.Slice(i*width, (i+1)*width))
			}
			c.Set(out)
		case kind != forgeRepeat && isBytes(c) && c.Len() <= (ed.replicaCount+7)/8:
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
