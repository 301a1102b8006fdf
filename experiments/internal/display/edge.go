// SPDX-License-Identifier: Apache-2.0

package display

import "strings"

const edgeMark = " (edge)"

// WithEdge marks the name of a run that has the option edge, unless the name shows the option already. A protocol's
// name alone means the published protocol.
func WithEdge(name string, on bool) string {
	if !on || strings.Contains(name, edgeMark) || strings.Contains(name, "edge=true") {
		return name
	}
	return name + edgeMark
}

// CutEdge returns a name without the mark of WithEdge, and reports whether it had the mark.
func CutEdge(name string) (plain string, marked bool) {
	before, after, marked := strings.Cut(name, edgeMark)
	return before + after, marked
}
