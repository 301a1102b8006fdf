// SPDX-License-Identifier: Apache-2.0

// Package opbatch encodes several operations as one, for an application that is built on package kvstore. An HTTP gateway
// calls [Encode], the store calls [Decode] and builds a [Reply], and [Results] splits that reply. A batch authorises
// nothing, and has the same size limits as a marketplace bundle (package bundle).
//
// Logs and blocks store batches, so the format cannot change. Sizes are uvarints:
//
//	batch   "\x00edgebft/batch", then for each operation its size and its bytes
//	reply   for each operation 1 + the size of its result, and the result; or 0 if it was deferred
//
// An operation is deferred if its result does not fit into the reply. It then has no effect, and the gateway sends it
// again alone.
package opbatch

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
)

const (
	reservedPrefix = "\x00edgebft/"
	prefix         = reservedPrefix + "batch"
	// maxSizeFieldBytes is the maximum number of bytes that the uvarint for the size of an operation or result occupies.
	maxSizeFieldBytes = 3
)

// Is reports whether op has the prefix of a batch.
func Is(op []byte) bool { return bytes.HasPrefix(op, []byte(prefix)) }

// CanContain reports whether op may be part of a batch.
func CanContain(op []byte) bool {
	return len(op) < bundle.MaxBytes && (!bytes.HasPrefix(op, []byte(reservedPrefix)) || device.IsRequest(op))
}

// Encode returns the batch of operations. It does not check the limits.
func Encode(ops [][]byte) []byte {
	size := len(prefix)
	for _, op := range ops {
		size += maxSizeFieldBytes + len(op)
	}
	b := append(make([]byte, 0, size), prefix...)
	for _, op := range ops {
		b = append(binary.AppendUvarint(b, uint64(len(op))), op...)
	}
	return b
}

// Decode returns the operations of a batch, or nil if the batch is malformed or exceeds a limit. The operations alias
// the batch's bytes.
func Decode(batch []byte) (ops [][]byte) {
	if !Is(batch) {
		return nil
	}
	for u, size := (bundle.Unpacker{Rest: batch[len(prefix):]}), 0; len(u.Rest) > 0; {
		op := u.Take(u.Uvarint())
		if size += len(op); u.Malformed || size > bundle.MaxBytes || !CanContain(op) || len(ops) == bundle.MaxTransactions {
			return nil
		}
		ops = append(ops, op)
	}
	return ops
}

// Reply is the result of a batch.
type Reply []byte

// Space returns the maximum result size for operation i in a batch of count operations. Half of the reply's capacity is
// reserved for the operations in equal shares, so that one large result cannot crowd out the small results.
func (r Reply) Space(i, count int) int {
	return protocols.MaxOperation - len(r) - maxSizeFieldBytes - (count-1-i)*(protocols.MaxOperation/2/count)
}

// Add appends the next operation's result, which is nil if the operation was deferred.
func (r Reply) Add(result []byte) Reply {
	if result == nil {
		return append(r, 0)
	}
	return append(binary.AppendUvarint(r, 1+uint64(len(result))), result...)
}

// Results splits the reply to a batch of count operations. The result of a deferred operation is nil.
func Results(reply []byte, count int) (each [][]byte, ok bool) {
	u, each := bundle.Unpacker{Rest: reply}, make([][]byte, count)
	for i := range each {
		if size := u.Uvarint(); size > 0 {
			each[i] = u.Take(size - 1)
		}
	}
	return each, !u.Malformed && len(u.Rest) == 0
}
