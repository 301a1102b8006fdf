// SPDX-License-Identifier: Apache-2.0

// Command apilist prints the names that the module in the current directory exports to other modules, one per line.
// The list is committed as api/exported.txt, so that a review sees each new name.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	list, err := exportedNames(".")
	if err != nil {
		fmt.Fprintln(os.Stderr, "apilist:", err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(list, "\n"))
}

// exportedNames returns a sorted list of the exported identifiers in the public packages of the Go module in dir.
func exportedNames(dir string) ([]string, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(all) > 0 {
		return nil, errors.New("the module does not compile")
	}
	var list []string
	for _, p := range all {
		path, below := strings.CutPrefix(p.PkgPath, p.Module.Path+"/")
		if !below {
			path = p.Name
		}
		if parts := strings.Split(path, "/"); p.Name == "main" || parts[0] == "test" || slices.Contains(parts, "internal") {
			continue
		}
		for _, name := range p.Types.Scope().Names() {
			object := p.Types.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			list = append(list, path+"."+name)
			if _, ok := object.(*types.TypeName); ok {
				for _, member := range exportedMembers(object.Type()) {
					list = append(list, path+"."+name+"."+member)
				}
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list), nil
}

// exportedMembers returns the exported methods and fields of a type.
func exportedMembers(t types.Type) []string {
	names := exportedFields(t, make(map[*types.Struct]bool))
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for m := range types.NewMethodSet(t).Methods() {
		if m.Obj().Exported() {
			names = append(names, m.Obj().Name())
		}
	}
	return names
}

// exportedFields returns the exported fields of a type, including fields that are promoted from unexported embedded
// types.
func exportedFields(t types.Type, seen map[*types.Struct]bool) (names []string) {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for f := range s.Fields() {
		if f.Exported() {
			names = append(names, f.Name())
		} else if f.Embedded() {
			names = append(names, exportedFields(f.Type(), seen)...)
		}
	}
	return names
}
