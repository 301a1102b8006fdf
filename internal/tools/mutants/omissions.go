// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// writerFuncName matches the functions that write into their first argument, such as append and PutUint64.
var writerFuncName = regexp.MustCompile(`^(append|copy|(Append|Put)Uint\d+)$`)

// addOmissions handles a function that returns a digest. For each input of the digest, it adds a mutant that omits that
// input. Signers and verifiers call the same mutated function, so correct nodes still accept each other's messages.
func (f *finder) addOmissions(fn *ast.FuncDecl) {
	returnsDigest := func(r *ast.Field) bool { return isDigest(f.pkg.TypesInfo.TypeOf(r.Type)) }
	if fn.Type.Results == nil || !slices.ContainsFunc(fn.Type.Results.List, returnsDigest) {
		return
	}
	for n := range ast.Preorder(fn.Body) {
		if call, ok := n.(*ast.CallExpr); ok {
			for _, input := range f.digestInputs(call) {
				f.addOmission(fn, input)
			}
			f.addFieldOmissions(fn, call)
		}
	}
}

// digestInputs returns the arguments that a call encodes or hashes.
func (f *finder) digestInputs(call *ast.CallExpr) []ast.Expr {
	info, name := f.pkg.TypesInfo, lastIdentifier(call.Fun)
	switch {
	case writerFuncName.MatchString(name) && isBytes(info.TypeOf(call.Args[0])):
		return call.Args[1:]
	case info.Types[call.Fun].IsType() || info.Types[call.Fun].IsBuiltin():
	case isBytes(info.TypeOf(call)) || isDigest(info.TypeOf(call)):
		return call.Args
	}
	return nil
}

// addOmission adds a mutant that zeroes one input of a digest. It skips constants, lengths and local buffers, because
// they are not message fields.
func (f *finder) addOmission(fn *ast.FuncDecl, input ast.Expr) {
	info := f.pkg.TypesInfo
	if info.Types[input].Value != nil || strings.Contains(types.ExprString(input), "len(") {
		return
	}
	switch e := input.(type) {
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			if _, keyed := element.(*ast.KeyValueExpr); !keyed {
				f.addOmission(fn, element)
			}
		}
		return
	case *ast.UnaryExpr: // zeroing an address would give a nil pointer, not omit a field
		return
	case *ast.CallExpr:
		if isBytes(info.TypeOf(e)) {
			return
		}
	case *ast.SliceExpr:
		if !isDigest(info.TypeOf(e.X)) {
			return
		}
	case *ast.Ident:
		if isBytes(info.TypeOf(e)) && info.ObjectOf(e).Pos() > fn.Body.Pos() {
			return
		}
	}
	t := info.TypeOf(input)
	if isBytes(t) || isDigest(t) || isDigestList(t) || f.hasBasicType(input, types.IsInteger|types.IsBoolean) {
		f.add(omission, input)
	}
}

// addFieldOmissions adds a mutant for each field of a struct that a call encodes as a whole.
func (f *finder) addFieldOmissions(fn *ast.FuncDecl, call *ast.CallExpr) {
	var encoded []ast.Expr
	if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "MarshalMsg" {
		encoded = []ast.Expr{method.X}
	} else if isBytes(f.pkg.TypesInfo.TypeOf(call)) {
		encoded = call.Args
	}
	for _, e := range encoded {
		t := f.pkg.TypesInfo.TypeOf(e)
		pointer, indirect := t.(*types.Pointer)
		if indirect {
			t = pointer.Elem()
		}
		s, ok := t.Underlying().(*types.Struct)
		if ok && isMessage(t) && (indirect || lastIdentifier(call.Fun) == "MarshalMsg") {
			for field := range s.Fields() {
				text := strings.TrimPrefix(types.ExprString(e), "&") + "." + field.Name()
				if field.Exported() && !clearsField(fn, text) && !literalOmitsField(e, field.Name()) {
					m := f.addWithText(omission, e, text)
					if m.field = field.Name(); !indirect {
						m.op = "&"
					}
				}
			}
		}
	}
}

// literalOmitsField reports whether an expression is a struct literal, or its address, that does not set a field.
func literalOmitsField(e ast.Expr, field string) bool {
	if address, ok := ast.Unparen(e).(*ast.UnaryExpr); ok {
		e = address.X
	}
	literal, ok := e.(*ast.CompositeLit)
	return ok && !slices.ContainsFunc(literal.Elts, func(element ast.Expr) bool {
		pair, keyed := element.(*ast.KeyValueExpr)
		return !keyed || lastIdentifier(pair.Key) == field
	})
}

// clearsField reports whether a function assigns nil or a literal to a field, as a digest function does to exclude a
// signature from the digest.
func clearsField(fn *ast.FuncDecl, field string) bool {
	for n := range ast.Preorder(fn.Body) {
		if a, ok := n.(*ast.AssignStmt); ok && len(a.Lhs) == len(a.Rhs) {
			for i, right := range a.Rhs {
				_, literal := right.(*ast.CompositeLit)
				if types.ExprString(a.Lhs[i]) == field && (literal || lastIdentifier(right) == "nil") {
					return true
				}
			}
		}
	}
	return false
}

func isDigest(t types.Type) bool {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	return types.Identical(t.Underlying(), types.NewArray(types.Typ[types.Byte], 32))
}

func isDigestList(t types.Type) bool {
	s, ok := t.Underlying().(*types.Slice)
	return ok && isDigest(s.Elem())
}

func isBytes(t types.Type) bool {
	s, ok := t.Underlying().(*types.Slice)
	return ok && types.Identical(s.Elem(), types.Typ[types.Byte])
}
