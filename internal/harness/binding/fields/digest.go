// SPDX-License-Identifier: Apache-2.0

package fields

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/protocols"
)

type hasher struct{}

func (hasher) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

// Unbound finds the inputs that a digest function ignores. It calls the function with example arguments, and applies
// every [Change] to every field of those arguments. It returns the fields and changes that do not affect the function's
// first return value. A protocols.Hasher parameter receives SHA-256.
//
// A field's name is the position of its parameter followed by its path, such as "0.Signature". The remaining arguments
// of Unbound are the names of fields that the function is allowed to ignore. If the function does not ignore such a
// field, Unbound reports that too.
func Unbound(function any, except ...string) (unbound []string) {
	fn := reflect.ValueOf(function)
	call := func(parameter int, change func([]Field)) any {
		args := make([]reflect.Value, fn.Type().NumIn())
		for i := range args {
			example := Example(fn.Type().In(i))
			if h, ok := example.(*protocols.Hasher); ok {
				*h = hasher{}
			} else if i == parameter {
				change(Of(example))
			}
			args[i] = reflect.ValueOf(example).Elem()
		}
		if fn.Type().IsVariadic() {
			return fn.CallSlice(args)[0].Interface()
		}
		return fn.Call(args)[0].Interface()
	}
	original, needed := call(-1, nil), make([]bool, len(except))
	for parameter := range fn.Type().NumIn() {
		for i, f := range Of(Example(fn.Type().In(parameter))) {
			name := strconv.Itoa(parameter) + f.Path
			for _, c := range f.Changes() {
				if !reflect.DeepEqual(original, call(parameter, func(all []Field) { all[i].Apply(c) })) {
					continue
				}
				if at := slices.IndexFunc(except, func(prefix string) bool { return Within(name, prefix) }); at >= 0 {
					needed[at] = true
				} else {
					unbound = append(unbound, fmt.Sprintf("%s (%s)", name, c))
				}
			}
		}
	}
	for i, name := range except {
		if !needed[i] {
			unbound = append(unbound, name+" (needless exception)")
		}
	}
	slices.Sort(unbound)
	return slices.Compact(unbound)
}
