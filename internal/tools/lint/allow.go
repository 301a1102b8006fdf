// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"go/token"
	"strings"

	"golang.org/x/tools/go/analysis"
)

// allowPrefix starts an "allow comment", which silences findings of an analysis pass.
const allowPrefix = "//lint:allow "

// minReasonWords is the minimum number of words in the reason that a "lint:allow" comment must give.
const minReasonWords = 3

// allowComment is one "lint:allow" comment and the source range that it covers.
type allowComment struct {
	at         token.Pos
	start, end token.Pos // covered range; unused if line is set
	line       int       // covered lines are line and line+1
	used       bool
}

// reporter reports findings, except the findings that a "lint:allow" comment covers.
type reporter struct {
	pass                *analysis.Pass
	rule                string
	allowCommentsByFile map[string][]*allowComment
}

func newReporter(pass *analysis.Pass, files []*ast.File) *reporter {
	r := &reporter{pass: pass, rule: pass.Analyzer.Name, allowCommentsByFile: make(map[string][]*allowComment)}
	for _, f := range files {
		r.collectAllowComments(f)
	}
	return r
}

func (r *reporter) collectAllowComments(f *ast.File) {
	docs := make(map[*ast.CommentGroup]*ast.FuncDecl)
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Doc != nil {
			docs[fn.Doc] = fn
		}
	}
	name := r.pass.Fset.File(f.FileStart).Name()
	for _, group := range f.Comments {
		for _, c := range group.List {
			rest, ok := strings.CutPrefix(c.Text, allowPrefix)
			if !ok {
				continue
			}
			words := strings.Fields(rest)
			if len(words) == 0 || words[0] != r.rule {
				continue
			}
			if len(words)-1 < minReasonWords {
				r.pass.Reportf(c.Pos(), "%s%s needs a reason of at least %d words after it", allowPrefix, r.rule, minReasonWords)
				continue
			}
			a := &allowComment{at: c.Pos()}
			switch fn := docs[group]; {
			case fn != nil:
				a.start, a.end = fn.Pos(), fn.End()
			case c.Pos() < f.Package:
				a.start, a.end = f.FileStart, f.FileEnd
			default:
				a.line = r.pass.Fset.Position(c.Pos()).Line
			}
			r.allowCommentsByFile[name] = append(r.allowCommentsByFile[name], a)
		}
	}
}

// reportf reports a finding at pos, unless a "lint:allow" comment covers that position.
func (r *reporter) reportf(pos token.Pos, format string, args ...any) {
	p := r.pass.Fset.Position(pos)
	for _, a := range r.allowCommentsByFile[r.pass.Fset.File(pos).Name()] {
		if a.line != 0 && (p.Line == a.line || p.Line == a.line+1) ||
			a.line == 0 && a.start <= pos && pos < a.end {
			a.used = true
			return
		}
	}
	r.pass.Reportf(pos, format, args...)
}

// reportUnused reports the "lint:allow" comments that silenced no finding.
func (r *reporter) reportUnused(files []*ast.File) {
	for _, f := range files {
		for _, a := range r.allowCommentsByFile[r.pass.Fset.File(f.FileStart).Name()] {
			if !a.used {
				r.pass.Reportf(a.at, "%s%s allows nothing here; remove it", allowPrefix, r.rule)
			}
		}
	}
}
