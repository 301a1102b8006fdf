// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// startGap separates the first operations of successive hosts.
const startGap = 100 * time.Microsecond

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

	env     protocols.Env
	seq     int         // of the latest operation
	answers map[int]int // replies or votes per open operation
	outbox  []outgoing
}

type outgoing struct {
	to      int
	message *message
}

func (n *node) Start(env protocols.Env, _ protocols.Boot) {
	n.env, n.answers = env, map[int]int{}
	if len(n.targets) == 0 {
		return
	}
	for range n.row.Window {
		env.SetTimer(time.Duration(n.self)*startGap, timerBegin, 0)
	}
}

func (n *node) Timeout(t protocols.Timer) {
	if t.Kind == timerBegin {
		n.begin()
		n.completeRounds()
	}
	n.write()
}

func (n *node) Receive(e *protocols.Envelope, received protocols.Message, _ protocols.Verdicts) {
	m, ok := received.(*message)
	if !ok { // a notice of dropped messages
		n.meter.overflow = true
		return
	}
	switch m.kind {
	case request:
		n.send(int(e.From), reply, *m)
	case batch:
		if n.self < n.row.N-1 {
			n.send(n.self+1, batch, *m)
		} else {
			n.send(0, reply, *m)
		}
	case reply:
		n.onReply(m)
	case vote:
		n.answers[m.seq]++
		n.completeRounds()
	case sample:
		n.meter.record(m.began, n.env.Now())
	}
	n.write()
}

// begin starts an operation.
func (n *node) begin() {
	n.seq++
	m := message{seq: n.seq, began: n.env.Now()}
	for _, to := range n.targets {
		for range n.row.Count - 1 {
			n.send(to, part, m)
		}
		n.send(to, n.kind, m)
	}
	if n.kind == sample {
		n.env.SetTimer(n.row.Pause, timerBegin, 0)
	}
}

func (n *node) onReply(m *message) {
	if n.answers[m.seq]++; n.answers[m.seq] < len(n.targets) {
		return
	}
	delete(n.answers, m.seq)
	n.meter.record(m.began, n.env.Now())
	if n.row.Pause > 0 {
		n.env.SetTimer(n.row.Pause, timerBegin, 0)
	} else {
		n.begin()
	}
}

// completeRounds advances while the current round has all votes. Votes can arrive before their round begins here.
func (n *node) completeRounds() {
	for n.answers[n.seq] == len(n.targets) {
		delete(n.answers, n.seq)
		if n.self == 0 {
			n.meter.record(n.env.Now(), n.env.Now()) // rounds are only counted
		}
		n.begin()
	}
}

// send queues a message of the same operation as m.
func (n *node) send(to int, k kind, m message) {
	m.kind, m.size = k, n.row.Size
	if k == reply {
		m.size = n.row.Reply
	}
	n.outbox = append(n.outbox, outgoing{to, &m})
}

// write sends one queued message, and leaves the rest to further handlers at the same time. The simulator would combine
// the messages of one handler into one write, whereas the references write each message separately.
func (n *node) write() {
	if len(n.outbox) == 0 {
		return
	}
	n.env.Send(protocols.NodeID(n.outbox[0].to), n.outbox[0].message)
	if n.outbox = n.outbox[1:]; len(n.outbox) > 0 {
		n.env.SetTimer(0, timerWrite, 0)
	}
}
