// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// sortFuncs are the functions that sort their first argument.
var sortFuncs = map[string]bool{
	"sort.Slice": true, "sort.SliceStable": true, "sort.Sort": true, "sort.Stable": true,
	"sort.Ints": true, "sort.Strings": true,
	"slices.Sort": true, "slices.SortFunc": true, "slices.SortStableFunc": true,
}

// checkSortedAfter returns "" if the enclosing function sorts the slice x between pos and the slice's next use.
// Otherwise it returns a description of the problem.
func (c *checker) checkSortedAfter(x ast.Expr, pos token.Pos) string {
	name := types.ExprString(x)
	body := c.enclosingBody()
	if body == nil {
		return fmt.Sprintf("%s is collected outside a function", name)
	}
	s := &sortSearch{
		c: c, sliceText: name, pos: pos, isLocalVar: !strings.ContainsAny(name, ".["),
		verdict: fmt.Sprintf("%s is not sorted afterwards in this function", name),
	}
	ast.Inspect(body, s.visit)
	return s.verdict
}

// sortSearch walks a function in source order, looking for the call that sorts a slice.
type sortSearch struct {
	c           *checker
	sliceText   string // source text of the slice expression
	pos         token.Pos
	isLocalVar  bool
	path        []ast.Node // from the body to the node visited
	sortedUntil token.Pos  // end of a branch in which the slice is sorted
	verdict     string     // the result if the rest of the walk finds nothing
	done        bool
}

func (s *sortSearch) visit(n ast.Node) bool {
	if n == nil {
		s.path = s.path[:len(s.path)-1]
		return true
	}
	if s.done || n.End() <= s.pos || n.Pos() < s.sortedUntil && n.Pos() >= s.pos || !s.descend(n) {
		return false
	}
	s.path = append(s.path, n)
	return true
}

func (s *sortSearch) end(verdict string, n ast.Node) {
	s.done = true
	if verdict != "" {
		s.verdict = fmt.Sprintf(verdict, s.sliceText, s.c.pass.Fset.Position(n.Pos()).Line)
	} else {
		s.verdict = ""
	}
}

// descend examines one node at or after pos. It ends the search if the node sorts the slice or uses it unsorted, and
// reports whether to visit the node's children.
func (s *sortSearch) descend(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		if n.Pos() < s.pos || len(n.Args) == 0 {
			return true
		}
		if fn := callee(s.c.info, n); fn != nil && sortFuncs[fn.FullName()] && refersTo(n.Args[0], s.sliceText) {
			const partly = "%s is sorted on line %d on some paths only"
			switch always, until := s.isAlwaysReached(); {
			case always:
				s.end("", n)
			case until == 0 || !s.isLocalVar:
				s.end(partly, n)
			default: // the sort is conditional, which is enough if the slice is used only in the same branch
				s.sortedUntil, s.verdict = until, ""
			}
			return false
		}
		if id, ok := n.Fun.(*ast.Ident); ok && (id.Name == "len" || id.Name == "cap") {
			return false // the length does not depend on the order
		}
	case *ast.AssignStmt:
		if n.Pos() < s.pos || len(n.Lhs) != 1 || types.ExprString(n.Lhs[0]) != s.sliceText {
			return true
		}
		if call, ok := n.Rhs[0].(*ast.CallExpr); ok && len(call.Args) > 0 && types.ExprString(call.Args[0]) == s.sliceText {
			if id, ok := call.Fun.(*ast.Ident); ok && id.Name == "append" {
				return false // appending does not depend on the order
			}
		}
	case *ast.ReturnStmt:
		if n.Pos() >= s.pos && !s.isLocalVar { // the caller could read a non-local slice while it is unsorted
			s.end("%s is not sorted when line %d returns", n)
			return false
		}
	case *ast.Ident, *ast.SelectorExpr, *ast.IndexExpr:
		if n.Pos() >= s.pos && types.ExprString(n.(ast.Expr)) == s.sliceText {
			s.end("%s is used on line %d before it is sorted on all paths", n)
			return false
		}
	}
	return true
}

// isAlwaysReached reports whether the sort call (the last node of s.path) always executes after s.pos. The call must be
// in the same statement list as s.pos, or in an enclosing list. It may be guarded only by a check that the slice has
// several elements.
//
// For a conditional call, the second result is the end of the call's branch, or 0 if that is unknown.
func (s *sortSearch) isAlwaysReached() (always bool, until token.Pos) {
	for i, n := range s.path {
		var next ast.Node
		if i+1 < len(s.path) {
			next = s.path[i+1]
		}
		if n.Pos() < s.pos { // n also contains pos, which must not be in a different branch of n
			if next != nil && next.Pos() >= s.pos {
				switch n.(type) {
				case *ast.BlockStmt, *ast.CaseClause:
				default:
					return false, 0
				}
			}
			continue
		}
		switch n := n.(type) {
		case *ast.IfStmt:
			if next == n.Body && isLengthGuard(n.Cond, s.sliceText) {
				continue
			}
			if next != n.Body && next != n.Else {
				return false, 0
			}
			return false, next.End()
		case *ast.ForStmt:
			return false, n.Body.End()
		case *ast.RangeStmt:
			return false, n.Body.End()
		case *ast.CaseClause:
			return false, n.End()
		case *ast.BlockStmt, *ast.ExprStmt, *ast.AssignStmt, *ast.SwitchStmt, *ast.TypeSwitchStmt:
		default:
			return false, 0
		}
	}
	return true, 0
}

// isLengthGuard reports whether a condition holds whenever the named slice has two or more elements.
func isLengthGuard(cond ast.Expr, name string) bool {
	b, ok := ast.Unparen(cond).(*ast.BinaryExpr)
	if !ok {
		return false
	}
	call, ok := b.X.(*ast.CallExpr)
	if !ok || len(call.Args) != 1 || types.ExprString(call.Args[0]) != name || types.ExprString(call.Fun) != "len" {
		return false
	}
	switch b.Op.String() + types.ExprString(b.Y) {
	case ">0", ">1", ">=1", ">=2", "!=0", "!=1":
		return true
	}
	return false
}

// refersTo reports whether e is the expression with the given source text, or a conversion or slice of that expression.
func refersTo(e ast.Expr, name string) bool {
	e = ast.Unparen(e)
	if types.ExprString(e) == name {
		return true
	}
	switch e := e.(type) {
	case *ast.CallExpr: // byName(x), sort.Reverse(byName(x))
		return len(e.Args) == 1 && refersTo(e.Args[0], name)
	case *ast.SliceExpr:
		return refersTo(e.X, name)
	case *ast.UnaryExpr:
		return e.Op == token.AND && refersTo(e.X, name)
	}
	return false
}
