// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"github.com/tinylib/msgp/msgp"

	"github.com/edgebft/edgebft/protocols"
)

// Sizes holds modelled sizes of message fields, in bits, for comparing a node's traffic with published bandwidths. The
// host counts the actual message sizes.
type Sizes struct {
	// Header is the size of a message's type, round and two node ids. Update is the size of an update's id or buffermap
	// index, and Count is the size of its multiplicity.
	Header, Update, Count int
	// The sizes of a secret, a set hash, a signature and a buffermap entry.
	Prime, Hash, Signature, Entry int
	// SkipEmpty excludes exchanges without updates from the count, as the PAG authors' simulator does. These exchanges
	// still take place.
	SkipEmpty bool
}

// PublishedSizes returns the sizes that the PAG authors' simulator uses.
func PublishedSizes() *Sizes {
	return &Sizes{
		Header: 52, Update: 18, Count: 32, Prime: 512, Hash: 1024, Signature: 1024, Entry: 1024, SkipEmpty: true,
	}
}

// Traffic counts the bits that a node has sent, by cause. It uses either Config.Sizes or the encoded sizes, and
// excludes transport framing.
type Traffic struct {
	// Payload counts the content of updates, Buffermap the buffermaps and references to them, and Exchange the
	// remaining traffic between predecessors and successors.
	Payload, Buffermap, Exchange uint64
	// Monitoring counts messages to and among monitors. Extra counts disputes and reports, which the published numbers
	// omit.
	Monitoring, Extra uint64
	// Copies is the number of updates that were sent in full.
	Copies uint64
}

// Add adds the counters of o to t.
func (t *Traffic) Add(o *Traffic) {
	t.Payload += o.Payload
	t.Buffermap += o.Buffermap
	t.Exchange += o.Exchange
	t.Monitoring += o.Monitoring
	t.Extra += o.Extra
	t.Copies += o.Copies
}

// Published returns the total traffic in the categories that the PAG paper's bandwidth figures include.
func (t *Traffic) Published() uint64 { return t.Payload + t.Buffermap + t.Exchange + t.Monitoring }

// Traffic returns the node's sent traffic, counted with Config.Sizes.
func (n *Node) Traffic() Traffic { return n.modelledTraffic }

// Encoded returns the node's sent traffic by encoded size, if Config.Metered is set. It counts reports as Monitoring.
func (n *Node) Encoded() Traffic { return n.encodedTraffic }

// addModelledSize counts the given number of copies of a message, using Config.Sizes.
func (t *Traffic) addModelledSize(n *Node, m protocols.WireMessage, copies int) {
	s := n.Sizes
	c := uint64(copies)
	add := func(to *uint64, bits int) { *to += c * uint64(bits) }
	// others is the size of a cofactor as the PAG authors' simulator counts it, following the protocol's first version.
	others := (n.Successors - 1) * s.Prime
	switch m := m.(type) {
	case *KeyRequest:
		add(&t.Exchange, s.Header+s.Signature)
	case *KeyResponse:
		add(&t.Exchange, s.Header+others+s.Signature)
		add(&t.Buffermap, len(m.Owned)/n.Buffermap.EntrySize()*s.Entry)
	case *Serve:
		items := 0
		for i := range m.Batches {
			items += len(m.Batches[i].Items)
			for j := range m.Batches[i].Items {
				if u := m.Batches[i].Items[j].Update; u != nil {
					add(&t.Payload, 8*len(u.Payload)+s.Count)
					t.Copies += c
				} else {
					add(&t.Buffermap, s.Update+s.Count)
				}
			}
		}
		if items > 0 || !s.SkipEmpty {
			add(&t.Exchange, s.Header+s.Prime+s.Signature+s.Hash)
		}
	case *Ack:
		if s.SkipEmpty && n.isEmptyAck(m) {
			return
		}
		if m.Exchange.To == n.self {
			add(&t.Exchange, s.Header+2*s.Signature+s.Hash)
		} else {
			add(&t.Monitoring, s.Header+2*s.Hash+s.Signature)
		}
	case *Receipt:
		if !s.SkipEmpty || !n.isEmptyAck(&m.Ack) {
			add(&t.Monitoring, s.Header+2*s.Hash+others+s.Signature)
		}
	case *Lift:
		if !s.SkipEmpty || string(m.Value) != string(n.emptyHash) {
			add(&t.Monitoring, s.Header+s.Hash+s.Signature)
		}
	default:
		add(&t.Extra, 8*m.Msgsize())
	}
}

// EncodedBits is the size of a message as it is encoded, in bits.
func EncodedBits(m msgp.Marshaler) uint64 {
	buffer := bufferPool.Get().(*digestInput)
	b, err := m.MarshalMsg((*buffer)[:0])
	if err != nil {
		panic(err) // generated codecs do not fail
	}
	if cap(b) <= maxPooledBuffer {
		*buffer = b
	}
	bufferPool.Put(buffer)
	return 8 * uint64(len(b))
}

// addEncodedSize counts the given number of copies of a message, using its encoded size.
func (t *Traffic) addEncodedSize(n *Node, m protocols.WireMessage, copies int) {
	c := uint64(copies)
	rest := EncodedBits(m)
	part := func(to *uint64, bits uint64) {
		*to += c * bits
		rest -= bits
	}
	cause := &t.Exchange
	switch m := m.(type) {
	case *KeyRequest:
	case *KeyResponse:
		part(&t.Buffermap, 8*uint64(len(m.Owned)))
	case *Serve:
		for i := range m.Batches {
			for j := range m.Batches[i].Items {
				if it := &m.Batches[i].Items[j]; it.Update != nil {
					part(&t.Payload, 8*uint64(len(it.Update.Payload)))
					t.Copies += c
				} else {
					part(&t.Buffermap, EncodedBits(it))
				}
			}
		}
	case *Ack:
		if m.Exchange.To != n.self {
			cause = &t.Monitoring
		}
	case *Receipt, *Lift, *Report:
		cause = &t.Monitoring
	default:
		cause = &t.Extra
	}
	*cause += c * rest
}

// isEmptyAck reports whether an Ack acknowledges only empty batches.
func (n *Node) isEmptyAck(m *Ack) bool {
	for i := range m.Sums {
		if string(m.Sums[i].Hash) != string(n.emptyHash) {
			return false
		}
	}
	return true
}
