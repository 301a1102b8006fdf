// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Key identifies the request.
func (e Entry) Key() protocols.RequestKey {
	return protocols.RequestKey{Client: e.client(), Timestamp: e.Timestamp}
}

func entryOf(r *protocols.Request, h protocols.Hasher) Entry {
	return Entry{Client: r.Client, Timestamp: r.Timestamp, Digest: r.Known(h)}
}

// extendDigest returns the digest of a history after appending e. It is a hash chain, so it depends on the order of
// requests. It covers the client and timestamp as well as the request digest. Otherwise a Byzantine replica could
// relabel an entry as a duplicate of a later request, which would truncate the abort history.
func extendDigest(h protocols.Hasher, history protocols.Digest, e *Entry) protocols.Digest {
	var b [2*protocols.DigestSize + 12]byte
	copy(b[:], history[:])
	copy(b[protocols.DigestSize:], e.Digest[:])
	binary.BigEndian.PutUint32(b[2*protocols.DigestSize:], uint32(e.Client))
	binary.BigEndian.PutUint64(b[2*protocols.DigestSize+4:], e.Timestamp)
	return h.Digest(b[:])
}

// Start returns the position of the first checkpoint.
func (h *History) Start() uint64 { return h.Stable[0].Position }

// Len is the number of requests in the history, from genesis.
func (h *History) Len() uint64 { return h.Start() + uint64(len(h.Entries)) }

// Last returns the highest stable checkpoint.
func (h *History) Last() Mark { return h.Stable[len(h.Stable)-1] }

// At returns the entry at a 1-based position, or nil if the history does not include it.
func (h *History) At(position uint64) *Entry {
	if i := position - h.Start() - 1; position > h.Start() && i < uint64(len(h.Entries)) {
		return &h.Entries[i]
	}
	return nil
}

func (h *History) equal(o *History) bool {
	return slices.Equal(h.Stable, o.Stable) && slices.Equal(h.Entries, o.Entries)
}

// check returns an error if the history is malformed.
func (h *History) check() error {
	if len(h.Stable) == 0 {
		return errors.New("the history has no first mark")
	}
	for i := 1; i < len(h.Stable); i++ {
		if h.Stable[i].Position <= h.Stable[i-1].Position {
			return fmt.Errorf("mark at %d follows the mark at %d; marks must ascend", h.Stable[i].Position, h.Stable[i-1].Position)
		}
	}
	if h.Start() > 1<<62 || h.Last().Position > h.Len() {
		return fmt.Errorf("a mark at %d in a history of %d requests", h.Last().Position, h.Len())
	}
	return nil
}

// linksCheckpoints reports whether hashing the entries between two checkpoints leads from the first digest to the
// second. If hash is nil, as in historyChecker, it checks only that the history spans both checkpoints.
func (h *History) linksCheckpoints(hash protocols.Hasher, from, to *Mark) bool {
	if from.Position < h.Start() || to.Position > h.Len() {
		return false
	}
	if hash == nil {
		return true
	}
	d := from.History
	for p := from.Position + 1; p <= to.Position; p++ {
		d = extendDigest(hash, d, h.At(p))
	}
	return d == to.History
}

// extract computes the abort history of an instance from the histories of exactly 2f+1 replicas:
//
//   - The base is the highest checkpoint that f+1 histories, and so one correct replica, report as stable. All correct
//     replicas have the requests below it.
//   - Each later position gets the entry that f+1 histories have there, so a correct replica executed it. The result
//     ends at the first position without such an entry.
//   - The result also ends before the first duplicate request.
//
// A committed request is in every correct replica's history, hence in at least f+1 of the inputs and in the result.
// With exactly 2f+1 inputs, at most one entry per position has f+1 votes. The result starts at the lowest checkpoint
// that f+1 histories report as stable, not at the base, so that the histories of the next instance also overlap (see
// decision 3 in doc.go).
func extract(hash protocols.Hasher, histories []*History, f int) (History, error) {
	type claim struct {
		mark  Mark
		votes int
	}
	var claims []claim
	for _, h := range histories {
		if err := h.check(); err != nil {
			return History{}, err
		}
		for _, m := range h.Stable {
			i := slices.IndexFunc(claims, func(c claim) bool { return c.mark == m })
			if i < 0 {
				i = len(claims)
				claims = append(claims, claim{mark: m})
			}
			claims[i].votes++
		}
	}
	claims = slices.DeleteFunc(claims, func(c claim) bool { return c.votes < protocols.WeakQuorum(f) })
	if len(claims) == 0 {
		return History{}, errors.New("no mark that f+1 replicas report as stable")
	}
	slices.SortFunc(claims, func(a, b claim) int {
		if a.mark.Position < b.mark.Position {
			return -1
		}
		return 1
	})
	var ah History
	for i := range claims {
		if i > 0 && claims[i].mark.Position == claims[i-1].mark.Position {
			return History{}, fmt.Errorf("two marks at position %d that f+1 replicas report as stable", claims[i].mark.Position)
		}
		ah.Stable = append(ah.Stable, claims[i].mark)
	}
	first, base := ah.Stable[0], ah.Last()
	i := slices.IndexFunc(histories, func(h *History) bool { return h.linksCheckpoints(hash, &first, &base) })
	if i < 0 {
		return History{}, fmt.Errorf("no history leads from the mark at %d to the mark at %d", first.Position, base.Position)
	}
	seen := make(map[protocols.RequestKey]bool)
	for p := first.Position + 1; p <= base.Position; p++ {
		e := histories[i].At(p)
		seen[e.Key()] = true
		ah.Entries = append(ah.Entries, *e)
	}
	for p := base.Position + 1; ; p++ {
		e := majorityEntry(histories, p, f)
		if e == nil || seen[e.Key()] {
			return ah, nil
		}
		seen[e.Key()] = true
		ah.Entries = append(ah.Entries, *e)
	}
}

// majorityEntry returns the entry that f+1 histories have at a position, or nil.
func majorityEntry(histories []*History, position uint64, f int) *Entry {
	for i, h := range histories {
		e := h.At(position)
		if e == nil {
			continue
		}
		by := 1
		for _, other := range histories[i+1:] {
			if o := other.At(position); o != nil && *o == *e {
				by++
			}
		}
		if by >= protocols.WeakQuorum(f) {
			return e
		}
	}
	return nil
}

// proofRules defines how many ABORTs form a proof and how its history is extracted. Only injected bugs use other rules
// than standardProofRules.
type proofRules struct {
	size    func(f int) int
	extract func(hash protocols.Hasher, histories []*History, f int) (History, error)
}

var standardProofRules = proofRules{func(f int) int { return 2*f + 1 }, extract}

// Extract verifies a proof and returns its abort history, which is the init history of the next instance. A proof
// consists of exactly 2f+1 validly signed ABORTs for one instance, from distinct replicas in ascending order. path is
// the Env path of the composition.
func Extract(auth protocols.Auth, path string, proof []Abort, n, f int) (History, error) {
	return standardProofRules.verifyAndExtract(auth, path, proof, n, f)
}

func (r *proofRules) verifyAndExtract(auth protocols.Auth, path string, proof []Abort, n, f int) (History, error) {
	if need := r.size(f); len(proof) != need {
		return History{}, fmt.Errorf("%d ABORTs; a proof has exactly 2f+1 = %d", len(proof), need)
	}
	for i := range proof {
		a := &proof[i]
		switch {
		case a.Replica < 0 || int(a.Replica) >= n:
			return History{}, fmt.Errorf("ABORT from node %d, which is not a replica", a.Replica)
		case i > 0 && a.Replica <= proof[i-1].Replica:
			return History{}, fmt.Errorf(
				"ABORT of replica %d follows the ABORT of replica %d; signers must be distinct and ascend",
				a.Replica, proof[i-1].Replica)
		case a.Instance != proof[0].Instance || a.Next != a.Instance+1:
			return History{}, fmt.Errorf("ABORT of instance %d with successor %d in a proof of instance %d", a.Instance, a.Next, proof[0].Instance)
		}
	}
	for i := range proof {
		if part := proof[i].Part(auth, path); !auth.VerifyPart(&part, 0, 0) {
			return History{}, fmt.Errorf("the signature of replica %d does not verify", proof[i].Replica)
		}
	}
	return r.extractVerified(auth, proof, f)
}

// extractVerified returns the abort history of a proof whose signatures are already verified.
func (r *proofRules) extractVerified(hash protocols.Hasher, proof []Abort, f int) (History, error) {
	histories := make([]*History, len(proof))
	for i := range proof {
		a := &proof[i]
		histories[i] = &a.History
		if !a.omitsHistory() {
			continue
		}
		j := slices.IndexFunc(proof[:i], func(o Abort) bool { return !o.omitsHistory() && o.historyDigest(hash) == a.Sum })
		if j < 0 {
			return History{}, fmt.Errorf("the history of replica %d is not in the proof", a.Replica)
		}
		histories[i] = &proof[j].History
	}
	return r.extract(hash, histories, f)
}

// compactProof returns a copy of the proof in which repeated histories are replaced by their digest. Histories make up
// most of a proof, and those of correct replicas are often identical.
func compactProof(hash protocols.Hasher, proof []Abort) []Abort {
	out := slices.Clone(proof)
	for i := range out {
		if slices.ContainsFunc(out[:i], func(o Abort) bool { return o.History.equal(&proof[i].History) }) {
			out[i].Sum, out[i].History = out[i].historyDigest(hash), History{}
		}
	}
	return out
}

// weakQuorumValue returns the (f+1)-th highest value of a field among a proof's ABORTs. Byzantine replicas cannot move
// it outside the range of the correct replicas' values.
func weakQuorumValue(proof []Abort, f int, of func(*Abort) uint32) uint32 {
	values := make([]uint32, len(proof))
	for i := range proof {
		values[i] = of(&proof[i])
	}
	slices.Sort(values)
	return values[len(values)-protocols.WeakQuorum(f)]
}
