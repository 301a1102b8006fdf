// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// hostStartStagger staggers the start: each host begins its first operation this long after the previous host.
const hostStartStagger = 100 * time.Microsecond

// Kinds of timer.
const (
	timerBegin = iota
	timerWrite
)

// node generates and answers the traffic of one host.
type node struct {
	row     *Row
	meter   *meter
	self    int
	kind    kind
	targets []int

	env          protocols.Env
	seq          int         // sequence number of the latest operation
	answerCounts map[int]int // replies or votes per open operation
	outbox       []outgoing
}

type outgoing struct {
	to      int
	message *message
}

func (n *node) Start(env protocols.Env, _ protocols.Boot) {
	n.env, n.answerCounts = env, map[int]int{}
	if len(n.targets) == 0 {
		return
	}
	for range n.row.Window {
		env.SetTimer(time.Duration(n.self)*hostStartStagger, timerBegin, 0)
	}
}

func (n *node) Timeout(t protocols.Timer) {
	if t.Kind == timerBegin {
		n.beginOperation()
		n.completeRounds()
	}
	n.write()
}

func (n *node) Receive(e *protocols.Envelope, received protocols.Message, _ protocols.Verdicts) {
	m, ok := received.(*message)
	if !ok { // the simulator reports that it has dropped messages
		n.meter.hasDroppedMessages = true
		return
	}
	switch m.kind {
	case kindRequest:
		n.send(int(e.From), kindReply, *m)
	case kindBatch:
		if n.self < n.row.N-1 {
			n.send(n.self+1, kindBatch, *m)
		} else {
			n.send(0, kindReply, *m)
		}
	case kindReply:
		n.onReply(m)
	case kindVote:
		n.answerCounts[m.seq]++
		n.completeRounds()
	case kindSample:
		n.meter.record(m.startedAt, n.env.Now())
	}
	n.write()
}

// beginOperation starts an operation.
func (n *node) beginOperation() {
	n.seq++
	m := message{seq: n.seq, startedAt: n.env.Now()}
	for _, to := range n.targets {
		for range n.row.Count - 1 {
			n.send(to, kindRequestFragment, m)
		}
		n.send(to, n.kind, m)
	}
	if n.kind == kindSample {
		n.env.SetTimer(n.row.Pause, timerBegin, 0)
	}
}

func (n *node) onReply(m *message) {
	if n.answerCounts[m.seq]++; n.answerCounts[m.seq] < len(n.targets) {
		return
	}
	delete(n.answerCounts, m.seq)
	n.meter.record(m.startedAt, n.env.Now())
	if n.row.Pause > 0 {
		n.env.SetTimer(n.row.Pause, timerBegin, 0)
	} else {
		n.beginOperation()
	}
}

// completeRounds starts the next round once all votes for the current round have arrived. It loops, because the votes
// for the next round may have arrived already.
func (n *node) completeRounds() {
	for n.answerCounts[n.seq] == len(n.targets) {
		delete(n.answerCounts, n.seq)
		if n.self == 0 {
			n.meter.record(n.env.Now(), n.env.Now()) // count the round, without a latency
		}
		n.beginOperation()
	}
}

// send queues a message that belongs to the same operation as m.
func (n *node) send(to int, k kind, m message) {
	m.kind, m.size = k, n.row.Size
	if k == kindReply {
		m.size = n.row.Reply
	}
	n.outbox = append(n.outbox, outgoing{to, &m})
}

// write sends one queued message, and sets a zero-delay timer to send the next. The simulator would combine the
// messages of one handler into one write, whereas the reference measurements write each message separately.
func (n *node) write() {
	if len(n.outbox) == 0 {
		return
	}
	n.env.Send(protocols.NodeID(n.outbox[0].to), n.outbox[0].message)
	if n.outbox = n.outbox[1:]; len(n.outbox) > 0 {
		n.env.SetTimer(0, timerWrite, 0)
	}
}
