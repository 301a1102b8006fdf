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

// Limits on the number of cached titles and on the length of each.
const (
	maxCachedTitles = 2 * maxScannedRecords // a text search reads the titles of all devices that it scans
	maxTitleRunes   = 80
)

// titleCache caches the titles of Thing Descriptions.
type titleCache struct {
	mu     sync.Mutex
	byHash map[market.Hash]string
}

// title returns the title in a device's description, or else the name of its class.
func (s *server) title(d *market.Device) string {
	if s.options.Description == nil {
		return s.className(d.Class)
	}
	t := &s.titles
	t.mu.Lock()
	defer t.mu.Unlock()
	if title, ok := t.byHash[d.TDHash]; ok {
		return title
	}
	var about struct{ Title string }
	b, err := s.options.Description(d.TDHash)
	if err != nil || json.Unmarshal(b, &about) != nil { // not cached, because the description may be uploaded later
		return s.className(d.Class)
	}
	title := sanitizeLine(about.Title)
	if title == "" {
		title = s.className(d.Class)
	}
	if t.byHash == nil || len(t.byHash) >= maxCachedTitles {
		t.byHash = make(map[market.Hash]string)
	}
	t.byHash[d.TDHash] = title
	return title
}

// sanitizeLine truncates untrusted text, and removes characters that could disturb the text around it, such as line
// breaks and bidirectional overrides.
func sanitizeLine(s string) string {
	s = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(s, ""), func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if utf8.RuneCountInString(s) > maxTitleRunes {
		s = string([]rune(s)[:maxTitleRunes-1]) + "…"
	}
	return s
}
