// SPDX-License-Identifier: Apache-2.0

// Package bundle encodes several marketplace transactions as one operation. A portal calls [Encode], the ledger calls
// [Decode], and [Results] splits the ledger's reply. A bundle has no sender, signature or fee, and authorises nothing.
//
// Logs and blocks store bundles, so the format cannot change:
//
//	"BFTMKT/bundle/v1", total size of the transactions as u32, entries
//
// An entry is either the transaction's size as a uvarint followed by its bytes, or 0 followed by the transaction's
// packed form (see [Packer]).
package bundle

import (
	"bytes"
	"encoding/binary"
)

// Limits of a bundle.
const (
	MaxTransactions = 1024
	// MaxBytes bounds the total size of the transactions after unpacking.
	MaxBytes = 256 << 10
)

const (
	// reservedPrefix is the prefix of the marketplace operations that are not transactions: bundles and ordered reads.
	reservedPrefix = "BFTMKT/"
	// Domain is the prefix of a bundle.
	Domain = reservedPrefix + "bundle/v1"
)

// Is reports whether op has the prefix of a bundle.
func Is(op []byte) bool { return bytes.HasPrefix(op, []byte(Domain)) }

// CanContain reports whether op may be an entry of a bundle.
func CanContain(op []byte) bool {
	return len(op) > 0 && len(op) < MaxBytes && !bytes.HasPrefix(op, []byte(reservedPrefix))
}

// Encode returns the bundle of 2 to MaxTransactions transactions. It does not check the limits.
func Encode(transactions [][]byte) []byte {
	size := 0
	for _, tx := range transactions {
		size += len(tx)
	}
	out := append(make([]byte, 0, len(Domain)+4+size), Domain...)
	out = binary.BigEndian.AppendUint32(out, uint32(size))
	var p Packer
	for _, tx := range transactions {
		if CanPack(tx) {
			out = p.Append(append(out, 0), tx)
		} else {
			out = appendWithLength(out, tx)
		}
	}
	return out
}

// Decode returns the transactions of a bundle, which may alias op. ok is false if op is not a bundle, is malformed,
// exceeds a limit, or contains a bundle or a read. The transactions themselves may be invalid.
func Decode(op []byte) (transactions [][]byte, ok bool) {
	if !Is(op) || len(op) < len(Domain)+4 {
		return nil, false
	}
	declared := binary.BigEndian.Uint32(op[len(Domain):])
	if declared > MaxBytes {
		return nil, false
	}
	u, remaining := Unpacker{Rest: op[len(Domain)+4:]}, int(declared)
	for len(u.Rest) > 0 {
		var tx []byte
		if size := u.Uvarint(); size == 0 {
			tx = u.Transaction()
		} else {
			tx = u.Take(size)
		}
		remaining -= len(tx)
		if u.Malformed || remaining < 0 || !CanContain(tx) || len(transactions) == MaxTransactions {
			return nil, false
		}
		transactions = append(transactions, tx)
	}
	if remaining != 0 || len(transactions) < 2 {
		return nil, false
	}
	return transactions, true
}

// AppendResult appends a transaction's result to dst, the result of the whole bundle. Pass a nil dst for the first
// transaction.
func AppendResult(dst, result []byte) []byte {
	if dst == nil {
		dst = append(make([]byte, 0, 256), resultOK...)
	}
	return appendWithLength(dst, result)
}

// resultOK is the marketplace's result code 0.
const resultOK = "\x00\x00"

// Results splits the result of a bundle that has the given number of transactions. ok is false if the ledger rejected
// the whole bundle, or the result is malformed.
func Results(result []byte, count int) (each [][]byte, ok bool) {
	rest, ok := bytes.CutPrefix(result, []byte(resultOK))
	u, each := Unpacker{Rest: rest}, make([][]byte, count)
	for i := range each {
		each[i] = u.Take(u.Uvarint())
	}
	if !ok || u.Malformed || len(u.Rest) > 0 {
		return nil, false
	}
	return each, true
}

func appendWithLength(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}
