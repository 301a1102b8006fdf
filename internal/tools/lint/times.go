// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"go/types"
	"slices"

	"golang.org/x/tools/go/analysis"
)

// eventInterfaceNames are the interfaces whose implementations affect the events of a simulation.
var eventInterfaceNames = []string{"Node", "Client", "Env", "Application", "Load", "LoadEnv", "Adversary"}

// floatChecker finds floating-point values that could affect the events of a simulation.
type floatChecker struct {
	messageInterface *types.Interface   // protocols.Message
	eventInterfaces  []*types.Interface // eventInterfaceNames
}

func newFloatChecker(pass *analysis.Pass) *floatChecker {
	t := new(floatChecker)
	scope := protocolsScope(pass.Pkg)
	if scope == nil {
		return t
	}
	t.messageInterface = interfaceNamed(scope, "Message")
	for _, name := range eventInterfaceNames {
		if i := interfaceNamed(scope, name); i != nil {
			t.eventInterfaces = append(t.eventInterfaces, i)
		}
	}
	return t
}

// protocolsScope returns the scope of package protocols if pkg is or imports that package, and otherwise nil.
func protocolsScope(pkg *types.Package) *types.Scope {
	const path = Module + "/protocols"
	if pkg.Path() == path {
		return pkg.Scope()
	}
	for _, p := range pkg.Imports() {
		if p.Path() == path {
			return p.Scope()
		}
	}
	return nil
}

func interfaceNamed(scope *types.Scope, name string) *types.Interface {
	obj := scope.Lookup(name)
	if obj == nil {
		return nil
	}
	i, _ := obj.Type().Underlying().(*types.Interface)
	return i
}

// checkDeclarations checks signatures and struct fields.
func (t *floatChecker) checkDeclarations(c *checker, f *ast.File) {
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if fn, ok := c.info.Defs[d.Name].(*types.Func); ok {
				t.checkSignature(c, d, fn.Signature())
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if ts, ok := spec.(*ast.TypeSpec); ok {
					t.checkFields(c, ts)
				}
			}
		}
	}
}

func (t *floatChecker) checkSignature(c *checker, d *ast.FuncDecl, sig *types.Signature) {
	hasFloat, hasTime := false, false
	for _, tuple := range []*types.Tuple{sig.Params(), sig.Results()} {
		for v := range tuple.Variables() {
			hasFloat = hasFloat || isFloat(v.Type())
			hasTime = hasTime || isTime(v.Type())
		}
	}
	switch {
	case hasFloat && hasTime:
		c.reporter.reportf(d.Name.Pos(), "%s takes or returns both a float and a time: floats must not decide when something happens", d.Name.Name)
	case hasFloat && sig.Recv() != nil && t.affectsEvents(sig.Recv().Type()):
		c.reporter.reportf(d.Name.Pos(), "method %s of a type that decides events has a float in its signature: use integers", d.Name.Name)
	}
}

func (t *floatChecker) checkFields(c *checker, spec *ast.TypeSpec) {
	obj := c.info.Defs[spec.Name]
	s, ok := spec.Type.(*ast.StructType)
	if !ok || obj == nil {
		return
	}
	var what string
	switch typ := obj.Type(); {
	case implements(typ, t.messageInterface):
		what = "message"
	case t.affectsEvents(typ):
		what = "type that decides events"
	default:
		return
	}
	for _, f := range s.Fields.List {
		if typ := c.info.TypeOf(f.Type); typ != nil && holdsFloat(typ, c.pass.Pkg, nil) {
			c.reporter.reportf(f.Pos(), "float field in %s, a %s: use integers", spec.Name.Name, what)
		}
	}
}

// checkConversion reports conversions between floats and times, including conversions by way of an integer type. It
// also reports calls of the methods of time.Duration that return floats.
func (t *floatChecker) checkConversion(c *checker, call *ast.CallExpr) {
	if fn := callee(c.info, call); fn != nil {
		switch fn.FullName() {
		case "(time.Duration).Seconds", "(time.Duration).Minutes", "(time.Duration).Hours":
			c.reporter.reportf(call.Pos(), "%s is a float: compute with integer nanoseconds", fn.FullName())
		}
		return
	}
	tv := c.info.Types[call.Fun]
	if !tv.IsType() || len(call.Args) != 1 || c.info.Types[call].Value != nil {
		return
	}
	from := c.unconvertedType(call.Args[0])
	switch {
	case isFloat(tv.Type) && isTime(from):
		c.reporter.reportf(call.Pos(), "time converted to a float: compute with integer nanoseconds")
	case isTime(tv.Type) && isFloat(from):
		c.reporter.reportf(call.Pos(), "float converted to a time: compute with integer nanoseconds")
	}
}

// unconvertedType returns the type of e after stripping conversions to integer types.
func (c *checker) unconvertedType(e ast.Expr) types.Type {
	for {
		call, ok := ast.Unparen(e).(*ast.CallExpr)
		if !ok {
			return c.info.TypeOf(e)
		}
		if tv := c.info.Types[call.Fun]; tv.IsType() && len(call.Args) == 1 {
			if c.info.Types[call].Value != nil || isTime(tv.Type) || isFloat(tv.Type) {
				return tv.Type
			}
			e = call.Args[0]
			continue
		}
		if fn := callee(c.info, call); fn != nil {
			switch fn.FullName() {
			case "(time.Duration).Nanoseconds", "(time.Duration).Microseconds", "(time.Duration).Milliseconds":
				return fn.Signature().Recv().Type()
			}
		}
		return c.info.TypeOf(e)
	}
}

// affectsEvents reports whether a type implements one of the event interfaces.
func (t *floatChecker) affectsEvents(typ types.Type) bool {
	for _, i := range t.eventInterfaces {
		if implements(typ, i) {
			return true
		}
	}
	return false
}

func implements(typ types.Type, i *types.Interface) bool {
	if i == nil || i.Empty() || types.IsInterface(typ) {
		return false
	}
	if types.Implements(typ, i) {
		return true
	}
	if _, ok := typ.(*types.Pointer); ok {
		return false
	}
	return types.Implements(types.NewPointer(typ), i)
}

// isFloat reports whether t is a float or a container of floats.
func isFloat(t types.Type) bool {
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return t.Info()&(types.IsFloat|types.IsComplex) != 0 && t.Info()&types.IsUntyped == 0
	case *types.Slice:
		return isFloat(t.Elem())
	case *types.Array:
		return isFloat(t.Elem())
	case *types.Map:
		return isFloat(t.Key()) || isFloat(t.Elem())
	}
	return false
}

// holdsFloat reports whether a value of type t contains floats. It follows pointers and looks inside containers and
// structs, but not inside named struct or pointer types from packages other than pkg.
func holdsFloat(t types.Type, pkg *types.Package, inside []types.Type) bool {
	if isFloat(t) {
		return true
	}
	if n, ok := types.Unalias(t).(*types.Named); ok {
		if n.Obj().Pkg() != pkg || slices.Contains(inside, t) {
			return false
		}
		inside = append(inside, t)
	}
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return holdsFloat(t.Elem(), pkg, inside)
	case *types.Slice:
		return holdsFloat(t.Elem(), pkg, inside)
	case *types.Array:
		return holdsFloat(t.Elem(), pkg, inside)
	case *types.Map:
		return holdsFloat(t.Key(), pkg, inside) || holdsFloat(t.Elem(), pkg, inside)
	case *types.Struct:
		for f := range t.Fields() {
			if holdsFloat(f.Type(), pkg, inside) {
				return true
			}
		}
	}
	return false
}

// isTime reports whether t is protocols.Time or time.Duration.
func isTime(t types.Type) bool {
	n, ok := types.Unalias(t).(*types.Named)
	if !ok || n.Obj().Pkg() == nil {
		return false
	}
	switch n.Obj().Pkg().Path() + "." + n.Obj().Name() {
	case "time.Duration", Module + "/protocols.Time":
		return true
	}
	return false
}
