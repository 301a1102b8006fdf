// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Held is a message that waits for Release.
type Held struct {
	// ID identifies the message; ids ascend as messages leave their senders.
	ID       uint64
	From, To protocols.NodeID
	Path     string
	Type     *protocols.MessageType
	Message  protocols.WireMessage
}

// checkManual rejects settings that conflict with Config.Manual.
func (c *Config) checkManual() error {
	switch {
	case !c.Manual:
		return nil
	case c.Priorities != nil:
		return errors.New("netsim: Config.Manual and Config.Priorities both decide what is delivered next; leave one out")
	case c.Transport != Stream:
		return fmt.Errorf("netsim: Config.Manual holds messages of transport \"stream\", not %q", c.Transport)
	case c.Mode == Fast || c.Streams == StreamsOn:
		return errors.New("netsim: Config.Manual handles individual messages and cannot be combined with mode Fast or forced streams; choose Auto")
	}
	return nil
}

// Held returns the messages between processes that have left their senders and wait to be
// released, in the order of their ids. It is for runs with Config.Manual.
func (s *Sim) Held() []Held {
	if s.scheduler == nil {
		return nil
	}
	var out []Held
	for i := range s.scheduler.awaitingRelease {
		x := &s.scheduler.awaitingRelease[i]
		pl := s.slabs.payloads.get(x.ref)
		out = append(out, Held{
			ID: uint64(x.sendNumber), From: pl.from, To: s.endpoints[x.dst].id, Path: pl.path, Type: pl.msgType,
			Message: pl.msg,
		})
	}
	return out
}

// Release lets a held message arrive at the current time: the next Run delivers it.
func (s *Sim) Release(id uint64) error {
	x, err := s.takeHeldMessage(id)
	if err != nil {
		return err
	}
	s.endpoints[x.dst].proc.inboundCopies++
	s.queue.push(event{at: s.now, key: x.key, src: x.src, dst: x.dst, kind: evArrive | x.flags, ref: x.ref})
	return nil
}

// Discard drops a held message without a notice.
func (s *Sim) Discard(id uint64) error {
	x, err := s.takeHeldMessage(id)
	if err == nil {
		s.releasePayload(x.ref)
	}
	return err
}

func (s *Sim) takeHeldMessage(id uint64) (x heldMessage, err error) {
	if s.scheduler != nil {
		list := s.scheduler.awaitingRelease
		if i := slices.IndexFunc(list, func(x heldMessage) bool { return uint64(x.sendNumber) == id }); i >= 0 {
			x = list[i]
			s.scheduler.awaitingRelease = slices.Delete(list, i, i+1)
			return x, nil
		}
	}
	return x, fmt.Errorf("netsim: no message with id %d is held; see Sim.Held and Config.Manual", id)
}
