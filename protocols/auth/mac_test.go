// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// The test vectors are from RFC 4493.
func TestCMACVectors(t *testing.T) {
	key, err := hex.DecodeString("2b7e151628aed2a6abf7158809cf4f3c")
	require.NoError(t, err)
	text, err := hex.DecodeString("6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e5130c81c46a35ce411e5fbc1191a0a52eff69f2445df4f9b17ad2b417be66c3710")
	require.NoError(t, err)
	m := newCMAC([16]byte(key))
	for n, want := range map[int]string{
		0: "bb1d6929e95937287fa37d129b756746", 16: "070a16b46b4d4144f79bdd9dd04a287c",
		40: "dfa66747de9ae63030ca32611497c827", 64: "51f0bebf7e3b9d92fc49741779363cfe",
	} {
		got := m.sum(append(make([]byte, 0, 80), text[:n]...))
		require.Equal(t, want, hex.EncodeToString(got[:]), "%d bytes", n)
	}
}

// BenchmarkMAC reports the time of one MAC over a digest.
func BenchmarkMAC(b *testing.B) {
	for _, alg := range []MAC{HMAC, CMAC} {
		b.Run(string(alg), func(b *testing.B) {
			dir := directory{}
			for id := range protocols.NodeID(2) {
				p, err := PublicOf([32]byte{byte(id)})
				require.NoError(b, err)
				dir[id] = p
			}
			k, err := NewKeys(1, 0, [32]byte{0}, dir, alg)
			require.NoError(b, err)
			b.ReportAllocs()
			for range b.N {
				k.MAC(Scope{Use: SealUse, Type: 7}, 1, protocols.Digest{1})
			}
		})
	}
}
