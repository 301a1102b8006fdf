// SPDX-License-Identifier: Apache-2.0

// Package fields enumerates and changes the exported fields of messages, and tests that a digest function depends on
// all of them. It imports no protocol, so the tests of any package can use it.
package fields

import (
	"reflect"
	"slices"
	"strings"
)

// Field is a value inside a message: a struct, a list, a pointer or a scalar. Byte strings count as scalars.
type Field struct {
	reflect.Value
	// Path holds the names of the struct fields that lead to the value, each after a dot. The elements of a list have the
	// same path as the list.
	Path string
	// Parent is the position of the enclosing field in the list that [Of] returns, or -1. End is the position after the
	// last field inside this one.
	Parent, End int
}

// Of returns the value that its argument points to, and all fields inside that value, in preorder.
func Of(pointer any) []Field { return walk(nil, reflect.ValueOf(pointer).Elem(), "", -1) }

func walk(all []Field, v reflect.Value, path string, parent int) []Field {
	self := len(all)
	all = append(all, Field{Value: v, Path: path, Parent: parent})
	switch kind := v.Kind(); {
	case IsBytes(v.Type()):
	case kind == reflect.Struct:
		for _, f := range encodedFields(v.Type()) {
			all = walk(all, v.FieldByIndex(f.Index), path+"."+f.Name, self)
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			all = walk(all, v.Index(i), path, self)
		}
	case kind == reflect.Pointer && !v.IsNil():
		all = walk(all, v.Elem(), path, self)
	}
	all[self].End = len(all)
	return all
}

// encodedFields returns the fields of a struct that its codec writes.
func encodedFields(t reflect.Type) (list []reflect.StructField) {
	for f := range t.Fields() {
		if f.IsExported() && f.Tag.Get("msg") != "-" {
			list = append(list, f)
		}
	}
	return list
}

// IsBytes reports whether a type is a slice or an array of bytes.
func IsBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8
}

// IsScalar reports whether the field is a number, a boolean, a string or a byte string.
func (f Field) IsScalar() bool {
	return f.CanInt() || f.CanUint() || f.Kind() == reflect.Bool || f.Kind() == reflect.String || IsBytes(f.Type())
}

// Within reports whether a dotted name equals prefix or names a field inside it.
func Within(name, prefix string) bool { return strings.HasPrefix(name+".", prefix+".") }

// Change is a way to falsify a field.
type Change string

// These are the kinds of Change. The low bit of a byte string is in its first byte, and the high bit in its last.
const (
	LowBit  Change = "low bit"
	HighBit Change = "high bit"
	Length  Change = "length"
)

// Changes returns the kinds of mutation (bit flips, a different length) that are possible for the field, given its type
// and its current length.
func (f Field) Changes() []Change {
	switch kind := f.Kind(); {
	case kind == reflect.Bool:
		return []Change{LowBit}
	case f.CanInt() || f.CanUint() || kind == reflect.Array && f.IsScalar() && f.Len() > 0:
		return []Change{LowBit, HighBit}
	case kind != reflect.Slice && kind != reflect.String:
		return nil
	case f.IsScalar() && f.Len() > 0:
		return []Change{LowBit, HighBit, Length}
	}
	return []Change{Length}
}

// Apply mutates the field in place. c must be one of the mutations that [Field.Changes] returns.
func (f Field) Apply(c Change) {
	switch {
	case f.Kind() == reflect.String:
		b := []byte(f.String())
		Of(&b)[0].Apply(c)
		f.SetString(string(b))
	case c == Length && f.Len() == 0:
		f.Set(reflect.MakeSlice(f.Type(), 1, 1))
	case c == Length:
		f.SetLen(f.Len() - 1)
	case f.Kind() == reflect.Bool:
		f.SetBool(!f.Bool())
	case f.CanInt():
		f.SetInt(f.Int() ^ 1<<f.bitIndex(c))
	case f.CanUint():
		f.SetUint(f.Uint() ^ 1<<f.bitIndex(c))
	case c == LowBit:
		f.Bytes()[0] ^= 1
	default:
		f.Bytes()[f.Len()-1] ^= 0x80
	}
}

func (f Field) bitIndex(c Change) int {
	if c == HighBit {
		return f.Type().Bits() - 1
	}
	return 0
}

// Example returns a pointer to a value in which no scalar is zero. Lists have two elements, except that a list of
// structs inside another list has one. A type that contains itself is left empty at the inner level.
func Example(t reflect.Type) any {
	p := reflect.New(t)
	fillExample(p.Elem(), new(uint8), nil)
	return p.Interface()
}

func fillExample(v reflect.Value, counter *uint8, outer []reflect.Type) {
	if slices.Contains(outer, v.Type()) {
		return
	}
	outer, *counter = append(outer, v.Type()), *counter%127+1
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(int64(*counter))
	case v.CanUint():
		v.SetUint(uint64(*counter))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("text")
	case kind == reflect.Array && IsBytes(v.Type()):
		copy(v.Bytes(), slices.Repeat([]byte{*counter}, v.Len()))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillExample(v.Elem(), counter, outer)
	case kind == reflect.Struct:
		for _, f := range encodedFields(v.Type()) {
			fillExample(v.FieldByIndex(f.Index), counter, outer)
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		isList := func(t reflect.Type) bool { return t.Kind() == reflect.Slice }
		if v.Type().Elem().Kind() == reflect.Struct && slices.ContainsFunc(outer[:len(outer)-1], isList) {
			v.SetLen(1)
		}
		fallthrough
	case kind == reflect.Array:
		for i := range v.Len() {
			fillExample(v.Index(i), counter, outer)
		}
	}
}
