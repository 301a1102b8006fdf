// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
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
	// Unauthenticated maps each field, such as "PREPARE.Requests[].Op", whose mutants correct nodes have always rejected
	// for an invalid MAC or signature, to the number of rejections. The rules behind that verification were not attacked.
	// The MACs and signatures themselves are omitted.
	Unauthenticated map[string]int `json:"unauthenticated,omitempty"`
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
	for field, verdicts := range mutants {
		mutated[field.tag] = true
		if verdicts.rejected > 0 && verdicts.authentic == 0 && !mutation.NamesAuthenticator(field.name) {
			if g.Unauthenticated == nil {
				g.Unauthenticated = make(map[string]int)
			}
			g.Unauthenticated[field.name] += verdicts.rejected
		}
	}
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
	b.WriteString(g.formatUnauthenticated())
	list("never sent, so never attacked", g.Unsent)
	if g.NoPromises {
		b.WriteString("equivocation and restarts: not checked, because no message type declares Once\n")
	}
	if g.NoEvidence {
		b.WriteString("proofs: not checked, because no message type declares Evidence\n")
	}
	return b.String()
}

// minRejections is the number of rejections from which the summary prints a field. Fewer may be chance.
const minRejections = 10

// formatUnauthenticated lists the fields by message type, in lines of at most 80 columns.
func (g Gaps) formatUnauthenticated() string {
	if len(g.Unauthenticated) == 0 {
		return ""
	}
	const width = 80
	var lines []string
	var previous string
	rare := 0
	for _, name := range slices.Sorted(maps.Keys(g.Unauthenticated)) {
		switch message, field, _ := strings.Cut(name, "."); {
		case g.Unauthenticated[name] < minRejections:
			rare++
		case message != previous || len(lines[len(lines)-1])+len(", "+field) > width:
			lines, previous = append(lines, " "+message+": "+field), message
		default:
			lines[len(lines)-1] += ", " + field
		}
	}
	if rare > 0 {
		lines = append(lines, fmt.Sprintf(" %d with fewer than %d mutants, which --json lists", rare, minRejections))
	}
	return "fields whose mutants were never authentic:\n" + strings.Join(lines, "\n") + "\n"
}
