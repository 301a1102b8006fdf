// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Bounds on the queries that the attack stores.
const (
	maxQuestionKinds = 16
	maxQuestionsKept = 256 // of each kind
)

// questions follows the protocol and also keeps asking the other replicas for data that it already has.
type questions struct {
	every time.Duration
	limit int
	kinds []questionKind
}

// questionKind holds the queries that one message type yields at one index of MessageType.Questions.
type questionKind struct {
	source protocols.Tag
	index  int
	latest storedMessage
	memory messageRing
}

func questionOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "every", Kind: protocols.OptionDuration, Default: int64(20 * time.Millisecond), Min: int64(time.Microsecond), Max: hour,
			Doc: "time between bursts; a burst sends each replica one query of each kind",
		},
		{Name: "limit", Kind: protocols.OptionInt, Default: 20000, Min: 1, Max: 1 << 40, Doc: "total queries per replica"},
	}
}

func newQuestions(_ *protocols.Config, o protocols.Options) func() attacker {
	every, limit := o.Duration("every"), o.Int("limit")
	return func() attacker { return &questions{every: every, limit: limit} }
}

func (a *questions) start(l *lane) { l.setTimer(max(a.every, l.after), 0) }

func (a *questions) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	a.learn(l, e.Path(), m)
	pass(e, to, m)
}

func (a *questions) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	a.learn(l, e.Path, m)
}

// learn stores the queries that can be derived from a message.
func (a *questions) learn(l *lane, path string, m protocols.WireMessage) {
	mt := l.table.Lookup(m.Tag())
	if mt == nil || mt.Questions == nil {
		return
	}
	for i, q := range mt.Questions(m, l.cfg.N) {
		at := slices.IndexFunc(a.kinds, func(k questionKind) bool { return k.source == mt.Tag && k.index == i })
		if at < 0 {
			if at = len(a.kinds); at == maxQuestionKinds {
				return
			}
			a.kinds = append(a.kinds, questionKind{source: mt.Tag, index: i, memory: messageRing{bound: maxQuestionsKept}})
		}
		k := &a.kinds[at]
		if k.latest = (storedMessage{path, q.Message}); q.Outer {
			k.latest.path = protocols.OuterPath(path)
		}
		k.memory.add(k.latest.path, q.Message)
	}
}

// timeout sends one query of each kind: with equal probability the latest or a random stored query.
func (a *questions) timeout(l *lane, _ uint64) {
	for i := 0; i < len(a.kinds) && l.active() && a.limit > 0; i++ {
		q := a.kinds[i].latest
		if l.chance(500) {
			q, _ = a.kinds[i].memory.random(l)
		}
		a.limit--
		l.resend(q)
	}
	if len(a.kinds) == 0 {
		a.limit-- // a lane without questions must not keep its timer running forever
	}
	if a.limit > 0 && (l.until == 0 || l.age() < l.until) {
		l.setTimer(a.every, 0)
	}
}
