// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// messageRing is a ring buffer of the most recent messages.
type messageRing struct {
	capacity, nextIndex int
	seen                []storedMessage
}

type storedMessage struct {
	path string
	m    protocols.WireMessage
}

func (r *messageRing) add(path string, m protocols.WireMessage) {
	if len(r.seen) < r.capacity {
		r.seen = append(r.seen, storedMessage{path, m})
		return
	}
	r.seen[r.nextIndex] = storedMessage{path, m}
	r.nextIndex = (r.nextIndex + 1) % r.capacity
}

func (r *messageRing) randomMessage(l *lane) (storedMessage, bool) {
	if len(r.seen) == 0 {
		return storedMessage{}, false
	}
	return r.seen[l.rand().IntN(len(r.seen))], true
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
	rate             int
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
	rate, instead := o.Int("rate"), o.Bool("instead")
	return func() attacker {
		return &staleAttack{rate: rate, replacesOriginal: instead, recentMessages: messageRing{capacity: 64}}
	}
}

func (a *staleAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	old, ok := a.recentMessages.randomMessage(l)
	a.recentMessages.add(e.Path(), m)
	if !ok || !l.chance(a.rate) {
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
	rate           int
	recentMessages messageRing
}

func newReplay(_ *protocols.Config, o protocols.Options) func() attacker {
	rate := o.Int("rate")
	return func() attacker { return &replayAttack{rate: rate, recentMessages: messageRing{capacity: 64}} }
}

func (a *replayAttack) receive(l *lane, e *protocols.Envelope, m protocols.WireMessage) {
	old, ok := a.recentMessages.randomMessage(l)
	a.recentMessages.add(e.Path, m)
	if ok && l.chance(a.rate) {
		l.resend(old)
	}
}

// floodAttack sends periodic bursts of recent messages.
type floodAttack struct {
	interval         time.Duration
	burst, sendsLeft int
	recentMessages   messageRing
}

func floodOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "every", Kind: protocols.OptionDuration, Default: int64(10 * time.Millisecond), Min: int64(time.Microsecond), Max: maxDurationOption, Doc: "time between bursts"},
		{Name: "burst", Kind: protocols.OptionInt, Default: 5, Min: 1, Max: 10000, Doc: "messages per replica in a burst"},
		{Name: "limit", Kind: protocols.OptionInt, Default: 20000, Min: 1, Max: 1 << 40, Doc: "total messages per replica"},
	}
}

func newFlood(_ *protocols.Config, o protocols.Options) func() attacker {
	a := floodAttack{interval: o.Duration("every"), burst: o.Int("burst"), sendsLeft: o.Int("limit"), recentMessages: messageRing{capacity: 16}}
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
	for range a.burst {
		if r, ok := a.recentMessages.randomMessage(l); ok && l.isActive() && a.sendsLeft > 0 {
			a.sendsLeft--
			l.resend(r)
		}
	}
	if a.sendsLeft > 0 && (l.until == 0 || l.age() < l.until) {
		l.setTimer(a.interval, 0)
	}
}
