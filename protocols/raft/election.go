// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Raft's own clock runs in leaders only, where it sends heartbeats and finds out that no
// majority answers. How long a follower waits for its leader is drawn here: Raft would
// draw it from outside the seed.

const (
	// electionTrips is the minimum election timeout in measured round trips.
	electionTrips = 8
	// minSilence is the shortest silence after which a follower measures. An election timeout far below the default is
	// set for a quick failover, and stays as it is.
	minSilence = 250 * time.Millisecond
	// maxTrip bounds the measured round trip, in multiples of OrdererConfig.Election.
	maxTrip = 64
)

// electionTimeout returns OrdererConfig.Election, raised for a slow network.
func (o *Orderer) electionTimeout() time.Duration {
	return max(o.cfg.Election, electionTrips*o.meter.Trip())
}

// measureAfter returns the silence of the leader after which a follower measures the round trip.
func (o *Orderer) measureAfter() time.Duration { return max(o.electionTimeout()/4, minSilence) }

// draw draws how long this replica waits for a leader.
func (o *Orderer) draw() {
	o.patience = o.cfg.Election + time.Duration(o.env.Rand().Int64N(int64(o.cfg.Election)))
	if o.points.Hit(&pointHurriedElection) {
		o.patience /= 4
	}
}

// wait is how long this replica waits for a leader. Who has no state yet could not serve: it leads only where the others do not.
func (o *Orderer) wait() time.Duration {
	wait := o.patience * (16 * o.electionTimeout() / o.cfg.Election) / 16 // scaled in sixteenths
	if o.awaits {
		return 4 * wait
	}
	return wait
}

// watch sets the timer for the end of the wait, or for the next measurement if that is earlier.
func (o *Orderer) watch() {
	silent, step := o.env.Now().Sub(o.heard), o.measureAfter()
	o.env.CancelTimer(o.electionTimer)
	o.electionTimer = o.env.SetTimer(max(min(o.wait()-silent, step-silent%step), 1), timerElection, 0)
}

// onElectionTime campaigns if no leader was heard of.
func (o *Orderer) onElectionTime() {
	now := o.env.Now()
	if o.leads {
		o.heard = now
	}
	if now.Sub(o.heard) >= o.measureAfter() {
		o.meter.Measure()
	} else {
		o.meter.NoteProgress()
	}
	if now.Sub(o.heard) >= o.wait() {
		o.heard = now
		o.draw()
		_ = o.node.Campaign()
		o.pump()
	}
	o.watch()
}

// onTick is a tick of the leader.
func (o *Orderer) onTick() {
	if !o.leads {
		o.ticking = false
		return
	}
	o.env.SetTimer(o.electionTimeout()/ticks, timerTick, 0)
	o.node.Tick()
	var again []uint64
	o.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		r, _ := replicaOf(id)
		switch {
		case pr.State != tracker.StateSnapshot:
			o.snapshots[r] = 0
		case o.snapshots[r] < 2*ticks:
			o.snapshots[r]++
		default:
			again = append(again, id)
			o.snapshots[r] = 0
		}
	})
	for _, id := range again { // it was lost, or there is a newer one
		o.node.ReportSnapshot(id, raft.SnapshotFailure)
	}
	o.pump()
}
