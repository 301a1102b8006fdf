// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"reflect"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// field is a settable value inside a message.
type field struct {
	reflect.Value
	// parent is the struct or list that contains the value. It is invalid for the message itself.
	parent reflect.Value
	// name is the path of field names, such as ".Log.Seq". The entries of a list share one name.
	name string
	// rarity is the inverse of the probability that a uniform descent from the message ends at this name.
	rarity uint64
}

// fieldsOf returns a message and all values in it, parents first. A byte string counts as one value.
func fieldsOf(m protocols.WireMessage) (found []field) {
	var walk func(f field)
	walk = func(f field) {
		if f.Kind() == reflect.Pointer {
			if !f.IsNil() {
				f.Value = f.Elem()
				walk(f)
			}
			return
		}
		if f.CanSet() {
			found = append(found, f)
		}
		switch kind := f.Kind(); {
		case kind == reflect.Struct:
			for i := range f.NumField() {
				if s := f.Type().Field(i); isEncoded(s) {
					walk(field{f.Field(i), f.Value, f.name + "." + s.Name, min(f.rarity*uint64(f.NumField()), maxRarity)})
				}
			}
		case (kind == reflect.Slice || kind == reflect.Array) && !isBytes(f.Value):
			for i := range f.Len() {
				walk(field{f.Index(i), f.Value, f.name + "[]", f.rarity})
			}
		}
	}
	walk(field{Value: reflect.ValueOf(m), rarity: 1})
	return found
}

// maxRarity keeps deeply nested fields within reach.
const maxRarity = 64

func isEncoded(s reflect.StructField) bool {
	return (s.IsExported() || s.Anonymous) && s.Tag.Get("msg") != "-"
}

func isBytes(v reflect.Value) bool {
	return (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Type().Elem().Kind() == reflect.Uint8
}

func isList(v reflect.Value) bool { return v.Kind() == reflect.Slice && !isBytes(v) }

func isScalar(v reflect.Value) bool { return v.CanInt() || v.CanUint() || v.Kind() == reflect.Bool }

func hasType[T any](f field) bool { return f.Type() == reflect.TypeFor[T]() }

// NamesAuthenticator reports whether a field holds MACs or signatures, judging by its name.
func NamesAuthenticator(field string) bool {
	return slices.Contains([]string{"Signature", "Signatures[]", "MAC", "MACs", "Auth"}, lastName(field))
}

func isAuthenticator(f field) bool { return isBytes(f.Value) && NamesAuthenticator(f.name) }

func lastName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// Reflectable reports whether reflection reaches all content of a message type. It does not reach maps, interfaces, or
// structs that have only unexported fields. Such content is changed in its encoding.
func Reflectable(mt *protocols.MessageType) bool { return isReflectable(reflect.TypeOf(mt.New()), nil) }

func isReflectable(t reflect.Type, outer []reflect.Type) bool {
	if slices.Contains(outer, t) {
		return true
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Map, reflect.Interface:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return isReflectable(t.Elem(), outer)
	case reflect.Struct:
		exported := t.NumField() == 0
		for f := range t.Fields() {
			exported = exported || f.IsExported() || f.Anonymous
			if isEncoded(f) && !isReflectable(f.Type, outer) {
				return false
			}
		}
		return exported
	}
	return true
}

// ReplaceAuthor changes the author of a message in place. It overwrites the first field that holds the author's ID,
// ignoring lists of IDs.
func ReplaceAuthor(m protocols.WireMessage, author, to protocols.NodeID) {
	for _, f := range fieldsOf(m) {
		if hasType[protocols.NodeID](f) && f.Int() == int64(author) && f.parent.Kind() == reflect.Struct {
			f.SetInt(int64(to))
			return
		}
	}
}

// ExtendResult appends a byte to the result in a reply, in place, and reports whether m has a result. The result is
// taken to be the message's first byte string of variable length that is not an authenticator.
func ExtendResult(m protocols.WireMessage) bool {
	for _, f := range fieldsOf(m) {
		if hasType[[]byte](f) && !isAuthenticator(f) && f.parent.Type() == reflect.TypeOf(m).Elem() {
			f.SetBytes(append(slices.Clip(f.Bytes()), 1))
			return true
		}
	}
	return false
}
