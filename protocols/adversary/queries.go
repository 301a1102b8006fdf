// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Bounds on the queries that the attack stores.
const (
	maxQueryKinds     = 16
	maxQueriesPerKind = 256
)

// queryAttack follows the protocol, but also keeps asking the other replicas for data that the attacker already has.
type queryAttack struct {
	interval  time.Duration
	sendsLeft int
	kinds     []queryKind
}

// queryKind stores queries of one kind. A kind is identified by the type of the message from which the query was
// derived, and by the query's index in the result of MessageType.Questions.
type queryKind struct {
	sourceTag     protocols.Tag
	index         int
	latest        storedMessage
	recentQueries messageRing
}

func questionOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "every", Kind: protocols.OptionDuration, Default: int64(20 * time.Millisecond), Min: int64(time.Microsecond), Max: maxDurationOption,
			Doc: "time between bursts; a burst sends each replica one query of each kind",
		},
		{Name: "limit", Kind: protocols.OptionInt, Default: 20000, Min: 1, Max: 1 << 40, Doc: "total queries per replica"},
	}
}

func newQuestions(_ *protocols.Config, o protocols.Options) func() attacker {
	every, limit := o.Duration("every"), o.Int("limit")
	return func() attacker { return &queryAttack{interval: every, sendsLeft: limit} }
}

func (a *queryAttack) start(l *lane) { l.setTimer(max(a.interval, l.after), 0) }

func (a *queryAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	a.storeQueries(l, e.Path(), m)
	sendUnchanged(e, to, m)
}

func (a *queryAttack) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	a.storeQueries(l, e.Path, m)
}

// storeQueries stores the queries that can be derived from a message.
func (a *queryAttack) storeQueries(l *lane, path string, m protocols.WireMessage) {
	mt := l.table.Lookup(m.Tag())
	if mt == nil || mt.Questions == nil {
		return
	}
	for i, q := range mt.Questions(m, l.cfg.N) {
		at := slices.IndexFunc(a.kinds, func(k queryKind) bool { return k.sourceTag == mt.Tag && k.index == i })
		if at < 0 {
			if at = len(a.kinds); at == maxQueryKinds {
				return
			}
			a.kinds = append(a.kinds, queryKind{sourceTag: mt.Tag, index: i, recentQueries: messageRing{capacity: maxQueriesPerKind}})
		}
		k := &a.kinds[at]
		k.latest = storedMessage{path, q.Message}
		if q.Outer {
			k.latest.path = protocols.OuterPath(path)
		}
		k.recentQueries.add(k.latest.path, q.Message)
	}
}

// timeout sends one query of each kind. With equal probability, that query is the latest of its kind or a random stored
// query.
func (a *queryAttack) timeout(l *lane, _ uint64) {
	for i := 0; i < len(a.kinds) && l.isActive() && a.sendsLeft > 0; i++ {
		q := a.kinds[i].latest
		if l.chance(500) {
			q, _ = a.kinds[i].recentQueries.randomMessage(l)
		}
		a.sendsLeft--
		l.resend(q)
	}
	if len(a.kinds) == 0 {
		a.sendsLeft-- // count down even with no queries to send, so that the timer eventually stops
	}
	if a.sendsLeft > 0 && (l.until == 0 || l.age() < l.until) {
		l.setTimer(a.interval, 0)
	}
}
