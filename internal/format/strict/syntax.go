// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var yamlLine = regexp.MustCompile(`^(?:yaml: )?line (\d+): (.*)$`)

// syntaxError explains why a text is no YAML: by the likely mistake of its author, if that can be found, and
// otherwise by the message of the parser.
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
	if e := misshapen(text); e != nil {
		e.File = file
		return e
	}
	line := 1 // the parser does not name the encoding
	if m := yamlLine.FindStringSubmatch(msg); m != nil {
		line, _ = strconv.Atoi(m[1])
		msg = m[2]
	}
	if lines := strings.Split(text, "\n"); line <= len(lines) {
		return &Error{File: file, Line: line, Column: 1, Msg: fmt.Sprintf("%.80q, or the line above, is not valid YAML: %s", strings.TrimSpace(lines[line-1]), msg)}
	}
	return &Error{File: file, Msg: msg}
}

// shape reads the form of a text line by line, like a person who looks for a mistake. It knows less than the
// parser, and is used only for texts that the parser refuses.
type shape struct {
	lines  []string
	at     int
	blocks []block // the mappings and lists around the present line, the innermost last
	found  *Error
}

// block is a mapping or a list whose entries begin in the same column.
type block struct {
	indent int
	list   bool
	// last is the entry that was read last, and filled says that a value stands in its line.
	last   string
	filled bool
}

// misshapen finds the first mistake in the form of a text, nil if it finds none.
func misshapen(text string) *Error {
	s := &shape{lines: strings.Split(strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n"), "\n")}
	for ; s.at < len(s.lines) && s.found == nil; s.at++ {
		line := s.lines[s.at]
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
			s.entry(indent, strings.TrimRight(content, " \t"))
		}
	}
	return s.found
}

// fail notes a mistake in the present line, behind so many bytes.
func (s *shape) fail(behind int, format string, args ...any) {
	if s.found == nil {
		s.found = &Error{Line: s.at + 1, Column: behind + 1, Msg: fmt.Sprintf(format, args...)}
	}
}

// entry reads a line without its indentation.
func (s *shape) entry(indent int, content string) {
	item := false
	for content == "-" || strings.HasPrefix(content, "- ") {
		if s.enter(indent, true, content); s.found != nil {
			return
		}
		rest := strings.TrimLeft(content[1:], " ")
		indent, content, item = indent+len(content)-len(rest), rest, true
	}
	if content == "" {
		return
	}
	key, value, is := keyOf(content)
	switch {
	case is && len(content) > 1 && content[0] == '-' && content[1] != '-':
		s.fail(indent, "a space is missing after the dash; write - %s", content[1:])
	case is:
		if s.enter(indent, false, content); s.found == nil {
			s.value(indent+len(content)-len(value), value)
		}
	case item || len(s.blocks) == 0 && strings.ContainsRune(`[{"'`, rune(content[0])):
		s.value(indent, content)
	case len(s.blocks) > 0 && s.blocks[len(s.blocks)-1].filled && indent > s.blocks[len(s.blocks)-1].indent:
		// A long text goes on.
	case key != "":
		s.fail(indent+len(key)+1, "a space is missing after the colon; write %s: %s", key, strings.TrimLeft(content[len(key)+1:], "\u00a0"))
	default:
		s.fail(indent, "%q has no colon; write key: value", content)
	}
}

// keyOf divides a line into its key and the text behind the colon. If there is no blank behind the colon, is is
// false.
func keyOf(content string) (key, value string, is bool) {
	from := 0
	if c := content[0]; c == '"' || c == '\'' {
		end := quoted(content)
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

// quoted returns the length of the quoted text at the beginning, -1 if it does not end.
func quoted(text string) int { return closed(text, text[0], 1) }

// closed returns where a quoted text is over that goes on at a place of a line, -1 if it is not in this line.
func closed(line string, mark byte, from int) int {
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

// enter finds the block to which an entry of the present line belongs.
func (s *shape) enter(indent int, list bool, content string) {
	deeper := -1
	for len(s.blocks) > 0 && s.blocks[len(s.blocks)-1].indent > indent {
		deeper = s.blocks[len(s.blocks)-1].indent
		s.blocks = s.blocks[:len(s.blocks)-1]
	}
	if n := len(s.blocks); n > 1 && !list && s.blocks[n-1].list && s.blocks[n-1].indent == indent && s.blocks[n-2].indent == indent {
		s.blocks = s.blocks[:n-1] // a list may begin in the column of its key, which ends it
	}
	if len(s.blocks) > 0 {
		b := &s.blocks[len(s.blocks)-1]
		switch {
		case deeper >= 0 && b.indent < indent:
			s.fail(indent, "%q is indented by %d spaces, lines above it by %d and %d; align it with its siblings", content, indent, b.indent, deeper)
		case b.indent < indent && b.filled:
			s.fail(indent, "%q is indented below %q, which has a value in its line; begin both in the same column, or end that line with the colon", content, b.last)
		case b.indent == indent && b.list == list:
			b.last, b.filled = content, false
			return
		case b.indent == indent && list && b.filled:
			s.fail(indent, "a list entry appears among keys; write its key above it, or another - before them")
		case b.indent == indent && !list:
			s.fail(indent, "a key appears among the entries of a list; indent it, or begin with -")
		}
	} else if deeper >= 0 {
		s.fail(indent, "%q is indented by %d spaces, lines above it by %d; begin all of them in the same column", content, indent, deeper)
	}
	s.blocks = append(s.blocks, block{indent: indent, list: list, last: content})
}

// value reads the text after a key or a dash, which begins after so many bytes of the line.
func (s *shape) value(behind int, text string) {
	if text == "" || text[0] == '#' {
		return
	}
	in := 0
	if n := len(s.blocks); n > 0 {
		s.blocks[n-1].filled = true
		in = s.blocks[n-1].indent
	}
	switch c := text[0]; {
	case c == '"' || c == '\'':
		s.quote(behind)
	case c == '[' || c == '{':
		s.flow(behind)
	case c == '|' || c == '>': // text as it stands, as far as it is indented
		for s.at+1 < len(s.lines) {
			next := s.lines[s.at+1]
			if content := strings.TrimLeft(next, " "); content != "" && len(next)-len(content) <= in {
				return
			}
			s.at++
		}
	case c == '@' || c == '`' || c == '%' || c == '*':
		s.fail(behind, "a value that begins with %c needs quotation marks: %q", c, text)
	case strings.HasPrefix(text, "- "):
		s.fail(behind, "a list begins in the next line, or is written [%s]", text[2:])
	default:
		if i := strings.Index(text, " #"); i >= 0 {
			text = text[:i]
		}
		if _, _, is := keyOf(text); is {
			s.fail(behind, "the value %q has a colon and a space in it; put it between quotation marks, or write {%s}", text, text)
		}
	}
}

// quote goes to the end of a quoted text, which may be some lines below.
func (s *shape) quote(behind int) {
	first, mark := s.at, s.lines[s.at][behind]
	for from := behind + 1; s.at < len(s.lines); s.at, from = s.at+1, 0 {
		line := s.lines[s.at]
		end := closed(line, mark, from)
		if end < 0 {
			continue
		}
		rest := strings.TrimSpace(line[end:])
		if rest == "" || rest[0] == '#' {
			return
		}
		if s.at > first {
			break // it should have ended in its line
		}
		within := `\"`
		if mark == '\'' {
			within = "''"
		}
		s.fail(end, "%q follows the end of the quoted text; put all of it between the quotation marks, and write %c within them as %s", rest, mark, within)
		return
	}
	s.at = first
	s.fail(behind, "the quotation mark at the start of %.40s is never closed", s.lines[first][behind:])
}

// flow goes to the end of a list [..] or mapping {..}, which may be some lines below.
func (s *shape) flow(behind int) {
	type bracket struct {
		line, behind int
		c            byte
		full         bool // the present entry has its value, or the begin of it
	}
	var open []bracket
	at := func(b bracket) { s.at, behind = b.line, b.behind }
	for i := behind; ; i++ {
		for i >= len(s.lines[s.at]) {
			if s.at+1 == len(s.lines) {
				b := open[len(open)-1]
				at(b)
				s.fail(behind, "the %c here is never closed", b.c)
				return
			}
			s.at, i = s.at+1, 0
		}
		line := s.lines[s.at]
		switch c := line[i]; {
		case c == ',':
			open[len(open)-1].full = false
		case c == ':' && i+1 < len(line) && line[i+1] == ' ' && open[len(open)-1].c == '{':
			if b := &open[len(open)-1]; b.full {
				key := strings.TrimRight(line[:i], " ")
				from := strings.LastIndexAny(key, " \t") + 1
				if n := len(s.blocks); n > 0 && s.at > b.line && from <= s.blocks[n-1].indent { // the next entry around it
					at(*b)
					s.fail(behind, "the %c here is never closed", b.c)
				}
				s.fail(from, "a comma is missing before %s", key[from:])
				return
			}
			open[len(open)-1].full = true
		case c == '[' || c == '{':
			open = append(open, bracket{line: s.at, behind: i, c: c})
		case c == ']' || c == '}':
			last := open[len(open)-1]
			if c-last.c != 2 { // as in ASCII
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
			end := quoted(line[i:])
			if end < 0 {
				s.fail(i, "the quotation mark at the start of %.40s is never closed", line[i:])
				return
			}
			i += end - 1
		}
	}
}
