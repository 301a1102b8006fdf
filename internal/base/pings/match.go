// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// An error about an unknown name suggests at most maxSuggestions names, within an edit distance of maxEditDistance.
const maxSuggestions, maxEditDistance = 8, 3

// asciiReplacer replaces the Latin letters that Unicode does not decompose into a base and an accent.
var asciiReplacer = strings.NewReplacer("ø", "o", "ł", "l", "đ", "d", "ð", "d", "æ", "ae", "œ", "oe", "þ", "th")

// normalizedWords returns the words of a name in lower case, without accents.
func normalizedWords(name string) []string {
	name = strings.Map(func(c rune) rune {
		if c >= '\u0300' && c <= '\u036f' { // the combining accents
			return -1
		}
		return c
	}, norm.NFD.String(siteKey(name)))
	separates := func(c rune) bool { return !unicode.In(c, unicode.L, unicode.M, unicode.N) }
	return strings.FieldsFunc(asciiReplacer.Replace(name), separates)
}

// looseKey returns a comparison key that ignores letter case, accents, spaces and punctuation. "São Paulo", "SaoPaulo"
// and "sao-paulo" have the same key.
func looseKey(name string) string { return strings.Join(normalizedWords(name), "") }

// placeName converts a site name, as the user typed it, to a valid place name for the topology. It ignores how the
// table spells the site, so the same user input also finds the site in the generated topology.
func placeName(selected string) string {
	name := strings.Join(normalizedWords(selected), "-")
	if !strict.IsName(name) {
		return fmt.Sprintf("site-%.4x", sha256.Sum256([]byte(name)))
	}
	return name
}

// Find returns the index of the wanted site in names, which lists the sites of a table or a topology. Letter case,
// accents, spaces and punctuation matter only if they tell two sites apart. Parentheses and commas split a name into
// parts. The wanted name may be just one such part, if only one site has that part: "Paris" and "eu-west-3" both find
// "EU (Paris) eu-west-3".
func Find(wanted string, names []string) (int, error) {
	exact, loose, place := siteKey(wanted), looseKey(wanted), placeName(wanted)
	similar := func(name string) bool { return looseKey(name) == loose }
	for _, matches := range []func(string) bool{
		func(name string) bool { return siteKey(name) == exact },
		func(name string) bool { return name == place },
		similar,
		// Also match the ASCII names that result from converting a whole table, which have hyphens in place of accented
		// letters.
		func(name string) bool { return strict.IsName(loose) && name == asciiName(wanted) },
		func(name string) bool { return slices.ContainsFunc(splitNameParts(name), similar) },
	} {
		if found := filter(names, matches); len(found) == 1 {
			return slices.Index(names, found[0]), nil
		} else if len(found) > 1 {
			return 0, fmt.Errorf("%q matches several sites: %s; write the full name", wanted, quoteNames(found))
		}
	}
	return 0, fmt.Errorf("unknown site %q; %s", wanted, suggest(loose, names))
}

// suggest returns a hint for an unknown site. The parameter key is the looseKey of the unknown name. The hint lists the
// names that contain key, are a prefix of key, or have the smallest edit distance to key. If no name is similar, it
// lists all names.
func suggest(key string, names []string) string {
	for edits := range min(len(key)/2, maxEditDistance) + 1 {
		near := filter(names, func(name string) bool {
			isClose := func(part string) bool { return csvtable.WithinEdits([]rune(looseKey(part)), []rune(key), edits) }
			return strings.Contains(looseKey(name), key) || strings.HasPrefix(key, looseKey(name)) ||
				isClose(name) || slices.ContainsFunc(splitNameParts(name), isClose)
		})
		if len(near) > 0 {
			return "did you mean " + quoteNames(near) + "?"
		}
	}
	return `the sites are "` + strings.Join(names, `", "`) + `"`
}

func splitNameParts(name string) []string {
	return strings.FieldsFunc(name, func(c rune) bool { return strings.ContainsRune("(),", c) })
}

func filter(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func quoteNames(names []string) string {
	text := `"` + strings.Join(names[:min(len(names), maxSuggestions)], `", "`) + `"`
	if more := len(names) - maxSuggestions; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
