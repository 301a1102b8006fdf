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
	// msPerTransaction is the mean script time per transaction.
	msPerTransaction = 1000
	// These lengths are in ticks. horizonTicks is the length of Config.Horizon. stepTicks is the time from a transaction
	// to the next transaction that needs its result. steadyEpochTicks is the length of a service epoch.
	horizonTicks, stepTicks, steadyEpochTicks = 20, 4, 10
	// The lengths of a vote's commit and reveal windows, in tenths of an epoch. The commit window has three parts.
	// Voters wait for two epochs (one Config.Horizon), and then have two epochs to commit. A further half epoch keeps a
	// voter's reveals from coinciding with its commits for later epochs.
	steadyCommitTenths, steadyRevealTenths = 45, 100
)

func (c *Config) isSteady() bool   { return c.Horizon > 0 }
func (c *Config) horizonMS() int64 { return horizonTicks * c.Tick.Milliseconds() }
func (c *Config) stepMS() int64    { return stepTicks * c.Tick.Milliseconds() }

func (c *Config) steadyHiringEpochMS() int64 { return 2 * (c.horizonMS() + c.stepMS()) }

// lastRevealOffsetMS applies to a service that is verified by vote. It returns the time from the service's posting to
// the start of its last reveal window.
func (c *Config) lastRevealOffsetMS() int64 {
	tenths := 20 + steadyCommitTenths
	if c.Stories {
		tenths += 10 * c.successorEpoch(market.Voting)
	}
	return c.steadyHiringEpochMS() * int64(tenths) / 10
}

// genesisServiceDelayMS returns the delay before the services in the genesis start. A steady mix builds its initial
// state by executing transactions for the length of a hiringSession (see script.runPrelude). The delay avoids having to
// vote on the genesis services for all that time.
func (c *Config) genesisServiceDelayMS() int64 {
	if !c.isSteady() || !c.hasHirings {
		return 0
	}
	return c.lastRevealOffsetMS() - c.epochLength().Milliseconds()*steadyCommitTenths/10
}

func (c *Config) checkSteady() error {
	if c.Horizon < MinHorizon || c.Horizon > MaxHorizon {
		return fmt.Errorf("mix: horizon is %d; allowed is %d to %d", c.Horizon, MinHorizon, MaxHorizon)
	}
	if c.Day != 0 {
		return fmt.Errorf("mix: a timetable has no steady start; set start to cold")
	}
	for f := Transfer + 1; f < numAllFamilies; f++ {
		if c.hasFamily(f) {
			return fmt.Errorf("mix: %v has no steady start; set start to cold, or mix only %v", f, familyNames[:Transfer+1])
		}
	}
	return nil
}

// configureSteadyMix sets the periods of a steady mix, and provides accounts, devices and services for its open
// sessions.
func (c *Config) configureSteadyMix() {
	c.Shard, c.Shards, c.Origin, c.Rate = 0, 1, 0, 0
	c.Explicit, c.ExpiryBatch = false, 1<<20
	tick := int64(c.Horizon) * msPerTransaction / horizonTicks
	if c.hasFamily(Service) { // each vote needs a finished epoch, so create enough services to supply the epochs
		c.Services = int(steadyEpochTicks*tick/c.sessionIntervalMS(Service)) + 1
		if c.Services > 1 { // align the epochs with the votes; a single service has more epochs than votes anyway
			tick = int64(c.Services) * c.sessionIntervalMS(Service) / steadyEpochTicks
		}
		c.Epochs, c.EpochTicks = math.MaxInt32, steadyEpochTicks
		c.CommitTenths, c.RevealTenths = steadyCommitTenths, steadyRevealTenths
		c.Voters = max(c.Voters, c.Services*c.Panel)
	}
	c.Tick = time.Duration(tick) * time.Millisecond
	c.Users = max(c.Users, c.Horizon/3)
	for _, src := range c.sessionSources() {
		switch src.family {
		case Register:
			c.Makers = max(c.Makers, 2*int(c.stepMS()/src.intervalMS))
		case Auction:
			c.Devices = min(c.Devices+src.devicesPerSession*int(src.sessionMS/src.intervalMS)*5/4, MaxDevices)
		}
	}
}

// sessionIntervalMS returns the script time between two sessions of a family. For services it is the time between two
// votes.
func (c *Config) sessionIntervalMS(f Family) int64 {
	ops := c.milliOpsPerSession(f)
	if f == Service {
		if ops = c.milliOpsPerVote(); !c.NoSampling {
			ops += milliOpsPerSampledService
		}
		if c.hasHirings {
			ops += c.milliOpsPerHiring() / uint64(c.votesPerHiring())
		}
	}
	ms := int64(ops * msPerTransaction / 1000 * c.totalWeight() / uint64(*c.Weight(f)))
	// Round down, so that any multiple of this interval divides evenly into the ticks of an epoch.
	return ms - ms%steadyEpochTicks
}

// sessionSources returns one source for each kind of session in a steady mix.
func (c *Config) sessionSources() (list []sessionSource) {
	horizon, step := c.horizonMS(), c.stepMS()
	// add appends a session source. The source starts every n-th session of its family, where n is the first argument.
	add := func(every int64, src sessionSource) {
		if c.hasFamily(src.family) {
			src.intervalMS = every * c.sessionIntervalMS(src.family)
			list = append(list, src)
		}
	}
	bidding := 4*horizon + 2*step // the commit and reveal windows, each followed by a wait for ledger time to catch up
	auction := sessionSource{family: Auction, start: (*Generator).startAuction, sessionMS: bidding, devicesPerSession: 1}
	if c.BondPermille > 0 && c.DefaultPermille > 0 {
		auction.sessionMS += 3 * horizon * (min(int64(c.param(market.Cascade)), int64(c.Bidders)) - 1)
	}
	if c.Stories {
		add(1, sessionSource{family: Register, start: (*Generator).startRegistration, sessionMS: 2 * step})
		add(auctionsPerCycle/plainAuctionsPerCycle, auction)
		add(auctionsPerCycle, sessionSource{family: Auction, start: (*Generator).startUnpaidAuction, sessionMS: bidding + 4*horizon, devicesPerSession: 1})
		add(auctionsPerCycle, sessionSource{
			family: Auction, start: (*Generator).startBatchRequest, sessionMS: bidding + 2*(lotsPerBatch-1)*step,
			devicesPerSession: lotsPerBatch,
		})
	} else {
		add(1, sessionSource{family: Register, start: (*Generator).startRegistration, sessionMS: step})
		add(1, auction)
	}
	add(1, sessionSource{family: Channel, start: (*Generator).startChannel, sessionMS: 3 * step})
	add(1, sessionSource{family: Transfer, start: (*Generator).startTransfer})
	epoch := c.epochLength().Milliseconds()
	add(1, sessionSource{
		family: Service, start: (*Generator).startVote,
		nextStartMS: c.genesisServiceDelayMS() + epoch + horizon, sessionMS: epoch*steadyCommitTenths/10 + step,
	})
	if !c.NoSampling {
		add(1, sessionSource{family: Service, start: (*Generator).startSampledService, sessionMS: (2*sampledEpochs + 3) * (horizon + step)})
	}
	votes, voted := int64(c.votesPerHiring()), c.lastRevealOffsetMS()+horizon+2*step
	switch {
	case c.Stories && c.hasHirings:
		for i, m := range replacementMechanisms {
			src := sessionSource{family: Service, start: func(g *Generator) bool { return g.startReplacement(m) }, sessionMS: voted}
			if m != market.Voting {
				src.sessionMS = int64(c.successorEpoch(m)+2)*c.steadyHiringEpochMS() + horizon + step
				src.sessionMS += int64(i) * min(votes*c.sessionIntervalMS(Service), horizon) // stagger the sources
			}
			add(votes*int64(len(replacementMechanisms)), src)
		}
	case c.hasHirings:
		add(votes, sessionSource{family: Service, start: (*Generator).startHiring, sessionMS: voted})
	}
	return list
}
