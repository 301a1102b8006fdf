// SPDX-License-Identifier: Apache-2.0

package critical

import (
	"reflect"

	"github.com/edgebft/edgebft/protocols"
)

// maxDepth bounds the nesting that a scan follows, because a post may contain cyclic data.
const maxDepth = 8

// scanner finds the requests that a message names: every struct with the fields of protocols.RequestKey. It uses
// reflection so that protocols need no code for it, and caches the layout of each struct.
type scanner map[reflect.Type]*structLayout

type structLayout struct {
	clientField, timestampField int   // field indices, or -1
	nestedFields                []int // fields that may contain structs
}

// scan calls found for each request in v. whole distinguishes a protocols.Request from a reference to it.
func (s scanner) scan(v reflect.Value, depth int, found func(key protocols.RequestKey, whole bool)) {
	if depth == 0 {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		s.scan(v.Elem(), depth-1, found)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			s.scan(v.Index(i), depth-1, found)
		}
	case reflect.Struct:
		l := s.layoutOf(v.Type())
		if l.clientField >= 0 && l.timestampField >= 0 {
			client, timestamp := protocols.NodeID(v.Field(l.clientField).Int()), v.Field(l.timestampField).Uint()
			found(protocols.RequestKey{Client: client, Timestamp: timestamp}, v.Type() == reflect.TypeFor[protocols.Request]())
		}
		for _, i := range l.nestedFields {
			s.scan(v.Field(i), depth-1, found)
		}
	}
}

func (s scanner) layoutOf(t reflect.Type) *structLayout {
	if l := s[t]; l != nil {
		return l
	}
	l := &structLayout{clientField: -1, timestampField: -1}
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case f.Name == "Client" && f.Type == reflect.TypeFor[protocols.NodeID]():
			l.clientField = i
		case f.Name == "Timestamp" && f.Type.Kind() == reflect.Uint64:
			l.timestampField = i
		case mayHoldStruct(f.Type, maxDepth):
			l.nestedFields = append(l.nestedFields, i)
		}
	}
	s[t] = l
	return l
}

func mayHoldStruct(t reflect.Type, depth int) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return depth > 0 && mayHoldStruct(t.Elem(), depth-1)
	}
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Interface
}
