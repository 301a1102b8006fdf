// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// requestBytes returns a request's contribution to the batch size. With many replicas, the authenticator dominates.
func requestBytes(r *protocols.Request) int { return len(r.Op) + len(r.Auth) }

// batchBytes returns the size of a batch's operations and authenticators.
func batchBytes(batch []protocols.Request) int {
	size := 0
	for i := range batch {
		size += len(batch[i].Op) + len(batch[i].Auth)
	}
	return size
}

// withinBatchLimits reports whether a batch respects the size limits. An empty batch is a valid null request.
func (o *Orderer) withinBatchLimits(batch []protocols.Request) bool {
	size := 0
	for i := range batch {
		size += requestBytes(&batch[i])
	}
	return len(batch) <= 1 || len(batch) <= o.cfg.BatchMax && size <= o.cfg.BatchBytes
}

// digestRequests computes and caches the digest of each request. The host does so on receipt only for requests that are
// authenticated individually, so other requests, such as those read from the log, need this call.
func digestRequests(h protocols.Hasher, batch []protocols.Request) {
	for i := range batch {
		batch[i].Digest(h)
	}
}

// BatchDigest returns a digest over every field of every request, including authenticators. The empty batch is the null
// request and has the zero digest.
func BatchDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return digestInto(new([]byte), h, batch, false, false)
}

// BatchDigest is like the function [BatchDigest], but reuses a buffer and honours OrdererConfig.LegacyBatchDigest.
// Under the option edge it omits the authenticators.
func (o *Orderer) BatchDigest(batch []protocols.Request) protocols.Digest {
	return digestInto(&o.digestBuf, o.env.Auth(), batch, o.cfg.LegacyBatchDigest, o.cfg.edge)
}

func digestInto(buf *[]byte, h protocols.Hasher, batch []protocols.Request, legacy, omitAuth bool) protocols.Digest {
	if len(batch) == 0 {
		return protocols.Digest{}
	}
	b := append((*buf)[:0], "edgebft/pbft/batch/v1"...)
	for i := range batch {
		r := &batch[i]
		d := r.Known(h)
		b = append(b, d[:]...)
		b = append(b, byte(len(r.Ident)), boolByte(r.Signed))
		if !omitAuth {
			b = append(b, byte(len(r.Auth)>>16), byte(len(r.Auth)>>8), byte(len(r.Auth)))
			b = append(b, r.Auth...)
		}
		// A request with an Ident carries an unverified digest in place of its operation. That digest does not bind the
		// client and timestamp, so they are hashed separately.
		if len(r.Ident) != 0 && !legacy {
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, uint32(r.Client)), r.Timestamp)
		}
	}
	*buf = b
	return h.Digest(b)
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}
