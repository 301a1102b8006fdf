// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// The logical clock of the library go.etcd.io/raft ticks only on leaders, where the library sends heartbeats and
// detects the loss of a majority. The code in this file draws the followers' random election timeouts, because the
// library's randomness does not depend on the seed.

const (
	// minElectionRoundTrips is the minimum election timeout in measured round trips.
	minElectionRoundTrips = 8
	// minSilenceBeforeProbe is the minimum time for which the leader must be silent before a follower measures the round
	// trip. If the election timeout is much shorter, it expires before any measurement, and so never adapts to the
	// network. That is intended, since such a timeout is chosen for quick failover.
	minSilenceBeforeProbe = 250 * time.Millisecond
	// maxRoundTripFactor bounds the measured round trip, in multiples of OrdererConfig.Election.
	maxRoundTripFactor = 64
)

// electionTimeout returns OrdererConfig.Election, or minElectionRoundTrips measured round trips if that is longer.
func (o *Orderer) electionTimeout() time.Duration {
	return max(o.cfg.Election, minElectionRoundTrips*o.roundTripMeter.Trip())
}

// silenceBeforeProbe returns how long the leader must be silent before a follower measures the round trip.
func (o *Orderer) silenceBeforeProbe() time.Duration {
	return max(o.electionTimeout()/4, minSilenceBeforeProbe)
}

// randomizeTimeout draws a new random election timeout.
func (o *Orderer) randomizeTimeout() {
	o.randomTimeout = o.cfg.Election + time.Duration(o.env.Rand().Int64N(int64(o.cfg.Election)))
	if o.failpoints.Hit(&pointHurriedElection) {
		o.randomTimeout /= 4
	}
}

// campaignDelay returns how long this replica waits for a leader. A replica without state could not serve requests, so
// it waits longer and leads only if no other replica does.
func (o *Orderer) campaignDelay() time.Duration {
	wait := o.randomTimeout * (16 * o.electionTimeout() / o.cfg.Election) / 16 // scaled in sixteenths
	if o.awaitingState {
		return 4 * wait
	}
	return wait
}

// resetElectionTimer sets the timer for the election timeout, or for the next round-trip measurement if that is
// earlier.
func (o *Orderer) resetElectionTimer() {
	silent, step := o.env.Now().Sub(o.lastContact), o.silenceBeforeProbe()
	o.env.CancelTimer(o.electionTimer)
	o.electionTimer = o.env.SetTimer(max(min(o.campaignDelay()-silent, step-silent%step), 1), timerElection, 0)
}

// onElectionTimer starts a campaign if the leader has been silent for too long.
func (o *Orderer) onElectionTimer() {
	now := o.env.Now()
	if o.isLeader {
		o.lastContact = now
	}
	if now.Sub(o.lastContact) >= o.silenceBeforeProbe() {
		o.roundTripMeter.Measure()
	} else {
		o.roundTripMeter.NoteProgress()
	}
	if now.Sub(o.lastContact) >= o.campaignDelay() {
		o.lastContact = now
		o.randomizeTimeout()
		_ = o.node.Campaign()
		o.processReady()
	}
	o.resetElectionTimer()
}

// onTick advances the library's clock on the leader.
func (o *Orderer) onTick() {
	if !o.isLeader {
		o.tickTimerRunning = false
		return
	}
	o.env.SetTimer(o.electionTimeout()/electionTicks, timerTick, 0)
	o.node.Tick()
	var retry []uint64
	o.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		r, _ := replicaOf(id)
		switch {
		case pr.State != tracker.StateSnapshot:
			o.snapshotWaitTicks[r] = 0
		case o.snapshotWaitTicks[r] < 2*electionTicks:
			o.snapshotWaitTicks[r]++
		default:
			retry = append(retry, id)
			o.snapshotWaitTicks[r] = 0
		}
	})
	for _, id := range retry { // the snapshot was lost or is outdated
		o.node.ReportSnapshot(id, raft.SnapshotFailure)
	}
	o.processReady()
}
