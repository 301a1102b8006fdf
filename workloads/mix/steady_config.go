// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"fmt"
	"math"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// Bounds of Config.Horizon.
const (
	MinHorizon = 1 << 11
	MaxHorizon = 1 << 18
)

const (
	// transactionMS is the mean script time per transaction.
	transactionMS = 1000
	// Lengths in ticks: of the horizon, from a transaction to the next one that needs its result, and of an epoch.
	horizonTicks, stepTicks, steadyEpochTicks = 20, 4, 10
	// A panel commits one horizon (two epochs) after its epoch and has another horizon for that. Half an epoch more
	// places a voter's reveals between its commits.
	steadyCommitTenths, steadyRevealTenths = 45, 100
)

func (c *Config) steady() bool     { return c.Horizon > 0 }
func (c *Config) horizonMS() int64 { return horizonTicks * c.Tick.Milliseconds() }
func (c *Config) stepMS() int64    { return stepTicks * c.Tick.Milliseconds() }

func (c *Config) steadyHiringEpochMS() int64 { return 2 * (c.horizonMS() + c.stepMS()) }

// lastRevealMS is the time from the post of a voted service to its last reveal window.
func (c *Config) lastRevealMS() int64 {
	tenths := 20 + steadyCommitTenths
	if c.Stories {
		tenths += 10 * c.successorEpoch(market.Voting)
	}
	return c.steadyHiringEpochMS() * int64(tenths) / 10
}

// hiringLeadMS delays the services of the genesis, so that the prelude does not vote on them for the length of a hiring.
func (c *Config) hiringLeadMS() int64 {
	if !c.steady() || !c.hires {
		return 0
	}
	return c.lastRevealMS() - c.epoch().Milliseconds()*steadyCommitTenths/10
}

func (c *Config) checkSteady() error {
	if c.Horizon < MinHorizon || c.Horizon > MaxHorizon {
		return fmt.Errorf("mix: horizon is %d; allowed is %d to %d", c.Horizon, MinHorizon, MaxHorizon)
	}
	if c.Day != 0 {
		return fmt.Errorf("mix: a timetable has no steady start; set start to cold")
	}
	for f := Transfer + 1; f < allFamilies; f++ {
		if c.has(f) {
			return fmt.Errorf("mix: %v has no steady start; set start to cold, or mix only %v", f, familyNames[:Transfer+1])
		}
	}
	return nil
}

// fitHorizon sets the periods of a steady mix, and provides accounts, devices and services for its open sessions.
func (c *Config) fitHorizon() {
	c.Shard, c.Shards, c.Origin, c.Rate = 0, 1, 0, 0
	c.Explicit, c.ExpiryBatch = false, 1<<20
	tick := int64(c.Horizon) * transactionMS / horizonTicks
	if c.has(Service) { // the services end one epoch for each vote
		c.Services = int(steadyEpochTicks*tick/c.interval(Service)) + 1
		if c.Services > 1 { // otherwise votes are so rare that they skip epochs
			tick = int64(c.Services) * c.interval(Service) / steadyEpochTicks
		}
		c.Epochs, c.EpochTicks = math.MaxInt32, steadyEpochTicks
		c.CommitTenths, c.RevealTenths = steadyCommitTenths, steadyRevealTenths
		c.Voters = max(c.Voters, c.Services*c.Panel)
	}
	c.Tick = time.Duration(tick) * time.Millisecond
	c.Users = max(c.Users, c.Horizon/3)
	for _, src := range c.sources() {
		switch src.family {
		case Register:
			c.Makers = max(c.Makers, 2*int(c.stepMS()/src.interval))
		case Auction:
			c.Devices = min(c.Devices+src.lots*int(src.length/src.interval)*5/4, MaxDevices)
		}
	}
}

// interval returns the script time between two sessions of a family. For services it is the time between two votes.
func (c *Config) interval(f Family) int64 {
	ops := c.opsPerSession(f)
	if f == Service {
		if ops = c.opsPerVote(); !c.NoSampling {
			ops += opsPerSampling
		}
		if c.hires {
			ops += c.opsPerHiring() / uint64(c.votesPerHiring())
		}
	}
	ms := int64(ops * transactionMS / 1000 * c.totalWeight() / uint64(*c.Weight(f)))
	return ms - ms%steadyEpochTicks // so that any number of intervals makes an epoch of whole ticks
}

// sources returns the kinds of session of a steady mix.
func (c *Config) sources() (list []source) {
	horizon, step := c.horizonMS(), c.stepMS()
	// add adds a source whose share of its family's sessions is 1/every.
	add := func(every int64, src source) {
		if c.has(src.family) {
			src.interval = every * c.interval(src.family)
			list = append(list, src)
		}
	}
	bidding := 4*horizon + 2*step // two windows, and a wait for ledger time after each
	auction := source{family: Auction, start: (*Generator).startAuction, length: bidding, lots: 1}
	if c.BondPermille > 0 && c.DefaultPermille > 0 {
		auction.length += 3 * horizon * (min(int64(c.param(market.Cascade)), int64(c.Bidders)) - 1)
	}
	if c.Stories {
		add(1, source{family: Register, start: (*Generator).startRegistration, length: 2 * step})
		add(auctionsInRound/plainAuctions, auction)
		add(auctionsInRound, source{family: Auction, start: (*Generator).startDefault, length: bidding + 4*horizon, lots: 1})
		add(auctionsInRound, source{
			family: Auction, start: (*Generator).startRequest, length: bidding + 2*(batchLots-1)*step, lots: batchLots,
		})
	} else {
		add(1, source{family: Register, start: (*Generator).startRegistration, length: step})
		add(1, auction)
	}
	add(1, source{family: Channel, start: (*Generator).startChannel, length: 3 * step})
	add(1, source{family: Transfer, start: (*Generator).startTransfer})
	epoch := c.epoch().Milliseconds()
	add(1, source{
		family: Service, start: (*Generator).startVote,
		next: c.hiringLeadMS() + epoch + horizon, length: epoch*steadyCommitTenths/10 + step,
	})
	if !c.NoSampling {
		add(1, source{family: Service, start: (*Generator).startSampling, length: (2*sampledEpochs + 3) * (horizon + step)})
	}
	votes, voted := int64(c.votesPerHiring()), c.lastRevealMS()+horizon+2*step
	switch {
	case c.Stories && c.hires:
		for i, m := range replacementRound {
			src := source{family: Service, start: func(g *Generator) bool { return g.startReplacement(m) }, length: voted}
			if m != market.Voting {
				src.length = int64(c.successorEpoch(m)+2)*c.steadyHiringEpochMS() + horizon + step
				src.length += int64(i) * min(votes*c.interval(Service), horizon) // so that the sources take turns
			}
			add(votes*int64(len(replacementRound)), src)
		}
	case c.hires:
		add(votes, source{family: Service, start: (*Generator).startHiring, length: voted})
	}
	return list
}
