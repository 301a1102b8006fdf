// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// KnownFailure records that a claim is expected to fail. A sweep accepts that failure, but fails if the result gets
// worse or the claim starts to hold.
type KnownFailure struct {
	Where  Match        `key:"where" doc:"with for_each, the configuration that fails"`
	Value  strict.Bound `key:"value" doc:"measured ratio or value, in the format of the claim's bounds"`
	Reason string       `key:"reason" doc:"one line: why the claim fails"`
}

// KnownUnsteady lists cells whose adaptive window is expected not to reach a steady state. It never excuses an
// undecided safety check.
type KnownUnsteady struct {
	Where  Match  `key:"where" doc:"cells that do not become steady"`
	Reason string `key:"reason" doc:"one line: what was measured, and why it is not steady"`
}

// dropKnownFailures removes the known failures and known unsteady cells from a suite that is converted to another mode,
// because they were not measured in that mode.
func dropKnownFailures(doc *strict.Document) {
	doc.Delete("known_unsteady")
	if claims := child(doc.Root, "claims"); claims != nil {
		for _, claim := range claims.Content {
			deleteItems(child(claim, "known"), func(*yaml.Node) bool { return true })
		}
	}
}

// checkKnownResults validates the suite's known failures and known unsteady cells. The callback checkKeys rejects a
// selection with an unknown key.
func (s *Suite) checkKnownResults(checkKeys func(path string, m Match) error) error {
	check := func(at string, where Match, reason string) error {
		if reason == "" {
			return s.doc.Errorf(at, "a known result needs a reason")
		}
		if err := checkKeys(at+".where", where); err != nil {
			return err
		}
		return s.checkMatchValues(at+".where", where)
	}
	for i, c := range s.Claims {
		for j, k := range c.Known {
			at := fmt.Sprintf("claims[%d].known[%d]", i, j)
			switch {
			case k.Value == "":
				return s.doc.Errorf(at, "a known failure needs the measured value")
			case (len(k.Where) > 0) != (len(c.Check.ForEach) > 0):
				return s.doc.Errorf(at, "a known failure needs where if the check has for_each, and takes none otherwise")
			}
			if err := check(at, k.Where, k.Reason); err != nil {
				return err
			}
		}
	}
	for i, k := range s.KnownUnsteady {
		at := fmt.Sprintf("known_unsteady[%d]", i)
		if len(k.Where) == 0 {
			return s.doc.Errorf(at, "select the cells with where, for example {protocol: chain, n: 100}")
		}
		if err := check(at, k.Where, k.Reason); err != nil {
			return err
		}
	}
	return nil
}
