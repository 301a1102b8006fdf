// SPDX-License-Identifier: Apache-2.0

package node

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/member"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// relayConfig returns the configuration that relays and source agents share.
func relayConfig(c *Cluster) (*relay.Config, error) {
	gossip, err := relay.Defaults(protocols.Time(c.Origin))
	if err != nil {
		return nil, err
	}
	evict := true
	if g := c.Resolved().Gossip; g.Tiered() {
		own, err := member.NewConfig(c.Resolved())
		if err != nil {
			return nil, err
		}
		gossip.Relations, gossip.Scheme, gossip.Buffermap = own.Relations, own.Scheme, own.Buffermap
		gossip.Window, gossip.Expiry, gossip.Memory, evict = own.Window, own.Expiry, own.Memory, g.Evict
	}
	return &relay.Config{
		Cluster: uint64(c.ID), Way: scenario.WayPAG, Gossip: gossip, Evict: evict,
		Agent: enrol.AgentID, IsLeaf: enrol.IsLeaf,
		Relays: func(r *epoch.Record) (list []relay.Enrolled, round time.Duration) {
			set := c.Followers(r)
			for _, x := range set.Relays {
				list = append(list, relay.Enrolled{ID: enrol.RelayID(x.Slot), Verify: x.Verify, Since: x.Since})
			}
			return list, set.Round
		},
		MaxRound: func(r *epoch.Record) time.Duration { return c.Followers(r).MaxRound },
	}, nil
}
