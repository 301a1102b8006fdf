// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestEnvWrappersForwardOptionalMethods searches the module's source for types that wrap an Env. Without NewState a
// replica would keep large states in memory, and without QueueDelay a node would retransmit into a full queue, both
// without any error.
func TestEnvWrappersForwardOptionalMethods(t *testing.T) {
	exempt := map[string]bool{
		"../netsim/observe.recordingEnv.NewState": true, "../workloads/gateway.tap.NewState": true, // clients have no states
		"../pag/roster.clientEnv.NewState": true, "../workloads/agents.innerEnv.NewState": true, // agents have no states
		"../protocols/smr.hostlessEnv.QueueDelay": true, // sends nothing
	}
	root, decorators, passing := "..", map[string]string{}, map[string]bool{}
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := d.Name(); d.IsDir() && path != root && (name == "test" || name == "testdata" || strings.HasPrefix(name, ".")) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		key := func(name string) string { return filepath.Dir(path) + "." + name }
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok && embedsEnv(s) {
					decorators[key(n.Name.Name)] = path
				}
			case *ast.FuncDecl:
				if n.Recv != nil {
					of := n.Recv.List[0].Type
					if p, ok := of.(*ast.StarExpr); ok {
						of = p.X
					}
					if id, ok := of.(*ast.Ident); ok {
						passing[key(id.Name)+"."+n.Name.Name] = true
					}
				}
			}
			return true
		})
		return nil
	}))
	require.Greater(t, len(decorators), 3, "the search must find the Env wrappers")
	for name, path := range decorators {
		for _, method := range []string{name + ".NewState", name + ".QueueDelay"} {
			require.True(t, passing[method] || exempt[method], "%s wraps an Env, but lacks %s", path, method)
		}
	}
}

func embedsEnv(s *ast.StructType) bool {
	for _, f := range s.Fields.List {
		if x, ok := f.Type.(*ast.SelectorExpr); ok && len(f.Names) == 0 && x.Sel.Name == "Env" {
			if p, ok := x.X.(*ast.Ident); ok && p.Name == "protocols" {
				return true
			}
		}
	}
	return false
}
