// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// maxEpoch is the highest allowed epoch number. The decoders of Chain and Links accept at most this many links, so a
// replica in a later epoch could not read its log.
const maxEpoch = 16384

// checkProposal is like checkSuccessorOf, but applies further rules. Operators use it before proposing a record, and
// members before signing READY. Earlier releases lack these rules, so the rules must not be applied to ordered changes
// or to links.
func (r *Record) checkProposal(old *Record, former protocols.Digest, minMembers func(f int) int) error {
	if err := r.checkSuccessorOf(old, former, minMembers); err != nil {
		return err
	}
	if r.Epoch > maxEpoch {
		return fmt.Errorf("epoch %d exceeds the limit of %d reconfigurations; restore a backup into a new cluster", r.Epoch, maxEpoch)
	}
	same := func(a, b protocols.Digest) bool { return a == b && !a.IsZero() } // simulated members have no keys
	for _, m := range r.Members {
		// Skip unchanged members. Otherwise two members that already share a key would block all other changes.
		if old.Member(m.ID) != nil && !old.isAlteredBy(&m) {
			continue
		}
		for _, other := range r.Members {
			if other.ID != m.ID && (same(m.Verify, other.Verify) || same(m.TLS, other.TLS) || same(m.Agree, other.Agree)) {
				return fmt.Errorf("members %d and %d have the same key, whose holder would count twice; generate a new key for member %[1]d", m.ID, other.ID)
			}
		}
	}
	return nil
}

// isAlteredBy reports whether m changes the key or address of one of the record's members. The founding record has only
// signing keys, so filling in the address and the other keys does not count as a change.
func (r *Record) isAlteredBy(m *Member) bool {
	before := r.Member(m.ID)
	return before != nil && (before.Verify != m.Verify || before.Address != "" && *before != *m)
}

// rekeyedOrMovedMembers returns the members whose key or address changes, and whose READY therefore does not count
// towards the quorum. They sign READY with the old key at the old address, so the new values may be wrong. If the
// quorum needs all members, one member may still change, and its READY counts.
func (r *Record) rekeyedOrMovedMembers(old *Record, quorum int) (protocols.Group, error) {
	var altered protocols.Group
	for _, m := range r.Members {
		if old.isAlteredBy(&m) {
			altered = append(altered, m.ID)
		}
	}
	spare := len(r.Members) - quorum
	if limit := max(spare, 1); len(altered) > limit {
		return nil, fmt.Errorf("the change alters the keys or addresses of %d members; "+
			"at most %d may change at once, or a mistake would cost the quorum; split the change",
			len(altered), limit)
	}
	return altered[:min(len(altered), spare)], nil
}
