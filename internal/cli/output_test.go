// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// commandPackages lists the subdirectories that define commands or their shared code.
var commandPackages = []string{"command", "experimentcmd", "clustercmd", "portalcmd", "demo", "scaffold"}

// jsonOutputAnalysis statically analyses the code that a command can reach with --json, in commandPackages and package
// lab. It resolves functions by name. Running the commands instead would take minutes, because most need a cluster.
type jsonOutputAnalysis struct {
	files              *token.FileSet
	funcs              map[string][]*ast.FuncDecl // keyed by "package.function" or "package..method"
	seen               map[*ast.FuncDecl]bool
	printsJSON         bool     // whether some path prints JSON
	textPrintPositions []string // positions that print text to stdout
}

// evalAssumingJSON evaluates a condition assuming that --json is set. The second result is false if that flag alone
// does not determine the value.
func evalAssumingJSON(e ast.Expr) (value, known bool) {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return true, strings.EqualFold(e.Sel.Name, "json")
	case *ast.UnaryExpr:
		value, known = evalAssumingJSON(e.X)
		return !value, known
	case *ast.BinaryExpr:
		for _, side := range []ast.Expr{e.X, e.Y} {
			if value, known = evalAssumingJSON(side); known && value == (e.Op == token.LOR) {
				return value, true
			}
		}
	}
	return false, false
}

// walk visits the reachable part of a node, and reports whether the node always returns.
func (p *jsonOutputAnalysis) walk(pkg string, node ast.Node) bool {
	block := func(list []ast.Stmt) bool {
		return slices.ContainsFunc(list, func(s ast.Stmt) bool { return p.walk(pkg, s) })
	}
	switch n := node.(type) {
	case nil:
		return false
	case *ast.BlockStmt:
		return block(n.List)
	case *ast.IfStmt:
		p.walk(pkg, n.Init)
		if value, known := evalAssumingJSON(n.Cond); known && value {
			return block(n.Body.List)
		} else if known {
			return p.walk(pkg, n.Else)
		}
	case *ast.CaseClause:
		if len(n.List) == 1 {
			if value, known := evalAssumingJSON(n.List[0]); known {
				if value {
					block(n.Body)
				}
				return value // the later cases are then unreachable
			}
		}
		block(n.Body)
		return false
	case *ast.CallExpr:
		if name := types.ExprString(n.Fun); name == "json.NewEncoder" || strings.HasSuffix(strings.ToLower(name), ".out.write") {
			p.printsJSON = true // by convention, commands call out.Write only with encoded JSON
			return false
		}
	case *ast.SelectorExpr:
		switch name, qualifier := types.ExprString(n), types.ExprString(n.X); {
		case name == "c.LabIO":
		case name == "w.Out", strings.HasSuffix(name, "c.Out"), strings.HasSuffix(name, "c.PrintLine"):
			p.textPrintPositions = append(p.textPrintPositions, p.files.Position(n.Pos()).String())
		case qualifier == "lab", slices.Contains(commandPackages, qualifier):
			p.followCall(qualifier, n.Sel.Name, n)
		default:
			p.followCall(pkg, "."+n.Sel.Name, n)
			if pkg != "lab" {
				p.followCall("command", "."+n.Sel.Name, n) // a method of Env
			}
		}
		return p.walk(pkg, n.X)
	case *ast.Ident:
		p.followCall(pkg, n.Name, n)
	}
	ast.Inspect(node, func(child ast.Node) bool {
		if child != node {
			p.walk(pkg, child)
		}
		return child == node
	})
	_, returns := node.(*ast.ReturnStmt)
	return returns
}

// followCall analyses the body of a referenced function. If several methods have that name, it analyses only the
// methods in the caller's file.
func (p *jsonOutputAnalysis) followCall(pkg, name string, from ast.Node) {
	list := p.funcs[pkg+"."+name]
	for _, f := range list {
		if !p.seen[f] && (len(list) == 1 || p.files.File(f.Pos()) == p.files.File(from.Pos())) {
			p.seen[f] = true
			p.walk(pkg, f.Body)
		}
	}
}

// commandSource returns the RunE of a command or, if that is a shared wrapper, the function that defines the command.
// It also returns the name of the package that contains the code.
func (p *jsonOutputAnalysis) commandSource(cmd *cobra.Command) (string, ast.Node) {
	run := runtime.FuncForPC(reflect.ValueOf(cmd.RunE).Pointer())
	file, line := run.FileLine(run.Entry())
	type source struct {
		pkg  string
		node ast.Node
	}
	var literal, definition source
	for name, list := range p.funcs {
		pkg, _, _ := strings.Cut(name, ".")
		if pkg == "lab" {
			continue
		}
		wrapper := strings.Contains(types.ExprString(list[0].Type), "cmd *cobra.Command")
		ast.Inspect(list[0], func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncLit:
				at := p.files.Position(n.Pos())
				if !wrapper && at.Line == line && strings.HasSuffix(file, "/cli/"+filepath.ToSlash(at.Filename)) {
					literal = source{pkg, n}
				}
			case *ast.BasicLit:
				if n.Value == strconv.Quote(cmd.Short) {
					definition = source{pkg, list[0].Body}
				}
			}
			return true
		})
	}
	found := cmp.Or(literal, definition)
	return found.pkg, found.node
}

func TestEveryCommandHandlesJSON(t *testing.T) {
	p := jsonOutputAnalysis{files: token.NewFileSet(), funcs: map[string][]*ast.FuncDecl{}}
	for _, dir := range append([]string{".", "../../experiments/lab"}, commandPackages...) {
		names, err := filepath.Glob(filepath.Join(dir, "*.go"))
		require.NoError(t, err)
		for _, name := range slices.DeleteFunc(names, func(s string) bool { return strings.HasSuffix(s, "_test.go") }) {
			file, err := parser.ParseFile(p.files, name, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					key := file.Name.Name + "." + strings.Repeat(".", f.Recv.NumFields()) + f.Name.Name
					p.funcs[key] = append(p.funcs[key], f)
				}
			}
		}
	}
	var check func(*cobra.Command)
	check = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if check(cmd); cmd.HasSubCommands() && cmd.DisableFlagsInUseLine { // a group only prints its help
				continue
			}
			p.seen, p.printsJSON, p.textPrintPositions = map[*ast.FuncDecl]bool{}, false, nil
			if p.walk(p.commandSource(cmd)); !p.printsJSON || len(p.textPrintPositions) > 0 {
				t.Errorf("%s --json: prints JSON: %t; prints text at %v; use Env.PrintResult", cmd.CommandPath(), p.printsJSON,
					p.textPrintPositions)
			}
		}
	}
	check(rootCommand(command.NewEnv(nil)))
}

func TestLocalCommandsPrintJSON(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	t.Chdir(t.TempDir())
	for _, line := range []string{
		"version", "list protocols", "schema suite", "choose --dry-run", "sweep expand quickstart", "portal key new",
		"portal genesis new shop", "cluster init --protocol pbft",
		"cluster member list", "cluster admin list", "cluster identity list",
	} {
		var out bytes.Buffer
		require.Zero(t, execute(&command.Env{Out: &out, Err: io.Discard}, strings.Fields(line+" --json")), line)
		require.True(t, json.Valid(out.Bytes()), "%s: %s", line, &out)
	}
}
