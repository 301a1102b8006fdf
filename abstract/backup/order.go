// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// recent is how many requests the order remembers, for a replica that got its state from
// others or whose part in the composition is behind. A section of the order that is not
// longer, a whole Backup instance, can be repeated from it; so Quota.Cap is half of it.
const recent = 4096

// order is the application of the inner protocol: it does nothing but remember what was
// ordered. Its state is a function of that alone, never of the service or of what this
// replica knows of instances, so that the inner protocol can restore, repeat and transfer it
// without regard to them.
type order struct {
	ordered func(*order)
	// begins reports whether a request begins an instance after another one: it brings a
	// valid proof.
	begins func(after uint64, op []byte) (instance uint64, ok bool)
	// checks appends the signature checks of the operation in a request, so that the inner protocol verifies them ahead.
	// verify has the verdicts on the last request while ApplyFrom runs. Neither affects the state of the order.
	checks func(dst []protocols.SigCheck, op []byte) []protocols.SigCheck
	verify protocols.Verify

	// unread is set while the replica waits for a state, after which it will need the requests ordered meanwhile.
	unread      bool
	unreadBytes int

	version  uint64
	released uint64
	first    point // before the first of asks
	asks     []ask // the last ones, up to version
}

// point is a state of the order: the chain of digests of all requests, and the last
// instance that began, with the number of the request that it began by.
type point struct {
	chain        protocols.Digest
	instance, by uint64
}

type ask struct {
	client protocols.NodeID
	op     []byte
	point  // after this one
}

var (
	_ protocols.Application = (*order)(nil)
	_ protocols.Attributed  = (*order)(nil)
	_ smr.Hasty             = (*order)(nil)
)

// ActsAtOnce implements smr.Hasty: see ordered.
func (*order) ActsAtOnce() {}

func (o *order) last() point {
	if len(o.asks) == 0 {
		return o.first
	}
	return o.asks[len(o.asks)-1].point
}

// ApplyFrom implements protocols.Attributed. The result is empty: replicas answer for the
// composition themselves.
func (o *order) ApplyFrom(client protocols.NodeID, op []byte, verify protocols.Verify) []byte {
	o.version++
	p := o.last()
	p.chain = link(p.chain, client, op)
	if i, ok := o.begins(p.instance, op); ok {
		p.instance, p.by = i, o.version
	}
	o.asks = append(o.asks, ask{client, op, p})
	o.verify, o.unreadBytes = verify, o.unreadBytes+o.at(o.version).size()
	o.ordered(o)
	o.verify = nil
	return nil
}

func link(chain protocols.Digest, client protocols.NodeID, op []byte) protocols.Digest {
	d := sha256.Sum256(op)
	b := make([]byte, 0, 2*protocols.DigestSize+4)
	b = append(binary.BigEndian.AppendUint32(append(b, chain[:]...), uint32(client)), d[:]...)
	return sha256.Sum256(b)
}

// at returns a remembered request by its number, or nil.
func (o *order) at(number uint64) *ask {
	if first := o.version - uint64(len(o.asks)); number > first && number <= o.version {
		return &o.asks[number-first-1]
	}
	return nil
}

// Apply implements protocols.Application; nobody calls it.
func (o *order) Apply(op []byte, verify protocols.Verify) []byte {
	return o.ApplyFrom(protocols.Nobody, op, verify)
}

// Checks implements protocols.Application.
func (o *order) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if o.checks == nil {
		return dst
	}
	return o.checks(dst, op)
}

// Query implements protocols.Application.
func (o *order) Query([]byte) []byte { return nil }

// Version implements protocols.Application.
func (o *order) Version() uint64 { return o.version }

// Rollback implements protocols.Application.
func (o *order) Rollback(v uint64) error {
	if v > o.version || v < o.released {
		return fmt.Errorf("rollback to %d: the valid range is %d to %d", v, o.released, o.version)
	}
	o.asks = o.asks[:len(o.asks)-int(o.version-v)]
	o.version = v
	return nil
}

// Release implements protocols.Application.
func (o *order) Release(v uint64) {
	o.released = max(o.released, min(v, o.version))
	keep := int(o.version-o.released) + recent
	if o.unread && o.unreadBytes < maxUnread {
		return
	}
	o.unreadBytes = 0
	if extra := len(o.asks) - keep; extra >= recent { // not each time: it copies
		o.first = o.asks[extra-1].point
		o.asks = append([]ask(nil), o.asks[extra:]...)
	}
}

// maxUnread bounds the bytes that the order keeps for a replica that waits for a state. Beyond it, the replica has to
// fetch a later state.
const maxUnread = 128 << 20

func (a *ask) size() int { return len(a.op) + 2*pointSize }

// prepend keeps the older requests of the order that this one replaces, if there is no gap between the two.
func (o *order) prepend(older *order) {
	if first := o.version - uint64(len(o.asks)); older.at(first) != nil && older.unreadBytes < maxUnread {
		o.first, o.asks = older.first, slices.Concat(older.asks[:len(older.asks)-int(older.version-first)], o.asks)
		for i := range o.asks {
			o.unreadBytes += o.asks[i].size()
		}
	}
}

func (p point) append(b []byte) []byte {
	b = append(b, p.chain[:]...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.instance), p.by)
}

// Root implements protocols.Application.
func (o *order) Root() protocols.Digest { return sha256.Sum256(o.last().append(nil)) }

// Snapshot implements protocols.Application: the last requests, and the point before them.
func (o *order) Snapshot(w io.Writer) error {
	n := max(0, len(o.asks)-recent)
	first := o.first
	if n > 0 {
		first = o.asks[n-1].point
	}
	b := first.append(binary.BigEndian.AppendUint64(nil, o.version))
	b = binary.BigEndian.AppendUint32(b, uint32(len(o.asks)-n))
	for i := range o.asks[n:] {
		a := &o.asks[n+i]
		b = binary.BigEndian.AppendUint32(b, uint32(a.client))
		b = binary.BigEndian.AppendUint32(b, uint32(len(a.op)))
		b = append(b, a.op...)
		b = a.point.append(b)
	}
	_, err := w.Write(b)
	return err
}

var errOrder = errors.New("snapshot of an order is malformed")

const pointSize = protocols.DigestSize + 16

func readPoint(b []byte) point {
	return point{protocols.Digest(b), binary.BigEndian.Uint64(b[protocols.DigestSize:]), binary.BigEndian.Uint64(b[protocols.DigestSize+8:])}
}

// Restore implements protocols.Application. The root covers the last point, the chain in
// which covers the requests; the instances that they name were checked by the replicas that
// vouch for the root.
func (o *order) Restore(r io.Reader) error {
	var head [8 + pointSize + 4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("snapshot of an order: %w", err)
	}
	in := order{ordered: o.ordered, begins: o.begins, checks: o.checks, version: binary.BigEndian.Uint64(head[:]), first: readPoint(head[8:])}
	n := binary.BigEndian.Uint32(head[8+pointSize:])
	if uint64(n) != min(in.version, recent) || in.version > 1<<62 { // the root does not cover n
		return errOrder
	}
	in.released = in.version
	for range n {
		var size [8]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return fmt.Errorf("snapshot of an order: %w", err)
		}
		client, length := protocols.NodeID(binary.BigEndian.Uint32(size[:])), binary.BigEndian.Uint32(size[4:])
		if length > protocols.MaxOperation {
			return errOrder
		}
		b := make([]byte, length+pointSize)
		if _, err := io.ReadFull(r, b); err != nil {
			return fmt.Errorf("snapshot of an order: %w", err)
		}
		a := ask{client, b[:length:length], readPoint(b[length:])}
		if a.chain != link(in.last().chain, client, a.op) {
			return errOrder
		}
		in.asks = append(in.asks, a)
	}
	*o = in
	return nil
}
