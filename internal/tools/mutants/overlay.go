// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var packageClause = regexp.MustCompile(`(?m)^package \w+`)

// writeOverlay writes instrumented copies of the sources into dir, and returns the file for go build -overlay. The
// mutants must be in source order; they are numbered from 1. Line numbers are preserved.
func writeOverlay(root, dir string, mutants []*mutant) (string, error) {
	// pieces holds each file byte by byte, so that nested expressions can be wrapped without moving offsets.
	pieces := map[string][]string{}
	for i := len(mutants) - 1; i >= 0; i-- { // inner expressions first
		m, id := mutants[i], i+1
		if pieces[m.file] == nil {
			source, err := os.ReadFile(filepath.Join(root, m.file))
			if err != nil {
				return "", err
			}
			for j := range source {
				pieces[m.file] = append(pieces[m.file], string(source[j:j+1]))
			}
			pieces[m.file][packageClause.FindIndex(source)[1]-1] += `; import "github.com/edgebft/edgebft/internal/tools/mutants/toggle"`
		}
		p := pieces[m.file]
		before, after := fmt.Sprintf("toggle.Choose(%d, %t, ", id, m.kind == verification), ")"
		switch m.kind {
		case durableWrite:
			before, after = fmt.Sprintf("toggle.Do(%d, func() { ", id), " })"
		case omission:
			if before = fmt.Sprintf("toggle.Omit(%d, ", id); m.field != "" {
				before = fmt.Sprintf("toggle.OmitField(%d, %q, ", id, m.field)
			}
			if m.op == "&" { // the result must be addressable, like the variable
				before, after = "(*"+before+"&", "))"
			}
		case minMaxSwap:
			before, after = fmt.Sprintf(`toggle.Swap(%d, "`, id), ""
			p[m.opOffset] = `", `
		case quorumComparison, boundaryComparison:
			if before = fmt.Sprintf("toggle.Compare(%d, %t, ", id, m.quorumIsLeft); m.kind == boundaryComparison {
				before = fmt.Sprintf("toggle.Bound(%d, ", id)
			}
			p[m.opOffset] = `, "` + p[m.opOffset]
			p[m.opOffset+len(m.op)-1] += `",`
		}
		p[m.start] = before + p[m.start]
		p[m.end-1] += after
	}
	replace := map[string]string{}
	for file, p := range pieces {
		replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(replace[file], []byte(strings.Join(p, "")), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, text, 0o600)
}
