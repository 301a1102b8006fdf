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
	// notes are papers that only the authors of a text had: the rule belongs where it is needed.
	notes = regexp.MustCompile(`(?i)\b(fact|edge|design|requirements?) sheets?\b|\bthe sheets?\b|\b(facts|shared)/[a-z]+\.md\b|\bself-check \d|\bscenarios? \d|\brules? \d+ of\b`)
	// labels are names like (W7) or "S12: ", which mean something only beside a list.
	labels = regexp.MustCompile(`\(([A-Z]{1,2}\d{1,2}(?:\.\d+)?)(?:, [A-Z]{1,2}\d{1,2})*\)|(?:^|\. )([A-Z]{1,2}\d{1,2}): `)
	// sections are those of a publication, and its name stands beside them.
	sections     = regexp.MustCompile(`(?i)\bsections? \d|§`)
	publications = regexp.MustCompile(`\b(paper|thesis|RFC|TOCS|OSDI|EuroSys|ICDCS|arXiv)\b`)
)

// uncited returns what in a text refers to something that its readers do not have. known holds the
// package comment, which may define labels: each at the beginning of a line.
func uncited(text, known string) []string {
	text = strings.Join(strings.Fields(text), " ")
	lower := strings.ToLower(text)
	ifContains := func(words ...string) string { // spares most texts the slow expressions
		if slices.ContainsFunc(words, func(w string) bool { return strings.Contains(lower, w) }) {
			return text
		}
		return ""
	}
	found := notes.FindAllString(ifContains("sheet", "facts/", "shared/", "self-check", "scenario", "rule"), -1)
	for _, m := range labels.FindAllStringSubmatch(ifContains("(", ": "), -1) {
		if defined := regexp.MustCompile(`(?m)^[\s*-]*` + regexp.QuoteMeta(m[1]+m[2]) + `\b`); !defined.MatchString(known) {
			found = append(found, m[0])
		}
	}
	if s := sections.FindString(ifContains("section", "§")); s != "" && !publications.MatchString(text) {
		found = append(found, s+" without the name of a publication")
	}
	return found
}

func TestUncited(t *testing.T) {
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
		require.Equal(t, want, uncited(text, "Package x has steps:\n\n\tC1 the first one"), text)
	}
}

// TestCitations keeps out references to what readers of this repository do not have.
func TestCitations(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	checked := 0
	report := func(where, text, known string) {
		checked++
		for _, what := range uncited(text, known) {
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
