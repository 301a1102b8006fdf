// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

var hostileTrials = flag.Uint64("hostile", 60, "trials in the full search with hostile portals")

// The violations of the guarantees in docs/marketplace/outages.md.
const (
	timeStopped   = "ledger time stopped"
	timeSlowed    = "ledger time ran slowly"
	outageCounted = "an outage counted"
)

func millis(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

// lastReadingAge is the time since the reading of the last tick.
func (x *trial) lastReadingAge() time.Duration {
	return time.Duration(x.now) - millis(x.ledger.LastTick().Reading)
}

// runOutage simulates an outage of the given length, in which no operation is ordered. It returns the highest ledger
// time that is allowed at the end of the outage.
func (x *trial) runOutage(length time.Duration) time.Duration {
	step := millis(x.ledger.Param(market.MaxTickMS) + x.ledger.Param(market.IdleTickMS))
	allowed := millis(x.ledger.Now()) + 2*step + maxSkew
	if x.genesis.Minimum { // with 2f+1 validators, ledger time may also make up its lag from before the outage
		allowed += x.lastReadingAge() + maxSkew
	}
	x.inOutage = true
	x.runUntil(time.Duration(x.now) + length)
	x.inOutage = false
	for _, execute := range x.backlog {
		execute()
	}
	x.backlog = nil
	return allowed
}

// run alternates between normal operation and outages, while up to f clocks crash and restart. It returns the first
// violation.
func (x *trial) run() (violation, details string) {
	allowed := maxSkew
	for _, length := range []time.Duration{x.randomDuration(time.Minute), x.randomDuration(time.Minute), 5 * time.Minute} {
		start, first := time.Duration(x.now), millis(x.ledger.Now())
		for up := time.Duration(0); up < length; up += time.Second / 2 {
			x.runUntil(start + up)
			now := millis(x.ledger.Now())
			switch {
			case now > allowed+up:
				return outageCounted, fmt.Sprintf("by %v too much at %v", now-allowed-up, start+up)
			case min(x.lastReadingAge(), up) > 3*x.takeoverTimeout:
				return timeStopped, fmt.Sprintf("for %v at %v", x.lastReadingAge(), start+up)
			case now-first < up*95/100-6*x.takeoverTimeout:
				return timeSlowed, fmt.Sprintf("%v in %v", now-first, up)
			}
			if h := x.clocks[x.rand.IntN(x.genesis.F)]; x.rand.IntN(100) == 0 {
				if h.crash(); x.rand.IntN(2) == 0 {
					h.start(pick(x.rand, protocols.Fresh, protocols.Recovered, protocols.Wiped))
				}
			}
		}
		if length <= time.Minute {
			allowed = x.runOutage(x.randomDuration(time.Minute))
		}
	}
	return "", ""
}

func TestSearchFindsFaultsOfClocksWithoutView(t *testing.T) {
	found := make(map[string]bool)
	for seed := uint64(0); !found[timeStopped] || !found[outageCounted]; seed++ {
		require.Less(t, seed, uint64(500), "found only %v", found)
		if violation, details := newTrial(t, seed, 6, false).run(); violation != "" && !found[violation] {
			found[violation] = true
			t.Logf("seed %d: %s %s", seed, violation, details)
		}
	}
}

func TestSearchFindsNoFaultOfLedgerTime(t *testing.T) {
	var operations uint64
	for seed := range testenv.Size(12, *hostileTrials) {
		x := newTrial(t, seed, []uint8{6, market.MaxRules()}[seed%2], true)
		if violation, details := x.run(); violation != "" {
			t.Errorf("seed %d: %s %s", seed, violation, details)
		}
		operations += x.ledger.Version()
	}
	t.Logf("%d ordered operations", operations)
}
