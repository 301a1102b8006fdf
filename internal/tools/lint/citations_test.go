// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// privateNotePattern matches references to private working notes. Readers lack those notes, so a text must state the
	// rule itself.
	privateNotePattern = regexp.MustCompile(`(?i)\b(fact|edge|design|requirements?) sheets?\b|\bthe sheets?\b|\b(facts|shared)/[a-z]+\.md\b|\bself-check \d|\bscenarios? \d|\brules? \d+ of\b`)
	// labelPattern matches labels like (W7) or "S12: ", which are meaningless without the list that defines them.
	labelPattern = regexp.MustCompile(`\(([A-Z]{1,2}\d{1,2}(?:\.\d+)?)(?:, [A-Z]{1,2}\d{1,2})*\)|(?:^|\. )([A-Z]{1,2}\d{1,2}): `)
	// sectionPattern matches section numbers, which are allowed only in a text that also names a publication.
	sectionPattern     = regexp.MustCompile(`(?i)\bsections? \d|§`)
	publicationPattern = regexp.MustCompile(`\b(paper|thesis|RFC|TOCS|OSDI|EuroSys|ICDCS|arXiv)\b`)
)

// danglingReferences returns the references in a text that its readers cannot look up. The parameter known is the
// package comment, which may define labels, each at the beginning of a line.
func danglingReferences(text, known string) []string {
	text = strings.Join(strings.Fields(text), " ")
	lower := strings.ToLower(text)
	ifContains := func(words ...string) string { // avoids the slow regular expressions for most texts
		if slices.ContainsFunc(words, func(w string) bool { return strings.Contains(lower, w) }) {
			return text
		}
		return ""
	}
	found := privateNotePattern.FindAllString(ifContains("sheet", "facts/", "shared/", "self-check", "scenario", "rule"), -1)
	for _, m := range labelPattern.FindAllStringSubmatch(ifContains("(", ": "), -1) {
		if defined := regexp.MustCompile(`(?m)^[\s*-]*` + regexp.QuoteMeta(m[1]+m[2]) + `\b`); !defined.MatchString(known) {
			found = append(found, m[0])
		}
	}
	if s := sectionPattern.FindString(ifContains("section", "§")); s != "" && !publicationPattern.MatchString(text) {
		found = append(found, s+" without the name of a publication")
	}
	return found
}

func TestDanglingReferences(t *testing.T) {
	for text, want := range map[string][]string{
		"as the fact\nsheet has it":                   {"fact sheet"},
		"a sheet of the user's":                       nil,
		"only then (W7).":                             {"(W7)"},
		"pots (I2), awards (I3, I4)":                  {"(I2)", "(I3, I4)"},
		"S12: nothing diverges":                       {"S12: "},
		"goes to the head (C1)":                       nil,
		"as in section 4.2":                           {"section 4 without the name of a publication"},
		"as in section 4.2 of the paper":              nil,
		"the median is P50: half of them are shorter": nil,
	} {
		require.Equal(t, want, danglingReferences(text, "Package x has steps:\n\n\tC1 the first one"), text)
	}
}

// TestCitations rejects references to documents that readers of this repository cannot access.
func TestCitations(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	checked := 0
	report := func(where, text, known string) {
		checked++
		for _, what := range danglingReferences(text, known) {
			t.Errorf("%s cites %q: state the rule in place, define the label in the package comment, or name the publication", where, what)
		}
	}
	positions := token.NewFileSet()
	packages := make(map[string][]*ast.File) // by directory
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := d.Name(); d.IsDir() {
			if path != root && (name == "testdata" || strings.HasPrefix(name, ".")) {
				return filepath.SkipDir
			}
			return nil
		}
		switch filepath.Ext(path) {
		case ".md", ".yaml", ".tmpl", ".sh":
			text, err := os.ReadFile(path)
			report(path, string(text), strings.ReplaceAll(string(text), ". ", ".\n")) // a page defines its labels itself
			return err
		case ".go":
			f, err := parser.ParseFile(positions, path, nil, parser.ParseComments|parser.SkipObjectResolution)
			packages[filepath.Dir(path)] = append(packages[filepath.Dir(path)], f)
			return err
		}
		return nil
	}))
	for _, files := range packages {
		known := ""
		for _, f := range files {
			known += f.Doc.Text()
		}
		for _, f := range files {
			if ast.IsGenerated(f) || strings.HasSuffix(positions.File(f.Pos()).Name(), "citations_test.go") {
				continue
			}
			for _, c := range f.Comments {
				report(positions.Position(c.Pos()).String(), c.Text(), known)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if s, ok := n.(*ast.BasicLit); ok && s.Kind == token.STRING {
					report(positions.Position(s.Pos()).String(), strings.Trim(s.Value, "\"`"), known)
				}
				return true
			})
		}
	}
	require.Greater(t, checked, 10_000, "the walk found the repository")
}
