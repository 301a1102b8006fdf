// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// An operation near protocols.MaxOperation does not fit into one inner request together with its header, so the client
// splits it in two. The head is an Ask for instance 0 with the first headSize bytes. The tail is the Ask with the
// remaining bytes, followed by tailMark. Without adaptive switching, replicas ignore both.
const (
	headSize = 64
	tailMark = 0xc1 // a byte that starts no MessagePack value
	// maxSplitRequestGap is the maximum number of log positions between the two parts (head and tail) of a split
	// request. If they are ordered further apart, the client has to resend both.
	maxSplitRequestGap = retainedRequests / 2
)

// splitRequest returns the operations of the inner protocol that carry a request.
func splitRequest(a Ask) [][]byte {
	op := encode(&a)
	if len(op) <= protocols.MaxOperation || len(a.Op) <= protocols.MaxOperation/2 {
		return [][]byte{op}
	}
	if len(a.Init) > 0 { // drop the proof to save space; another node must start the Backup
		a.Init = nil
		return splitRequest(a)
	}
	head := Ask{Timestamp: a.Timestamp, Op: a.Op[:headSize]}
	a.Op = a.Op[headSize:]
	return [][]byte{encode(&head), append(encode(&a), tailMark)}
}

// reassemble returns the split request whose tail is at the given position, or a zero Ask if there is none. known is
// false if the head may be among the pruned entries.
func (o *orderLog) reassemble(number uint64) (m Ask, known bool) {
	tail := o.entryAt(number)
	rest, err := m.UnmarshalMsg(tail.op)
	if err != nil || !slices.Equal(rest, []byte{tailMark}) || len(m.Init) > 0 ||
		len(m.Op) > protocols.MaxOperation-headSize {
		return Ask{}, true
	}
	maxGap := uint64(min(maxSplitRequestGap, o.window(number, maxSplitGapBundleBytes)))
	for i := number - 1; i > 0 && number-i <= maxGap; i-- {
		a := o.entryAt(i)
		if a == nil {
			return m, false
		}
		if a.client != tail.client {
			continue
		}
		if head, _ := decode(a.op); head.Instance == 0 && head.Timestamp == m.Timestamp && len(head.Op) == headSize {
			m.Op = slices.Concat(head.Op, m.Op)
			return m, true
		}
		break
	}
	return Ask{}, true
}
