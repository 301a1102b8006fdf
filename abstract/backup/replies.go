// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// A client needs two replies to each request: the inner protocol's REPLY, whose result is empty, and RESP. With
// adaptive switching, RESP travels as that result. Clients of older releases get separate messages.
const (
	// mergedRepliesFlag is a bit that a client sets in its timestamps for the inner protocol. It indicates that the
	// client accepts a RESP embedded in the inner protocol's REPLY.
	mergedRepliesFlag = 1 << 31
	maxMergedResult   = protocols.MaxOperation - 3*binary.MaxVarintLen64
)

// outbox holds back a RESP so that it can be merged into the inner protocol's reply to the same client. It is flushed
// when the inner protocol's handler returns.
type outbox struct {
	buffering bool // set while a handler of the inner protocol is running
	client    protocols.NodeID
	resp      *abstract.Resp
}

// Reply sends RESP of an adaptive Backup.
func (b *instance) Reply(client protocols.NodeID, m *abstract.Resp) {
	b.flushOutbox()
	b.outbox.client = client
	b.outbox.resp = m
	if !b.outbox.buffering {
		b.flushOutbox()
	}
}

func (b *instance) flushOutbox() {
	if o := &b.outbox; o.resp != nil {
		b.replica.Env().Send(o.client, o.resp)
		o.resp = nil
	}
}

// merge returns m with the buffered RESP as its result if m is a suitable REPLY, and otherwise m unchanged.
func (o *outbox) merge(to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	reply, ok := m.(*protocols.Reply)
	if !ok || o.resp == nil || to != o.client || reply.Timestamp&mergedRepliesFlag == 0 ||
		len(o.resp.Result) > maxMergedResult {
		return m
	}
	merged, result := *reply, make([]byte, 0, 3*binary.MaxVarintLen64+len(o.resp.Result))
	for _, v := range [...]uint64{o.resp.Instance, o.resp.Timestamp, o.resp.Position} {
		result = binary.AppendUvarint(result, v)
	}
	merged.Result, o.resp = append(result, o.resp.Result...), nil
	return &merged
}

// splitMergedReply separates the inner protocol's REPLY from the RESP that outbox.merge added to it. resp is nil if the
// message contains no RESP.
func splitMergedReply(m protocols.Message) (inner protocols.Message, resp *abstract.Resp) {
	reply, ok := m.(*protocols.Reply)
	if !ok || len(reply.Result) == 0 {
		return m, nil
	}
	resp = &abstract.Resp{Result: reply.Result}
	for _, field := range [...]*uint64{&resp.Instance, &resp.Timestamp, &resp.Position} {
		v, n := binary.Uvarint(resp.Result)
		if n <= 0 {
			return m, nil
		}
		*field, resp.Result = v, resp.Result[n:]
	}
	empty := *reply
	empty.Result = nil
	return &empty, resp
}
