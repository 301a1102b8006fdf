// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Transit is one copy of a message, as Config.Filter and Config.OnStep see it.
type Transit struct {
	At       protocols.Time
	From, To protocols.NodeID
	// FromTwin and ToTwin are set for endpoints that were added with NodeSpec.Twin.
	FromTwin, ToTwin bool
	Path             string
	Type             *protocols.MessageType
	Message          protocols.WireMessage
	Size             int // of the encoding, in bytes
}

func (s *Sim) transit(pl *payload, dst int32) Transit {
	twin := func(ep int32) bool { spec := s.eps[ep].proc.spec; return spec != nil && spec.Twin }
	return Transit{
		At: protocols.Time(s.now), From: pl.from, To: s.eps[dst].id, FromTwin: twin(pl.src), ToTwin: twin(dst),
		Path: pl.path, Type: pl.mt, Message: pl.msg, Size: int(pl.size),
	}
}

func (s *Sim) stepped(it *item, received bool) {
	t := Transit{To: s.eps[it.ep].id}
	if received {
		t = s.transit(s.payloads.get(it.ref), it.ep)
	}
	t.At = protocols.Time(s.cur.start)
	s.cfg.OnStep(t)
}

// Boots returns the boot of each lane that a replica would have if it crashed and restarted now. The records are copies.
func (s *Sim) Boots(id protocols.NodeID) ([]protocols.Boot, error) {
	p := s.eps[s.lookup(id)[0]].proc
	boots := make([]protocols.Boot, len(p.lanes))
	for i, l := range p.lanes {
		if boots[i] = (protocols.Boot{Kind: protocols.Wiped, Incarnation: p.inc + 1}); p.wiped || p.damaged() != nil {
			continue
		}
		boots[i].Kind = protocols.Recovered
		for j, r := range s.records(l, p.eps[0]) {
			if !l.log.records[j].durable {
				break
			}
			body, err := r.Message.MarshalMsg(nil)
			if err == nil {
				r.Message, err = protocols.DecodeMessage(s.cfg.Table.Lookup(r.Message.Tag()), body)
			}
			if err != nil {
				return nil, fmt.Errorf("netsim: a record of node %d does not decode: %w", id, err)
			}
			boots[i].Records = append(boots[i].Records, r)
		}
	}
	return boots, nil
}
