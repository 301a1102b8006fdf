// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzDecode passes arbitrary bytes to every method that takes untrusted input. Any accepted hash must be canonically
// encoded.
func FuzzDecode(f *testing.F) {
	var schemes []Scheme
	for i, name := range fastSchemes {
		s, err := New(name)
		require.NoError(f, err)
		schemes = append(schemes, s)
		keys := s.Draw(rand.NewPCG(1, 0), 2)
		share := keys.Shares[0]
		h, err := s.Hash(s.Element(updateDigest(1)), share.Secret)
		require.NoError(f, err)
		f.Add(uint8(i), []byte(h), []byte(share.Secret), []byte(share.Commitment), []byte(keys.Commitment))
		f.Add(uint8(i), []byte(h), []byte(share.Cofactor), []byte(share.Commitment), []byte(keys.Commitment))
		f.Add(uint8(i), []byte(h), []byte(keys.Key), []byte(keys.Commitment), []byte(keys.Commitment))
		f.Add(uint8(i), []byte{}, []byte{}, []byte{}, []byte{})
	}
	f.Fuzz(func(t *testing.T, i uint8, h, e, share, key []byte) {
		if len(e) > 256 {
			return // callers check the length against Sizes first
		}
		s := schemes[int(i)%len(schemes)]
		if same, err := s.Combine(h); err == nil {
			require.Equal(t, h, []byte(same))
		}
		lifted, err := s.Lift(h, e)
		if err == nil {
			require.Len(t, lifted, s.Sizes().Hash)
		}
		_, errHash := s.Hash(s.Product(nil), e)
		for k := range 4 {
			ok := s.CheckSecret(e, share, key) == nil || s.CheckKey(e, k, key) == nil ||
				k > 0 && s.CheckCofactor(e, k, share, key) == nil
			if ok {
				require.NoError(t, errHash, "an exponent that passes a check can be used")
			}
		}
		require.Error(t, s.CheckCofactor(e, 0, share, key))
		b, err := NewBuffermap("hash", s)
		require.NoError(t, err)
		_, err = Match(b, h, e)
		require.Equal(t, len(h)%s.Sizes().Hash != 0, err != nil)
	})
}
