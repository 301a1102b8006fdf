// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// This file holds the attacks on the mechanisms of the option "edge".

func withholdBodiesAttack() protocols.Attack {
	return adversary.Own("withhold-bodies", "sends no request bodies; with option edge, announces real and invented requests",
		nil, Messages, func(*protocols.Config, protocols.Options) adversary.Behaviour { return new(bodyWithholder) })
}

type bodyWithholder struct{ adversary.Honest }

// Send implements adversary.Behaviour.
func (*bodyWithholder) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if m.Tag() != TagPropagate {
		a.Pass(e, to, m)
	}
	if m, ok := m.(*announce); ok {
		a.Pass(e, to, &announce{Keys: shiftTimestamps(m.Keys, 1<<20)})
	}
}

// shiftTimestamps returns a copy of packed keys with higher timestamps.
func shiftTimestamps(packed []int64, by uint64) []int64 {
	keys := unpackKeys(packed)
	for i := range keys {
		keys[i].Timestamp += by
	}
	return packKeys(keys)
}

func fewNodesAttack() protocols.Attack {
	return adversary.Own("few-nodes", "sends its requests with a valid MAC to a few consecutive nodes only", []protocols.Option{
		{Name: "first", Kind: protocols.OptionInt, Max: protocols.MaxReplicas - 1, Doc: "first node that gets a valid MAC"},
		{Name: "count", Kind: protocols.OptionInt, Default: 1, Min: 1, Max: protocols.MaxReplicas, Doc: "number of such nodes"},
	}, Messages, func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
		return &selectiveClient{first: o.Int("first") % c.N, count: o.Int("count")}
	})
}

type selectiveClient struct {
	adversary.Honest
	first, count int
}

// Send implements adversary.Behaviour.
func (s *selectiveClient) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if r, ok := m.(*Signed); ok {
		var others protocols.Group
		n := a.Config().N
		to, others = a.Split(to, func(id protocols.NodeID) bool { return (int(id)+n-s.first)%n < s.count })
		a.Pass(e, others, &Signed{Request: r.Request, MACs: make([]byte, len(r.MACs))})
	}
	a.Pass(e, to, m)
}
