// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism pooled buffers are always written before they are read

package pag

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// digestInput is the byte string from which a digest is computed. Every field has a fixed size or a length prefix, so
// the encoding is unambiguous.
type digestInput []byte

func (t digestInput) u64(v uint64) digestInput { return binary.BigEndian.AppendUint64(t, v) }
func (t digestInput) u32(v uint32) digestInput { return binary.BigEndian.AppendUint32(t, v) }
func (t digestInput) bytes(b []byte) digestInput {
	return append(binary.BigEndian.AppendUint32(t, uint32(len(b))), b...)
}
func (t digestInput) digest(d protocols.Digest) digestInput { return append(t, d[:]...) }

func (t digestInput) digests(list []protocols.Digest) digestInput {
	t = t.u32(uint32(len(list)))
	for i := range list {
		t = append(t, list[i][:]...)
	}
	return t
}

func (t digestInput) flag(b bool) digestInput {
	if b {
		return append(t, 1)
	}
	return append(t, 0)
}

func (t digestInput) exchange(x *Exchange) digestInput {
	return t.u64(x.Epoch).u64(x.Round).u32(uint32(x.From)).u32(uint32(x.To))
}

// bufferPool recycles digest inputs, which escape to the heap because they are passed to an interface method.
var bufferPool = sync.Pool{New: func() any { return new(digestInput) }}

// maxPooledBuffer bounds the capacity of the buffers in bufferPool, in bytes.
const maxPooledBuffer = 1 << 20

// scratchLists holds temporary lists of updates for computing buffermaps and set hashes.
type scratchLists struct {
	updates              []sethash.Update
	forward, exempt, all []sethash.Term
}

var scratchPool = sync.Pool{New: func() any { return new(scratchLists) }}

func (r *scratchLists) release() {
	// Drop the references, so that the pool does not keep updates alive.
	clear(r.updates)
	clear(r.forward)
	clear(r.exempt)
	clear(r.all)
	r.updates, r.forward, r.exempt, r.all = r.updates[:0], r.forward[:0], r.exempt[:0], r.all[:0]
	scratchPool.Put(r)
}

// digest returns the digest of the bytes that fill appends.
func digest(h protocols.Hasher, fill func(t digestInput) digestInput) protocols.Digest {
	buffer := bufferPool.Get().(*digestInput)
	t := fill((*buffer)[:0])
	d := h.Digest(t)
	if cap(t) <= maxPooledBuffer {
		*buffer = t
	}
	bufferPool.Put(buffer)
	return d
}

func (m *KeyRequest) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput { return t.exchange(&m.Exchange) })
}

func (m *KeyResponse) digest(h protocols.Hasher) protocols.Digest {
	owned := h.Digest(m.Owned)
	return digest(h, func(t digestInput) digestInput {
		return t.exchange(&m.Exchange).bytes(m.Secret).bytes(m.Share).bytes(m.Key).digest(owned)
	})
}

// digest returns the digest of a Serve without its attestation. Each update contributes its digest and proof.
func (m *Serve) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		t = t.bytes(m.Salt).digest(m.Response).u32(uint32(len(m.Batches)))
		for i := range m.Batches {
			b := &m.Batches[i]
			t = t.u64(b.Round).flag(b.Late).bytes(b.Key).bytes(b.Commitment).u32(uint32(len(b.Items)))
			for j := range b.Items {
				x := &b.Items[j]
				t = t.u32(x.Count).u32(x.Owned).flag(x.Update != nil)
				if x.Update != nil {
					t = t.digest(x.Update.digest(h)).bytes(x.Update.Proof)
				}
			}
		}
		return t
	})
}

func (m *Attestation) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		return t.exchange(&m.Exchange).digest(m.Content).bytes(m.Share).bytes(m.Key).bytes(m.Forward).bytes(m.Rest)
	})
}

func (m *Ack) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		t = t.exchange(&m.Exchange).digest(m.Attestation).digest(m.Cofactor).flag(m.Late).u32(uint32(len(m.Sums)))
		for i := range m.Sums {
			t = t.u64(m.Sums[i].Round).flag(m.Sums[i].Late).bytes(m.Sums[i].Hash)
		}
		return t
	})
}

func (m *Lift) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		return t.exchange(&m.Exchange).u32(uint32(m.By)).digest(m.Ack).bytes(m.Key).bytes(m.Value)
	})
}

func (m *Report) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		t = t.u64(m.Epoch).u64(m.Round).u32(uint32(m.Node))
		return t.digests(m.Received).digests(m.Sent).digests(m.LateReceived).digests(m.LateSent)
	})
}

func (m *Accuse) digest(h protocols.Hasher) protocols.Digest {
	box := h.Digest(m.Box)
	return digest(h, func(t digestInput) digestInput {
		return t.exchange(&m.Exchange).bytes(m.Public).digest(m.Response).digest(box)
	})
}

func (m *Answer) digest(h protocols.Hasher) protocols.Digest {
	box := h.Digest(m.Box)
	return digest(h, func(t digestInput) digestInput {
		return t.exchange(&m.Exchange).digest(m.Accuse).bytes(m.Public).digest(box)
	})
}

func (m *Statement) digest(h protocols.Hasher) protocols.Digest {
	return digest(h, func(t digestInput) digestInput {
		return append(t.exchange(&m.Exchange), m.What).u32(uint32(m.Accused)).u32(uint32(m.By))
	})
}

func cofactorDigest(h protocols.Hasher, c []byte) protocols.Digest {
	return digest(h, func(t digestInput) digestInput { return t.bytes(c) })
}
