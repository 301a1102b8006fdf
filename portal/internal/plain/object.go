// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// structShape encodes a struct as a JSON object, with the fields of embedded structs inlined. As in encoding/json, the
// json tag renames a field or omits its zero value. The doc tag is the field's description in the schema.
func structShape(t reflect.Type) *shape {
	s := &shape{kind: kindObject, fields: fieldsOf(t, nil)}
	s.write = func(dst []byte, v reflect.Value) []byte {
		dst = append(dst, '{')
		first := true
		for i := range s.fields {
			f := &s.fields[i]
			value := v
			if len(f.index) > 0 {
				value = v.FieldByIndex(f.index)
			}
			if f.omitEmpty && value.IsZero() {
				continue
			}
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = append(append(append(dst, '"'), f.name...), '"', ':')
			if f.customEncoding != nil {
				dst = f.customEncoding.write(dst, value)
			} else {
				dst = f.shape.write(dst, value)
			}
		}
		return append(dst, '}')
	}
	s.read = func(data []byte, v reflect.Value) error {
		var parts map[string]json.RawMessage
		if err := json.Unmarshal(data, &parts); err != nil {
			return errors.New("expected a JSON object")
		}
		for i := range s.fields {
			f := &s.fields[i]
			part, ok := parts[f.name]
			if !ok {
				continue
			}
			delete(parts, f.name)
			value := v
			if len(f.index) > 0 {
				value = v.FieldByIndex(f.index)
			}
			read := f.shape.read
			if f.customEncoding != nil {
				read = f.customEncoding.read
			}
			if err := read(part, value); err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
		}
		if len(parts) > 0 {
			return unknownFieldError(s, parts)
		}
		return nil
	}
	return s
}

func unknownFieldError(s *shape, parts map[string]json.RawMessage) error {
	var wrong, known []string
	for k := range parts {
		wrong = append(wrong, k)
	}
	slices.Sort(wrong)
	for i := range s.fields {
		known = append(known, s.fields[i].name)
	}
	return fmt.Errorf("there is no field %q%s; there are %s", wrong[0], protocols.Suggest(wrong[0], known), strings.Join(known, ", "))
}

func fieldsOf(t reflect.Type, at []int) []field {
	var list []field
	for i := range t.NumField() {
		f := t.Field(i)
		index := append(slices.Clone(at), i)
		if f.Anonymous && f.Type.Kind() == reflect.Struct {
			list = append(list, fieldsOf(f.Type, index)...)
			continue
		}
		if !f.IsExported() {
			continue
		}
		x := field{name: lowerCamelCase(f.Name), doc: f.Tag.Get("doc"), index: index, goType: f.Type}
		given, option, _ := strings.Cut(f.Tag.Get("json"), ",")
		if given == "-" {
			continue
		}
		if given != "" {
			x.name = given
		}
		x.omitEmpty = option == "omitempty" || f.Type.Kind() == reflect.Pointer || slices.Contains(addedFields[t], f.Name)
		e, special := customEncodings[fieldKey{t, f.Name}]
		switch {
		case special && e == nil:
			continue
		case special:
			x.customEncoding, x.goType = e, e.encodedAs
			if e.takesWholeStruct {
				x.index = at
			}
		}
		x.shape = shapeOf(x.goType)
		list = append(list, x)
	}
	return list
}
