// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"errors"
	"regexp"
	"strings"
)

// quoted matches a string in quotes, or an escaped character. Ansible follows the rules of the POSIX shell for these.
const quoted = `"(?:\\.|[^"\\])*"|'[^']*'|\\.`

var (
	quotedPattern = regexp.MustCompile(quoted)
	// contentPattern matches a line up to its comment, or up to a quote that is not closed.
	contentPattern = regexp.MustCompile(`^(?:` + quoted + `|[^#"'])*`)
	// wordPattern keeps a template in one word, so that an error can name the template as its cause.
	wordPattern   = regexp.MustCompile(`(?:` + quoted + `|\{\{.*?\}\}|[^\s\pZ])+`)
	escapeRemover = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// removeComment cuts a line at the first # outside quotes.
func removeComment(text string) string {
	content := contentPattern.FindString(text)
	unclosed, _, _ := strings.Cut(text[len(content):], "#")
	return content + unclosed
}

// splitWords splits a line without a comment at white space outside quotes, and removes the quotes.
func splitWords(text string) ([]string, error) {
	if contentPattern.FindString(text) != text {
		return nil, errors.New("a quotation mark is not closed; close it, or put a backslash before it")
	}
	words := wordPattern.FindAllString(text, -1)
	for i, word := range words {
		words[i] = quotedPattern.ReplaceAllStringFunc(word, unquote)
	}
	return words, nil
}

func unquote(text string) string {
	switch text[0] {
	case '"':
		return escapeRemover.Replace(text[1 : len(text)-1])
	case '\'':
		return text[1 : len(text)-1]
	}
	return text[1:]
}
