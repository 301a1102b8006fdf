// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkScheme measures a node's operations per round and predecessor, with sets of 48 updates. This is the load of
// a 300 kbit/s stream at f = 3.
//
//	go test ./pag/sethash -run '^$' -bench Scheme
func BenchmarkScheme(b *testing.B) {
	const updates, predecessors = 48, 3
	for _, name := range Names() {
		s, err := New(name)
		require.NoError(b, err)
		src := rand.NewPCG(1, 2)
		keys := s.Draw(src, predecessors)
		share := keys.Shares[0]
		var set []Term
		for i := range updates {
			set = append(set, Term{s.Element(updateDigest(i)), 1})
		}
		h := hash(b, s, share.Secret, set)
		lifts := []Hash{h, h, h}
		for _, op := range []struct {
			name string
			run  func()
		}{
			{"element", func() { s.Element(updateDigest(1)) }},
			{"product", func() { s.Product(set) }},
			{"hash-secret", func() { _, err = s.Hash(set[0].Element, share.Secret) }},
			{"hash-key", func() { _, err = s.Hash(set[0].Element, keys.Key) }},
			{"lift", func() { _, err = s.Lift(h, share.Cofactor) }},
			{"combine", func() { _, err = s.Combine(lifts...) }},
			{"draw", func() { s.Draw(src, predecessors) }},
			{"check-secret", func() { err = s.CheckSecret(share.Secret, share.Commitment, keys.Commitment) }},
			{"check-cofactor", func() {
				err = s.CheckCofactor(share.Cofactor, predecessors, share.Commitment, keys.Commitment)
			}},
		} {
			b.Run(name+"/"+op.name, func(b *testing.B) {
				for b.Loop() {
					op.run()
				}
				require.NoError(b, err)
			})
		}
	}
}

func BenchmarkBuffermap(b *testing.B) {
	s, err := New("ristretto255")
	require.NoError(b, err)
	u := Update{updateDigest(1), s.Element(updateDigest(1))}
	p := s.Draw(rand.NewPCG(1, 2), 1).Shares[0].Secret
	for _, name := range BufferNames() {
		m, err := NewBuffermap(name, s)
		require.NoError(b, err)
		updates := make([]Update, 160)
		for i := range updates {
			updates[i] = u
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				_, err = m.Append(nil, p, updates...)
			}
			require.NoError(b, err)
		})
	}
}
