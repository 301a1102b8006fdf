// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func keyOf(i int) []byte { return fmt.Appendf(nil, "%016d", i) }

// putValue stores 100 bytes under the key op.
func putValue(tx *Tx, op []byte) []byte {
	tx.Put(string(op), make([]byte, 100))
	return nil
}

func fill(a *application, keys []int) {
	for _, i := range keys {
		a.Apply(keyOf(i), nil)
		a.Release(a.Version())
	}
	a.Root()
}

func BenchmarkStore(b *testing.B) {
	for _, n := range []int{10_000, 1_000_000} {
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			a, r := newTestStore(putValue), rand.New(rand.NewPCG(1, 0))
			fill(a, r.Perm(n))
			write := func() {
				for range 128 {
					a.Apply(keyOf(r.IntN(n)), nil)
				}
			}
			run := func(name string, f func() error) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						require.NoError(b, f())
					}
				})
			}
			run("128 writes and root", func() error { write(); a.Root(); a.Release(a.Version()); return nil })
			run("128 writes and rollback", func() error { v := a.Version(); write(); return a.Rollback(v) })
			a.Root()
			b.Run("proof", func(b *testing.B) {
				size := 0
				for b.Loop() {
					_, p := a.Prove(string(keyOf(r.IntN(n))))
					size += len(p.TreeRoot) + len(p.Siblings)
				}
				b.ReportMetric(float64(size)/float64(b.N), "B/proof")
			})
			run("snapshot", func() error { return a.Snapshot(io.Discard) })
			snapshot := snapshotOf(b, a)
			run("restore", func() error { defer a.Root(); return a.Restore(bytes.NewReader(snapshot)) })
		})
	}
}

// BenchmarkMemory reports the live heap per key after random insertions, after a restore, and after every restored key
// was overwritten.
func BenchmarkMemory(b *testing.B) {
	for _, n := range []int{10_000, 1_000_000} {
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, 0))
			for b.Loop() {
				before, a := liveHeap(), newTestStore(putValue)
				report := func(unit string) { b.ReportMetric((liveHeap()-before)/float64(n), unit) }
				fill(a, r.Perm(n))
				report("B/inserted-key")
				reload(b, a)
				report("B/restored-key")
				fill(a, r.Perm(n))
				report("B/overwritten-key")
				runtime.KeepAlive(a)
			}
		})
	}
}

func reload(t testing.TB, a *application) {
	require.NoError(t, a.Restore(bytes.NewReader(snapshotOf(t, a))))
}
