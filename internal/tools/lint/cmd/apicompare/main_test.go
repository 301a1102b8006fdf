// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
)

type importer map[string]*types.Package

func (m importer) Import(path string) (*types.Package, error) { return m[path], nil }

// module type-checks packages that are given as "path: source", in dependency order.
func module(t *testing.T, packages ...string) *apidiff.Module {
	m, checked, files := &apidiff.Module{Path: "m"}, importer{}, token.NewFileSet()
	for _, text := range packages {
		path, source, _ := strings.Cut(text, ": ")
		f, err := parser.ParseFile(files, path, source, 0)
		require.NoError(t, err)
		checked[path], err = (&types.Config{Importer: checked}).Check(path, files, []*ast.File{f}, nil)
		require.NoError(t, err)
		m.Packages = append(m.Packages, checked[path])
	}
	return m
}

func TestCompareChecksMembersOfMovedTypes(t *testing.T) {
	const user = `m/user: package user; import "m/p"; func Use(*p.T) {}`
	for moved, want := range map[string]string{
		"type T struct{ F D }; func (*T) M() {}":          "^$",
		"type T struct{}; func (*T) M() {}":               "T.F: removed",
		"type T struct{ F E }; func (*T) M() {}":          "T.F: changed",
		"type T struct{ F D }":                            "M: removed",
		"type T struct{ F D }; func (*T) M(int) {}":       "M: changed",
		"type T struct{ F D; s []int }; func (*T) M() {}": "comparable",
	} {
		before := module(t, "m/internal/q: package q; type D int",
			`m/p: package p; import "m/internal/q"; type T struct{ F q.D }; func (*T) M() {}`, user)
		after := module(t, "m/internal/layer/q: package q; type D int; type E int; "+moved,
			`m/p: package p; import "m/internal/layer/q"; type T = q.T`, user)
		var report strings.Builder
		require.NoError(t, compare(before, after).TextIncompatible(&report, false))
		require.Regexp(t, want, report.String(), moved)
	}
}
