// SPDX-License-Identifier: Apache-2.0

package strict

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"go.yaml.in/yaml/v3"
)

// Reader reads a document value by value, with one method call for each value. It keeps the first error, so one check
// of Err at the end is enough. After an error, all calls return zero values. Use a Reader for files with tuples and
// tables that no struct describes, and Document.Decode for all other files.
type Reader struct {
	doc *Document
	err error
}

// NewReader parses a file, and records an error if it is empty. file is used in error messages.
func NewReader(file string, data []byte) *Reader {
	doc, err := Parse(file, data)
	if err == nil && doc.Root.Line == 0 {
		err = &Error{File: file, Msg: "the file is empty"}
	}
	return &Reader{doc, err}
}

// Err returns the first error, or nil.
func (r *Reader) Err() error { return r.err }

// Root returns the top-level value.
func (r *Reader) Root() Cursor {
	if r.doc == nil {
		return Cursor{r: r}
	}
	return Cursor{r: r, n: r.doc.Root}
}

// Cursor refers to a value of the document, which may be absent.
type Cursor struct {
	r    *Reader
	n    *yaml.Node
	path string
}

// Present reports whether the value is there.
func (c Cursor) Present() bool { return c.n != nil }

// Failf records an error at this value, unless an error is already recorded.
func (c Cursor) Failf(format string, args ...any) { c.failAt(c.n, c.path, format, args...) }

func (c Cursor) failAt(n *yaml.Node, path, format string, args ...any) {
	if c.r.err != nil {
		return
	}
	e := &Error{Path: path, Msg: fmt.Sprintf(format, args...)}
	c.r.doc.setPosition(e, n)
	c.r.err = e
}

// expectKind reports whether the value is present and has the given kind. If not, it records an error.
func (c Cursor) expectKind(kind yaml.Kind, want string) bool {
	if c.r.err != nil {
		return false
	}
	if c.n == nil {
		c.Failf("is missing; want %s", want)
		return false
	}
	if why := unsupportedReason(c.n); why != "" {
		c.Failf("%s", why)
		return false
	}
	if c.n.Kind != kind {
		c.Failf("is %s; want %s", kindName(c.n), want)
		return false
	}
	return true
}

// Fields is a mapping that [Cursor.Map] or [Cursor.AnyMap] has read and checked.
type Fields struct {
	c     Cursor
	pairs []Pair
}

// Map reads a mapping, and records an error for any key that is not listed in allowed.
func (c Cursor) Map(allowed ...string) Fields {
	m := c.AnyMap()
	for _, p := range m.pairs {
		if !slices.Contains(allowed, p.Key) {
			c.failAt(p.Name, p.Value.Path, "unknown key %q%s", p.Key, protocols.Suggest(p.Key, allowed))
		}
	}
	return m
}

// AnyMap reads a mapping whose keys are names chosen by the author of the file.
func (c Cursor) AnyMap() Fields {
	m := Fields{c: c}
	if !c.expectKind(yaml.MappingNode, "a mapping") {
		return m
	}
	pairs, err := (&Value{Doc: c.r.doc, Node: c.n, Path: c.path}).Pairs()
	if err != nil {
		c.r.err = err
		return m
	}
	m.pairs = pairs
	return m
}

// Keys returns the keys in the order of the file.
func (m Fields) Keys() []string {
	keys := make([]string, len(m.pairs))
	for i, p := range m.pairs {
		keys[i] = p.Key
	}
	return keys
}

// Get returns the value of an optional key. If the key is missing, [Cursor.Present] is false for the result.
func (m Fields) Get(key string) Cursor {
	c := Cursor{r: m.c.r, path: childPath(m.c.path, key)}
	for _, p := range m.pairs {
		if p.Key == key {
			c.n = p.Value.Node
		}
	}
	return c
}

// Need returns the value of a required key. If the key is missing, it records an error at the mapping's position.
func (m Fields) Need(key string) Cursor {
	c := m.Get(key)
	if !c.Present() {
		m.c.Failf("key %q is missing", key)
	}
	return c
}

// List reads a list with at least lo and at most hi entries.
func (c Cursor) List(lo, hi int) []Cursor {
	if !c.expectKind(yaml.SequenceNode, "a list") {
		return nil
	}
	if n := len(c.n.Content); n < lo || n > hi {
		want := fmt.Sprintf("%d to %d", lo, hi)
		if lo == hi {
			want = strconv.Itoa(lo)
		}
		c.Failf("has %d entries; want %s", n, want)
		return nil
	}
	out := make([]Cursor, len(c.n.Content))
	for i, n := range c.n.Content {
		out[i] = Cursor{r: c.r, n: n, path: fmt.Sprintf("%s[%d]", c.path, i)}
	}
	return out
}

// Int reads an integer from lo to hi, both included. Its digits may be grouped by
// underscores.
func (c Cursor) Int(lo, hi int64) int64 {
	if !c.expectKind(yaml.ScalarNode, "an integer") {
		return 0
	}
	i, err := ParseInt(strings.ReplaceAll(c.n.Value, "_", ""))
	switch {
	case errors.Is(err, errOctal):
		c.Failf("%v", err)
	case err != nil || c.n.ShortTag() != "!!int":
		c.Failf("is %q; want an integer from %d to %d", c.n.Value, lo, hi)
	case i < lo || i > hi:
		c.Failf("is %d; allowed is %d to %d", i, lo, hi)
	default:
		return i
	}
	return 0
}

// Ints reads a list of exactly n integers, each in the range from lo to hi.
func (c Cursor) Ints(n int, lo, hi int64) []int64 {
	out := make([]int64, n)
	for i, e := range c.List(n, n) {
		out[i] = e.Int(lo, hi)
	}
	return out
}

// Milli reads a decimal number without a unit, and returns it in thousandths. The result must be from lo to hi,
// inclusive.
func (c Cursor) Milli(lo, hi int64) int64 {
	var m Milli
	s := c.Text()
	if c.r.err != nil {
		return 0
	}
	if err := m.ParseScalar(s); err != nil {
		c.Failf("%v", err)
	} else if int64(m) < lo || int64(m) > hi {
		c.Failf("is %s; allowed is %s to %s", m, Milli(lo), Milli(hi))
	} else {
		return int64(m)
	}
	return 0
}

// MaxText is the maximum length that Cursor.Text accepts, in bytes.
const MaxText = 1000

// Text reads a text of at most MaxText bytes.
func (c Cursor) Text() string { return c.LongText(MaxText) }

// LongText reads a text of at most limit bytes.
func (c Cursor) LongText(limit int) string {
	switch {
	case !c.expectKind(yaml.ScalarNode, "a text"):
	case c.n.ShortTag() == "!!null":
		c.Failf("is empty; want a text")
	case len(c.n.Value) > limit:
		c.Failf("has %d bytes; at most %d", len(c.n.Value), limit)
	default:
		return c.n.Value
	}
	return ""
}

// OneOf reads one of the allowed names.
func (c Cursor) OneOf(allowed ...string) string {
	s := c.Text()
	if slices.Contains(allowed, s) {
		return s
	}
	c.Failf("is %q%s", s, protocols.Suggest(s, allowed))
	return ""
}

var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// IsName reports whether Cursor.Name would accept s.
func IsName(s string) bool { return namePattern.MatchString(s) }

// Name reads a name of at most 64 characters, made of lower-case letters, digits, '.', '_' and '-'.
func (c Cursor) Name() string {
	s := c.Text()
	if !IsName(s) {
		c.Failf("is %q; a name has up to 64 lower-case letters, digits, '.', '_' or '-'", s)
		return ""
	}
	return s
}

// Duration reads a duration with its unit ("250ms") from lo to hi, both included.
func (c Cursor) Duration(lo, hi time.Duration) time.Duration {
	var d Duration
	s := c.Text()
	if c.r.err != nil {
		return 0
	}
	if err := d.ParseScalar(s); err != nil {
		c.Failf("%v", err)
		return 0
	}
	if d.Std() < lo || d.Std() > hi {
		c.Failf("is %s; allowed is %s to %s", d.Std(), lo, hi)
		return 0
	}
	return d.Std()
}
