// SPDX-License-Identifier: Apache-2.0

// Command apicompare prints the incompatible changes between two checkouts of a module, one per line.
//
// It runs apidiff's comparison, but first accounts for types in internal packages. apidiff identifies a type by its
// package path, so it would reject a type that has moved behind an alias, and would not compare that type's members.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "apicompare:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: apicompare OLD_DIRECTORY NEW_DIRECTORY")
	}
	before, err := load(args[0])
	if err != nil {
		return err
	}
	after, err := load(args[1])
	if err != nil {
		return err
	}
	return compare(before, after).TextIncompatible(os.Stdout, false)
}

// load returns the types of the module in a directory.
func load(dir string) (*apidiff.Module, error) {
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps | packages.NeedModule
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, fmt.Errorf("%s does not contain a module that compiles", dir)
	}
	m := &apidiff.Module{Path: all[0].Module.Path}
	for _, p := range all {
		m.Packages = append(m.Packages, p.Types)
	}
	return m, nil
}

// compare returns the changes to the public packages. It modifies both modules.
func compare(before, after *apidiff.Module) apidiff.Report {
	for _, old := range before.Packages {
		i := slices.IndexFunc(after.Packages, func(p *types.Package) bool { return p.Path() == old.Path() })
		if i < 0 || isInternal(old) {
			continue
		}
		for _, name := range old.Scope().Names() {
			moveAliasedType(old, name)
			moveAliasedType(after.Packages[i], name)
		}
	}
	dropInternal(before)
	dropInternal(after)
	return apidiff.ModuleChanges(before, after)
}

// moveAliasedType treats an internal type as declared in p, if p exports it as an alias with the same name.
func moveAliasedType(p *types.Package, name string) {
	alias, ok := p.Scope().Lookup(name).(*types.TypeName)
	if !ok || !alias.Exported() {
		return
	}
	if t, ok := types.Unalias(alias.Type()).(*types.Named); ok && t.Obj().Name() == name && isInternal(t.Obj().Pkg()) {
		setPackage(t.Obj(), p)
	}
}

// dropInternal removes the internal packages. Their remaining types are identified by package name instead of path,
// because other modules cannot depend on a path that they cannot import.
func dropInternal(m *apidiff.Module) {
	for _, p := range m.Packages {
		if !isInternal(p) {
			continue
		}
		byName := types.NewPackage("internal/"+p.Name(), p.Name())
		for _, name := range p.Scope().Names() {
			if t, ok := p.Scope().Lookup(name).(*types.TypeName); ok && t.Pkg() == p {
				setPackage(t, byName)
			}
		}
	}
	m.Packages = slices.DeleteFunc(m.Packages, isInternal)
}

// setPackage moves type t to package p. It overwrites the declaration in place, so that every use of the type sees the
// new package.
func setPackage(t *types.TypeName, p *types.Package) {
	*t = *types.NewTypeName(t.Pos(), p, t.Name(), t.Type())
}

func isInternal(p *types.Package) bool {
	return slices.Contains(strings.Split(p.Path(), "/"), "internal")
}
