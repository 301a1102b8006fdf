// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
)

// marketEntry returns an entry whose body has the layout of a marketplace transaction.
func marketEntry(device uint32, number, sender uint64, payload []byte) entry {
	account := binary.BigEndian.AppendUint64(nil, sender)
	body := slices.Concat([]byte{1, 0, 0, 0, 7, 0x42}, account, account, account,
		[]byte{0, 0, 0, 9, 0, byte(len(payload))}, payload, []byte{1, 0}, account, bytes.Repeat([]byte{5}, 64))
	return entry{kind: kindTransaction, owner: device, number: number, body: body}
}

func TestPackingIsLossless(t *testing.T) {
	cfg := newTestConfig(t, func(c *Config) { c.Edge = true })
	rapid.Check(t, func(t *rapid.T) {
		corrupt := func(b []byte, from int) {
			b[rapid.IntRange(from, len(b)-1).Draw(t, "offset")] ^= rapid.Byte().Draw(t, "bits")
		}
		list := []entry{signedEntry(cfg, 1, 1, "other layout"), {kind: kindLookup, number: 3}}
		for range rapid.IntRange(0, 20).Draw(t, "count") {
			payload := bytes.Repeat([]byte{rapid.ByteMax(3).Draw(t, "object")}, rapid.IntRange(14, 40).Draw(t, "size"))
			e := marketEntry(rapid.Uint32().Draw(t, "device"), rapid.Uint64().Draw(t, "number"),
				rapid.Uint64().Draw(t, "sender"), payload)
			corrupt(e.body, 0)
			list = append(list, e)
		}
		plain := encodeRequest(list...)
		packed := pack(plain)
		got, ok := cfg.decodeRequest(packed)
		require.True(t, ok)
		require.Equal(t, plain, encodeRequest(got...))
		require.LessOrEqual(t, len(packed), len(plain))
		require.Equal(t, len(plain), wrapper.PlainSize(packed))
		corrupt(packed, len(magic))
		require.NotPanics(t, func() { cfg.decodeRequest(packed) })
	})
}

func TestDecodeRejectsMalformedPacking(t *testing.T) {
	packed := func(n int) []byte {
		return pack(encodeRequest(slices.Repeat([]entry{marketEntry(1, 1, 1, make([]byte, 20))}, n)...))
	}
	for _, tc := range []struct {
		name     string
		op       []byte
		edge, ok bool
	}{
		{"full batch", packed(MaxBatch), true, true},
		{"too many entries", packed(MaxBatch + 1), true, false},
		{"without the option", packed(2), false, false},
		{"truncated", packed(2)[:len(packed(2))-1], true, false},
		{"no size", []byte(packedMagic), true, false},
		{"unknown word", append(packed(2), 1, 0, 3, 0, 0, 0, 2), true, false},
		{"overlong varint", append(packed(2), bytes.Repeat([]byte{0xff}, 11)...), true, false},
	} {
		_, ok := newTestConfig(t, func(c *Config) { c.Edge = tc.edge }).decodeRequest(tc.op)
		require.Equal(t, tc.ok, ok, tc.name)
	}
}
