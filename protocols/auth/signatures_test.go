// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/edverify/edtest"
	"github.com/edgebft/edgebft/protocols"
)

// Signatures that external parties also verify (Part.Outside) always follow the rule Single.
func TestOutsidePartsUseTheSingleRule(t *testing.T) {
	ring := NewReal(3, []byte("ring"))
	keys, err := Algorithms{CMAC, Batch}.Process(3, [32]byte{1}, ring)
	require.NoError(t, err)
	mine := keys(5).(*realKeys)
	p := protocols.Part{Kind: protocols.PartSignature, Signer: 1, Type: 7, Digest: protocols.Digest{1}}
	p.Proof = edtest.Craft(signingKey(ring.seed(1)), mine.appendSignedMessage(nil, Scope{Use: PartUse, Type: 7}, 1, p.Digest))
	for range 2 { // repeat, in case the first pass cached the signature
		a := New(mine, "", nil).Remember(new(Known))
		inside, outside := p, p
		inside.Outside, outside.Outside = false, true
		require.False(t, a.VerifyPart(&outside, 0, 0))
		require.Equal(t, []int{0, 1, 2, 3}, a.VerifySignatures([]protocols.Part{outside, outside, outside, outside}))
		require.True(t, a.VerifyPart(&inside, 0, 0))
		require.Empty(t, New(mine, "", nil).VerifySignatures([]protocols.Part{inside, inside, inside, inside}))
	}

	// SwitchToBatch applies to all nodes of a process, including keys that were used under the rule Single.
	older, err := Algorithms{CMAC, Single}.Process(3, [32]byte{1}, ring)
	require.NoError(t, err)
	a := New(older(5), "", nil)
	require.False(t, a.VerifyPart(&p, 0, 0))
	New(older(6), "", nil).SwitchToBatch()
	require.True(t, a.VerifyPart(&p, 0, 0))
	p.Outside = true
	require.False(t, a.VerifyPart(&p, 0, 0))
}

// Under both rules, batch and single verification agree, and a cached signature is not charged again.
func TestVerifySignatures(t *testing.T) {
	ring := NewReal(3, []byte("ring"))
	for _, rule := range []Signatures{Single, Batch} {
		keys, err := Algorithms{CMAC, rule}.Process(3, [32]byte{1}, ring)
		require.NoError(t, err)
		checks := 0
		a := New(keys(5), "", func(op protocols.Op, _ int) {
			if op == protocols.OpVerify {
				checks++
			}
		}).Remember(new(Known))
		var parts []protocols.Part
		var bad []int
		for i := range 30 {
			from := protocols.NodeID(i % 3)
			p := protocols.Part{Kind: protocols.PartSignature, Signer: from, Path: "inner", Type: 7, Digest: protocols.Digest{byte(i)}}
			p.Proof = New(ring.Keys(from), "inner", nil).Sign(7, p.Digest)
			if i%7 == 3 {
				p.Digest[1]++
				bad = append(bad, i)
			}
			parts = append(parts, p)
		}
		for _, want := range []int{30, 30 + len(bad)} {
			got := a.VerifySignatures(parts)
			slices.Sort(got)
			require.Equal(t, bad, got)
			require.Equal(t, want, checks)
		}
		for i := range parts {
			require.Equal(t, !slices.Contains(bad, i), a.VerifyPart(&parts[i], 0, 0))
		}
	}
	_, err := Algorithms{CMAC, "any"}.Process(3, [32]byte{1}, ring)
	require.EqualError(t, err, `unknown signature verification rule "any"; use "single" or "batch"`)
}

func TestEmptyCacheSlotMatchesNoSignature(t *testing.T) {
	k, zeros := new(Known), make([]byte, protocols.SignatureSize)
	other := protocols.Part{Type: 1, Proof: append([]byte{1}, zeros[1:]...)}
	k.add(&other)
	require.True(t, k.has(&other))
	require.False(t, k.has(&protocols.Part{Proof: zeros}))
	require.False(t, k.has(&protocols.Part{Type: 1, Proof: zeros}))
}
