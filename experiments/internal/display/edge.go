// SPDX-License-Identifier: Apache-2.0

package display

import "strings"

const edgeSuffix = " (edge)"

// WithEdge appends " (edge)" to the name of a run with the option "edge", unless the name already shows the option. An
// unmarked name refers to the protocol as published.
func WithEdge(name string, on bool) string {
	if !on || strings.Contains(name, edgeSuffix) || strings.Contains(name, "edge=true") {
		return name
	}
	return name + edgeSuffix
}

// CutEdge removes the suffix that WithEdge appends, and reports whether the name had that suffix.
func CutEdge(name string) (plain string, marked bool) {
	before, after, marked := strings.Cut(name, edgeSuffix)
	return before + after, marked
}
