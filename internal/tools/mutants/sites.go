// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// Kinds of mutant.
const (
	// A rejection is a condition that depends on a message and whose branch does nothing but exit the function or the
	// loop iteration. Each operand of || is a rejection of its own. The mutant makes the condition false.
	rejection = "reject"
	// A verification is a call that checks a signature or certificate, or that reads the results of the host's signature
	// checks. The mutant makes the call return true.
	verification = "verify"
	// A quorum comparison has f or a quorum size on one side. The mutant lowers that side by one.
	quorumComparison = "quorum"
	// A durable write is a call that logs a record before messages are sent. The mutant skips it.
	durableWrite = "log"
	// An omission replaces one input of a digest by its zero value, so that a MAC or signature over the digest no longer
	// covers that input.
	omission = "omit"
	// A boundary comparison is any other inequality of integers. The mutant exchanges < and <=, or > and >=. Loop
	// conditions, comparisons with 0 and comparisons of times, which would change by a nanosecond, are not mutated.
	boundaryComparison = "bound"
	// A min-max swap replaces a call of min with max, or a call of max with min.
	minMaxSwap = "swap"
)

var kinds = []string{rejection, verification, quorumComparison, durableWrite, omission, boundaryComparison, minMaxSwap}

var (
	// excludedFiles matches the files with attacks, injected bugs and observers, which are not part of a running replica.
	excludedFiles        = regexp.MustCompile(`^(zoo|attack|evidence|observe|invariants|queries|questions|forge)`)
	thresholdName        = regexp.MustCompile(`^(?i:f|quorum|weak|weakquorum|need|majority|threshold)$`)
	verifierFuncName     = regexp.MustCompile(`^(Verify\w*|Signed|AllSigned|Certifies|Reported|OK|All)$`)
	timeType             = regexp.MustCompile(`\.(Time|Duration)$`)
	durableWriteFuncName = regexp.MustCompile(`^(?i:log|compact|promise|persist)$`)
)

// mutant is one small change to a protocol's source code, which the tests should detect.
type mutant struct {
	kind      string
	dir, file string // relative to the module's root
	line      int
	// key identifies the mutant in its package by function, kind and text, so that unrelated edits do not change it.
	key string
	// start and end are byte offsets in the file; op and opOffset are the operator of a comparison and its offset.
	start, end, opOffset int
	op                   string
	quorumIsLeft         bool   // the quorum size is the left operand
	field                string // the omitted field, if the expression is a struct (op is "&") or a pointer to one
	survivalReason       string // why the mutant survives, if it is a known survivor
}

func (m *mutant) String() string { return fmt.Sprintf("%s:%d\t%s", m.file, m.line, m.key) }

// generate returns all mutants of some packages, in source order.
func generate(root string, patterns []string) ([]*mutant, error) {
	const mode = packages.NeedName | packages.NeedModule | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo
	pkgs, err := packages.Load(&packages.Config{Dir: root, Mode: mode}, patterns...)
	if err != nil {
		return nil, err
	}
	var all []*mutant
	for _, p := range pkgs {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		if p.Module == nil || !p.Module.Main {
			return nil, fmt.Errorf("%s is not a package of this module", p.PkgPath)
		}
		ledger, isLedger := ledgerPackages[strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")]
		f := finder{pkg: p, keyCounts: map[string]int{}, taintsAllInputs: isLedger}
		for _, file := range p.Syntax {
			name := filepath.Base(p.Fset.File(file.Pos()).Name())
			if ast.IsGenerated(file) || excludedFiles.MatchString(name) || ledger.excludes(name) {
				continue
			}
			for _, d := range file.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
					f.scanFunction(fn)
				}
			}
		}
		all = append(all, f.found...)
	}
	slices.SortStableFunc(all, bySource)
	return all, nil
}

func bySource(a, b *mutant) int {
	return cmp.Or(cmp.Compare(a.dir, b.dir), cmp.Compare(a.file, b.file), a.start-b.start, b.end-a.end,
		cmp.Compare(a.op, b.op), cmp.Compare(a.field, b.field))
}

// sample selects n mutants pseudo-randomly. It takes the mutants whose keys have the lowest seeded hashes, so the
// selection stays mostly the same when the sources are edited.
func sample(all []*mutant, n int, seed uint64) []*mutant {
	if n == 0 || n >= len(all) {
		return all
	}
	rank := func(m *mutant) []byte {
		sum := sha256.Sum256(fmt.Append(nil, seed, m.dir, m.key))
		return sum[:]
	}
	drawn := slices.SortedFunc(slices.Values(all), func(a, b *mutant) int { return bytes.Compare(rank(a), rank(b)) })[:n]
	slices.SortFunc(drawn, bySource)
	return drawn
}

// finder collects the mutants of one package.
type finder struct {
	pkg             *packages.Package
	found           []*mutant
	keyCounts       map[string]int
	taintsAllInputs bool // see ledgerPackage

	funcName      string                // the function being scanned
	tainted       map[types.Object]bool // local variables whose values depend on a received message
	negatedCalls  map[ast.Expr]bool     // negated calls that already have a mutant of the kind "reject"
	loopCondition ast.Expr              // the condition of the latest for statement
}

func (f *finder) scanFunction(fn *ast.FuncDecl) {
	f.funcName, f.tainted, f.negatedCalls = fn.Name.Name, map[types.Object]bool{}, map[ast.Expr]bool{}
	inputs := fn.Type.Params.List
	if fn.Recv != nil {
		f.funcName = strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + f.funcName
		inputs = slices.Concat(inputs, fn.Recv.List)
	}
	handler := slices.ContainsFunc(inputs, func(p *ast.Field) bool { return isMessage(f.pkg.TypesInfo.TypeOf(p.Type)) })
	for _, p := range inputs {
		if t := f.pkg.TypesInfo.TypeOf(p.Type); f.taintsAllInputs || isMessage(t) || handler && strings.HasSuffix(t.String(), ".NodeID") {
			for _, name := range p.Names {
				f.taint(name)
			}
		}
	}
	ast.Inspect(fn.Body, f.propagateTaint)
	ast.Inspect(fn.Body, f.visit)
	f.addOmissions(fn)
}

// isMessage reports whether values of a type come from another node: messages, their parts, envelopes and verdicts.
func isMessage(t types.Type) bool {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		return isMessage(t.Elem())
	case *types.Slice:
		return isMessage(t.Elem())
	case *types.Named:
		codec, _, _ := types.LookupFieldOrMethod(t, true, nil, "UnmarshalMsg")
		return codec != nil || slices.Contains([]string{"Envelope", "Verdicts", "Message", "Status"}, t.Obj().Name())
	}
	return false
}

func (f *finder) taint(e ast.Expr) {
	if id, ok := e.(*ast.Ident); ok && id.Name != "_" && f.pkg.TypesInfo.ObjectOf(id) != nil {
		f.tainted[f.pkg.TypesInfo.ObjectOf(id)] = true
	}
}

func (f *finder) dependsOnMessage(e ast.Node) bool {
	for n := range ast.Preorder(e) {
		if id, ok := n.(*ast.Ident); ok && f.tainted[f.pkg.TypesInfo.Uses[id]] {
			return true
		}
	}
	return false
}

// propagateTaint marks the local variables that are computed from a message.
func (f *finder) propagateTaint(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, left := range n.Lhs {
			if f.dependsOnMessage(n.Rhs[min(i, len(n.Rhs)-1)]) {
				f.taint(left)
			}
		}
	case *ast.RangeStmt:
		if f.dependsOnMessage(n.X) {
			f.taint(n.Key)
			f.taint(n.Value)
		}
	case *ast.TypeSwitchStmt:
		for _, clause := range n.Body.List {
			if v := f.pkg.TypesInfo.Implicits[clause]; v != nil && f.dependsOnMessage(n.Assign) {
				f.tainted[v] = true
			}
		}
	}
	return true
}

func (f *finder) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		if exitsEarly(n.Body.List) {
			f.addRejections(n.Cond)
		}
	case *ast.SwitchStmt:
		for _, s := range n.Body.List {
			if c := s.(*ast.CaseClause); n.Tag == nil && (len(c.Body) == 0 || exitsEarly(c.Body)) {
				for _, cond := range c.List {
					f.addRejections(cond)
				}
			}
		}
	case *ast.ForStmt:
		f.loopCondition = n.Cond
	case *ast.CallExpr:
		if name := lastIdentifier(n.Fun); (name == "min" || name == "max") && f.pkg.TypesInfo.Types[n.Fun].IsBuiltin() &&
			f.pkg.TypesInfo.Types[n].Value == nil {
			m := f.add(minMaxSwap, n)
			m.op, m.opOffset = name, f.pkg.Fset.Position(n.Lparen).Offset
		}
		if verifierFuncName.MatchString(lastIdentifier(n.Fun)) && f.hasBasicType(n, types.IsBoolean) && !f.negatedCalls[n] {
			f.add(verification, n)
		}
	case *ast.BinaryExpr:
		if n.Op.Precedence() == token.EQL.Precedence() && f.hasBasicType(n.X, types.IsInteger) && isThreshold(n.X) != isThreshold(n.Y) &&
			f.pkg.TypesInfo.Types[n.X].Value == nil && f.pkg.TypesInfo.Types[n.Y].Value == nil {
			m := f.add(quorumComparison, n)
			m.op, m.opOffset, m.quorumIsLeft = n.Op.String(), f.pkg.Fset.Position(n.OpPos).Offset, isThreshold(n.X)
		} else if f.isBoundaryComparison(n) {
			m := f.add(boundaryComparison, n)
			m.op, m.opOffset = n.Op.String(), f.pkg.Fset.Position(n.OpPos).Offset
		}
	case *ast.ExprStmt:
		if call, ok := n.X.(*ast.CallExpr); ok && durableWriteFuncName.MatchString(lastIdentifier(call.Fun)) {
			f.add(durableWrite, call)
		}
	}
	return true
}

func (f *finder) isBoundaryComparison(e *ast.BinaryExpr) bool {
	return slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, e.Op) && e != f.loopCondition &&
		f.hasBasicType(e.X, types.IsInteger) && !timeType.MatchString(f.pkg.TypesInfo.TypeOf(e.X).String()) &&
		f.pkg.TypesInfo.Types[e].Value == nil && types.ExprString(e.X) != "0" && types.ExprString(e.Y) != "0"
}

func (f *finder) hasBasicType(e ast.Expr, class types.BasicInfo) bool {
	t, ok := f.pkg.TypesInfo.TypeOf(e).Underlying().(*types.Basic)
	return ok && t.Info()&class != 0
}

// exitsEarly reports whether a branch does nothing but exit its function or loop iteration, possibly after one call or
// increment that reports the rejection.
func exitsEarly(body []ast.Stmt) bool {
	if len(body) == 0 || len(body) > 2 {
		return false
	}
	if len(body) == 2 {
		_, calls := body[0].(*ast.ExprStmt)
		if _, counts := body[0].(*ast.IncDecStmt); !calls && !counts {
			return false
		}
	}
	switch last := body[len(body)-1].(type) {
	case *ast.BranchStmt:
		return last.Tok == token.CONTINUE
	case *ast.ReturnStmt:
		return true
	}
	return false
}

func (f *finder) addRejections(cond ast.Expr) {
	if or, ok := ast.Unparen(cond).(*ast.BinaryExpr); ok && or.Op == token.LOR {
		f.addRejections(or.X)
		f.addRejections(or.Y)
	} else if f.dependsOnMessage(cond) {
		f.add(rejection, cond)
		if not, ok := cond.(*ast.UnaryExpr); ok {
			f.negatedCalls[not.X] = true
		}
	}
}

// isThreshold reports whether an expression is f, a quorum size, or arithmetic on one of them.
func isThreshold(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.BinaryExpr:
		return isThreshold(e.X) || isThreshold(e.Y)
	case *ast.CallExpr:
		return thresholdName.MatchString(lastIdentifier(e.Fun))
	}
	return thresholdName.MatchString(lastIdentifier(e))
}

// lastIdentifier returns the last name in a selector expression, such as "c" for a.b.c.
func lastIdentifier(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func (f *finder) add(kind string, e ast.Expr) *mutant {
	return f.addWithText(kind, e, types.ExprString(e))
}

func (f *finder) addWithText(kind string, e ast.Expr, text string) *mutant {
	start := f.pkg.Fset.Position(e.Pos())
	file := strings.TrimPrefix(start.Filename, f.pkg.Module.Dir+"/")
	key := fmt.Sprintf("%s: %s %s", f.funcName, kind, text)
	if f.keyCounts[key]++; f.keyCounts[key] > 1 {
		key += fmt.Sprintf(" #%d", f.keyCounts[key])
	}
	m := &mutant{
		kind: kind, dir: filepath.Dir(file), file: file, line: start.Line, key: key,
		start: start.Offset, end: f.pkg.Fset.Position(e.End()).Offset,
	}
	f.found = append(f.found, m)
	return m
}
