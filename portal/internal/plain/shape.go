// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// shape is the JSON encoding of a Go type.
type shape struct {
	write func(dst []byte, v reflect.Value) []byte
	read  func(data []byte, v reflect.Value) error
	// The remaining fields are for the schema: an object's fields, the element type of a list or map, and an
	// enumeration's names.
	fields []field
	elem   reflect.Type
	enum   *enum
	size   int // the length in bytes of a fixed-size hexadecimal value
	kind   kind
}

type kind uint8

const (
	kindObject kind = iota + 1
	kindList
	kindMap
	kindEnum
	kindHex
	kindBase64URL
	kindInt64 // a 64-bit number
	kindNumber
	kindText
	kindBool
	kindPointer
	kindInterface // an interface
	kindRaw
)

// field is a field of a JSON object. Its index is the reflection path to the Go value, or to the enclosing struct if
// the field's custom encoding needs the whole struct.
type field struct {
	name           string
	doc            string
	index          []int
	shape          *shape
	goType         reflect.Type
	omitEmpty      bool
	customEncoding *customEncoding
}

// Append appends the JSON of a value.
func Append(dst []byte, v any) []byte {
	r := reflect.ValueOf(v)
	if !r.IsValid() {
		return append(dst, "null"...)
	}
	if r.Kind() == reflect.Struct { // make the struct addressable, so that its arrays are encoded faster
		p := reflect.New(r.Type()).Elem()
		p.Set(r)
		r = p
	}
	return shapeOf(r.Type()).write(dst, r)
}

// Unmarshal decodes JSON into its second argument, which must be a pointer. An unknown field is an error.
func Unmarshal(data []byte, into any) error {
	if !json.Valid(data) {
		return errors.New("this is not JSON")
	}
	v := reflect.ValueOf(into).Elem()
	return shapeOf(v.Type()).read(bytes.TrimSpace(data), v)
}

// Hex is a variable-length, non-secret byte string that is encoded as hexadecimal in JSON.
type Hex []byte

var shapeCache sync.Map // reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapeCache.Load(t); ok {
		return s.(*shape)
	}
	s, _ := shapeCache.LoadOrStore(t, makeShape(t))
	return s.(*shape)
}

func makeShape(t reflect.Type) *shape {
	if e := enums[t]; e != nil {
		return enumShape(e)
	}
	switch t.Kind() {
	case reflect.Uint64:
		return int64Shape(
			func(dst []byte, v reflect.Value) []byte { return strconv.AppendUint(dst, v.Uint(), 10) },
			func(s string, v reflect.Value) error {
				n, err := strconv.ParseUint(s, 10, 64)
				v.SetUint(n)
				return err
			})
	case reflect.Int64:
		return int64Shape(
			func(dst []byte, v reflect.Value) []byte { return strconv.AppendInt(dst, v.Int(), 10) },
			func(s string, v reflect.Value) error {
				n, err := strconv.ParseInt(s, 10, 64)
				v.SetInt(n)
				return err
			})
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint:
		return numberShape(t, func(dst []byte, v reflect.Value) []byte { return strconv.AppendUint(dst, v.Uint(), 10) })
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int:
		return numberShape(t, func(dst []byte, v reflect.Value) []byte { return strconv.AppendInt(dst, v.Int(), 10) })
	case reflect.Bool:
		return &shape{kind: kindBool, read: readWithStdlib, write: func(dst []byte, v reflect.Value) []byte { return strconv.AppendBool(dst, v.Bool()) }}
	case reflect.String:
		return &shape{kind: kindText, read: readWithStdlib, write: func(dst []byte, v reflect.Value) []byte { return appendText(dst, v.String()) }}
	case reflect.Array, reflect.Slice:
		if t == reflect.TypeFor[json.RawMessage]() {
			return &shape{kind: kindRaw, read: readWithStdlib, write: func(dst []byte, v reflect.Value) []byte { return append(dst, v.Bytes()...) }}
		}
		if t.Elem().Kind() == reflect.Uint8 && enums[t.Elem()] == nil {
			return bytesShape(t)
		}
		return listShape(t)
	case reflect.Map:
		return mapShape(t)
	case reflect.Struct:
		return structShape(t)
	case reflect.Pointer:
		return &shape{
			kind: kindPointer, elem: t.Elem(),
			write: func(dst []byte, v reflect.Value) []byte {
				if v.IsNil() {
					return append(dst, "null"...)
				}
				return shapeOf(t.Elem()).write(dst, v.Elem())
			},
			read: func(data []byte, v reflect.Value) error {
				if string(data) == "null" {
					return nil
				}
				v.Set(reflect.New(t.Elem()))
				return shapeOf(t.Elem()).read(data, v.Elem())
			},
		}
	case reflect.Interface:
		return &shape{
			kind: kindInterface, elem: t,
			write: func(dst []byte, v reflect.Value) []byte {
				if v.IsNil() {
					return append(dst, "null"...)
				}
				return Append(dst, v.Interface())
			},
			read: func([]byte, reflect.Value) error { return fmt.Errorf("a %s cannot be read without its type", t) },
		}
	}
	panic(fmt.Sprintf("plain: no JSON for %s", t))
}

// readWithStdlib decodes a value with encoding/json.
func readWithStdlib(data []byte, v reflect.Value) error {
	return json.Unmarshal(data, v.Addr().Interface())
}

// appendText appends s as a JSON string. Like encoding/json, it escapes characters that a browser could take for
// markup.
func appendText(dst []byte, s string) []byte {
	b, _ := json.Marshal(s) // cannot fail for a string
	return append(dst, b...)
}

func unquote(data []byte) (string, error) {
	var s string
	if err := json.Unmarshal(data, &s); err != nil {
		return "", fmt.Errorf("%s should be in quotes", data)
	}
	return s, nil
}

func enumShape(e *enum) *shape {
	return &shape{
		kind: kindEnum, enum: e,
		write: func(dst []byte, v reflect.Value) []byte { return appendText(dst, e.name(v.Uint())) },
		read: func(data []byte, v reflect.Value) error {
			s, err := unquote(data)
			if err != nil {
				return err
			}
			n, err := e.value(s, v.Type().Bits())
			if err == nil {
				v.SetUint(n)
			}
			return err
		},
	}
}

// int64Shape encodes 64-bit numbers as strings. It also accepts an unquoted number of at most 2^53, which every
// language parses exactly.
func int64Shape(digits func([]byte, reflect.Value) []byte, parse func(string, reflect.Value) error) *shape {
	return &shape{
		kind: kindInt64,
		write: func(dst []byte, v reflect.Value) []byte {
			return append(digits(append(dst, '"'), v), '"')
		},
		read: func(data []byte, v reflect.Value) error {
			s, quotes := string(data), data[0] == '"'
			if quotes {
				s = s[1 : len(s)-1]
			}
			if err := parse(s, v); err != nil {
				return fmt.Errorf(`%s is not a decimal number like "1200" of at most 64 bits`, data)
			}
			if n, err := strconv.ParseInt(s, 10, 64); !quotes && (err != nil || max(n, -n) > 1<<53) {
				return fmt.Errorf("%s exceeds 2^53, where JSON numbers can lose precision: write it in quotes", data)
			}
			return nil
		},
	}
}

func numberShape(t reflect.Type, digits func([]byte, reflect.Value) []byte) *shape {
	return &shape{kind: kindNumber, write: digits, read: func(data []byte, v reflect.Value) error {
		if err := readWithStdlib(data, v); err != nil {
			return fmt.Errorf("%s is not a number that fits into %s", data, t.Kind())
		}
		return nil
	}}
}

func bytesShape(t reflect.Type) *shape {
	if t == reflect.TypeFor[Hex]() {
		return &shape{
			kind: kindHex,
			write: func(dst []byte, v reflect.Value) []byte {
				return append(hex.AppendEncode(append(dst, '"'), v.Bytes()), '"')
			},
			read: func(data []byte, v reflect.Value) error {
				s, err := unquote(data)
				if err != nil {
					return err
				}
				b, err := hex.DecodeString(s)
				if err != nil {
					return fmt.Errorf("%q is not in hex", s)
				}
				v.SetBytes(b)
				return nil
			},
		}
	}
	if t.Kind() == reflect.Slice {
		return &shape{
			kind: kindBase64URL,
			write: func(dst []byte, v reflect.Value) []byte {
				return append(base64.RawURLEncoding.AppendEncode(append(dst, '"'), v.Bytes()), '"')
			},
			read: func(data []byte, v reflect.Value) error {
				s, err := unquote(data)
				if err != nil {
					return err
				}
				b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "="))
				if err != nil {
					return fmt.Errorf("%q is not base64url", s)
				}
				v.SetBytes(b)
				return nil
			},
		}
	}
	return &shape{
		kind: kindHex, size: t.Len(),
		write: func(dst []byte, v reflect.Value) []byte {
			dst = append(dst, '"')
			if v.CanAddr() {
				return append(hex.AppendEncode(dst, v.Bytes()), '"')
			}
			for i := range v.Len() {
				dst = hex.AppendEncode(dst, []byte{byte(v.Index(i).Uint())})
			}
			return append(dst, '"')
		},
		read: func(data []byte, v reflect.Value) error {
			s, err := unquote(data)
			if err != nil {
				return err
			}
			b, err := hex.DecodeString(s)
			if err != nil || len(b) != t.Len() {
				return fmt.Errorf("%q is not %d bytes in hex", s, t.Len())
			}
			reflect.Copy(v, reflect.ValueOf(b))
			return nil
		},
	}
}

func listShape(t reflect.Type) *shape {
	return &shape{
		kind: kindList, elem: t.Elem(),
		write: func(dst []byte, v reflect.Value) []byte {
			dst = append(dst, '[')
			elem := shapeOf(t.Elem())
			for i := range v.Len() {
				if i > 0 {
					dst = append(dst, ',')
				}
				dst = elem.write(dst, v.Index(i))
			}
			return append(dst, ']')
		},
		read: func(data []byte, v reflect.Value) error {
			var parts []json.RawMessage
			if err := json.Unmarshal(data, &parts); err != nil {
				return errors.New("expected a JSON array")
			}
			if t.Kind() == reflect.Array {
				if len(parts) > t.Len() {
					return fmt.Errorf("%d entries, at most %d are possible", len(parts), t.Len())
				}
			} else {
				v.Set(reflect.MakeSlice(t, len(parts), len(parts)))
			}
			for i, part := range parts {
				if err := shapeOf(t.Elem()).read(part, v.Index(i)); err != nil {
					return fmt.Errorf("entry %d: %w", i, err)
				}
			}
			return nil
		},
	}
}

func mapShape(t reflect.Type) *shape {
	return &shape{
		kind: kindMap, elem: t.Elem(),
		write: func(dst []byte, v reflect.Value) []byte {
			keys := v.MapKeys()
			slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
			dst = append(dst, '{')
			for i, k := range keys {
				if i > 0 {
					dst = append(dst, ',')
				}
				dst = append(appendText(dst, k.String()), ':')
				dst = shapeOf(t.Elem()).write(dst, v.MapIndex(k))
			}
			return append(dst, '}')
		},
		read: func(data []byte, v reflect.Value) error {
			var parts map[string]json.RawMessage
			if err := json.Unmarshal(data, &parts); err != nil {
				return errors.New("expected a JSON object")
			}
			v.Set(reflect.MakeMapWithSize(t, len(parts)))
			for k, part := range parts {
				e := reflect.New(t.Elem()).Elem()
				if err := shapeOf(t.Elem()).read(part, e); err != nil {
					return fmt.Errorf("%s: %w", k, err)
				}
				v.SetMapIndex(reflect.ValueOf(k), e)
			}
			return nil
		},
	}
}
