// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Gaps lists what a campaign could not attack or check, so that a clean result is not mistaken for safety. The lists
// hold names of message types.
type Gaps struct {
	// Unforgeable lists the message types with content that the attack "forge" cannot access; see adversary.Forgeable.
	Unforgeable []string `json:"unforgeable,omitempty"`
	// Unmutated lists the message types that declare no mutations, so "forge" is the only attack that changes them.
	Unmutated []string `json:"unmutated,omitempty"`
	// Unsent lists the message types that occurred in no schedule. Attacks derive their messages from real messages, so
	// these types were never attacked.
	Unsent []string `json:"unsent,omitempty"`
	// NoPromises is set if no message type declares MessageType.Once. In that case neither equivocation nor restarts are
	// checked.
	NoPromises bool `json:"no_promises,omitempty"`
	// NoEvidence is set if the protocol has no observers and no type declares Evidence.
	NoEvidence bool `json:"no_evidence,omitempty"`
}

func (sp *Space) coverageGaps(sent map[protocols.Tag]uint64) Gaps {
	if !sp.isCluster() {
		return Gaps{}
	}
	byzantine := sp.entry.FaultModel != protocols.Crash
	g := Gaps{NoPromises: true, NoEvidence: byzantine && sp.entry.Observers == nil}
	for _, mt := range sp.entry.Messages().Types() {
		if mt.Record {
			continue
		}
		g.NoPromises, g.NoEvidence = g.NoPromises && mt.Once == nil, g.NoEvidence && mt.Evidence == nil
		if sent[mt.Tag] == 0 {
			g.Unsent = append(g.Unsent, mt.Name)
		}
		if byzantine && !adversary.Forgeable(mt) {
			g.Unforgeable = append(g.Unforgeable, mt.Name)
		}
		if byzantine && len(mt.Mutations) == 0 {
			g.Unmutated = append(g.Unmutated, mt.Name)
		}
	}
	return g
}

// String returns one line for each kind of gap.
func (g Gaps) String() string {
	var b strings.Builder
	list := func(title string, names []string) {
		if len(names) > 0 {
			fmt.Fprintf(&b, "%s: %s\n", title, strings.Join(names, ", "))
		}
	}
	list("cannot be forged (unexported fields, maps or interfaces)", g.Unforgeable)
	list("cannot be mutated (no MessageType.Mutations)", g.Unmutated)
	list("never sent, so never attacked", g.Unsent)
	if g.NoPromises {
		b.WriteString("equivocation and restarts: not checked, because no message type declares Once\n")
	}
	if g.NoEvidence {
		b.WriteString("proofs: not checked, because no message type declares Evidence\n")
	}
	return b.String()
}
