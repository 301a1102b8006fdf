// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/json"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/edgebft/edgebft/workloads/market"
)

// titlesKept bounds the titles that are remembered, of at most titleMost letters each.
const (
	titlesKept = 2 * devicesRead // a text search reads the titles of all its devices
	titleMost  = 80
)

// titles remembers what devices call themselves in their descriptions.
type titles struct {
	mu   sync.Mutex
	list map[market.Hash]string
}

// title returns what a device calls itself, or else its class.
func (s *server) title(d *market.Device) string {
	if s.o.Description == nil {
		return s.class(d.Class)
	}
	t := &s.titles
	t.mu.Lock()
	defer t.mu.Unlock()
	if title, ok := t.list[d.TDHash]; ok {
		return title
	}
	var about struct{ Title string }
	b, err := s.o.Description(d.TDHash)
	if err != nil || json.Unmarshal(b, &about) != nil { // it may come later
		return s.class(d.Class)
	}
	title := oneLine(about.Title)
	if title == "" {
		title = s.class(d.Class)
	}
	if t.list == nil || len(t.list) >= titlesKept {
		t.list = make(map[market.Hash]string)
	}
	t.list[d.TDHash] = title
	return title
}

// oneLine takes out what could disturb the text around a stranger's, such as line breaks and changes of direction.
func oneLine(s string) string {
	s = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(s, ""), func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if utf8.RuneCountInString(s) > titleMost {
		s = string([]rune(s)[:titleMost-1]) + "…"
	}
	return s
}
