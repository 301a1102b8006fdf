// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// With Certified.Signed, only the source can create an update or change its proof.
func TestSignedContent(t *testing.T) {
	const source, member = protocols.FirstAgent, protocols.FirstAgent + 1
	ring := auth.NewModelled(7, 1)
	anything := func() func(protocols.Auth, []byte, []byte) error {
		return func(protocols.Auth, []byte, []byte) error { return nil }
	}
	r := &verifier{
		Config: &Config{Certified: &Certified{Signed: true, Judge: anything}},
		auth:   auth.New(ring.Keys(member), "", nil),
	}
	made := func(by protocols.NodeID, signed, sent string) *Update {
		a, u := auth.New(ring.Keys(by), "", nil), &Update{Source: source, Payload: []byte("content")}
		u.Proof = slices.Concat([]byte(sent), a.Sign(TagUpdate, u.digestWithProof(a, []byte(signed))))
		return u
	}
	good := made(source, "proof", "proof")
	require.True(t, r.isAuthentic(good))
	require.Equal(t, "proof", string(r.Certified.ProofOf(good)))
	require.False(t, r.isAuthentic(made(member, "proof", "proof")), "signed by a member")
	require.False(t, r.isAuthentic(made(source, "proof", "other")), "another proof")
	require.False(t, r.isAuthentic(&Update{Source: source, Proof: []byte("short")}))
}
