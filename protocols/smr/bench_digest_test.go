// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/edgebft/edgebft/protocols/auth"
)

// Measures the digest of a table of 1,024 clients after 128 new requests.
func BenchmarkClientTableDigest(b *testing.B) {
	h := auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)
	table := NewClientTable(1)
	at := uint64(0)
	add := func(n int) {
		for range n {
			at++
			table.Record(request(int(at%1024), int(at)).Key(), at, make([]byte, 8))
		}
	}
	add(1024)
	table.Digest(h)
	for b.Loop() {
		b.StopTimer()
		add(128)
		b.StartTimer()
		table.Digest(h)
	}
}
