// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAdministrationDoesNotDependOnMeasurement(t *testing.T) {
	dir, err := build.ImportDir(".", 0)
	require.NoError(t, err)
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range dir.GoFiles {
		f, err := parser.ParseFile(positions, name, nil, 0)
		require.NoError(t, err)
		files = append(files, f)
	}
	// Only the package's own names matter, so imports stay unresolved and the resulting errors are ignored.
	info := &types.Info{Uses: make(map[*ast.Ident]types.Object)}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check("deploy", positions, files, info)
	measures := func(at token.Pos) bool { return strings.HasPrefix(positions.Position(at).Filename, "measure_") }
	for use, declared := range info.Uses {
		if measures(declared.Pos()) && !measures(use.Pos()) {
			t.Errorf("%s uses %s, which belongs to measurement", positions.Position(use.Pos()), use.Name)
		}
	}
	var forwards []string
	for method := range pkg.Scope().Lookup("Cluster").Type().(*types.Named).Methods() {
		if measures(method.Pos()) {
			forwards = append(forwards, method.Name())
		}
	}
	require.Equal(t, []string{"Load"}, forwards, "methods that measure belong to testbed")
}
