// SPDX-License-Identifier: Apache-2.0

package lab

import "regexp"

// calls finds command lines of edgebft and its version in a text.
var calls = regexp.MustCompile(`\bedgebft(: | \(devel\)| v[0-9]| (?:bench|calibrate|capacity|check|choose|cluster|compare|evidence|list|load|new|nines|plot|replay|report|reproduce|schema|sim|sweep|trace|tune|validate|version)\b)`)

// Called replaces the name edgebft by that of this program in the command lines of a text, such as those that
// repeat a finding: only the program that knows a protocol of its own can run them. "" changes nothing.
func Called(text, program string) string {
	if program == "" {
		return text
	}
	return calls.ReplaceAllStringFunc(text, func(call string) string { return program + call[len("edgebft"):] })
}
