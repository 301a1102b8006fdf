// SPDX-License-Identifier: Apache-2.0

package netsim_test

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/tinylib/msgp/msgp"
)

// This codec is written by hand. With one Go type per message, msgp can generate it (see go doc ./protocols).

func (m *Message) Tag() protocols.Tag { return m.Kind }

func (m *Message) Msgsize() int {
	size := 5*msgp.Uint64Size + msgp.ArrayHeaderSize
	for i := range m.Entries {
		size += msgp.Uint64Size + m.Entries[i].Request.Msgsize()
	}
	return size
}

func (m *Message) MarshalMsg(b []byte) (_ []byte, err error) {
	for _, x := range []uint64{m.Term, m.Index, m.Last, m.Decided} {
		b = msgp.AppendUint64(b, x)
	}
	b = msgp.AppendArrayHeader(b, uint32(len(m.Entries)))
	for i := 0; i < len(m.Entries) && err == nil; i++ {
		b, err = m.Entries[i].Request.MarshalMsg(msgp.AppendUint64(b, m.Entries[i].Term))
	}
	return b, err
}

func (m *Message) UnmarshalMsg(b []byte) (_ []byte, err error) {
	for _, x := range []*uint64{&m.Term, &m.Index, &m.Last, &m.Decided} {
		if *x, b, err = msgp.ReadUint64Bytes(b); err != nil {
			return b, err
		}
	}
	n, b, err := msgp.ReadArrayHeaderBytes(b)
	if n > maxBatchEntries {
		return b, msgp.ArrayError{Wanted: maxBatchEntries, Got: n}
	}
	m.Entries = make([]Entry, n)
	for i := 0; i < len(m.Entries) && err == nil; i++ {
		if m.Entries[i].Term, b, err = msgp.ReadUint64Bytes(b); err == nil {
			b, err = m.Entries[i].Request.UnmarshalMsg(b)
		}
	}
	return b, err
}
