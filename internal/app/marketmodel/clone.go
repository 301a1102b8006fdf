// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"reflect"
	"unsafe"
)

// clone returns an independent copy of the model, in which an operation can be tried. Objects that share a pointer in
// the model share its copy.
func (l *Ledger) clone() *Ledger {
	c := l
	deepCopier{}.detach(reflect.ValueOf(&c).Elem())
	return c
}

// deepCopier maps each pointer that it has met to the pointer's copy.
type deepCopier map[unsafe.Pointer]reflect.Value

// detach replaces everything to which the addressable value v refers by a copy.
func (d deepCopier) detach(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		d.detachPointer(v)
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			d.detach(reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()) // makes unexported fields writable
		}
	case reflect.Slice:
		if !v.IsNil() {
			v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		}
		for i := range v.Len() {
			d.detach(v.Index(i))
		}
	case reflect.Map:
		d.detachMap(v)
	}
}

func (d deepCopier) detachPointer(v reflect.Value) {
	if v.IsNil() {
		return
	}
	to, ok := d[v.UnsafePointer()]
	if !ok {
		to = reflect.New(v.Type().Elem())
		d[v.UnsafePointer()] = to
		to.Elem().Set(v.Elem())
		d.detach(to.Elem())
	}
	v.Set(to)
}

func (d deepCopier) detachMap(v reflect.Value) {
	if v.IsNil() {
		return
	}
	to, value := reflect.MakeMapWithSize(v.Type(), v.Len()), reflect.New(v.Type().Elem()).Elem()
	for entries := v.MapRange(); entries.Next(); {
		value.SetIterValue(entries)
		d.detach(value)
		to.SetMapIndex(entries.Key(), value)
	}
	v.Set(to)
}
