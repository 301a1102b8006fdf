// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/protocols"
)

// fillRandomly sets a value to random content, with numbers and lengths near the boundaries at which their encoding
// grows.
func fillRandomly(r *rand.Rand, v reflect.Value, depth int) {
	edges := []uint64{0, 1, 31, 127, 128, 255, 256, 1 << 15, 1<<16 - 1, 1 << 16, 1 << 31, 1<<32 - 1, 1 << 32, 1 << 63}
	if !v.CanSet() {
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Int:
		v.SetInt(int64(edges[r.IntN(len(edges))]) * int64(1-2*r.IntN(2)))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uint:
		v.SetUint(edges[r.IntN(len(edges))])
	case reflect.Array:
		for i := range v.Len() {
			fillRandomly(r, v.Index(i), depth)
		}
	case reflect.Slice:
		n := r.IntN(2)
		switch {
		case v.Type().Elem().Kind() == reflect.Uint8:
			n = []int{0, 0, 16, 32, 32, 64, 256}[r.IntN(7)]
		case depth > 2:
			n = 0
		case depth == 0 && r.IntN(8) == 0:
			n = 17
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fillRandomly(r, v.Index(i), depth+1)
		}
	case reflect.Pointer:
		if depth < 4 && (depth == 0 || r.IntN(2) == 0) {
			v.Set(reflect.New(v.Type().Elem()))
			fillRandomly(r, v.Elem(), depth+1)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			fillRandomly(r, v.Field(i), depth)
		}
	}
}

// Decoders accept only the canonical encoding of a message. Otherwise a relay could produce an equivalent message with
// a different digest.
func TestMessagesHaveOneEncoding(t *testing.T) {
	tables := map[string]*protocols.MessageTable{
		"pag": protocols.NewMessageTable(pag.MessageTypes()), "gossip": protocols.NewMessageTable(baseline.MessageTypes()),
		"roster": protocols.NewMessageTable(roster.MessageTypes()), "blocks": protocols.NewMessageTable(blocks.MessageTypes()),
		"followers": protocols.NewMessageTable(relay.MessageTypes()),
	}
	registry := run.Catalog().Registry
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		tables[name] = e.Messages()
	}
	rounds := 30
	if isFullRun() {
		rounds = 400
	}
	for name, table := range tables {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(1, 2))
			for _, mt := range table.Types() {
				accepted, rejected := 0, 0
				for range rounds {
					m := mt.New()
					fillRandomly(r, reflect.ValueOf(m).Elem(), 0)
					b, err := m.MarshalMsg(nil)
					require.NoError(t, err)
					if r.IntN(4) > 0 {
						corruptEncoding(r, &b)
					}
					got, err := protocols.DecodeMessage(mt, b)
					if err != nil {
						rejected++
						continue
					}
					accepted++
					again, err := got.MarshalMsg(nil)
					require.NoError(t, err)
					require.True(t, bytes.Equal(b, again), "%s: %x was accepted, but the canonical encoding is %x", mt.Name, b, again)
				}
				if isFullRun() {
					require.NotZero(t, accepted, mt.Name)
					require.NotZero(t, rejected, mt.Name)
				}
			}
		})
	}
}

// corruptEncoding re-encodes a number or a length with more bytes than necessary, or flips a bit.
func corruptEncoding(r *rand.Rand, b *[]byte) {
	x, at := *b, r.IntN(min(len(*b), 64))
	longer := map[byte][]byte{
		0xc4: {0xc5, 0}, 0xc5: {0xc6, 0, 0}, 0xcc: {0xcd, 0}, 0xcd: {0xce, 0, 0}, 0xce: {0xcf, 0, 0, 0, 0},
		0xd0: {0xd1, 0xff}, 0xd1: {0xd2, 0, 0}, 0xdc: {0xdd, 0, 0},
	}
	switch to, ok := longer[x[at]]; {
	case ok:
		*b = append(append(bytes.Clone(x[:at]), to...), x[at+1:]...)
	case x[at] < 0x80:
		*b = append(append(bytes.Clone(x[:at]), []byte{0xcc, 0xd0}[r.IntN(2)]), x[at:]...)
	case x[at]&0xf0 == 0x90:
		*b = append(append(bytes.Clone(x[:at]), 0xdc, 0, x[at]&0xf), x[at+1:]...)
	default:
		x[at] ^= 1 << r.IntN(8)
	}
}
