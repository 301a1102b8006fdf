// SPDX-License-Identifier: Apache-2.0

package warn

import (
	"strings"
	"unicode"
)

// WithoutControls removes the control characters other than newline and tab, with which the text of another machine
// could overwrite a terminal's output.
func WithoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, text)
}
