// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/protocols"
)

// hunk is one difference between two serializations of a message, with the unchanged bytes on either side.
type hunk struct{ left, old, new, right []byte }

// Scores of a hunk's match with a hash input. Zero bytes count little, because they match by chance.
const (
	nonZeroByteScore = 4
	maxZeroScore     = 16
	boundaryScore    = 12
	// certainScore is the score from which a match is not a coincidence.
	certainScore = 48
	contextBytes = 48
)

// bestMatch returns the offset in input at which the hunk and its context match best. The score is -1 if the old bytes
// do not occur.
func (h hunk) bestMatch(input []byte) (offset, score int) {
	score = -1
	for at := 0; at <= len(input); at++ {
		skip := bytes.Index(input[at:], h.old)
		if skip < 0 {
			break
		}
		at += skip
		start := at - commonSuffix(input[:at], h.left[max(0, len(h.left)-contextBytes):])
		end := at + len(h.old)
		end += commonPrefix(input[end:], h.right[:min(len(h.right), contextBytes)])
		zeros := bytes.Count(input[start:end], []byte{0})
		s := nonZeroByteScore*(end-start-zeros) + min(zeros, maxZeroScore)
		if start == 0 {
			s += boundaryScore
		}
		if end == len(input) {
			s += boundaryScore
		}
		if s > score {
			offset, score = at, s
		}
	}
	return offset, score
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

// diffBytes returns the one hunk that turns before into after.
func diffBytes(before, after []byte) hunk {
	start := commonPrefix(before, after)
	tail := commonSuffix(before[start:], after[start:])
	return hunk{before[:start], before[start : len(before)-tail], after[start : len(after)-tail], before[len(before)-tail:]}
}

// diffLeaves returns a hunk for each leaf that has changed. If leaves were added or removed, it returns a single hunk.
func diffLeaves(before, after [][]byte) (hunks []hunk) {
	if len(before) != len(after) {
		return []hunk{diffBytes(slices.Concat(before...), slices.Concat(after...))}
	}
	// The context on the left has the new values, because the hunks are applied in order.
	left, right := slices.Concat(after...), slices.Concat(before...)
	leftSize := 0
	for i, old := range before {
		right = right[len(old):]
		if !bytes.Equal(old, after[i]) {
			hunks = append(hunks, hunk{left[:leftSize], old, after[i], right})
		}
		leftSize += len(after[i])
	}
	return hunks
}

// leavesOf serializes a message as protocols usually do for hashing: numbers are big-endian and have their type's
// width, and byte strings have no header. The byte strings alias the message.
func leavesOf(fields []field) (leaves [][]byte) {
	for _, f := range fields {
		switch {
		case f.CanUint():
			leaves = append(leaves, binary.BigEndian.AppendUint64(nil, f.Uint())[8-f.Type().Size():])
		case f.CanInt():
			leaves = append(leaves, binary.BigEndian.AppendUint64(nil, uint64(f.Int()))[8-f.Type().Size():])
		case f.Kind() == reflect.Bool && f.Bool():
			leaves = append(leaves, []byte{1})
		case f.Kind() == reflect.Bool:
			leaves = append(leaves, []byte{0})
		case f.Kind() == reflect.String:
			leaves = append(leaves, []byte(f.String()))
		case isBytes(f.Value):
			leaves = append(leaves, f.Bytes())
		}
	}
	return leaves
}

// embeddedLeaves returns the leaves of the structures that are encoded inside the given leaves, at any depth.
func embeddedLeaves(outer [][]byte) (leaves [][]byte) {
	for _, b := range outer {
		for _, t := range embeddedTokens(b) {
			switch t.kind {
			case msgp.IntType, msgp.UintType:
				leaves = append(leaves, binary.BigEndian.AppendUint64(nil, t.number(b)))
			case msgp.BinType, msgp.StrType:
				leaves = append(leaves, t.content(b))
				leaves = append(leaves, embeddedLeaves([][]byte{t.content(b)})...)
			}
		}
	}
	return leaves
}

// input is a recorded hash input that may cover the changed fields.
type input struct {
	digest protocols.Digest
	data   []byte
	// patchedBy is 1 + the index of the serialization whose hunks have changed the data, or 0.
	patchedBy int
}

// applyHunks applies the differences of a message to the inputs. Each element of serializations describes the whole
// change, so an input takes the hunks of only one. The first serialization is applied only where it certainly matches,
// and so are the others unless mayGuess is set.
func applyHunks(inputs []*input, mayGuess bool, serializations ...[]hunk) {
	for i, hunks := range serializations {
		for _, h := range hunks {
			candidates := slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool {
				return in.patchedBy != 0 && in.patchedBy != i+1
			})
			for _, in := range h.apply(candidates, mayGuess && i > 0) {
				in.patchedBy = i + 1
			}
		}
	}
}

// apply changes the inputs that the hunk certainly matches, and returns them. If there is none and mayGuess is set, it
// changes the input that matches best.
func (h hunk) apply(inputs []*input, mayGuess bool) (patched []*input) {
	if bytes.Equal(h.old, h.new) {
		return nil
	}
	// A field that is hashed alone enters all other inputs as its digest.
	if i := slices.IndexFunc(inputs, func(in *input) bool { return bytes.Equal(in.data, h.old) }); i >= 0 && mayGuess {
		inputs[i].data = h.new
		return inputs[i : i+1]
	}
	var best *input
	bestOffset, bestScore := 0, 0
	replace := func(in *input, at int) {
		in.data = slices.Concat(in.data[:at], h.new, in.data[at+len(h.old):])
		patched = append(patched, in)
	}
	for _, in := range inputs {
		switch at, score := h.bestMatch(in.data); {
		case score >= certainScore:
			replace(in, at)
		case score > bestScore:
			best, bestOffset, bestScore = in, at, score
		}
	}
	if len(patched) == 0 && best != nil && mayGuess && len(h.old) > 0 {
		replace(best, bestOffset)
	}
	return patched
}

// rearrange rebuilds the hash input of a batch whose requests were removed, repeated or reordered. It assumes that the
// input ends with one record per request, which begins with that request's digest.
func (in *input) rearrange(before, after []protocols.Digest) {
	var starts []int
	for _, d := range before {
		if at := bytes.Index(in.data, d[:]); at >= 0 && !slices.Contains(starts, at) {
			starts = append(starts, at)
		}
	}
	if len(starts) == 0 {
		return
	}
	slices.Sort(starts)
	starts = append(starts, len(in.data))
	out := slices.Clone(in.data[:starts[0]])
	for _, d := range after {
		if i := slices.Index(starts, bytes.Index(in.data, d[:])); i >= 0 {
			out = append(out, in.data[starts[i]:starts[i+1]]...)
		}
	}
	in.data, in.patchedBy = out, -1
}
