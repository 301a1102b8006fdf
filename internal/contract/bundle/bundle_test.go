// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func unhex(parts ...string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(strings.Join(parts, ""), " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

const payload = "0000000000000079 0000000000000005"

var signature = strings.Repeat("ab", 64)

func encodeTransfer(sender, expiry string) []byte {
	account := "00000000000000" + sender
	return unhex("01 00000007 02", account, "0000000000000003 00000000000000", expiry, "00000001 0010", payload,
		"01 00", account, signature)
}

var sampleTransactions = [][]byte{encodeTransfer("78", "10"), []byte("junk"), encodeTransfer("7a", "0f")}

// The expected bytes were written by hand from the description of the format.
func TestStoredFormat(t *testing.T) {
	stored := append([]byte("BFTMKT/bundle/v1"), unhex("00000100",
		"00", "00 01 00000007 02 00000001 0010 01 00 0040", "78 03 20", "00", payload, signature,
		"04 6a756e6b",
		"00", "01", "7a 03 01", "02", signature)...)
	require.Equal(t, stored, Encode(sampleTransactions))
	got, ok := Decode(stored)
	require.True(t, ok)
	require.Equal(t, sampleTransactions, got)
}

func TestDecodeEnforcesLimits(t *testing.T) {
	declaring := func(size string) []byte {
		op := Encode(sampleTransactions)
		copy(op[len(Domain):], unhex(size))
		return op
	}
	for _, c := range []struct {
		name string
		op   []byte
		ok   bool
	}{
		{"most transactions", Encode(slices.Repeat(sampleTransactions[:1], MaxTransactions)), true},
		{"too many transactions", Encode(slices.Repeat(sampleTransactions[:1], MaxTransactions+1)), false},
		{"most bytes", Encode([][]byte{make([]byte, MaxBytes-1), {1}}), true},
		{"too many bytes", Encode([][]byte{make([]byte, MaxBytes-1), {1, 2}}), false},
		{"empty", Encode(nil), false},
		{"one transaction", Encode(sampleTransactions[:1]), false},
		{"nested", Encode([][]byte{sampleTransactions[0], Encode(sampleTransactions)}), false},
		{"read", Encode([][]byte{sampleTransactions[0], []byte("BFTMKT/read/v1")}), false},
		{"packed read", Encode([][]byte{sampleTransactions[0], packableRead(t)}), false},
		{"another prefix", append([]byte("b"), Encode(sampleTransactions)[1:]...), false},
		{"size too small", declaring("000000ff"), false},
		{"size too large", declaring("00000101"), false},
		{"size negative on 32 bits", declaring("ffffffff"), false},
		{"unknown word", append(Encode(sampleTransactions), 0, 9, 0, 0, 0, 1), false},
		{"overlong varint", append(Encode(sampleTransactions), bytes.Repeat([]byte{0xff}, 11)...), false},
	} {
		_, ok := Decode(c.op)
		require.Equal(t, c.ok, ok, c.name)
	}
	whole := Encode(sampleTransactions)
	for n := range whole {
		_, ok := Decode(whole[:n])
		require.False(t, ok, "truncated to %d bytes", n)
	}
}

func TestDecodeRejectsAWordThatIsNotInTheDictionary(t *testing.T) {
	op := Encode(sampleTransactions)
	op[len(op)-len(unhex(signature))-1] = 3 // the object of the last transaction; all sizes still add up
	_, ok := Decode(op)
	require.False(t, ok)
}

func TestEntriesAtTheirLimits(t *testing.T) {
	require.True(t, CanContain(make([]byte, MaxBytes-1)))
	require.False(t, CanContain(make([]byte, MaxBytes)), "no room is left for a second transaction")

	tx := sampleTransactions[0]
	shortest := payloadOffset + wordSize + signerSize
	for size, packs := range map[int]bool{
		shortest - 1: false, shortest: true, payloadOffset + 1<<16 - 1: true, payloadOffset + 1<<16: false,
	} {
		resized := make([]byte, size)
		copy(resized, tx)
		require.Equal(t, packs, CanPack(resized), "%d bytes", size)
		got, ok := Decode(Encode([][]byte{resized, tx}))
		require.True(t, ok && bytes.Equal(resized, got[0]), "%d bytes", size)
	}
}

func packableRead(t *testing.T) []byte {
	op := slices.Clone(sampleTransactions[0])
	copy(op, "BFTMKT/read/v1")
	copy(op[payloadOffset+wordSize+2:], op[senderOffset:nonceOffset])
	require.True(t, CanPack(op))
	return op
}

func TestResults(t *testing.T) {
	result := AppendResult(AppendResult(nil, []byte{0, 0, 9}), []byte{0, 104})
	require.Equal(t, unhex("0000 03 000009 02 0068"), result)
	each, ok := Results(result, 2)
	require.True(t, ok)
	require.Equal(t, [][]byte{{0, 0, 9}, {0, 104}}, each)
	for _, bad := range [][]byte{nil, {0, 101}, {0, 0}, result[2:], result[:len(result)-1], append(result, 0)} {
		_, ok := Results(bad, 2)
		require.False(t, ok, "%x", bad)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Encode(sampleTransactions))
	f.Add(Encode([][]byte{sampleTransactions[0], Encode(sampleTransactions)}))
	f.Fuzz(func(t *testing.T, op []byte) {
		transactions, ok := Decode(op)
		if !ok {
			return
		}
		require.LessOrEqual(t, len(transactions), MaxTransactions)
		require.LessOrEqual(t, len(slices.Concat(transactions...)), MaxBytes)
		require.False(t, slices.ContainsFunc(transactions, Is))
		again, _ := Decode(Encode(transactions))
		require.Equal(t, transactions, again)
	})
}
