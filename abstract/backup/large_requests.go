// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// An operation near protocols.MaxOperation does not fit into one request of the inner protocol together with its
// header. The client then orders two. The head is an Ask for no instance with the first headSize bytes. The tail is the
// Ask with the remaining bytes, followed by tailMark. Without adaptive switching, replicas ignore both.
const (
	headSize = 64
	tailMark = 0xc1 // MessagePack does not use it
	// maxHeadDistance bounds the requests between the two. A client whose tail comes later sends both again.
	maxHeadDistance = recent / 2
)

// split returns the operations of the inner protocol that carry a request.
func split(a Ask) [][]byte {
	op := encode(&a)
	if len(op) <= protocols.MaxOperation || len(a.Op) <= protocols.MaxOperation/2 {
		return [][]byte{op}
	}
	if len(a.Init) > 0 { // another node has to start the Backup
		a.Init = nil
		return split(a)
	}
	head := Ask{Timestamp: a.Timestamp, Op: a.Op[:headSize]}
	a.Op = a.Op[headSize:]
	return [][]byte{encode(&head), append(encode(&a), tailMark)}
}

// joined returns the request whose tail has this number, or an Ask for no instance. known is false if the result
// depends on requests that the order does not have.
func (o *order) joined(number uint64) (m Ask, known bool) {
	tail := o.at(number)
	rest, err := m.UnmarshalMsg(tail.op)
	if err != nil || !slices.Equal(rest, []byte{tailMark}) || len(m.Init) > 0 || len(m.Op) > protocols.MaxOperation-headSize {
		return Ask{}, true
	}
	for i := number - 1; i > 0 && number-i <= maxHeadDistance; i-- {
		a := o.at(i)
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
