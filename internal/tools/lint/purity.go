// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"go/token"
	"go/types"

	"golang.org/x/tools/go/analysis"
)

// effectLevel classifies the effects of evaluating an expression. A higher level is less pure.
type effectLevel int

const (
	// valueOnly means that the expression depends only on its operands.
	valueOnly effectLevel = iota
	// readsState means that the expression calls a function that may read shared variables.
	readsState
	// impure means that the expression may change variables.
	impure
)

// purePackages lists the packages whose functions (not methods) all depend only on their arguments and do not modify
// them.
var purePackages = map[string]bool{
	"bytes": true, "cmp": true, "encoding/hex": true, "errors": true, "math/bits": true, "path": true,
	"strconv": true, "strings": true, "unicode": true, "unicode/utf8": true,
}

// pureFuncs lists further pure functions and methods, by full name.
var pureFuncs = map[string]bool{
	"fmt.Errorf": true, "fmt.Sprint": true, "fmt.Sprintf": true,
	"maps.Clone": true, "maps.Equal": true,
	"slices.Clone": true, "slices.Compare": true, "slices.Contains": true, "slices.Equal": true,
	"slices.Index": true, "slices.Max": true, "slices.Min": true,
	"(time.Duration).Nanoseconds": true, "(time.Duration).Microseconds": true,
	"(time.Duration).Milliseconds": true, "(time.Duration).String": true,
	"(" + Module + "/protocols.NodeID).IsReplica": true,
	"(" + Module + "/protocols.NodeID).IsClient":  true,
	"(" + Module + "/protocols.Digest).IsZero":    true,
	"(" + Module + "/protocols.Digest).String":    true,
	"(" + Module + "/protocols.Group).Index":      true,
	"(" + Module + "/protocols.Time).Add":         true,
	"(" + Module + "/protocols.Time).Sub":         true,
	Module + "/protocols.Quorum":                  true,
	Module + "/protocols.WeakQuorum":              true,
	Module + "/protocols.MaxByzantine":            true,
}

// purity classifies the side effects of the expressions and functions of one package.
type purity struct {
	info         *types.Info
	decls        map[*types.Func]*ast.FuncDecl
	cachedLevels map[*types.Func]effectLevel
}

func newPurity(pass *analysis.Pass, files []*ast.File) *purity {
	p := &purity{
		info: pass.TypesInfo, decls: make(map[*types.Func]*ast.FuncDecl), cachedLevels: make(map[*types.Func]effectLevel),
	}
	for _, f := range files {
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				if obj, ok := p.info.Defs[fn.Name].(*types.Func); ok {
					p.decls[obj] = fn
				}
			}
		}
	}
	return p
}

// classifyExpr classifies an expression.
func (p *purity) classifyExpr(e ast.Expr) effectLevel {
	worst := valueOnly
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			worst = impure
		case *ast.UnaryExpr:
			if n.Op == token.ARROW {
				worst = impure
			}
			if _, lit := ast.Unparen(n.X).(*ast.CompositeLit); n.Op == token.AND && !lit {
				worst = impure // other code may write through the pointer
			}
		case *ast.CallExpr:
			worst = max(worst, p.classifyCall(n))
		}
		return worst != impure
	})
	return worst
}

func (p *purity) classifyCall(call *ast.CallExpr) effectLevel {
	if tv := p.info.Types[call.Fun]; tv.IsType() {
		return valueOnly // a conversion
	}
	if id, ok := ast.Unparen(call.Fun).(*ast.Ident); ok {
		if b, ok := p.info.Uses[id].(*types.Builtin); ok {
			switch b.Name() {
			case "len", "cap", "min", "max", "new", "make", "real", "imag", "complex":
				return valueOnly
			}
			return impure
		}
	}
	fn := callee(p.info, call)
	if fn == nil || fn.Pkg() == nil {
		return impure // a function value, or a method of error
	}
	fn = fn.Origin()
	if fn.Signature().Recv() == nil && purePackages[fn.Pkg().Path()] || pureFuncs[fn.FullName()] {
		return valueOnly
	}
	return p.classifyFunc(fn)
}

// classifyFunc classifies a function declared in this package; all other functions count as impure.
func (p *purity) classifyFunc(fn *types.Func) effectLevel {
	if l, ok := p.cachedLevels[fn]; ok {
		return l
	}
	decl := p.decls[fn]
	if decl == nil || decl.Body == nil {
		return impure
	}
	p.cachedLevels[fn] = impure // provisional, so that a recursive call counts as impure
	worst := valueOnly
	if !hasOnlyValueParams(fn.Signature()) {
		worst = readsState
	}
	ast.Inspect(decl.Body, func(n ast.Node) bool {
		worst = max(worst, p.classifyNode(n, decl))
		return worst != impure
	})
	p.cachedLevels[fn] = worst
	return worst
}

// classifyNode classifies one node of a function's body, ignoring its children.
func (p *purity) classifyNode(n ast.Node, decl *ast.FuncDecl) effectLevel {
	switch n := n.(type) {
	case *ast.GoStmt, *ast.DeferStmt, *ast.SendStmt, *ast.SelectStmt, *ast.FuncLit:
		return impure
	case *ast.RangeStmt:
		if t := p.info.TypeOf(n.X); t == nil || isMap(t) || isChan(t) {
			return impure // the result may depend on the map's iteration order
		}
		if n.Tok == token.ASSIGN && !(p.isLocalVar(n.Key, decl) && p.isLocalVar(n.Value, decl)) {
			return impure
		}
	case *ast.UnaryExpr:
		if _, lit := ast.Unparen(n.X).(*ast.CompositeLit); n.Op == token.ARROW || n.Op == token.AND && !lit {
			return impure
		}
	case *ast.AssignStmt:
		for _, x := range n.Lhs {
			if !p.isLocalVar(x, decl) {
				return impure
			}
		}
	case *ast.IncDecStmt:
		if !p.isLocalVar(n.X, decl) {
			return impure
		}
	case *ast.CallExpr:
		return p.classifyCall(n)
	case *ast.Ident:
		if v, ok := p.info.Uses[n].(*types.Var); ok && v.Pkg() != nil && v.Parent() == v.Pkg().Scope() {
			return readsState
		}
	}
	return valueOnly
}

// isLocalVar reports whether x is a variable declared inside the function.
func (p *purity) isLocalVar(x ast.Expr, decl *ast.FuncDecl) bool {
	if isBlank(x) {
		return true
	}
	id, ok := ast.Unparen(x).(*ast.Ident)
	if !ok {
		return false
	}
	obj := p.info.ObjectOf(id)
	return obj != nil && decl.Pos() <= obj.Pos() && obj.Pos() < decl.End()
}

// hasOnlyValueParams reports whether the receiver and all parameters are plain values, which refer to no memory that
// other code can change.
func hasOnlyValueParams(sig *types.Signature) bool {
	if r := sig.Recv(); r != nil && !isPlainValue(r.Type()) {
		return false
	}
	for v := range sig.Params().Variables() {
		if !isPlainValue(v.Type()) {
			return false
		}
	}
	return true
}

func isPlainValue(t types.Type) bool {
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return t.Kind() != types.UnsafePointer
	case *types.Array:
		return isPlainValue(t.Elem())
	case *types.Struct:
		for f := range t.Fields() {
			if !isPlainValue(f.Type()) {
				return false
			}
		}
		return true
	}
	return false
}
