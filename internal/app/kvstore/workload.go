// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/load"
)

// PutsName is the name of the workload that [Puts] returns.
const PutsName = "store-puts"

// An operation of the workload is a key-value pair: the key, followed by the value.
const (
	putKeySize  = 16
	putPairSize = 100
)

// Puts returns the built-in workload that measures the store. The state begins with Spec.Keys pairs, and each operation
// overwrites one of them.
func Puts() workloads.App {
	app := App(PutsName, applyPut, nil, nil)
	app.Doc = "overwrites of 100-byte pairs in the Merkle store that custom applications use; all keys exist initially"
	newEmpty := app.NewApplication
	app.NewApplication = func(s *workloads.Spec, env *workloads.Env, o protocols.Options) protocols.Application {
		a := newEmpty(s, env, o).(*application)
		a.preload(s.Keys)
		return a
	}
	app.NewGenerator = func(
		s *workloads.Spec, _ *workloads.Env, _ protocols.Options, env protocols.LoadEnv, first, _ int,
	) load.Generator {
		keys, err := arrival.NewZipf(s.Keys, s.Zipf)
		if err != nil {
			panic(err) // unreachable: scenario validation bounds both arguments
		}
		seed1, seed2 := env.Stream("operations")
		return putGenerator{keys, rand.NewPCG(seed1, seed2+uint64(first))}
	}
	return app
}

func applyPut(tx *Tx, op []byte) []byte {
	if len(op) != putPairSize {
		return fmt.Appendf(nil, "error: the operation has %d bytes, want %d", len(op), putPairSize)
	}
	tx.Put(string(op[:putKeySize]), op[putKeySize:])
	return nil
}

// newPair returns the key for the given number, followed by a value of zeros. Keys sort in the order of their numbers.
func newPair(number int) []byte {
	return fmt.Appendf(make([]byte, 0, putPairSize), "%0*d", putKeySize, number)[:putPairSize]
}

// preload fills an empty store without changing its version.
func (a *application) preload(keys int) {
	var x indexBuilder
	a.tree.Load(func() {
		for i := range keys {
			b := newPair(i)
			x.add(b[:putKeySize], b[putKeySize:])
			a.tree.Set(keyproof.Table, b[:putKeySize], b[putKeySize:])
		}
	})
	a.index = x.finish()
	a.tree.Root() // otherwise the first checkpoint would hash the whole state
}

// putGenerator generates the random operations of one client process.
type putGenerator struct {
	keyDistribution *arrival.Zipf
	random          *rand.PCG
}

// Next implements load.Generator.
func (g putGenerator) Next(int, protocols.Time) (class uint8, op []byte, ok bool) {
	op = newPair(g.keyDistribution.Key(g.random.Uint64()))
	binary.BigEndian.PutUint64(op[putKeySize:], g.random.Uint64())
	return 0, op, true
}

// Result implements load.Generator.
func (putGenerator) Result(_ int, _ protocols.Time, _, result []byte) protocols.Outcome {
	if len(result) > 0 {
		return protocols.Rejected
	}
	return protocols.Done
}

// Forget implements load.Forgetter.
func (putGenerator) Forget(int) {}
