// SPDX-License-Identifier: Apache-2.0

package scenario

import "github.com/edgebft/edgebft/internal/base/strict"

// FederationAction is an attack or a kind of transaction that the command "edgebft check" repeats at random times
// within an interval.
type FederationAction struct {
	Kind string          `key:"kind" doc:"name of the attack or transaction, for example replay or pay-unknown-key"`
	Site int             `key:"site" min:"0" max:"1024" doc:"site that acts or whose streams are attacked; 0 is the hub"`
	At   strict.Duration `key:"at" max:"3600000000000000" doc:"start, relative to the start of the run"`
	For  strict.Duration `key:"for" max:"3600000000000000" doc:"duration; the load's duration if left out"`
}

// hasCheckOnlyKeys reports whether a federation, which may be nil, has keys that only the command "edgebft check"
// accepts.
func (f *Federation) hasCheckOnlyKeys() bool { return f != nil && (len(f.Actions) > 0 || f.Bug != "") }
