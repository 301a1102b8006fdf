// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// storyRules is the first version of the ledger's rules that has all steps of the stories.
const storyRules = 6

// event is a central step of a story. A session reports it when the ledger accepts a transaction that it would have
// rejected had the event not taken place.
type event uint8

const (
	certifiedRegistration event = iota
	deviceSale
	batchRequested
	fullDeposit
	winnerDefaulted
	providerSlashed
	providerReplaced
	epochSampled
	epochAudited
	ownerPaid
	numEvents
)

var events = [numEvents]struct {
	name   string
	family Family
}{
	certifiedRegistration: {"certified_registrations", Register},
	deviceSale:            {"devices_sold", Register},
	batchRequested:        {"batch_requests", Auction},
	fullDeposit:           {"full_deposits", Auction},
	winnerDefaulted:       {"winners_defaulted", Auction},
	providerSlashed:       {"providers_slashed", Service},
	providerReplaced:      {"providers_replaced", Service},
	epochSampled:          {"epochs_sampled", Service},
	epochAudited:          {"epochs_audited", Service},
	ownerPaid:             {"claims_paid_to_owners", Channel},
}

// events returns the events that the mix counts.
func (c *Config) events() (list []event) {
	for e := range numEvents {
		if c.Stories && c.has(events[e].family) {
			list = append(list, e)
		}
	}
	return list
}

func (c *Config) checkStories() error {
	switch {
	case !c.Stories:
	case c.Day != 0:
		return fmt.Errorf("mix: a timetable has no stories; set stories to false")
	case c.has(Service) && c.Panel < 2:
		return fmt.Errorf("mix: panel is %d, but stories need 2 or more voters for a quorum", c.Panel)
	case c.has(Service) && c.param(market.SlashBps) < minSlashBps:
		return fmt.Errorf("mix: param.slash_bps is %d, but stories need %d or more", c.param(market.SlashBps), minSlashBps)
	case c.has(Service) && c.param(market.SampleC) >= sampleFails:
		return fmt.Errorf("mix: param.sample_c is %d, but stories need less than %d", c.param(market.SampleC), sampleFails)
	case c.has(Auction) && (c.Bidders < 2 || c.param(market.Cascade) < 2):
		return fmt.Errorf("mix: bidders is %d and param.cascade is %d, but stories need 2 or more of each, so that "+
			"the runner-up can replace a defaulting winner", c.Bidders, c.param(market.Cascade))
	}
	return nil
}

// StoryEvents names the events of the mix's stories, in the order of the bits of protocols.Sample.StoryEvents. It is
// empty without Config.Stories.
func (w *World) StoryEvents() (names []string) {
	for _, e := range w.cfg.events() {
		names = append(names, events[e].name)
	}
	return names
}

// StoryEvents implements load.StoryReporter.
func (g *Generator) StoryEvents(user int) uint16 { return g.eventsOfUser[user] }

// confirm attributes an event to the result that is being handled.
func (g *Generator) confirm(e event) { g.confirmed |= g.bitOfEvent[e] }

// turn returns the place of a shard's nth session in a round of the given length. The shards begin at different places,
// so that a short run with many shards has sessions of all kinds.
func (g *Generator) turn(n, round int) int { return (n + g.cfg.Shard) % round }
