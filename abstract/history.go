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
	return protocols.RequestKey{Client: e.Client, Timestamp: e.Timestamp}
}

func entryOf(r *protocols.Request, h protocols.Hasher) Entry {
	return Entry{Client: r.Client, Timestamp: r.Timestamp, Digest: r.Known(h)}
}

// extend returns D(h.e) of D(h) and e: a hash chain, in which every order of the same
// requests has another digest. It covers the whole entry: with the digest of the request
// alone a liar could give an entry the name of another request, and what is found twice ends
// an abort history.
func extend(h protocols.Hasher, history protocols.Digest, e *Entry) protocols.Digest {
	var b [2*protocols.DigestSize + 12]byte
	copy(b[:], history[:])
	copy(b[protocols.DigestSize:], e.Digest[:])
	binary.BigEndian.PutUint32(b[2*protocols.DigestSize:], uint32(e.Client))
	binary.BigEndian.PutUint64(b[2*protocols.DigestSize+4:], e.Timestamp)
	return h.Digest(b[:])
}

// Start is the position of the first mark.
func (h *History) Start() uint64 { return h.Stable[0].Position }

// Len is the number of requests in the history, from genesis.
func (h *History) Len() uint64 { return h.Start() + uint64(len(h.Entries)) }

// Last is the highest stable mark.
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

// check says what is wrong with the form of a history.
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

// follows reports whether the entries lead from one mark to another. Without a hasher, which only
// observers lack, it believes the marks of a history that shows both.
func (h *History) follows(hash protocols.Hasher, from, to *Mark) bool {
	if from.Position < h.Start() || to.Position > h.Len() {
		return false
	}
	if hash == nil {
		return true
	}
	d := from.History
	for p := from.Position + 1; p <= to.Position; p++ {
		d = extend(hash, d, h.At(p))
	}
	return d == to.History
}

// extract computes the abort history (AH) of an instance from the histories of exactly
// 2f+1 replicas:
//
//   - base is the highest mark that f+1 of them call stable, so that a correct one does;
//     all correct replicas have what is below it, whatever they did later;
//   - after it every position has the entry that f+1 of them have there, so that a correct
//     one executed it, up to the first position without such an entry;
//   - the result ends before the first request that it would contain twice.
//
// Whatever was committed is in the history of every correct replica, f+1 or more of the
// 2f+1, and hence in the result. That an entry has at most one value rests on there being
// exactly 2f+1. The result begins with the lowest mark that f+1 call stable, not with base,
// so that the histories of the next instance overlap too: see the package comment.
func extract(hash protocols.Hasher, histories []*History, f int) (History, error) {
	type claim struct {
		mark Mark
		by   int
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
			claims[i].by++
		}
	}
	claims = slices.DeleteFunc(claims, func(c claim) bool { return c.by < protocols.WeakQuorum(f) })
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
	i := slices.IndexFunc(histories, func(h *History) bool { return h.follows(hash, &first, &base) })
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
		e := vouched(histories, p, f)
		if e == nil || seen[e.Key()] {
			return ah, nil
		}
		seen[e.Key()] = true
		ah.Entries = append(ah.Entries, *e)
	}
}

// vouched returns the entry that f+1 histories have at a position, or nil.
func vouched(histories []*History, position uint64, f int) *Entry {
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

// reading is how a node reads proofs: the number of ABORTs in one, and the history that follows.
type reading struct {
	size    func(f int) int
	extract func(hash protocols.Hasher, histories []*History, f int) (History, error)
}

var correctly = reading{func(f int) int { return 2*f + 1 }, extract}

// Extract checks a proof, the ABORTs of an instance, and returns the abort history that follows from it, which is the
// init history of the next one. A proof has exactly 2f+1 ABORTs of distinct replicas in ascending order for one
// instance and its successor, each with a valid signature. path is where the framework runs.
func Extract(auth protocols.Auth, path string, proof []Abort, n, f int) (History, error) {
	return correctly.check(auth, path, proof, n, f)
}

func (r *reading) check(auth protocols.Auth, path string, proof []Abort, n, f int) (History, error) {
	if need := r.size(f); len(proof) != need {
		return History{}, fmt.Errorf("%d ABORTs; a proof has exactly 2f+1 = %d", len(proof), need)
	}
	for i := range proof {
		a := &proof[i]
		switch {
		case a.Replica < 0 || int(a.Replica) >= n:
			return History{}, fmt.Errorf("ABORT from node %d, which is not a replica", a.Replica)
		case i > 0 && a.Replica <= proof[i-1].Replica:
			return History{}, fmt.Errorf("ABORT of replica %d follows the ABORT of replica %d; signers must be distinct and ascend", a.Replica, proof[i-1].Replica)
		case a.Instance != proof[0].Instance || a.Next != a.Instance+1:
			return History{}, fmt.Errorf("ABORT of instance %d with successor %d in a proof of instance %d", a.Instance, a.Next, proof[0].Instance)
		}
	}
	for i := range proof {
		if part := proof[i].Part(auth, path); !auth.VerifyPart(&part, 0, 0) {
			return History{}, fmt.Errorf("the signature of replica %d does not verify", proof[i].Replica)
		}
	}
	return r.follow(auth, proof, f)
}

// follow is check for a proof that was verified before.
func (r *reading) follow(hash protocols.Hasher, proof []Abort, f int) (History, error) {
	histories := make([]*History, len(proof))
	for i := range proof {
		a := &proof[i]
		if histories[i] = &a.History; !a.brief() {
			continue
		}
		j := slices.IndexFunc(proof[:i], func(o Abort) bool { return !o.brief() && o.sum(hash) == a.Sum })
		if j < 0 {
			return History{}, fmt.Errorf("the history of replica %d is not in the proof", a.Replica)
		}
		histories[i] = &proof[j].History
	}
	return r.extract(hash, histories, f)
}

// condensed returns a proof that shows each history once, with the first replica that signed
// it: what correct replicas had committed when they stopped is most of the proof, and often all
// of it.
func condensed(hash protocols.Hasher, proof []Abort) []Abort {
	out := slices.Clone(proof)
	for i := range out {
		if slices.ContainsFunc(out[:i], func(o Abort) bool { return o.History.equal(&proof[i].History) }) {
			out[i].Sum, out[i].History = out[i].sum(hash), History{}
		}
	}
	return out
}

// claimed returns the value that a signed claim has in a proof: the one that f+1 replicas
// reach or exceed, so that a correct one does and liars can neither raise nor lower it
// beyond what correct ones say.
func claimed(proof []Abort, f int, of func(*Abort) uint32) uint32 {
	values := make([]uint32, len(proof))
	for i := range proof {
		values[i] = of(&proof[i])
	}
	slices.Sort(values)
	return values[len(values)-protocols.WeakQuorum(f)]
}
