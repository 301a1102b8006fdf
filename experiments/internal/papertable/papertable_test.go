// SPDX-License-Identifier: Apache-2.0

package papertable

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func point(x, y float64) figure.Point {
	return figure.Point{X: x, XLo: x, XHi: x, Y: y, YLo: y - 10, YHi: y + 10, N: 6}
}

func figureFile(t *testing.T, kind string, series ...figure.Series) *File {
	t.Helper()
	p := figure.Panel{X: figure.Axis{Label: "Replicas n"}, Y: figure.Axis{Label: "Goodput (ops/s)"}, Series: series}
	file, err := OfFigure(&figure.Figure{Name: "peak", Kind: kind, Panels: []figure.Panel{p}}, "First line\n\\second")
	require.NoError(t, err)
	return file
}

func TestFigureTableHasAColumnPerSeries(t *testing.T) {
	rising := point(7, 1500)
	rising.LowerBound = true
	series := []figure.Series{
		{Name: "chain", Points: []figure.Point{rising}},
		{Name: "chain", Points: []figure.Point{point(7, 1)}, Thin: true},
		{Name: "=my_chain", Points: []figure.Point{point(4, 200), point(7, 150)}},
	}
	file := figureFile(t, "peak-n", series...)
	require.Equal(t, "table,Replicas n,Chain,Chain low,Chain high,Chain notes,'=my_chain,'=my_chain low,'=my_chain high\n"+
		"Goodput (ops/s),4,,,,,200,190,210\nGoodput (ops/s),7,1500,1490,1510,lower bound,150,140,160\n", string(file.CSV))
	for _, want := range []string{
		"% The figure's caption: First line \\textbackslash{}second\n",
		`\caption{Goodput (ops/s). Medians of 6 runs, with 95 \% confidence intervals below. $\geq$: lower bound.}`,
		`Replicas n & Chain & =my\_chain \\`,
		`4 & -- & 200 \\`,
		"7 & $\\geq$1500 & 150 \\\\\n & {\\scriptsize 1490--1510} & {\\scriptsize 140--160} \\\\",
	} {
		require.Contains(t, string(file.LaTeX), want)
	}
	require.Contains(t, string(figureFile(t, "tput-latency", series...).CSV), ",Chain,7,7,7,1500,1490,1510,lower bound\n")
	require.Nil(t, figureFile(t, "fault-timeline", series...))
}

func TestTallTableIsSplitIntoFloats(t *testing.T) {
	for text, floats := range map[string]int{"short": 1, strings.Repeat("wrapped ", 25): 3} {
		s := stats.Section{Header: []string{"text"}, Rows: slices.Repeat([][]string{{text}}, 20)}
		require.Equal(t, floats, strings.Count(string(encodeLaTeX("a", "", textTables("A", "", s))), `\caption`), text)
	}
}

func TestEscapeKeepsTextLiteral(t *testing.T) {
	for text, want := range map[string]string{
		`\input{a}`:  `\textbackslash{}input\{a\}`,
		"5 % & $a_1": `5 \% \& \$a\_1`,
		"^^5c":       `\textasciicircum{}\textasciicircum{}5c`,
		"[1]\n\n*":   `{[}1{]}  {*}`,
		"--set":      `-{}-set`,
		"größer 链":   `größer (U+94FE)`,
	} {
		require.Equal(t, want, escape(text))
	}
}

func TestTablesCompileInTwoColumns(t *testing.T) {
	testenv.Needs(t, "pdflatex")
	if _, err := exec.LookPath("pdflatex"); err != nil {
		t.Skip("pdflatex is not installed")
	}
	var series []figure.Series
	for _, name := range []string{"quorum", "chain", "rbft", "xpaxos", "my_chain"} {
		s := figure.Series{Name: name}
		for _, n := range []float64{4, 7, 10, 16, 31} {
			s.Points = append(s.Points, point(n, 16000/n))
		}
		series = append(series, s)
	}
	long := stats.Section{Title: accentedLetters[:20], Header: []string{"text"}}
	for _, r := range accentedLetters + "\x00链" {
		long.Rows = append(long.Rows, []string{string(r)})
	}
	for r := range latexSymbols {
		long.Rows = append(long.Rows, []string{string(r)})
		long.Title += string(r) + " "
	}
	dir := t.TempDir()
	document := fmt.Sprintf("\\documentclass[twocolumn]{article}\\usepackage{booktabs,graphicx}\\begin{document}Text.\n"+
		"%s%s\\end{document}\n", figureFile(t, "peak-n", series...).LaTeX,
		encodeLaTeX("a_b", "", textTables("All", "", long)))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "paper.tex"), []byte(document), 0o644))
	cmd := exec.CommandContext(t.Context(), "pdflatex", "-halt-on-error", "-interaction=nonstopmode", "paper.tex")
	cmd.Dir = dir
	log, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", log)
	require.False(t, strings.Contains(string(log), "Overfull") || strings.Contains(string(log), "too large"), "%s", log)
}
