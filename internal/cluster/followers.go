// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Followers returns the relays and the revoked leaves in the epoch of a record.
func (c *Cluster) Followers(r *epoch.Record) enrol.Set {
	founding := enrol.Set{Round: c.RelayRound.Std()}
	if c.scenario != nil && c.scenario.Gossip.Tiered() {
		founding.MaxRound = c.scenario.Gossip.MaxRound.Std()
	} else if founding.Round == enrol.LANRound || founding.Round == enrol.DefaultRound {
		// Let gossip rounds grow longer on slow links only if the configured round length is a default value. Any other
		// length was chosen by the operator, so it stays fixed.
		founding.MaxRound = enrol.MaxAdaptiveRound
	}
	for slot, x := range c.Relays {
		founding.Relays = append(founding.Relays, enrol.Relay{
			Slot: slot, Address: x.Address,
			TLS: protocols.Digest(x.TLS), Verify: protocols.Digest(x.Verify), Agree: protocols.Digest(x.Agree),
		})
	}
	return enrol.At(founding, r)
}

// Following returns the information about the cluster that a follower needs in order to verify and execute the
// cluster's blocks.
func (x *System) Following() *follow.Ledger {
	c := x.cluster
	return &follow.Ledger{
		Founding: c.Founding(), Window: x.Entry.Outstanding,
		Config:      func(r *epoch.Record) *protocols.Config { return ConfigAt(x, r) },
		Speculative: x.Entry.Finality == protocols.Speculative, Reconfigurable: Changing(c.scenario.Entry()),
	}
}

// ConfigAt returns the configuration of a client in the epoch of a record.
func ConfigAt(x *System, r *epoch.Record) *protocols.Config {
	cfg := x.Config(protocols.FirstClient, x.cluster.scenario)
	cfg.N, cfg.F, cfg.Replicas = len(r.Members), int(r.F), protocols.Replicas(len(r.Members))
	cfg.Options = OptionsAt(x.cluster, r)
	newApplication := x.applicationAt(r)
	if newApplication == nil {
		newApplication = x.Load.NewApplication
	}
	cfg.NewApplication = func() protocols.Application {
		app := newApplication()
		Prepare(x, app, r)
		return app
	}
	return cfg
}

// setRelays sets c.currentRelays to the relays in the epoch of r. A nil r stands for the first epoch.
func (c *Cluster) setRelays(r *epoch.Record) {
	if c.currentRelays = c.Followers(r).Relays; len(c.currentRelays) > 0 {
		c.relaySlotCount = max(c.relaySlotCount, c.currentRelays[len(c.currentRelays)-1].Slot+1)
	}
}

func (c *Cluster) checkRelays() error {
	if len(c.Relays) > enrol.MaxRelays {
		return c.doc.Errorf("relays", "%d relays are listed; the limit is %d", len(c.Relays), enrol.MaxRelays)
	}
	if round := c.RelayRound.Std(); round != 0 && (round < enrol.MinRound || round > enrol.MaxRound) {
		return c.doc.Errorf("relay_round", "%v is out of range; use %v to %v", round, enrol.MinRound, enrol.MaxRound)
	}
	return nil
}

// relayMembers returns the directory entries of the current relays.
func (c *Cluster) relayMembers() (list []nettcp.Member) {
	for _, r := range c.currentRelays {
		list = append(list, nettcp.Member{
			First: enrol.RelayID(r.Slot), Count: enrol.RelayIDs, Address: r.Address,
			TLS: r.TLS, Public: auth.Public{Verify: r.Verify, Agree: r.Agree},
		})
	}
	return list
}

// RelayIDs returns the first node id of each relay.
func RelayIDs(relays []enrol.Relay) (ids protocols.Group) {
	for _, r := range relays {
		ids = append(ids, enrol.RelayID(r.Slot))
	}
	return ids
}

// followerBlockReaders returns the client ids that may fetch certified blocks for followers in an epoch. It implements
// epoch.Options.Readers.
func (c *Cluster) followerBlockReaders(r *epoch.Record) protocols.Group {
	return enrol.Readers(RelayIDs(c.Followers(r).Relays), r)
}

// setMessageTable sets the system's message table. If the cluster can have followers, setMessageTable adds the
// followers' message types. Otherwise it stores the reason in x.followersUnsupportedErr.
func (x *System) setMessageTable(t *protocols.MessageTable) {
	x.Table = t
	if !x.cluster.scenario.Certifies() {
		x.followersUnsupportedErr = fmt.Errorf("%s does not certify blocks, so it cannot have followers", x.Entry.Name)
		return
	}
	types := relay.MessageTypes()
	for i := range types {
		if own := t.Lookup(types[i].Tag); own != nil {
			x.followersUnsupportedErr = fmt.Errorf("the message %s of %s has the tag %#04x, which followers need; change the tag",
				own.Name, x.Entry.Name, uint16(own.Tag))
			return
		}
	}
	for _, mt := range t.Types() {
		types = append(types, *mt)
	}
	x.Table = protocols.NewMessageTable(types)
}

// CheckFollowable returns an error if the system's protocol cannot have followers.
func CheckFollowable(x *System) error { return x.followersUnsupportedErr }
