// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// maxFutureMessages limits the messages buffered per sender for views that this replica has not entered yet.
const maxFutureMessages = 1024

// futureBuffer holds normal-case messages for views that this replica has not entered yet, in arrival order. The counts
// always match messages, and enforce each sender's quota.
type futureBuffer struct {
	messages      []futureMessage
	messageCount  []int // per sender
	proposalCount []int // per sender; PRE-PREPAREs only
}

type futureMessage struct {
	from     protocols.NodeID
	view     uint64
	msg      protocols.Message
	verdicts protocols.Verdicts
}

func newFutureBuffer(n int) futureBuffer {
	return futureBuffer{messageCount: make([]int, n), proposalCount: make([]int, n)}
}

// dropBelow discards the buffered messages of views below low.
func (b *futureBuffer) dropBelow(low uint64) {
	held := b.messages
	b.messages = b.messages[:0]
	clear(b.messageCount)
	clear(b.proposalCount)
	for _, f := range held {
		if f.view >= low {
			b.messageCount[f.from]++
			if f.msg.Tag() == TagPrePrepare {
				b.proposalCount[f.from]++
			}
			b.messages = append(b.messages, f)
		}
	}
	clear(held[len(b.messages):])
}

// bufferFuture buffers a message for a view that this replica has not entered yet. Each sender has a quota. Proposals
// are large, so only their view's primary may send them, and at most one window of them. Excess messages are dropped,
// and retransmitted later in response to STATUS.
func (o *Orderer) bufferFuture(from protocols.NodeID, view uint64, m protocols.Message, v protocols.Verdicts) {
	if o.future.messageCount[from] >= min(maxFutureMessages, 4*o.cfg.Window) || o.learner != nil {
		return
	}
	if p, ok := m.(*PrePrepare); ok {
		// The new view's window may start up to one window above this replica's low watermark.
		if from != o.cfg.Primary(view) || p.Seq <= o.h || p.Seq-o.h > 2*uint64(o.cfg.Window) ||
			!o.withinBatchLimits(p.Requests) || o.future.proposalCount[from] >= o.cfg.Window {
			return
		}
		o.future.proposalCount[from]++
	}
	o.future.messageCount[from]++
	o.future.messages = append(o.future.messages, futureMessage{from, view, m, v})
}

// replayFuture handles the buffered messages of the view that was just entered.
func (o *Orderer) replayFuture() {
	var current []futureMessage
	for _, f := range o.future.messages {
		if f.view == o.view {
			current = append(current, f)
		}
	}
	o.future.dropBelow(o.view + 1)
	for _, f := range current {
		switch m := f.msg.(type) {
		case *PrePrepare:
			o.onPrePrepare(f.from, m, f.verdicts)
		case *Prepare:
			o.onPrepare(f.from, m)
		case *Commit:
			o.onCommit(f.from, m)
		}
	}
}
