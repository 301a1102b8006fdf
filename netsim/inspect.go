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
	Size             int // size of the encoded frame in bytes
	// Verified and Rejected are set only for Config.OnStep. Verified reports that the host or the handler has verified a
	// MAC or signature for this message, and Rejected that one of them was invalid.
	Verified, Rejected bool
}

func (s *Sim) describeTransit(pl *payload, dst int32) Transit {
	twin := func(ep int32) bool { spec := s.endpoints[ep].proc.spec; return spec != nil && spec.Twin }
	return Transit{
		At: protocols.Time(s.now), From: pl.from, To: s.endpoints[dst].id, FromTwin: twin(pl.src), ToTwin: twin(dst),
		Path: pl.path, Type: pl.msgType, Message: pl.msg, Size: int(pl.size),
	}
}

// recordVerdict records the result of a verification by the running handler.
func (s *Sim) recordVerdict(valid bool) {
	s.current.verified = true
	s.current.rejected = s.current.rejected || !valid
}

func (s *Sim) reportStep(it *inboxItem, received bool) {
	t := Transit{To: s.endpoints[it.endpoint].id}
	if received {
		t = s.describeTransit(s.slabs.payloads.get(it.ref), it.endpoint)
		t.Verified, t.Rejected = s.current.verified, s.current.rejected
	}
	t.At = protocols.Time(s.current.start)
	s.cfg.OnStep(t)
}

// Boots returns the Boot that each lane of a replica would receive if the replica crashed and restarted now. The
// records are copies.
func (s *Sim) Boots(id protocols.NodeID) ([]protocols.Boot, error) {
	p := s.endpoints[s.directory.lookup(id)[0]].proc
	boots := make([]protocols.Boot, len(p.lanes))
	for i, l := range p.lanes {
		boots[i] = protocols.Boot{Kind: protocols.Wiped, Incarnation: p.incarnation + 1}
		if p.disk.wiped || p.firstUnreadableRecord() != nil {
			continue
		}
		boots[i].Kind = protocols.Recovered
		for j, r := range s.bootRecords(l, p.endpoints[0]) {
			if !l.log.records[j].durable {
				break
			}
			held := heldState(r.Message)
			body, err := r.Message.MarshalMsg(nil)
			if err == nil {
				r.Message, err = protocols.DecodeMessage(s.cfg.Table.Lookup(r.Message.Tag()), body)
			}
			if err != nil {
				return nil, fmt.Errorf("netsim: a record of node %d does not decode: %w", id, err)
			}
			if held != nil {
				r.Message.(protocols.StateHolder).Hold(held)
			}
			boots[i].Records = append(boots[i].Records, r)
		}
	}
	return boots, nil
}
