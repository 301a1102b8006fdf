// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

const markerStart = "<!-- table"

// markedTablePattern matches the YAML of a marker, and the table after it if there is one.
var markedTablePattern = regexp.MustCompile(`(?m)^` + markerStart + `\n((?s:.*?))-->\n((?:\n?(?:\|.*\n)+)?)`)

// readPage returns the text of a page and its marked tables, except those of an older model version.
func readPage(path string) (string, []*table, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", nil, err
	}
	text := string(data)
	var tables []*table
	outdated := 0
	for _, at := range markedTablePattern.FindAllStringSubmatchIndex(text, -1) {
		line := strings.Count(text[:at[2]], "\n")
		t := &table{pagePath: path, line: line, start: at[4], end: at[5], printedRows: parseMarkdownTable(text[at[4]:at[5]])}
		// Prepend empty lines, so that the line numbers in parse errors refer to the page.
		doc, err := strict.Parse(path, []byte(strings.Repeat("\n", line)+text[at[2]:at[3]]))
		if err == nil {
			err = doc.Decode(&t.marker)
		}
		if err != nil {
			return "", nil, err
		}
		if label := fmt.Sprint("model version ", t.Model); t.Model > 0 && !strings.Contains(text, label) {
			return "", nil, fmt.Errorf("%s:%d: the page must state that this table was measured with %q", path, line, label)
		}
		if t.Model > 0 {
			outdated++
			continue
		}
		if err := t.layOut(); err != nil {
			return "", nil, fmt.Errorf("%s:%d: %w", path, line, err)
		}
		tables = append(tables, t)
	}
	if len(tables)+outdated != strings.Count(text, markerStart) {
		return "", nil, fmt.Errorf("%s: a marker needs %q and \"-->\" on lines of their own", path, markerStart)
	}
	return text, tables, nil
}

// parseMarkdownTable returns the header and the rows of a table.
func parseMarkdownTable(text string) (rows [][]string) {
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		row := strings.Split(strings.Trim(line, "|"), "|")
		for j := range row {
			row[j] = strings.TrimSpace(row[j])
		}
		if i != 1 {
			rows = append(rows, row)
		}
	}
	return rows
}

func (t *table) markdown() string {
	var b strings.Builder
	b.WriteString("\n| " + strings.Join(t.header, " | ") + " |\n|")
	for i, e := range t.rows[0] {
		if e.column != nil || t.header[i] == "n" || t.header[i] == "f" {
			b.WriteString("--:|")
		} else {
			b.WriteString("---|")
		}
	}
	for _, row := range t.rows {
		b.WriteString("\n|")
		for _, e := range row {
			b.WriteString(" " + e.text + " |")
		}
	}
	return b.String() + "\n"
}

// rewriteTables regenerates the tables of a page.
func rewriteTables(ctx context.Context, r *recorder, path string) error {
	old, tables, err := readPage(path)
	if err != nil {
		return err
	}
	text := old
	for _, t := range slices.Backward(tables) {
		if err := r.fillEntries(ctx, t, slices.Concat(t.rows...)); err != nil {
			return fmt.Errorf("%s:%d: %w", path, t.line, err)
		}
		text = text[:t.start] + t.markdown() + text[t.end:]
	}
	return r.replacePage(path, old, text)
}

func (r *recorder) replacePage(path, old, text string) error {
	if text == old {
		return nil
	}
	if current, err := os.ReadFile(path); err != nil || string(current) != old {
		return fmt.Errorf("%s changed while its cells ran; they are recorded, so run the command again", path)
	}
	fmt.Fprintf(r.log, "%s changed; check the text beside its tables\n", path)
	return os.WriteFile(path, []byte(text), 0o644)
}
