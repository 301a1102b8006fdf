// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/edgebft/edgebft/internal/format/csvtable"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// maxSuggestions bounds the names that an error lists, and maxEdits their distance from the unknown name.
const maxSuggestions, maxEdits = 8, 3

// plainLetters replaces the Latin letters that Unicode does not decompose into a base and an accent.
var plainLetters = strings.NewReplacer("ø", "o", "ł", "l", "đ", "d", "ð", "d", "æ", "ae", "œ", "oe", "þ", "th")

// words returns the words of a name in lower case, without accents.
func words(name string) []string {
	name = strings.Map(func(c rune) rune {
		if c >= '\u0300' && c <= '\u036f' { // the combining accents
			return -1
		}
		return c
	}, norm.NFD.String(siteKey(name)))
	separates := func(c rune) bool { return !unicode.In(c, unicode.L, unicode.M, unicode.N) }
	return strings.FieldsFunc(plainLetters.Replace(name), separates)
}

// looseKey is the same for "São Paulo", "SaoPaulo" and "sao-paulo".
func looseKey(name string) string { return strings.Join(words(name), "") }

// placeName returns the name of a selected site in a topology. It depends only on the name by which the site was
// selected, so that this name also finds the site in the converted table.
func placeName(selected string) string {
	name := strings.Join(words(selected), "-")
	if !strict.IsName(name) {
		return fmt.Sprintf("site-%.4x", sha256.Sum256([]byte(name)))
	}
	return name
}

// Find returns the index of the wanted site among the sites of a table or the places of a topology. Letter case,
// accents, spaces and punctuation matter only if they tell two sites apart. A part in, before or after parentheses or
// commas suffices if it is unique: "Paris" and "eu-west-3" both find "EU (Paris) eu-west-3".
func Find(wanted string, names []string) (int, error) {
	exact, loose, place := siteKey(wanted), looseKey(wanted), placeName(wanted)
	similar := func(name string) bool { return looseKey(name) == loose }
	for _, matches := range []func(string) bool{
		func(name string) bool { return siteKey(name) == exact },
		func(name string) bool { return name == place },
		similar,
		// A table that was converted as a whole has hyphens for accented letters.
		func(name string) bool { return strict.IsName(loose) && name == asciiName(wanted) },
		func(name string) bool { return slices.ContainsFunc(parts(name), similar) },
	} {
		if found := filter(names, matches); len(found) == 1 {
			return slices.Index(names, found[0]), nil
		} else if len(found) > 1 {
			return 0, fmt.Errorf("%q matches several sites: %s; write the full name", wanted, quoted(found))
		}
	}
	return 0, fmt.Errorf("unknown site %q; %s", wanted, suggest(loose, names))
}

// suggest returns a hint for an unknown site. It lists the names that contain key, are a prefix of key, or have the
// smallest edit distance to it. If no name is similar, it lists all names.
func suggest(key string, names []string) string {
	for edits := range min(len(key)/2, maxEdits) + 1 {
		near := filter(names, func(name string) bool {
			isClose := func(part string) bool { return csvtable.WithinEdits([]rune(looseKey(part)), []rune(key), edits) }
			return strings.Contains(looseKey(name), key) || strings.HasPrefix(key, looseKey(name)) ||
				isClose(name) || slices.ContainsFunc(parts(name), isClose)
		})
		if len(near) > 0 {
			return "did you mean " + quoted(near) + "?"
		}
	}
	return `the sites are "` + strings.Join(names, `", "`) + `"`
}

func parts(name string) []string {
	return strings.FieldsFunc(name, func(c rune) bool { return strings.ContainsRune("(),", c) })
}

func filter(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func quoted(names []string) string {
	text := `"` + strings.Join(names[:min(len(names), maxSuggestions)], `", "`) + `"`
	if more := len(names) - maxSuggestions; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
