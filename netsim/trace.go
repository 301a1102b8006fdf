// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// hashChain is the running hash over the steps of one process.
type hashChain struct {
	hash, steps        uint64
	checkpointInterval uint64
	checkpoints        []Checkpoint
}

// CheckpointEvery is the number of steps of a node between two checkpoints of
// its chain. It doubles whenever a node has more than maxCheckpoints.
const CheckpointEvery = 1 << 12

const maxCheckpoints = 1 << 10

// Checkpoint is the state of a node's hash chain after a number of steps, the last of which began at At.
type Checkpoint struct {
	Steps uint64
	Chain uint64
	At    protocols.Time
}

func (c *hashChain) add(start int64, key uint64, kind, content, out uint64) {
	h := foldHash(c.hash, uint64(start))
	h = foldHash(h, key)
	h = foldHash(h, kind)
	h = foldHash(h, content)
	c.hash = foldHash(h, out)
	c.steps++
	if c.checkpointInterval == 0 {
		c.checkpointInterval = CheckpointEvery
	}
	if c.steps&(c.checkpointInterval-1) == 0 {
		c.checkpoints = append(c.checkpoints, Checkpoint{Steps: c.steps, Chain: c.hash, At: protocols.Time(start)})
		if len(c.checkpoints) > maxCheckpoints {
			k := 0
			for i := 1; i < len(c.checkpoints); i += 2 {
				c.checkpoints[k] = c.checkpoints[i]
				k++
			}
			c.checkpoints = c.checkpoints[:k]
			c.checkpointInterval *= 2
		}
	}
}

// Checkpoints returns the checkpoints of a node's chain (for a client: of its
// process).
func (s *Sim) Checkpoints(id protocols.NodeID) []Checkpoint {
	eps := s.directory.lookup(id)
	if len(eps) == 0 {
		return nil
	}
	return append([]Checkpoint(nil), s.endpoints[eps[0]].proc.hashChain.checkpoints...)
}

// contentHasher hashes the fields that identify a message in the trace.
type contentHasher struct {
	hash    uint64
	digests *digestTable
}

func (t *contentHasher) U64(v uint64)              { t.hash = foldHash(t.hash, v) }
func (t *contentHasher) Digest(d protocols.Digest) { t.hash = foldHash(t.hash, t.digests.numberOf(&d)) }

// contentHash returns the trace hash of a message, using the sender's numbering of digests.
func (s *Sim) contentHash(p *proc, mt *protocols.MessageType, m protocols.WireMessage, body int) uint64 {
	t := &s.scratch.hasher
	t.hash, t.digests = foldHash(uint64(mt.Tag), uint64(body)), &p.digests
	switch {
	case mt.Trace != nil:
		mt.Trace(m, t)
	case mt.Round != nil:
		r := mt.Round(m)
		t.U64(r.View)
		t.U64(r.Seq)
		t.U64(uint64(r.Phase))
	}
	return t.hash
}

// digestTable numbers digests by their first occurrence at one node, so that real and modelled cryptography give the
// same trace. It is cleared when it holds digestLimit entries, but numbers are never reused.
type digestTable struct {
	slots      []digestSlot
	count      int
	lastNumber uint64
}

type digestSlot struct {
	digest protocols.Digest
	number uint64 // 0 marks an empty slot
}

// digestLimit bounds the entries of a digestTable, which then takes 20 kB per node.
const digestLimit = 1 << 8

func (t *digestTable) numberOf(d *protocols.Digest) uint64 {
	if len(t.slots) == 0 {
		t.grow()
	}
	x := t.find(d)
	if x.number != 0 {
		return x.number
	}
	if 2*(t.count+1) > len(t.slots) {
		t.grow()
		x = t.find(d)
	}
	t.lastNumber++
	t.count++
	x.digest, x.number = *d, t.lastNumber
	return x.number
}

// find returns the slot of a digest, or the empty one where it belongs.
func (t *digestTable) find(d *protocols.Digest) *digestSlot {
	mask := uint64(len(t.slots) - 1)
	for i := mix64(binary.LittleEndian.Uint64(d[:])) & mask; ; i = (i + 1) & mask {
		if x := &t.slots[i]; x.number == 0 || x.digest == *d {
			return x
		}
	}
}

func (t *digestTable) grow() {
	if t.count >= digestLimit {
		clear(t.slots)
		t.count = 0
		return
	}
	old := t.slots
	t.slots = make([]digestSlot, max(32, 2*len(old)))
	mask := uint64(len(t.slots) - 1)
	for k := range old {
		if old[k].number == 0 {
			continue
		}
		i := mix64(binary.LittleEndian.Uint64(old[k].digest[:])) & mask
		for t.slots[i].number != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = old[k]
	}
}

func hashBytes(b []byte) uint64 {
	h := uint64(len(b))
	for len(b) >= 8 {
		h = foldHash(h, binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	for _, c := range b {
		h = foldHash(h, uint64(c))
	}
	return h
}
