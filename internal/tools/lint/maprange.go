// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
)

// effect is a change that a loop's body makes to state that outlives the iteration.
type effect struct {
	target  ast.Expr // the changed variable or field
	opClass string   // class of the operator; effects of one class commute
	block   ast.Node // the innermost enclosing block
	// onlyCurrentKey is true if the effect changes only the map entry of the current iteration's key. Reading that entry
	// then does not depend on other iterations.
	onlyCurrentKey bool
}

// loop holds the analysis of one range statement over a map.
type loop struct {
	c         *checker
	stmt      *ast.RangeStmt
	key       types.Object
	localVars map[types.Object]bool // declared inside the loop
	// breakableDepth is the current statement's nesting depth in inner statements such as for and switch. If it is
	// positive, a "break" exits an inner statement and not the loop.
	breakableDepth        int
	block                 ast.Node
	effects               []effect
	reads                 []ast.Expr // pure expressions the body evaluates
	exitBlocks            []ast.Node // blocks that hold a break or return
	callsStateReadingFunc bool       // a condition reads state through a function
	failureReason         string
}

// orderDependence returns the reason why the order of iteration may be visible from outside, or "".
func (c *checker) orderDependence(n *ast.RangeStmt) string {
	if isBlank(n.Key) && isBlank(n.Value) {
		return "" // every iteration is the same
	}
	if n.Tok != token.DEFINE {
		return "its variables outlive it"
	}
	l := &loop{c: c, stmt: n, localVars: make(map[types.Object]bool)}
	l.declare(n.Key, n.Value)
	if id, ok := n.Key.(*ast.Ident); ok {
		l.key = c.info.Defs[id]
	}
	if !l.checkStmts(n.Body, n.Body.List) {
		return l.failureReason
	}
	return l.verdict()
}

func isBlank(e ast.Expr) bool {
	id, ok := e.(*ast.Ident)
	return e == nil || ok && id.Name == "_"
}

func (l *loop) declare(vars ...ast.Expr) {
	for _, v := range vars {
		if id, ok := v.(*ast.Ident); ok {
			if obj := l.c.info.Defs[id]; obj != nil {
				l.localVars[obj] = true
			}
		}
	}
}

func (l *loop) fail(n ast.Node, format string, args ...any) bool {
	if l.failureReason == "" {
		l.failureReason = fmt.Sprintf("line %d %s", l.c.pass.Fset.Position(n.Pos()).Line, fmt.Sprintf(format, args...))
	}
	return false
}

func (l *loop) checkStmts(block ast.Node, list []ast.Stmt) bool {
	outer := l.block
	l.block = block
	defer func() { l.block = outer }()
	for _, s := range list {
		if !l.checkStmt(s) {
			return false
		}
	}
	return true
}

// checkStmt examines one statement and reports whether its effect can be independent of the iteration order.
func (l *loop) checkStmt(s ast.Stmt) bool {
	switch s := s.(type) {
	case nil, *ast.EmptyStmt:
		return true
	case *ast.BlockStmt:
		return l.checkStmts(s, s.List)
	case *ast.IfStmt:
		return l.checkIf(s)
	case *ast.SwitchStmt:
		return l.checkStmt(s.Init) && l.checkPure(s.Tag) && l.checkClauses(s.Body)
	case *ast.TypeSwitchStmt:
		return l.checkStmt(s.Init) && l.checkTypeSwitchGuard(s.Assign) && l.checkClauses(s.Body)
	case *ast.ForStmt:
		return l.checkStmt(s.Init) && l.checkPure(s.Cond) && l.checkStmt(s.Post) && l.checkNestedBody(s.Body)
	case *ast.RangeStmt:
		if s.Tok == token.ASSIGN {
			return l.fail(s, "assigns to variables that outlive the loop")
		}
		l.declare(s.Key, s.Value)
		return l.checkPure(s.X) && l.checkNestedBody(s.Body)
	case *ast.BranchStmt:
		return l.checkBranch(s)
	case *ast.ReturnStmt:
		for _, r := range s.Results {
			if !l.isLoopInvariant(r) {
				return l.fail(s, "returns a value that depends on the iteration")
			}
		}
		l.exitBlocks = append(l.exitBlocks, l.block)
		return true
	case *ast.DeclStmt:
		return l.checkDecl(s)
	case *ast.AssignStmt:
		return l.checkAssign(s)
	case *ast.IncDecStmt:
		return l.checkAccumulation(s, s.X, "+")
	case *ast.ExprStmt:
		return l.checkDelete(s)
	}
	return l.fail(s, "has an effect that depends on the order")
}

func (l *loop) checkNestedBody(body *ast.BlockStmt) bool {
	l.breakableDepth++
	defer func() { l.breakableDepth-- }()
	return l.checkStmts(body, body.List)
}

func (l *loop) checkClauses(body *ast.BlockStmt) bool {
	l.breakableDepth++
	defer func() { l.breakableDepth-- }()
	for _, s := range body.List {
		clause := s.(*ast.CaseClause)
		if obj := l.c.info.Implicits[clause]; obj != nil {
			l.localVars[obj] = true
		}
		for _, e := range clause.List {
			if tv := l.c.info.Types[e]; !tv.IsType() && !l.checkPure(e) {
				return false
			}
		}
		if !l.checkStmts(clause, clause.Body) {
			return false
		}
	}
	return true
}

func (l *loop) checkTypeSwitchGuard(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return l.checkPure(s.Rhs[0].(*ast.TypeAssertExpr).X)
	case *ast.ExprStmt:
		return l.checkPure(s.X.(*ast.TypeAssertExpr).X)
	}
	return false
}

func (l *loop) checkIf(s *ast.IfStmt) bool {
	if l.isMinMaxUpdate(s) {
		return true
	}
	return l.checkStmt(s.Init) && l.checkPure(s.Cond) && l.checkStmts(s.Body, s.Body.List) && l.checkStmt(s.Else)
}

// isMinMaxUpdate recognises "if e > x { x = e }" over integers or strings.
func (l *loop) isMinMaxUpdate(s *ast.IfStmt) bool {
	cond, ok := s.Cond.(*ast.BinaryExpr)
	if !ok || s.Init != nil || s.Else != nil || len(s.Body.List) != 1 {
		return false
	}
	set, ok := s.Body.List[0].(*ast.AssignStmt)
	if !ok || set.Tok != token.ASSIGN || len(set.Lhs) != 1 || !l.isIntegerOrString(set.Lhs[0]) {
		return false
	}
	x, e := types.ExprString(set.Lhs[0]), types.ExprString(set.Rhs[0])
	a, b, op := types.ExprString(cond.X), types.ExprString(cond.Y), cond.Op
	if a == x && b == e { // x < e is e > x
		a, b = b, a
		switch op {
		case token.LSS, token.LEQ:
			op = token.GTR
		case token.GTR, token.GEQ:
			op = token.LSS
		}
	}
	if a != e || b != x {
		return false
	}
	var class string
	switch op {
	case token.GTR, token.GEQ:
		class = "max"
	case token.LSS, token.LEQ:
		class = "min"
	default:
		return false
	}
	if !l.checkPure(set.Rhs[0]) {
		return false
	}
	l.addEffect(set.Lhs[0], class)
	return true
}

func (l *loop) checkBranch(s *ast.BranchStmt) bool {
	switch {
	case s.Tok == token.CONTINUE && s.Label == nil:
		return true
	case s.Tok == token.BREAK && s.Label == nil && l.breakableDepth > 0:
		return true
	case s.Tok == token.BREAK, s.Tok == token.CONTINUE:
		l.exitBlocks = append(l.exitBlocks, l.block)
		return true
	}
	return l.fail(s, "jumps")
}

func (l *loop) checkDecl(s *ast.DeclStmt) bool {
	gen, ok := s.Decl.(*ast.GenDecl)
	if !ok {
		return l.fail(s, "declares")
	}
	for _, spec := range gen.Specs {
		if v, ok := spec.(*ast.ValueSpec); ok {
			for _, name := range v.Names {
				l.declare(name)
			}
			for _, e := range v.Values {
				if !l.checkPure(e) {
					return false
				}
			}
		}
	}
	return true
}

func (l *loop) checkAssign(s *ast.AssignStmt) bool {
	switch s.Tok {
	case token.DEFINE:
		l.declare(s.Lhs...)
	case token.ASSIGN:
	case token.ADD_ASSIGN, token.SUB_ASSIGN:
		return l.checkPure(s.Rhs[0]) && l.checkAccumulation(s, s.Lhs[0], "+")
	case token.MUL_ASSIGN, token.OR_ASSIGN, token.AND_ASSIGN, token.XOR_ASSIGN:
		return l.checkPure(s.Rhs[0]) && l.checkAccumulation(s, s.Lhs[0], s.Tok.String())
	case token.AND_NOT_ASSIGN:
		return l.checkPure(s.Rhs[0]) && l.checkAccumulation(s, s.Lhs[0], "&=")
	default:
		return l.fail(s, "uses an operator that does not commute")
	}
	if len(s.Lhs) != len(s.Rhs) { // v, ok := m[k] and the like
		for _, x := range s.Lhs {
			if !isBlank(x) && !l.isLoopLocalVar(x) {
				return l.fail(s, "assigns a value that depends on the iteration to %s", types.ExprString(x))
			}
		}
		return l.checkPure(s.Rhs[0])
	}
	for i := range s.Lhs {
		if !l.checkSingleAssign(s, s.Lhs[i], s.Rhs[i]) {
			return false
		}
	}
	return true
}

func (l *loop) checkSingleAssign(s ast.Stmt, x, e ast.Expr) bool {
	if isBlank(x) || l.isLoopLocalVar(x) {
		return l.checkPure(e)
	}
	name := types.ExprString(x)
	if args := l.builtinArgs(e, "append"); len(args) > 0 && types.ExprString(args[0]) == name {
		for _, a := range args[1:] {
			if !l.checkPure(a) {
				return false
			}
		}
		l.addEffect(x, "append")
		return true
	}
	for _, extreme := range []string{"max", "min"} {
		args := l.builtinArgs(e, extreme)
		if len(args) != 2 || !l.isIntegerOrString(x) {
			continue
		}
		if types.ExprString(args[1]) == name {
			args[0], args[1] = args[1], args[0]
		}
		if types.ExprString(args[0]) == name {
			l.addEffect(x, extreme)
			return l.checkPure(args[1])
		}
	}
	if ix, ok := ast.Unparen(x).(*ast.IndexExpr); ok && isMap(l.c.info.TypeOf(ix.X)) {
		if !l.checkPure(ix.Index) || !l.checkPure(e) {
			return false
		}
		if l.isKey(ix.Index) { // one assignment per key
			l.addEntryEffect(ix.X, "entry", true)
			return true
		}
		if l.isLoopInvariant(e) {
			l.addEntryEffect(ix.X, "entry="+types.ExprString(e), false)
			return true
		}
		return l.fail(s, "assigns to an entry that several iterations may share")
	}
	if l.isLoopInvariant(e) {
		if _, ok := ast.Unparen(x).(*ast.IndexExpr); ok && !l.checkPure(x) {
			return false
		}
		l.addEffect(x, "="+types.ExprString(e))
		return true
	}
	return l.fail(s, "assigns a value that depends on the iteration to %s", name)
}

// checkAccumulation checks a compound assignment to x, such as "x += e".
func (l *loop) checkAccumulation(s ast.Stmt, x ast.Expr, class string) bool {
	if l.isLoopLocalVar(x) {
		return true
	}
	b, ok := l.c.info.TypeOf(x).Underlying().(*types.Basic)
	if !ok || b.Info()&types.IsInteger == 0 {
		return l.fail(s, "accumulates a non-integer value")
	}
	if ix, ok := ast.Unparen(x).(*ast.IndexExpr); ok {
		if !l.checkPure(ix.Index) {
			return false
		}
		l.addEntryEffect(ix.X, class, false)
		return true
	}
	l.addEffect(x, class)
	return true
}

// checkDelete examines a call statement. Only a call of delete counts as independent of the order.
func (l *loop) checkDelete(s *ast.ExprStmt) bool {
	args := l.builtinArgs(s.X, "delete")
	if len(args) != 2 {
		return l.fail(s, "calls %s", types.ExprString(s.X))
	}
	if !l.checkPure(args[1]) {
		return false
	}
	l.addEntryEffect(args[0], "delete", l.isKey(args[1]))
	return true
}

func (l *loop) addEffect(x ast.Expr, op string) { l.addEntryEffect(x, op, false) }
func (l *loop) addEntryEffect(x ast.Expr, op string, own bool) {
	l.effects = append(l.effects, effect{target: x, opClass: op, block: l.block, onlyCurrentKey: own})
}

// verdict checks all recorded effects together. It returns the reason why the order matters, or "".
func (l *loop) verdict() string {
	for i, e := range l.effects {
		name := types.ExprString(e.target)
		for _, f := range l.effects[:i] {
			if types.ExprString(f.target) == name && f.opClass != e.opClass {
				return fmt.Sprintf("%s is changed in two ways that do not commute", name)
			}
		}
		for _, r := range l.reads {
			if l.mentions(r, name, e.onlyCurrentKey) {
				return fmt.Sprintf("line %d reads %s, which the loop changes", l.c.pass.Fset.Position(r.Pos()).Line, name)
			}
		}
		if l.callsStateReadingFunc && !l.isFuncLocalVar(e.target) {
			return fmt.Sprintf("a condition calls a function that may read %s, which the loop changes", name)
		}
		if e.opClass == "append" {
			if why := l.c.checkSortedAfter(e.target, l.stmt.End()); why != "" {
				return why
			}
		}
	}
	if len(l.exitBlocks) == 0 {
		return ""
	}
	if len(l.exitBlocks) > 1 {
		return "it leaves the loop in more than one place"
	}
	for _, e := range l.effects {
		if e.block != l.exitBlocks[0] || e.opClass[0] != '=' {
			return fmt.Sprintf("it leaves the loop early, with %s changed by some iterations only", types.ExprString(e.target))
		}
	}
	return ""
}

// mentions reports whether e contains an expression whose source text equals name. If the parameter own is true, it
// ignores reads of the map entry for the current iteration's key.
func (l *loop) mentions(e ast.Expr, name string, own bool) bool {
	found := false
	ast.Inspect(e, func(n ast.Node) bool {
		x, ok := n.(ast.Expr)
		if !ok || found {
			return !found
		}
		if ix, ok := x.(*ast.IndexExpr); ok && own && types.ExprString(ix.X) == name && l.isKey(ix.Index) {
			return false
		}
		if types.ExprString(x) == name {
			found = true
		}
		return !found
	})
	return found
}

// checkPure reports whether an expression has no side effects, and records it as a read; see purity.
func (l *loop) checkPure(e ast.Expr) bool {
	if e == nil {
		return true
	}
	level := l.c.purity.classifyExpr(e)
	if level == impure {
		return l.fail(e, "evaluates %s, which may have effects", types.ExprString(e))
	}
	if level == readsState {
		l.callsStateReadingFunc = true
	}
	l.reads = append(l.reads, e)
	return true
}

// isLoopInvariant reports whether e has the same value in all iterations: a constant, nil, an empty composite, or a
// variable from outside the loop. For a variable, verdict later checks that the loop does not change it.
func (l *loop) isLoopInvariant(e ast.Expr) bool {
	e = ast.Unparen(e)
	tv := l.c.info.Types[e]
	if tv.Value != nil || tv.IsNil() {
		return true
	}
	name := e
	switch x := e.(type) {
	case *ast.CompositeLit:
		return len(x.Elts) == 0
	case *ast.SelectorExpr:
		name = x.Sel
	}
	id, ok := name.(*ast.Ident)
	if !ok {
		return false
	}
	v, ok := l.c.info.Uses[id].(*types.Var)
	if !ok || v.IsField() || l.localVars[v] {
		return false
	}
	l.reads = append(l.reads, e)
	return true
}

func (l *loop) isLoopLocalVar(x ast.Expr) bool {
	id, ok := ast.Unparen(x).(*ast.Ident)
	return ok && l.localVars[l.c.info.ObjectOf(id)]
}

func (l *loop) isKey(x ast.Expr) bool {
	id, ok := ast.Unparen(x).(*ast.Ident)
	return ok && l.key != nil && l.c.info.Uses[id] == l.key
}

// isFuncLocalVar reports whether x is a function-local variable. Functions called from the loop cannot read such a
// variable, except through closures and pointers, which the analysis ignores.
func (l *loop) isFuncLocalVar(x ast.Expr) bool {
	id, ok := ast.Unparen(x).(*ast.Ident)
	if !ok {
		return false
	}
	v, ok := l.c.info.ObjectOf(id).(*types.Var)
	return ok && v.Parent() != v.Pkg().Scope()
}

func (l *loop) isIntegerOrString(x ast.Expr) bool {
	b, ok := l.c.info.TypeOf(x).Underlying().(*types.Basic)
	return ok && b.Info()&(types.IsInteger|types.IsString) != 0
}

// builtinArgs returns the arguments of e if e calls the builtin function with the given name, and otherwise nil.
func (l *loop) builtinArgs(e ast.Expr, name string) []ast.Expr {
	call, ok := ast.Unparen(e).(*ast.CallExpr)
	if !ok {
		return nil
	}
	id, ok := ast.Unparen(call.Fun).(*ast.Ident)
	if !ok {
		return nil
	}
	if b, ok := l.c.info.Uses[id].(*types.Builtin); !ok || b.Name() != name {
		return nil
	}
	return append([]ast.Expr(nil), call.Args...)
}
