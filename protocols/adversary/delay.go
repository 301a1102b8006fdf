// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// maxHeldMessages bounds the number of messages that a node holds back during the attack "delay".
const maxHeldMessages = 4096

// delayAttack holds messages back.
type delayAttack struct {
	honest
	duration      time.Duration
	class         string
	victims       victims
	nextMessageID uint64
	held          map[uint64]heldMessage
}

type heldMessage struct {
	env protocols.Env
	to  protocols.Group
	m   protocols.WireMessage
}

func delayOptions() []protocols.Option {
	return append([]protocols.Option{
		{
			Name: "by", Kind: protocols.OptionDuration, Default: int64(400 * time.Millisecond),
			Min: 1, Max: maxDurationOption,
			Doc: "how long messages are delayed",
		},
		classOption(0),
	}, victimOptions(protocols.MaxReplicas)...)
}

func newDelay(c *protocols.Config, o protocols.Options) func() attacker {
	by, class, v := o.Duration("by"), o.Choice("class"), victimsOf(c, o)
	return func() attacker {
		return &delayAttack{duration: by, class: class, victims: v, held: make(map[uint64]heldMessage)}
	}
}

func (a *delayAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if !l.inClass(a.class, m) || len(a.held) >= maxHeldMessages {
		sendUnchanged(e, to, m)
		return
	}
	late, soon := l.split(to, func(id protocols.NodeID) bool { return l.isOutsider(id) && a.victims.has(id) })
	sendUnchanged(e, soon, m)
	if len(late) > 0 {
		a.nextMessageID++
		a.held[a.nextMessageID] = heldMessage{env: e, to: late, m: m}
		l.setTimer(a.duration, a.nextMessageID)
	}
}

func (a *delayAttack) timeout(_ *lane, arg uint64) {
	if h, ok := a.held[arg]; ok {
		delete(a.held, arg)
		sendUnchanged(h.env, h.to, h.m)
	}
}
