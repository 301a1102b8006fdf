// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// maxTrickledRequests is the maximum length of one queue of a trickler. Further requests are dropped.
const maxTrickledRequests = 1 << 16

func trickleAttack() protocols.Attack {
	return protocols.Attack{
		Name: Trickle, Doc: "a replica serves requests in order, but ever more slowly, and reports progress to every probe",
		Options: []protocols.Option{
			durationOption("gap", 200*time.Millisecond, "final interval between two requests"),
			durationOption("ramp", 0, "time from the first request until the final interval is reached"),
		},
		New: func(_ *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
			return trickle{finalGap: o.Duration("gap"), rampTime: o.Duration("ramp")}
		},
	}
}

type trickle struct{ finalGap, rampTime time.Duration }

func (trickle) Env(_ int, inner protocols.Env) protocols.Env { return inner }

func (t trickle) Node(_ int, inner protocols.Node) protocols.Node {
	return &trickler{Node: inner, trickle: t}
}

// trickler holds back the requests that a replica receives. Each nested protocol has its own queue and its own ramp, so
// that a Backup's primary slows down as gradually as the fast instance before it.
type trickler struct {
	protocols.Node
	trickle
	env, timerEnv protocols.Env
	queues        []*trickleQueue // the index is the argument of the queue's timer
}

// trickleQueue holds the requests for one path.
//
// Invariant: the queue's timer runs exactly while deliveries is not empty.
type trickleQueue struct {
	path       string
	startedAt  protocols.Time
	deliveries []heldRequest // oldest first
	held       map[protocols.RequestKey]bool
}

type heldRequest struct {
	key     protocols.RequestKey
	deliver func()
}

func (n *trickler) Start(env protocols.Env, boot protocols.Boot) {
	n.env, n.timerEnv, n.queues = env, env.Sub(Trickle), nil
	n.Node.Start(env, boot)
}

func (n *trickler) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if p, ok := m.(*probe.Probe); ok {
		env := n.envAt(e.Path)
		env.Send(e.From, &probe.Busy{Timestamp: p.Timestamp, Round: p.Round, Held: true, Final: true})
		env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: e.From, Note: NoteFalseAnswer})
		return
	}
	var keys []protocols.RequestKey
	_, isRequest := m.(*protocols.Request) // unlike a proposal, a request that a replica relays is held back too
	if b, ok := m.(protocols.Bringer); ok && (isRequest || e.From.IsClient()) {
		keys = b.Brings(nil)
	}
	if len(keys) == 0 {
		n.Node.Receive(e, m, v)
		return
	}
	index := n.queueIndex(e.Path)
	q, envelope := n.queues[index], *e
	if q.held[keys[0]] || len(q.deliveries) == maxTrickledRequests {
		return
	}
	q.held[keys[0]] = true
	q.deliveries = append(q.deliveries, heldRequest{keys[0], func() { n.Node.Receive(&envelope, m, v) }})
	if len(q.deliveries) == 1 {
		n.scheduleDelivery(index)
	}
}

func (n *trickler) Timeout(t protocols.Timer) {
	if t.Path != n.timerEnv.Path() {
		n.Node.Timeout(t)
		return
	}
	q := n.queues[t.Arg]
	next := q.deliveries[0]
	q.deliveries = q.deliveries[1:]
	delete(q.held, next.key)
	if len(q.deliveries) > 0 {
		n.scheduleDelivery(int(t.Arg))
	}
	next.deliver()
}

func (n *trickler) scheduleDelivery(index int) {
	gap := n.finalGap
	if age := n.env.Now().Sub(n.queues[index].startedAt); age < n.rampTime {
		gap = n.finalGap / 1000 * (1000 * age / n.rampTime)
	}
	n.timerEnv.SetTimer(max(gap, 1), 0, uint64(index))
}

func (n *trickler) queueIndex(path string) int {
	for i, q := range n.queues {
		if q.path == path {
			return i
		}
	}
	n.queues = append(n.queues, &trickleQueue{path: path, startedAt: n.env.Now(), held: make(map[protocols.RequestKey]bool)})
	return len(n.queues) - 1
}

// envAt returns the Env of the nested protocol with the given path.
func (n *trickler) envAt(path string) protocols.Env {
	env := n.env
	for label := range strings.FieldsFuncSeq(strings.TrimPrefix(path, env.Path()), func(r rune) bool { return r == '/' }) {
		env = env.Sub(label)
	}
	return env
}
