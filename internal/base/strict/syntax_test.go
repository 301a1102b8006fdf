// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"
)

// The error for invalid YAML gives the position, the offending text and the remedy, rather than the token that the
// parser expected.
func TestSyntaxErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		// Indentation.
		"# a\ninner:\n\tat: 5ms\nname: x":         "f.yaml:3:1: the line begins with a tab; indent with spaces",
		"inner:\n  at: 5ms\n \tsize: 1B":          "f.yaml:3:2: the line begins with a tab",
		"inner:\n\u00a0\u00a0at: 5ms\n  size: 1B": "f.yaml:2:1: the line begins with a no-break space",
		"inner:\n  at: 5ms\n size: 1B":            `f.yaml:3:2: "size: 1B" is indented by 1 spaces, lines above it by 0 and 2`,
		"name: x\n  mode: sim":                    `f.yaml:2:3: "mode: sim" is indented below "name: x", which has a value in its line`,
		"  name: x\nmode: sim":                    `f.yaml:2:1: "mode: sim" is indented by 0 spaces, lines above it by 2; begin all of them in the same column`,
		"list:\n  - at: 5ms\n   size: 1B":         `f.yaml:3:4: "size: 1B" is indented by 3 spaces, lines above it by 2 and 4`,
		"name: x\n- at: 5ms":                      "f.yaml:2:1: a list entry appears among keys",
		"list:\n  - at: 5ms\n  size: 1B":          "f.yaml:3:3: a key appears among the entries of a list",
		// Colons.
		"name: x\nmode sim\nn: 4":      `f.yaml:2:1: "mode sim" has no colon; write key: value`,
		"name:x\nmode: sim":            "f.yaml:1:6: a space is missing after the colon; write name: x",
		"name:x":                       "f.yaml:1:6: a space is missing after the colon; write name: x",
		"mode sim":                     `f.yaml:1:1: "mode sim" has no colon; write key: value`,
		"inner:\n  at:5ms\n  size: 1B": "f.yaml:2:6: a space is missing after the colon; write at: 5ms",
		"name: one: two":               `f.yaml:1:7: the value "one: two" has a colon and a space in it`,
		"inner: at: 5ms":               `put it between quotation marks, or write {at: 5ms}`,
		"list: - at":                   "f.yaml:1:7: a list begins in the next line, or is written [at]",
		// Quotation marks and brackets.
		"name: \"x\nmode: sim\nn: 4":  `f.yaml:1:7: the quotation mark at the start of "x is never closed`,
		"name: 'it's'\nmode: sim":     `f.yaml:1:11: "s'" follows the end of the quoted text`,
		"name: \"a\" b":               `f.yaml:1:10: "b" follows the end of the quoted text`,
		"n: 4\nmix: {a: 1\nname: x":   "f.yaml:2:6: the { here is never closed",
		"list: [{at: 5ms}\nname: x\n": "f.yaml:1:7: the [ here is never closed",
		"list: [{at: 5ms]}":           "f.yaml:1:16: ] closes the { of line 1; write }",
		"mix: {a: 1}}":                `f.yaml:1:12: "}" follows the closing }; leave it out`,
		"{\"n\": 4, \"name\": \"x}":   `the quotation mark at the start of "x} is never closed`,
		// Special characters.
		"name: @home":                    "f.yaml:1:7: a value that begins with @ needs quotation marks",
		"name: *":                        "a value that begins with * needs quotation marks",
		"list: [{at: 5ms size: 1B}]":     "f.yaml:1:17: a comma is missing before size",
		"{\"n\": 4 \"mode\": \"sim\"}":   `f.yaml:1:9: a comma is missing before "mode"`,
		"list:\n  -at: 5ms\n   size: 1B": "f.yaml:2:3: a space is missing after the dash; write - at: 5ms",
		// Any other error quotes the line.
		"mix: {a: 1,, b: 2}": `f.yaml:1:1: "mix: {a: 1,, b: 2}", or the line above, is not valid YAML`,
	} {
		_, err := decode(t, text)
		require.ErrorContains(t, err, want, "%s", text)
	}
}

// Valid YAML must produce no diagnosis, or else a false positive could hide the real error.
func TestDiagnoseSyntaxAcceptsValidYAML(t *testing.T) {
	for _, text := range []string{
		"# c\n---\na: 1\nb:\n  c: [1,\n 2]\n  d: {e: 'it''s', f: \"\\\"\"} # x\n",
		"a:\n- b: 1\n  c: 2\n-   d: 3\n    e: 4\nf: g\n", "a:\n  - - 1\n    - 2\n  -\n    b: 1\n",
		"a: a long\n  text that goes on\nb: |\n  some: text\n\n\tas: it stands\nc: >-\n  x\n", "'a b': 1\n\"c:d\": 2\ne: http://host:1/x\nf: a#b\n",
		"{\"a\": [1, 2, {\"b\": null}],\n\t\"c\": \"x\"}", "- a\n- b\n", "a: \"x\n  y\"\nb: 1\n", "a: 12:30\nb: -1\nc: '#'\nd: 5%\r\n", "a:   # nothing\n  b: 1\n",
	} {
		var v any
		if yaml.Unmarshal([]byte(text), &v) != nil {
			continue // a tab in a text block
		}
		e := diagnoseSyntax(text)
		require.Nil(t, e, "%s", text)
	}
}

// A number in another notation is rejected, and the error shows the accepted form.
func TestNumbersInOtherForms(t *testing.T) {
	for text, want := range map[string]string{
		"n: 1e1":              `n: "1e1" is not a whole number; write 10`,
		"n: 4.0":              `"4.0" is not a whole number; write 4`,
		"n: +4":               "write 4",
		"n: 1_0":              "write 10",
		"n: 1,000":            `"1,000" is not a whole number; write for example 4`,
		"rate: 1e3/s":         `rate: "1e3/s" is not a rate; write 1000/s`,
		"rate: 1.5e3/s":       "write 1500/s",
		"inner: {size: 2 kB}": `inner.size: "2 kB" is not a size; write 2kB`,
		`inner: {at: "1,5s"}`: "write 1.5s",
		"inner: {at: 12:30}":  `"12:30" is not a duration; write 12m30s, or 12h30m if hours are meant`,
		"inner: {at: 05ms}":   "write 5ms",
		"loss: 0,5 %":         "write 0.5%",
		"on: no":              `on: "no" is not allowed; write true or false`,
		"on: off":             `"off" is not allowed; write true or false`,
		"inner: at:5ms":       `a mapping (key: value) is needed, not the value "at:5ms"; a space is missing after the colon: at: 5ms`,
		"n: 4,":               "write 4",
		"inner:\nat: 5ms":     "a mapping (key: value) is needed, not null; indent the lines that belong to it",
		"list: {at: 5ms}":     "a list [..] is needed, not a mapping; begin each entry with a dash and a space",
		"inner:\n  - at: 5ms": "a mapping (key: value) is needed, not a list",
	} {
		_, err := decode(t, text)
		require.ErrorContains(t, err, want, "%s", text)
	}
	for text, want := range map[string]time.Duration{"1.50s": 1500 * time.Millisecond, "1.50m30s": 2 * time.Minute, "1.0h0.50m": 60*time.Minute + 30*time.Second} {
		o, err := decode(t, "inner: {at: "+text+"}")
		require.NoError(t, err)
		require.EqualValues(t, want, o.In.At, text)
	}
	_, err := decode(t, "inner: {at: 1.50m3x}")
	require.ErrorContains(t, err, `duration "3x" has the unknown unit "x"`)
}

// An error in a large file is found in a single pass, whatever the line lengths.
func TestLargeTextsAreReadOnce(t *testing.T) {
	for _, text := range []string{"name: \"x\n" + strings.Repeat("a: b\n", 10_000), "{" + strings.Repeat("\"a\": \"b\", ", 10_000)} {
		require.Less(t, testing.AllocsPerRun(1, func() { require.NotNil(t, diagnoseSyntax(text)) }), 1000.0)
	}
}

// The diagnosis terminates on arbitrary input.
func TestDiagnoseSyntaxTerminates(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"a", ":", " ", "  ", "\n", "- ", "-", "[", "]", "{", "}", ",", "\"", "'", "\\", "#", "|", "\t", "\u00a0", "? ", "---"})).Draw(rt, "text"), "")
		if e := diagnoseSyntax(text); e != nil {
			require.LessOrEqual(rt, e.Line, strings.Count(text, "\n")+1, "%q", text)
		}
	})
}
