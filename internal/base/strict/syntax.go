// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var yamlErrorPattern = regexp.MustCompile(`^(?:yaml: )?line (\d+): (.*)$`)

// syntaxError explains why a text is not valid YAML. It describes the likely mistake in the text if it recognises that
// mistake, and otherwise uses the parser's message.
func syntaxError(file, text string, err error) *Error {
	msg := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.Contains(msg, "UTF-8 octet") {
		e := &Error{File: file, Msg: "this is not UTF-8; save the file as UTF-8"}
		for i, line := range strings.Split(text, "\n") {
			if good := strings.ToValidUTF8(line, "\x00"); good != line {
				e.Line, e.Column = i+1, strings.IndexByte(good, 0)+1
				break
			}
		}
		return e
	}
	if e := diagnoseSyntax(text); e != nil {
		e.File = file
		return e
	}
	line := 1 // the default if the parser's message has no line number
	if m := yamlErrorPattern.FindStringSubmatch(msg); m != nil {
		line, _ = strconv.Atoi(m[1])
		msg = m[2]
	}
	if lines := strings.Split(text, "\n"); line <= len(lines) {
		return &Error{File: file, Line: line, Column: 1, Msg: fmt.Sprintf("%.80q, or the line above, is not valid YAML: %s", strings.TrimSpace(lines[line-1]), msg)}
	}
	return &Error{File: file, Msg: msg}
}

// syntaxScanner scans a text line by line for common YAML mistakes. It handles only a subset of YAML, and is used only
// for texts that the parser rejects.
type syntaxScanner struct {
	lines     []string
	lineIndex int
	blocks    []block // the mappings and lists that enclose the current line, innermost last
	foundErr  *Error
}

// block is a mapping or a list whose entries begin in the same column.
type block struct {
	indent int
	isList bool
	// lastEntry is the latest entry, and hasValue is set if that entry has a value on the same line.
	lastEntry string
	hasValue  bool
}

// diagnoseSyntax returns the first syntax error that it recognises in a text, or nil.
func diagnoseSyntax(text string) *Error {
	s := &syntaxScanner{lines: strings.Split(strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n"), "\n")}
	for ; s.lineIndex < len(s.lines) && s.foundErr == nil; s.lineIndex++ {
		line := s.lines[s.lineIndex]
		content := strings.TrimLeft(line, " ")
		indent := len(line) - len(content)
		switch {
		case strings.TrimSpace(line) == "" || content[0] == '#':
		case content[0] == '\t':
			s.fail(indent, "the line begins with a tab; indent with spaces")
		case strings.HasPrefix(content, "\u00a0"):
			s.fail(indent, "the line begins with a no-break space, perhaps copied from a web page; indent with spaces")
		case indent == 0 && (strings.HasPrefix(line, "---") || strings.HasPrefix(line, "...")):
			s.blocks = nil
		case strings.HasPrefix(content, "? "):
			return nil
		default:
			s.scanEntry(indent, strings.TrimRight(content, " \t"))
		}
	}
	return s.foundErr
}

// fail records an error at a byte offset in the current line.
func (s *syntaxScanner) fail(offset int, format string, args ...any) {
	if s.foundErr == nil {
		s.foundErr = &Error{Line: s.lineIndex + 1, Column: offset + 1, Msg: fmt.Sprintf(format, args...)}
	}
}

// scanEntry reads a line without its indentation.
func (s *syntaxScanner) scanEntry(indent int, content string) {
	item := false
	for content == "-" || strings.HasPrefix(content, "- ") {
		if s.enterBlock(indent, true, content); s.foundErr != nil {
			return
		}
		rest := strings.TrimLeft(content[1:], " ")
		indent, content, item = indent+len(content)-len(rest), rest, true
	}
	if content == "" {
		return
	}
	key, value, is := splitKey(content)
	switch {
	case is && len(content) > 1 && content[0] == '-' && content[1] != '-':
		s.fail(indent, "a space is missing after the dash; write - %s", content[1:])
	case is:
		if s.enterBlock(indent, false, content); s.foundErr == nil {
			s.scanValue(indent+len(content)-len(value), value)
		}
	case item || len(s.blocks) == 0 && strings.ContainsRune(`[{"'`, rune(content[0])):
		s.scanValue(indent, content)
	case len(s.blocks) > 0 && s.blocks[len(s.blocks)-1].hasValue && indent > s.blocks[len(s.blocks)-1].indent:
		// This line continues a multi-line scalar.
	case key != "":
		s.fail(indent+len(key)+1, "a space is missing after the colon; write %s: %s", key, strings.TrimLeft(content[len(key)+1:], "\u00a0"))
	default:
		s.fail(indent, "%q has no colon; write key: value", content)
	}
}

// splitKey splits a line into its key and the text after the colon. ok is false unless white space or the end of the
// line follows the colon.
func splitKey(content string) (key, value string, ok bool) {
	from := 0
	if c := content[0]; c == '"' || c == '\'' {
		end := quotedLength(content)
		if end < 0 {
			return "", "", false
		}
		from = end
	} else if c == '[' || c == '{' {
		return "", "", false
	}
	for i := from; i < len(content); i++ {
		switch {
		case content[i] == '#' && i > 0 && content[i-1] == ' ':
			return key, "", false
		case content[i] != ':':
		case i+1 == len(content) || content[i+1] == ' ' || content[i+1] == '\t':
			return content[:i], strings.TrimLeft(content[i+1:], " \t"), true
		case key == "":
			key = content[:i]
		}
	}
	return key, "", false
}

// quotedLength returns the length of the quoted string at the start of text, or -1 if it is unterminated.
func quotedLength(text string) int { return quoteEnd(text, text[0], 1) }

// quoteEnd returns the offset after the closing quotation mark, searching from the given offset. It returns -1 if the
// string does not end in this line.
func quoteEnd(line string, mark byte, from int) int {
	for i := from; i < len(line); i++ {
		switch {
		case mark == '"' && line[i] == '\\':
			i++
		case line[i] != mark:
		case mark == '\'' && i+1 < len(line) && line[i+1] == '\'':
			i++
		default:
			return i + 1
		}
	}
	return -1
}

// enterBlock finds the block to which an entry of the current line belongs.
func (s *syntaxScanner) enterBlock(indent int, list bool, content string) {
	deeper := -1
	for len(s.blocks) > 0 && s.blocks[len(s.blocks)-1].indent > indent {
		deeper = s.blocks[len(s.blocks)-1].indent
		s.blocks = s.blocks[:len(s.blocks)-1]
	}
	if n := len(s.blocks); n > 1 && !list && s.blocks[n-1].isList && s.blocks[n-1].indent == indent &&
		s.blocks[n-2].indent == indent {
		s.blocks = s.blocks[:n-1] // a list may have the same indentation as its key; the next key then ends it
	}
	if len(s.blocks) > 0 {
		b := &s.blocks[len(s.blocks)-1]
		switch {
		case deeper >= 0 && b.indent < indent:
			s.fail(indent, "%q is indented by %d spaces, lines above it by %d and %d; align it with its siblings", content, indent, b.indent, deeper)
		case b.indent < indent && b.hasValue:
			s.fail(indent, "%q is indented below %q, which has a value in its line; begin both in the same column, or end that line with the colon", content, b.lastEntry)
		case b.indent == indent && b.isList == list:
			b.lastEntry, b.hasValue = content, false
			return
		case b.indent == indent && list && b.hasValue:
			s.fail(indent, "a list entry appears among keys; write its key above it, or another - before them")
		case b.indent == indent && !list:
			s.fail(indent, "a key appears among the entries of a list; indent it, or begin with -")
		}
	} else if deeper >= 0 {
		s.fail(indent, "%q is indented by %d spaces, lines above it by %d; begin all of them in the same column", content, indent, deeper)
	}
	s.blocks = append(s.blocks, block{indent: indent, isList: list, lastEntry: content})
}

// scanValue scans the text after a key or a dash, which starts at the given byte offset in the line.
func (s *syntaxScanner) scanValue(offset int, text string) {
	if text == "" || text[0] == '#' {
		return
	}
	in := 0
	if n := len(s.blocks); n > 0 {
		s.blocks[n-1].hasValue = true
		in = s.blocks[n-1].indent
	}
	switch c := text[0]; {
	case c == '"' || c == '\'':
		s.scanQuoted(offset)
	case c == '[' || c == '{':
		s.scanFlowCollection(offset)
	case c == '|' || c == '>': // a block scalar: skip its indented lines
		for s.lineIndex+1 < len(s.lines) {
			next := s.lines[s.lineIndex+1]
			if content := strings.TrimLeft(next, " "); content != "" && len(next)-len(content) <= in {
				return
			}
			s.lineIndex++
		}
	case c == '@' || c == '`' || c == '%' || c == '*':
		s.fail(offset, "a value that begins with %c needs quotation marks: %q", c, text)
	case strings.HasPrefix(text, "- "):
		s.fail(offset, "a list begins in the next line, or is written [%s]", text[2:])
	default:
		if i := strings.Index(text, " #"); i >= 0 {
			text = text[:i]
		}
		if _, _, is := splitKey(text); is {
			s.fail(offset, "the value %q has a colon and a space in it; put it between quotation marks, or write {%s}", text, text)
		}
	}
}

// scanQuoted advances to the end of a quoted string, which may span several lines.
func (s *syntaxScanner) scanQuoted(offset int) {
	first, mark := s.lineIndex, s.lines[s.lineIndex][offset]
	for from := offset + 1; s.lineIndex < len(s.lines); s.lineIndex, from = s.lineIndex+1, 0 {
		line := s.lines[s.lineIndex]
		end := quoteEnd(line, mark, from)
		if end < 0 {
			continue
		}
		rest := strings.TrimSpace(line[end:])
		if rest == "" || rest[0] == '#' {
			return
		}
		if s.lineIndex > first {
			break // the closing quotation mark is probably missing from the first line
		}
		within := `\"`
		if mark == '\'' {
			within = "''"
		}
		s.fail(end, "%q follows the end of the quoted text; put all of it between the quotation marks, and write %c within them as %s", rest, mark, within)
		return
	}
	s.lineIndex = first
	s.fail(offset, "the quotation mark at the start of %.40s is never closed", s.lines[first][offset:])
}

// scanFlowCollection advances to the end of a list [..] or mapping {..}, which may span several lines.
func (s *syntaxScanner) scanFlowCollection(offset int) {
	type bracket struct {
		line, offset int
		c            byte
		hasValue     bool // the current entry's value has started
	}
	var open []bracket
	at := func(b bracket) { s.lineIndex, offset = b.line, b.offset }
	for i := offset; ; i++ {
		for i >= len(s.lines[s.lineIndex]) {
			if s.lineIndex+1 == len(s.lines) {
				b := open[len(open)-1]
				at(b)
				s.fail(offset, "the %c here is never closed", b.c)
				return
			}
			s.lineIndex, i = s.lineIndex+1, 0
		}
		line := s.lines[s.lineIndex]
		switch c := line[i]; {
		case c == ',':
			open[len(open)-1].hasValue = false
		case c == ':' && i+1 < len(line) && line[i+1] == ' ' && open[len(open)-1].c == '{':
			if b := &open[len(open)-1]; b.hasValue {
				key := strings.TrimRight(line[:i], " ")
				from := strings.LastIndexAny(key, " \t") + 1
				// A key at this indentation belongs to the enclosing block.
				if n := len(s.blocks); n > 0 && s.lineIndex > b.line && from <= s.blocks[n-1].indent {
					at(*b)
					s.fail(offset, "the %c here is never closed", b.c)
				}
				s.fail(from, "a comma is missing before %s", key[from:])
				return
			}
			open[len(open)-1].hasValue = true
		case c == '[' || c == '{':
			open = append(open, bracket{line: s.lineIndex, offset: i, c: c})
		case c == ']' || c == '}':
			last := open[len(open)-1]
			if c-last.c != 2 { // in ASCII, ] and } are two codes after [ and {
				s.fail(i, "%c closes the %c of line %d; write %c", c, last.c, last.line+1, last.c+2)
				return
			}
			if open = open[:len(open)-1]; len(open) == 0 {
				if rest := strings.TrimSpace(line[i+1:]); rest != "" && rest[0] != '#' && rest[0] != ':' {
					s.fail(i+1, "%q follows the closing %c; leave it out", rest, c)
				}
				return
			}
		case c == '#' && (i == 0 || line[i-1] == ' '):
			i = len(line)
		case (c == '"' || c == '\'') && (i == 0 || strings.IndexByte(" \t[{,:", line[i-1]) >= 0):
			end := quotedLength(line[i:])
			if end < 0 {
				s.fail(i, "the quotation mark at the start of %.40s is never closed", line[i:])
				return
			}
			i += end - 1
		}
	}
}
