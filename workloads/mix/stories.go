// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// minStoryRulesVersion is the first version of the ledger's rules that supports Config.Stories.
const minStoryRulesVersion = 6

// storyEvent is an event that Config.Stories adds, such as the sale of a device. A generator cannot read the ledger, so
// a session infers the event from an accepted transaction that would otherwise have been rejected.
type storyEvent uint8

const (
	certifiedRegistration storyEvent = iota
	deviceSale
	batchRequested
	fullDepositPaid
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
	fullDepositPaid:       {"full_deposits", Auction},
	winnerDefaulted:       {"winners_defaulted", Auction},
	providerSlashed:       {"providers_slashed", Service},
	providerReplaced:      {"providers_replaced", Service},
	epochSampled:          {"epochs_sampled", Service},
	epochAudited:          {"epochs_audited", Service},
	ownerPaid:             {"claims_paid_to_owners", Channel},
}

// countedEvents returns the events that the mix counts.
func (c *Config) countedEvents() (list []storyEvent) {
	for e := range numEvents {
		if c.Stories && c.hasFamily(events[e].family) {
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
	case c.hasFamily(Service) && c.Panel < 2:
		return fmt.Errorf("mix: panel is %d, but stories need 2 or more voters for a quorum", c.Panel)
	case c.hasFamily(Service) && c.param(market.SlashBps) < minSlashBps:
		return fmt.Errorf("mix: param.slash_bps is %d, but stories need %d or more", c.param(market.SlashBps), minSlashBps)
	case c.hasFamily(Service) && c.param(market.SampleC) >= sampleFailureCount:
		return fmt.Errorf("mix: param.sample_c is %d, but stories need less than %d", c.param(market.SampleC), sampleFailureCount)
	case c.hasFamily(Auction) && (c.Bidders < 2 || c.param(market.Cascade) < 2):
		return fmt.Errorf("mix: bidders is %d and param.cascade is %d, but stories need 2 or more of each, so that "+
			"the runner-up can replace a defaulting winner", c.Bidders, c.param(market.Cascade))
	}
	return nil
}

// StoryEvents names the events of the mix's stories, in the order of the bits of protocols.Sample.StoryEvents. It is
// empty without Config.Stories.
func (w *World) StoryEvents() (names []string) {
	for _, e := range w.cfg.countedEvents() {
		names = append(names, events[e].name)
	}
	return names
}

// StoryEvents implements load.StoryReporter.
func (g *Generator) StoryEvents(user int) uint16 { return g.eventsOfUser[user] }

// confirmEvent records that event e took place, as shown by the transaction result that is being handled.
func (g *Generator) confirmEvent(e storyEvent) { g.confirmedEvents |= g.bitOfEvent[e] }

// indexInCycle returns the index of a shard's n-th session in a repeating cycle of the given length. The shards begin
// at different indexes, so that a short run with many shards has sessions of all kinds.
func (g *Generator) indexInCycle(n, round int) int { return (n + g.cfg.Shard) % round }
