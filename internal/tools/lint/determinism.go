// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"go/token"
	"go/types"

	"golang.org/x/tools/go/analysis"
)

// Determinism is the pass that rejects nondeterministic inputs in code that affects a simulated run.
var Determinism = &analysis.Analyzer{
	Name: "determinism",
	Doc:  "rejects what would make a simulated run depend on anything but scenario and seed",
	Run:  runDeterminism,
}

func runDeterminism(pass *analysis.Pass) (any, error) {
	if !Deterministic(pass.Pkg.Path()) {
		return nil, nil
	}
	files := nonTestFiles(pass)
	c := &checker{pass: pass, info: pass.TypesInfo, reporter: newReporter(pass, files)}
	c.purity = newPurity(pass, files)
	c.floats = newFloatChecker(pass)
	for _, f := range files {
		c.checkFile(f)
	}
	c.reporter.reportUnused(files)
	return nil, nil
}

// checker runs the determinism checks on one package.
type checker struct {
	pass     *analysis.Pass
	info     *types.Info
	reporter *reporter
	purity   *purity
	floats   *floatChecker
	// ancestors holds the ancestors of the current node.
	ancestors []ast.Node
}

func (c *checker) checkFile(f *ast.File) {
	for _, spec := range f.Imports {
		if why := importBanReason(importPath(spec)); why != "" {
			c.reporter.reportf(spec.Pos(), "import of %s: %s", importPath(spec), why)
		}
	}
	c.floats.checkDeclarations(c, f)
	ast.Inspect(f, func(n ast.Node) bool {
		if n == nil {
			c.ancestors = c.ancestors[:len(c.ancestors)-1]
			return true
		}
		c.checkNode(n)
		c.ancestors = append(c.ancestors, n)
		return true
	})
}

func (c *checker) checkNode(n ast.Node) {
	switch n := n.(type) {
	case *ast.GoStmt:
		c.reporter.reportf(n.Pos(), "go statement: the scheduler's order is not reproducible")
	case *ast.SelectStmt:
		c.reporter.reportf(n.Pos(), "select: its choice is random and channels belong to the scheduler")
	case *ast.SendStmt:
		c.reporter.reportf(n.Pos(), "channel send: post through Env.Post instead")
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			c.reporter.reportf(n.Pos(), "channel receive: deterministic code receives through its handlers")
		}
	case *ast.RangeStmt:
		c.checkRange(n)
	case *ast.Ident:
		if obj := c.info.Uses[n]; obj != nil {
			if why := useBanReason(obj); why != "" {
				c.reporter.reportf(n.Pos(), "use of %s: %s", qualifiedName(obj), why)
			}
		}
	case *ast.CallExpr:
		c.checkCall(n)
	}
}

// checkRange checks a range statement.
func (c *checker) checkRange(n *ast.RangeStmt) {
	t := c.info.TypeOf(n.X)
	if t == nil {
		return
	}
	if isChan(t) {
		c.reporter.reportf(n.Pos(), "range over a channel: deterministic code receives through its handlers")
		return
	}
	what := ""
	if isMap(t) {
		what = "a map"
	} else if fn := c.mapIterator(n.X); fn != nil {
		what = qualifiedName(fn)
	}
	if what == "" {
		return
	}
	if why := c.orderDependence(n); why != "" {
		c.reporter.reportf(n.Pos(), "range over %s: %s; iterate over sorted keys, or say why the order does not matter: %s%s <reason>", what, why, allowPrefix, c.reporter.rule)
	}
}

// checkCall checks calls that are nondeterministic only with certain arguments or in certain contexts.
func (c *checker) checkCall(n *ast.CallExpr) {
	if formatsPointer(c.info, n) {
		c.reporter.reportf(n.Pos(), "verb %%p: addresses differ from run to run")
	}
	if id, ok := ast.Unparen(n.Fun).(*ast.Ident); ok && len(n.Args) > 0 {
		if b, ok := c.info.Uses[id].(*types.Builtin); ok && (b.Name() == "make" || b.Name() == "close") && isChan(c.info.TypeOf(n.Args[0])) {
			c.reporter.reportf(n.Pos(), "%s of a channel: deterministic code has one goroutine", b.Name())
		}
	}
	if fn := c.mapIterator(n); fn != nil && !c.iteratorIsOrdered(n) {
		c.reporter.reportf(n.Pos(), "%s has the order of a map: hand it to slices.Sorted, or sort what is collected from it before anything reads it", qualifiedName(fn))
	}
	c.floats.checkConversion(c, n)
}

// mapIterator returns the called function if e is a call of maps.Keys, maps.Values or maps.All, and otherwise nil.
func (c *checker) mapIterator(e ast.Expr) *types.Func {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	if !ok {
		return nil
	}
	fn := callee(c.info, call)
	if fn == nil || fn.Pkg() == nil || fn.Pkg().Path() != "maps" {
		return nil
	}
	switch fn.Name() {
	case "Keys", "Values", "All":
		return fn
	}
	return nil
}

// iteratorIsOrdered reports whether the values of a map iterator are sorted, are collected into a map, or feed a range
// statement, which checkRange checks.
func (c *checker) iteratorIsOrdered(n *ast.CallExpr) bool {
	parent := c.ancestor(0)
	if r, ok := parent.(*ast.RangeStmt); ok && ast.Unparen(r.X) == n {
		return true
	}
	call, ok := parent.(*ast.CallExpr)
	if !ok {
		return false
	}
	fn := callee(c.info, call)
	if fn == nil {
		return false
	}
	switch fn.FullName() {
	case "slices.Sorted", "slices.SortedFunc", "slices.SortedStableFunc", "maps.Collect", "maps.Insert":
		return true
	case "slices.Collect", "slices.AppendSeq":
		assign, ok := c.ancestor(1).(*ast.AssignStmt)
		return ok && len(assign.Lhs) == 1 && c.checkSortedAfter(assign.Lhs[0], assign.End()) == ""
	}
	return false
}

// ancestor returns the i-th ancestor of the current node, skipping parentheses.
func (c *checker) ancestor(i int) ast.Node {
	for j := len(c.ancestors) - 1; j >= 0; j-- {
		if _, ok := c.ancestors[j].(*ast.ParenExpr); ok {
			continue
		}
		if i == 0 {
			return c.ancestors[j]
		}
		i--
	}
	return nil
}

// enclosingBody returns the body of the innermost function that contains the current node.
func (c *checker) enclosingBody() *ast.BlockStmt {
	for j := len(c.ancestors) - 1; j >= 0; j-- {
		switch f := c.ancestors[j].(type) {
		case *ast.FuncDecl:
			return f.Body
		case *ast.FuncLit:
			return f.Body
		}
	}
	return nil
}

func qualifiedName(obj types.Object) string {
	if fn, ok := obj.(*types.Func); ok && fn.Signature().Recv() != nil {
		return fn.FullName()
	}
	if obj.Pkg() == nil {
		return obj.Name()
	}
	return obj.Pkg().Name() + "." + obj.Name()
}

// isMap reports whether t is a map, or a type parameter that some map satisfies.
func isMap(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Map:
		return true
	case *types.Interface:
		if _, ok := types.Unalias(t).(*types.TypeParam); !ok {
			return false
		}
		for e := range u.EmbeddedTypes() {
			if union, ok := e.(*types.Union); ok {
				for term := range union.Terms() {
					if isMap(term.Type()) {
						return true
					}
				}
			} else if isMap(e) {
				return true
			}
		}
	}
	return false
}

func isChan(t types.Type) bool {
	if t == nil {
		return false
	}
	_, ok := t.Underlying().(*types.Chan)
	return ok
}
