// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/contract/device"
)

// The model's own copy of the stored formats and limits. It does not follow the packages device and opbatch, so that a
// change there is reported.
const (
	reservedPrefix = "\x00edgebft/"
	batchPrefix    = reservedPrefix + "batch"
	requestPrefix  = reservedPrefix + "signed"
	changePrefix   = reservedPrefix + "devices/change"

	maxBatchOperations = 1024
	maxBatchBytes      = 256 << 10
	maxStoredResult    = 1024
	replyHeaderSize    = 9
)

func hasPrefix(op []byte, prefix string) bool { return bytes.HasPrefix(op, []byte(prefix)) }

// splitBatch returns the operations of a batch, or nil if the batch is invalid.
func splitBatch(batch []byte) (ops [][]byte) {
	total := 0
	for rest := batch[len(batchPrefix):]; len(rest) > 0; {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) || size >= maxBatchBytes {
			return nil
		}
		op := rest[n:][:size]
		if hasPrefix(op, reservedPrefix) && !hasPrefix(op, requestPrefix) {
			return nil
		}
		ops, total, rest = append(ops, op), total+len(op), rest[n+len(op):]
	}
	if len(ops) > maxBatchOperations || total > maxBatchBytes {
		return nil
	}
	return ops
}

// splitReply returns the results in the reply to a batch, or nil if the reply is malformed. The result of a deferred
// operation is nil.
func splitReply(reply []byte) (results [][]byte) {
	for len(reply) > 0 {
		size, n := binary.Uvarint(reply)
		if n <= 0 || size > uint64(len(reply)-n)+1 {
			return nil
		}
		var result []byte
		if size > 0 {
			result = reply[n:][:size-1]
		}
		results, reply = append(results, result), reply[n+len(result):]
	}
	return results
}

// encodeReply returns the reply to a signed request or a change.
func encodeReply(status device.Status, sequence uint64, result []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{byte(status)}, sequence), result...)
}
