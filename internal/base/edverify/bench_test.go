// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"crypto/ed25519"
	"fmt"
	"testing"
	"time"
)

// validClaims returns n valid signatures to verify. The given number of keys sign them in round-robin order.
func validClaims(n, keys int) []Claim {
	claims := make([]Claim, n)
	for i := range claims {
		seed := [32]byte{byte(i % keys), byte(i % keys >> 8), byte(keys)}
		private := ed25519.NewKeyFromSeed(seed[:])
		message := fmt.Appendf(nil, "%0100d", i)
		claims[i] = Claim{Key: [32]byte(private[32:]), Message: message, Signature: ed25519.Sign(private, message), Cofactored: true}
	}
	return claims
}

// BenchmarkVerify runs this package and crypto/ed25519 alternately, and reports the ratio of their costs per signature.
func BenchmarkVerify(b *testing.B) {
	for _, c := range []struct {
		batch, keys, forged int
		cold                bool
	}{
		{1, 1, 0, true},
		{1, 1, 0, false},
		{4, 4, 0, false},
		{16, 16, 0, false},
		{64, 64, 0, true},
		{64, 64, 0, false},
		{64, 1, 0, false},
		{128, 128, 0, false},
		{64, 64, 1, false},
		{128, 128, 128, false},
	} {
		b.Run(fmt.Sprintf("batch=%d/keys=%d/forged=%d/cold=%t", c.batch, c.keys, c.forged, c.cold), func(b *testing.B) {
			claims := validClaims(c.batch, c.keys)
			for i := range c.forged {
				claims[i].Message[0]++
			}
			var own, reference time.Duration
			for b.Loop() {
				if c.cold {
					cache = keyCache{}
				}
				start := time.Now()
				if invalid := VerifyAll(claims); len(invalid) != c.forged {
					b.Fatalf("invalid: %v", invalid)
				}
				own, start = own+time.Since(start), time.Now()
				for i := range claims {
					ed25519.Verify(claims[i].Key[:], claims[i].Message, claims[i].Signature)
				}
				reference += time.Since(start)
			}
			b.ReportMetric(float64(own)/float64(b.N*c.batch), "ns/op")
			b.ReportMetric(float64(own)/float64(reference), "ratio")
		})
	}
}
