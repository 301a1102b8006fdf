// SPDX-License-Identifier: Apache-2.0

package papertable

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

const (
	// maxLinesPerFloat keeps a table on one page, because LaTeX does not break floats.
	maxLinesPerFloat = 40
	// maxPendingFloats is below the number of floats that LaTeX can hold back.
	maxPendingFloats = 16
	// maxUnwrappedText is the length of a text above which its column is wrapped.
	maxUnwrappedText = 60
	// wrappedLineLength is the approximate number of characters in a line of a wrapped column.
	wrappedLineLength = 45
)

var unsafeInLabel = regexp.MustCompile(`[^A-Za-z0-9.-]`)

// encodeLaTeX returns the tables as floats for \input. The first float has the label tab:NAME. The comment is optional.
func encodeLaTeX(name, comment string, tables []table) []byte {
	var b strings.Builder
	b.WriteString("% Needs \\usepackage{booktabs,graphicx}.\n")
	if comment != "" {
		b.WriteString("% " + escape(comment) + "\n")
	}
	floats := 0
	for _, t := range tables {
		rowsPerFloat := max(maxLinesPerFloat/t.linesPerRow(), 1)
		part := t
		for rows := range slices.Chunk(t.rows, rowsPerFloat) {
			label := "tab:" + unsafeInLabel.ReplaceAllString(name, "-")
			if floats > 0 {
				label += fmt.Sprintf(":%d", floats+1)
			}
			part.rows = rows
			part.writeFloat(&b, label)
			part.caption = strings.TrimSpace(t.title + " (continued).")
			floats++
			if floats%maxPendingFloats == 0 {
				b.WriteString("\\clearpage\n")
			}
		}
	}
	return []byte(b.String())
}

// linesPerRow estimates the height of the tallest row.
func (t table) linesPerRow() int {
	lines := 1
	for _, row := range t.rows {
		if hasInterval(row) {
			lines = max(lines, 2)
		}
		for _, c := range row {
			if len(c.text) > maxUnwrappedText {
				lines = max(lines, 1+len(c.text)/wrappedLineLength)
			}
		}
	}
	return lines
}

// writeFloat writes the table as one float, which shrinks only if it is wider than the text.
func (t table) writeFloat(b *strings.Builder, label string) {
	environment := "table"
	if t.wide {
		environment = "table*"
	}
	fmt.Fprintf(b, "\\begin{%s}[tp]\n\\caption{%s}\n\\label{%s}\n\\smallskip\n", environment, escape(t.caption), label)
	b.WriteString("\\centering\\footnotesize\\setlength{\\tabcolsep}{3pt}\n")
	b.WriteString("\\resizebox{\\ifdim\\width>\\linewidth\\linewidth\\else\\width\\fi}{!}{%\n")
	fmt.Fprintf(b, "\\begin{tabular}{@{}%s@{}}\n\\toprule\n", t.alignments())
	writeRow(b, textCells(t.header), cell.latex)
	b.WriteString("\\midrule\n")
	for _, row := range t.rows {
		writeRow(b, row, cell.latex)
		if hasInterval(row) { // a line of their own keeps five series within one column of a page
			writeRow(b, row, cell.latexInterval)
		}
	}
	fmt.Fprintf(b, "\\bottomrule\n\\end{tabular}}\n\\end{%s}\n", environment)
}

// alignments returns the column specification: numbers are aligned right, and words left.
func (t table) alignments() string {
	var b strings.Builder
	for i := range t.header {
		hasWords, longest := i == 0, 0
		for _, row := range t.rows {
			hasWords = hasWords || strings.IndexFunc(row[i].text, unicode.IsLetter) == 0
			longest = max(longest, len(row[i].text))
		}
		switch {
		case longest > maxUnwrappedText:
			b.WriteString(`p{0.35\linewidth}`)
		case hasWords:
			b.WriteString("l")
		default:
			b.WriteString("r")
		}
	}
	return b.String()
}

func hasInterval(row []cell) bool {
	return slices.ContainsFunc(row, func(c cell) bool { return c.number != nil && c.number.hasInterval })
}

func writeRow(b *strings.Builder, row []cell, format func(cell) string) {
	texts := make([]string, len(row))
	for i, c := range row {
		texts[i] = format(c)
	}
	b.WriteString(strings.Join(texts, " & ") + " \\\\\n")
}

func (c cell) latex() string {
	if c.missing {
		return "--"
	}
	if c.number == nil {
		return escape(c.text)
	}
	text := latexNumber(c.number.value)
	for _, m := range c.number.marks {
		if m == lowerBound {
			text = escape(m.symbol) + text
		} else {
			text += `\textsuperscript{` + m.symbol + `}`
		}
	}
	return text
}

func (c cell) latexInterval() string {
	if c.number == nil || !c.number.hasInterval {
		return ""
	}
	return `{\scriptsize ` + latexNumber(c.number.low) + "--" + latexNumber(c.number.high) + "}"
}

func latexNumber(v float64) string {
	return strings.NewReplacer(",", "", "-", "$-$").Replace(display.Number(v))
}

// latexSymbols holds the characters that LaTeX would interpret or cannot read. Brackets and the asterisk would be
// taken as arguments of the preceding line break.
var latexSymbols = map[rune]string{
	'\\': `\textbackslash{}`, '{': `\{`, '}': `\}`, '$': `\$`, '&': `\&`, '#': `\#`, '%': `\%`, '_': `\_`,
	'^': `\textasciicircum{}`, '~': `\textasciitilde{}`, '<': `\textless{}`, '>': `\textgreater{}`, '|': `\textbar{}`,
	'"': `\texttt{\char34}`, '`': "{`}", '[': `{[}`, ']': `{]}`, '*': `{*}`,
	'≤': `$\leq$`, '≥': `$\geq$`, '²': `$^2$`, '³': `$^3$`, 'µ': `$\mu$`, '×': `$\times$`, '−': `$-$`, '±': `$\pm$`,
	'≈': `$\approx$`, '→': `$\rightarrow$`, 'Δ': `$\Delta$`, '…': `\dots{}`, '–': `\textendash{}`, '—': `\textemdash{}`,
	'’': `'`,
}

// accentedLetters lists the letters outside ASCII that pdflatex typesets without further packages.
const accentedLetters = "ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÑÒÓÔÕÖØÙÚÛÜÝßàáâãäåæçèéêëìíîïñòóôõöøùúûüýÿĆćČčŁłŃńŒœŘřŚśŠšŹźŻżŽž"

// escape returns LaTeX that prints a text on one line. A character that would stop pdflatex is printed as its code
// point.
func escape(text string) string {
	var b strings.Builder
	previous := ' '
	for _, r := range text {
		switch {
		case latexSymbols[r] != "":
			b.WriteString(latexSymbols[r])
		case r == '-' && previous == '-': // two hyphens would become a dash
			b.WriteString("{}-")
		case unicode.IsSpace(r) || unicode.IsControl(r):
			b.WriteByte(' ')
		case r <= unicode.MaxASCII || strings.ContainsRune(accentedLetters, r):
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, "(%U)", r)
		}
		previous = r
	}
	return b.String()
}
