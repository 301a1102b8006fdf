// SPDX-License-Identifier: Apache-2.0

package lab

import "regexp"

// programNamePattern matches the name edgebft in command lines, message prefixes and version strings.
var programNamePattern = regexp.MustCompile(`\bedgebft(: | \(devel\)| v[0-9]| (?:bench|calibrate|capacity|check|choose|cluster|compare|evidence|list|load|new|nines|plot|replay|report|reproduce|schema|sim|sweep|trace|tune|validate|version)\b)`)

// Called rewrites the command lines in a text, such as replay commands, so that they call the given program instead of
// edgebft. That is needed because commands for a custom protocol work only in the program that defines the protocol. If
// program is "", the text is returned unchanged.
func Called(text, program string) string {
	if program == "" {
		return text
	}
	return programNamePattern.ReplaceAllStringFunc(text, func(call string) string { return program + call[len("edgebft"):] })
}
