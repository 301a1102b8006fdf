// SPDX-License-Identifier: Apache-2.0

package warn

import (
	"strings"
	"unicode"
)

// WithoutControls removes all control characters except newline and tab. Text from another machine could otherwise use
// them to overwrite a terminal's output.
func WithoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, text)
}
