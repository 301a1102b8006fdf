// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Rerunnable lists the statuses that may be run again.
func Rerunnable() []store.Status {
	return []store.Status{
		store.Status(result.Failed), store.Status(result.Invalid), store.Stale, store.Corrupt,
		store.Status(result.UndecidedState), store.Status(result.NoProgress), store.Status(result.Violated),
	}
}

// ParseRerun parses a comma-separated list of statuses, such as "failed,invalid". The word "all" selects every status
// in Rerunnable, and also "ok".
func ParseRerun(text string) (map[store.Status]bool, error) {
	out := map[store.Status]bool{}
	if text == "" {
		return out, nil
	}
	var names []string
	for _, s := range Rerunnable() {
		names = append(names, string(s))
	}
	for _, word := range strings.Split(text, ",") {
		if word == "all" {
			for _, s := range Rerunnable() {
				out[s] = true
			}
			out[store.Status(result.OK)] = true
			continue
		}
		known := false
		for _, n := range names {
			known = known || n == word
		}
		if !known {
			return nil, &strict.Error{File: "--rerun " + text, Msg: fmt.Sprintf("unknown status %q%s", word, strict.Suggest(word, append(names, "all")))}
		}
		out[store.Status(word)] = true
	}
	return out, nil
}
