// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// maxFutureMessages limits the messages buffered per sender for views that this replica has not entered yet.
const maxFutureMessages = 1024

// futureViewBuffer holds normal-case messages for views that this replica has not entered yet, in arrival order. It
// counts each sender's buffered messages and PRE-PREPAREs, to enforce that sender's quota.
type futureViewBuffer struct {
	messages           []futureMessage
	messagesPerSender  []int
	proposalsPerSender []int
}

type futureMessage struct {
	from     protocols.NodeID
	view     uint64
	msg      protocols.Message
	verdicts protocols.Verdicts
}

func newFutureBuffer(n int) futureViewBuffer {
	return futureViewBuffer{messagesPerSender: make([]int, n), proposalsPerSender: make([]int, n)}
}

// dropBelow discards the buffered messages of views below low.
func (b *futureViewBuffer) dropBelow(low uint64) {
	held := b.messages
	b.messages = b.messages[:0]
	clear(b.messagesPerSender)
	clear(b.proposalsPerSender)
	for _, f := range held {
		if f.view >= low {
			b.messagesPerSender[f.from]++
			if f.msg.Tag() == TagPrePrepare {
				b.proposalsPerSender[f.from]++
			}
			b.messages = append(b.messages, f)
		}
	}
	clear(held[len(b.messages):])
}

// bufferForFutureView buffers a message for a view that this replica has not entered yet. Each sender has a quota.
// Proposals are large, so only their view's primary may send them, and at most one window of them. Excess messages are
// dropped, and retransmitted later in response to STATUS.
func (o *Orderer) bufferForFutureView(from protocols.NodeID, view uint64, m protocols.Message, v protocols.Verdicts) {
	if o.futureViews.messagesPerSender[from] >= min(maxFutureMessages, 4*o.cfg.Window) || o.learner != nil {
		return
	}
	if p, ok := m.(*PrePrepare); ok {
		// Accept slots up to two windows above the low watermark, because the future view may start from a checkpoint
		// that is one window ahead of this replica's.
		if from != o.cfg.Primary(view) || p.Seq <= o.lowWatermark || p.Seq-o.lowWatermark > 2*uint64(o.cfg.Window) ||
			!o.withinBatchLimits(p.Requests) || o.futureViews.proposalsPerSender[from] >= o.cfg.Window {
			return
		}
		o.futureViews.proposalsPerSender[from]++
	}
	o.futureViews.messagesPerSender[from]++
	o.futureViews.messages = append(o.futureViews.messages, futureMessage{from, view, m, v})
}

// replayBufferedMessages handles the buffered messages of the view that was just entered.
func (o *Orderer) replayBufferedMessages() {
	var current []futureMessage
	for _, f := range o.futureViews.messages {
		if f.view == o.view {
			current = append(current, f)
		}
	}
	o.futureViews.dropBelow(o.view + 1)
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
