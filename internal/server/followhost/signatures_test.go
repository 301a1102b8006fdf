// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestSignaturesCacheOnlyTheExactClaim(t *testing.T) {
	seed, verified := [32]byte{1}, 0
	keys, err := auth.NewKeys(1, 0, seed, auth.NewReal(1, nil), auth.CMAC)
	require.NoError(t, err)
	public, err := auth.PublicOf(seed)
	require.NoError(t, err)
	a := cachingAuth{auth.New(keys, "", func(protocols.Op, int) { verified++ }), new(Signatures)}
	part := protocols.Part{
		Kind: protocols.PartSignature, Type: 1, Proof: a.Sign(1, protocols.Digest{}), Outside: true, Key: public.Verify,
	}
	signature := auth.RealApp().Sign(seed, nil)
	check := protocols.SigCheck{Key: auth.RealApp().Public(seed), Signature: signature[:]}
	verified = 0
	for range 3 {
		require.True(t, a.VerifyPart(&part, 0, 0) && a.VerifyApp(check))
	}
	require.Equal(t, 2, verified)

	var p protocols.Part
	var c protocols.SigCheck
	for i, forge := range []func(){
		func() { p.Key[0]++ }, func() { p.Digest[0]++ }, func() { p.Type++ }, func() { p.Signer++ },
		func() { p.Path = "other" }, func() { p.Proof = signature[:] }, func() { p.Proof = append(p.Proof, 0) },
		func() { c.Key[0]++ }, func() { c.Message = []byte{0} }, func() { c.Signature = part.Proof },
	} {
		p, c = part, check
		forge()
		for range 2 {
			require.False(t, a.VerifyPart(&p, 0, 0) && a.VerifyApp(c), "forgery %d", i)
		}
	}
}
