// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

// pingState tracks the pings that detect crashed replicas while timer_req runs, so that no view change has to wait 2Δ
// to detect them. Passive replicas ping too, because only the members of the next group can skip it.
//
// No pings are sent from the end of a view until the next commit, and every correct replica sends messages during a
// view change. A lost ping therefore cannot cause a working group to be skipped repeatedly.
type pingState struct {
	unansweredSince []protocols.Time // per replica: the time of the first ping since its last message, or 0
	nextPingAt      protocols.Time   // the earliest time for the next ping
}

// ping is called when a client waits. It pings all replicas if the view has stopped making progress.
func (x *Replica) ping() {
	p, now := &x.pings, x.env.Now()
	if x.views.changesSinceCommit > 0 || now < p.nextPingAt || now.Sub(x.timing.progressAt) < x.opt.resendInterval {
		return
	}
	p.nextPingAt = now.Add(x.silenceTimeout())
	for id, since := range p.unansweredSince {
		if since == 0 && protocols.NodeID(id) != x.env.Self() {
			p.unansweredSince[id] = now
		}
	}
	x.timing.roundTripMeter.Ping()
}

// recordMessage marks the pings to a replica as answered. Any message from that replica counts as an answer.
func (p *pingState) recordMessage(from protocols.NodeID) {
	if from.IsReplica() && int(from) < len(p.unansweredSince) {
		p.unansweredSince[from] = 0
	}
}

// unresponsive reports whether a replica has sent nothing within 2Δ of a ping, or longer on a slow network.
func (x *Replica) unresponsive(id protocols.NodeID) bool {
	since := x.pings.unansweredSince[id]
	return since != 0 && x.env.Now().Sub(since) >= x.silenceTimeout()
}
