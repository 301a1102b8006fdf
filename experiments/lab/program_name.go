// SPDX-License-Identifier: Apache-2.0

package lab

import "regexp"

// programNamePattern matches the name edgebft in command lines, message prefixes and version strings.
var programNamePattern = regexp.MustCompile(`\bedgebft(: | \(devel\)| v[0-9]| (?:bench|calibrate|capacity|check|choose|cluster|compare|evidence|list|load|new|nines|plot|replay|report|reproduce|schema|sim|sweep|trace|tune|validate|version)\b)`)

// Called replaces the name edgebft with program in the command lines of a text, such as replay commands. Only the
// program that defines a custom protocol can run commands for it. An empty program leaves the text unchanged.
func Called(text, program string) string {
	if program == "" {
		return text
	}
	return programNamePattern.ReplaceAllStringFunc(text, func(call string) string { return program + call[len("edgebft"):] })
}
