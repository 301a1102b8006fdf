// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Gaps lists what a campaign could not attack or check, so that a clean result is not mistaken for safety. The lists
// hold names of message types or of their fields.
type Gaps struct {
	// Unforgeable lists the message types with content that is changed only in its encoding; see adversary.Forgeable.
	Unforgeable []string `json:"unforgeable,omitempty"`
	// Unmutated lists the message types that occurred, but of which no Byzantine node has sent a mutant.
	Unmutated []string `json:"unmutated,omitempty"`
	// Unauthenticated lists the fields, such as "PREPARE.Signature", whose mutants a correct node has verified, but always
	// rejected for an invalid MAC or signature. The rules behind that verification were not attacked.
	Unauthenticated []string `json:"unauthenticated,omitempty"`
	// Unsent lists the message types that occurred in no schedule. Attacks derive their messages from real messages, so
	// these types were never attacked.
	Unsent []string `json:"unsent,omitempty"`
	// NoPromises is set if no message type declares MessageType.Once. In that case neither equivocation nor restarts are
	// checked.
	NoPromises bool `json:"no_promises,omitempty"`
	// NoEvidence is set if the protocol has no observers and no type declares Evidence.
	NoEvidence bool `json:"no_evidence,omitempty"`
}

func (sp *Space) coverageGaps(sent map[protocols.Tag]uint64, mutants mutantReach) Gaps {
	if !sp.isCluster() {
		return Gaps{}
	}
	byzantine := sp.entry.FaultModel != protocols.Crash
	g := Gaps{NoPromises: true, NoEvidence: byzantine && sp.entry.Observers == nil}
	mutated := make(map[protocols.Tag]bool)
	for field, reach := range mutants {
		mutated[field.tag] = true
		if reach == reachRejected {
			g.Unauthenticated = append(g.Unauthenticated, field.name)
		}
	}
	slices.Sort(g.Unauthenticated)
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
		if byzantine && sent[mt.Tag] > 0 && !mutated[mt.Tag] {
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
	list("sent, but never mutated", g.Unmutated)
	list("mutated, but never authentic", g.Unauthenticated)
	list("never sent, so never attacked", g.Unsent)
	if g.NoPromises {
		b.WriteString("equivocation and restarts: not checked, because no message type declares Once\n")
	}
	if g.NoEvidence {
		b.WriteString("proofs: not checked, because no message type declares Evidence\n")
	}
	return b.String()
}
