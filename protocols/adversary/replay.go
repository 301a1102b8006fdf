// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// messageRing is a ring buffer of the most recent messages.
type messageRing struct {
	capacity, nextIndex int
	messages            []storedMessage
}

type storedMessage struct {
	path string
	m    protocols.WireMessage
}

func (r *messageRing) add(path string, m protocols.WireMessage) {
	if len(r.messages) < r.capacity {
		r.messages = append(r.messages, storedMessage{path, m})
		return
	}
	r.messages[r.nextIndex] = storedMessage{path, m}
	r.nextIndex = (r.nextIndex + 1) % r.capacity
}

func (r *messageRing) randomMessage(l *lane) (storedMessage, bool) {
	if len(r.messages) == 0 {
		return storedMessage{}, false
	}
	return r.messages[l.rand().IntN(len(r.messages))], true
}

// resend sends a stored message to the replicas, on its original path.
func (l *lane) resend(r storedMessage) {
	if e := l.envs[r.path]; e != nil {
		outsiders, _ := l.split(l.cfg.Replicas, l.isOutsider)
		sendUnchanged(e, outsiders, r.m)
	}
}

// staleAttack resends the node's own earlier messages.
type staleAttack struct {
	honest
	attackPermille   int
	replacesOriginal bool
	recentMessages   messageRing
}

func staleOptions() []protocols.Option {
	return []protocols.Option{
		rateOption(300, "messages attacked per 1,000"),
		{Name: "instead", Kind: protocols.OptionBool, Doc: "whether the old message replaces the new one"},
	}
}

func newStale(_ *protocols.Config, o protocols.Options) func() attacker {
	attackPermille, instead := o.Int("rate"), o.Bool("instead")
	return func() attacker {
		return &staleAttack{attackPermille: attackPermille, replacesOriginal: instead, recentMessages: messageRing{capacity: 64}}
	}
}

func (a *staleAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	old, ok := a.recentMessages.randomMessage(l)
	a.recentMessages.add(e.Path(), m)
	if !ok || !l.chance(a.attackPermille) {
		sendUnchanged(e, to, m)
		return
	}
	outsiders, peers := l.split(to, l.isOutsider)
	if !a.replacesOriginal {
		sendUnchanged(e, outsiders, m)
	}
	sendUnchanged(e, peers, m)
	if e := l.envs[old.path]; e != nil {
		sendUnchanged(e, outsiders, old.m)
	}
}

// replayAttack resends messages received from other nodes.
type replayAttack struct {
	honest
	attackPermille int
	recentMessages messageRing
}

func newReplay(_ *protocols.Config, o protocols.Options) func() attacker {
	attackPermille := o.Int("rate")
	return func() attacker {
		return &replayAttack{attackPermille: attackPermille, recentMessages: messageRing{capacity: 64}}
	}
}

func (a *replayAttack) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	old, ok := a.recentMessages.randomMessage(l)
	a.recentMessages.add(e.Path, m)
	if ok && l.chance(a.attackPermille) {
		l.resend(old)
	}
}

// floodAttack sends periodic bursts of recent messages.
type floodAttack struct {
	interval             time.Duration
	burstSize, sendsLeft int
	recentMessages       messageRing
}

func floodOptions() []protocols.Option {
	return []protocols.Option{
		{
			Name: "every", Kind: protocols.OptionDuration, Default: int64(10 * time.Millisecond),
			Min: int64(time.Microsecond), Max: maxDurationOption,
			Doc: "time between bursts",
		},
		{Name: "burst", Kind: protocols.OptionInt, Default: 5, Min: 1, Max: 10000, Doc: "messages per replica in a burst"},
		{Name: "limit", Kind: protocols.OptionInt, Default: 20000, Min: 1, Max: 1 << 40, Doc: "total messages per replica"},
	}
}

func newFlood(_ *protocols.Config, o protocols.Options) func() attacker {
	a := floodAttack{interval: o.Duration("every"), burstSize: o.Int("burst"), sendsLeft: o.Int("limit"), recentMessages: messageRing{capacity: 16}}
	return func() attacker { c := a; return &c }
}

func (a *floodAttack) start(l *lane) { l.setTimer(max(a.interval, l.after), 0) }

func (a *floodAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	a.recentMessages.add(e.Path(), m)
	sendUnchanged(e, to, m)
}

func (a *floodAttack) receive(_ *lane, e *protocols.Envelope, m protocols.WireMessage) {
	a.recentMessages.add(e.Path, m)
}

func (a *floodAttack) timeout(l *lane, _ uint64) {
	for range a.burstSize {
		if r, ok := a.recentMessages.randomMessage(l); ok && l.isActive() && a.sendsLeft > 0 {
			a.sendsLeft--
			l.resend(r)
		}
	}
	if a.sendsLeft > 0 && (l.until == 0 || l.age() < l.until) {
		l.setTimer(a.interval, 0)
	}
}
