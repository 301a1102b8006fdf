// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// sites holds the sites of a table, which become the places of the topology.
type sites struct {
	names         []string       // names in the topology
	indexByKey    map[string]int // index of each site, by siteKey
	originalNames []string       // names as written in the table
	// isSubset is set if the user selected these sites. Any other sites of the table are then skipped.
	isSubset bool
}

func (s *sites) has(name string) bool {
	_, ok := s.indexByKey[siteKey(name)]
	return ok
}

// siteKey returns a comparison key for a site name that ignores letter case, spacing and Unicode normalization.
func siteKey(name string) string {
	name = strings.ToLower(strings.ToUpper(norm.NFC.String(name))) // upper case first: it merges the two forms of sigma
	return strings.ReplaceAll(strings.Join(strings.Fields(name), " "), "ß", "ss")
}

// asciiName keeps the ASCII letters and digits of a name, in lower case, with a hyphen for each run of other characters.
func asciiName(name string) string {
	other := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') }
	return strings.Join(strings.FieldsFunc(strings.ToLower(norm.NFC.String(name)), other), "-")
}

// add returns the index of a site, and adds the site if it is new. If a non-ASCII name has no unique ASCII form, the
// Nth site is named site-N.
func (s *sites) add(name string) (int, error) {
	key := siteKey(name)
	if at, known := s.indexByKey[key]; known {
		return at, nil
	}
	at, plain := len(s.names), asciiName(name)
	foreign := strings.ContainsFunc(name, func(c rune) bool { return c > unicode.MaxASCII && unicode.In(c, unicode.L, unicode.M) })
	if foreign && (plain == "" || slices.Contains(s.names, plain)) {
		plain = fmt.Sprint("site-", at+1)
	}
	switch {
	case !strict.IsName(plain):
		return 0, fmt.Errorf("%q cannot be the name of a site; use up to 64 letters and digits", name)
	case slices.Contains(s.names, plain):
		return 0, fmt.Errorf("%q would be the second site called %s; give it another name", name, plain)
	case at == maxSites:
		return 0, fmt.Errorf("%q would be site %d; a topology has %d at most", name, maxSites+1, maxSites)
	}
	s.names, s.originalNames, s.indexByKey[key] = append(s.names, plain), append(s.originalNames,
		norm.NFC.String(name)), at
	return at, nil
}
