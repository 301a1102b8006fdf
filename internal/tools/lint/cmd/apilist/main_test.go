// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestExportedListsWhatOtherModulesCanUse(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"go.mod":            {Data: []byte("module example.com/m\ngo 1.24\n")},
		"m.go":              {Data: []byte("package m; const C, c = 1, 2; type I interface{ M(); m() }")},
		"p/p.go":            {Data: []byte("package p; type T struct{ F, f int; *base }; type base struct{ G int; *base }; func (*base) M() {}")},
		"p/internal/q/q.go": {Data: []byte("package q; func Hidden() {}")},
		"cmd/main.go":       {Data: []byte("package main; func main() {}; func Hidden() {}")},
	}))
	list, err := exportedNames(dir)
	require.NoError(t, err)
	require.Equal(t, []string{"m.C", "m.I", "m.I.M", "p.T", "p.T.F", "p.T.G", "p.T.M"}, list)
}
