// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"

	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxDigestDepth is the number of levels of nested digests that hashInputsOf expands. Without a limit, a hash chain
	// would lead back to the start of the run.
	maxDigestDepth = 4
	// maxDomainSeparatorBytes is the longest domain separator in front of an encoded message, in bytes.
	maxDomainSeparatorBytes = 48
)

// hashInputsOf returns the digests that a statement authenticates, and the bytes that were hashed to compute them.
func (t *tap) hashInputsOf(s *statement) (inputs [][]byte) {
	level, seen := slices.Clone(s.recomputedDigests), map[protocols.Digest]bool{}
	for _, c := range s.proofInputs {
		level, inputs = append(level, c.digest), append(inputs, c.digest[:])
	}
	for _, v := range s.verifications {
		level = append(level, v.digest)
	}
	// Skip the digests that the receiver did not recompute. The receiver never sees their inputs, so they do not protect
	// any field.
	if s.wasAuthenticated() && len(s.proofPositions) > 0 {
		for _, d := range s.opaqueDigests {
			seen[d] = true
		}
	}
	for range maxDigestDepth {
		var next []protocols.Digest
		for _, d := range level {
			if seen[d] {
				continue
			}
			seen[d], inputs = true, append(inputs, t.preimages[d])
			for rest := t.preimages[d]; len(rest) >= protocols.DigestSize; rest = rest[1:] {
				if inner := protocols.Digest(rest); t.preimages[inner] != nil {
					next = append(next, inner)
				}
			}
		}
		level = next
	}
	return inputs
}

// occursIn reports whether one of the inputs contains the whole value of a field. Zero values, booleans and the lengths
// of lists cannot be recognised in the inputs, so occursIn returns true for them.
func occursIn(f fields.Field, inputs [][]byte) bool {
	if !f.IsScalar() || f.IsZero() || f.Kind() == reflect.Bool {
		return true
	}
	return slices.ContainsFunc(inputs, func(input []byte) bool {
		switch {
		case f.CanInt():
			return hasInteger(input, uint64(f.Int()), f.Type().Size(), msgp.AppendInt64(nil, f.Int()))
		case f.CanUint():
			return hasInteger(input, f.Uint(), f.Type().Size(), msgp.AppendUint64(nil, f.Uint()))
		case f.Kind() == reflect.String:
			return bytes.Contains(input, []byte(f.String()))
		}
		return bytes.Contains(input, f.Bytes())
	})
}

func hasInteger(input []byte, v uint64, size uintptr, encoded []byte) bool {
	return bytes.Contains(input, binary.BigEndian.AppendUint64(nil, v)[8-size:]) ||
		bytes.Contains(input, binary.LittleEndian.AppendUint64(nil, v)[:size]) ||
		bytes.Contains(encodedMessage(input), encoded)
}

// encodedMessage returns the MessagePack tuple that follows the printable domain separator of an input, or nil.
func encodedMessage(input []byte) []byte {
	for i := 0; i < maxDomainSeparatorBytes && len(input) > 0 && input[0] < 0x80; i++ {
		input = input[1:]
	}
	if rest, err := msgp.Skip(input); err != nil || len(rest) > 0 || msgp.NextType(input) != msgp.ArrayType {
		return nil
	}
	return input
}
