// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// admissionQueue holds the clients of earlier instances that have not been sent HERE yet, oldest first. They are
// admitted in groups. A request names its instance, so all requests in flight become stale when the instance ends. If a
// Backup admitted more clients than its quota, it would order mostly stale requests.
//
// Invariant: clients and members contain the same ids, at most maxTrackedClients.
type admissionQueue struct {
	clients   protocols.Group
	clientSet map[protocols.NodeID]struct{}

	groupSize              int            // size of the next group; doubles with each admission
	remainingGroupCapacity int            // how many more clients fit into the last admitted group
	admittedAt             protocols.Time // time of the last admission
	timer                  protocols.TimerID
	ticksSinceAdmission    int    // timer expirations since clients were last admitted
	requestsAtLastTick     uint64 // loadStats.handledRequests when the timer was last set
	peakRequestsPerTick    uint64 // maximum requests handled per tick since the last admission
}

const (
	// minAdmissionGroup and maxAdmissionGroup bound how many waiting clients are admitted to an instance at once. The
	// minimum is enough to reveal contention. The maximum is half of the largest default quota of a Backup.
	minAdmissionGroup, maxAdmissionGroup = 32, 1024
	// maxAdmissionTicks is the number of expirations of the admission timer after which the next group of clients is
	// admitted, even if the cluster is busy.
	maxAdmissionTicks = 16

	timerAdmission uint32 = 0x4105
)

func (l *admissionQueue) has(client protocols.NodeID) bool {
	_, ok := l.clientSet[client]
	return ok
}

// add queues a client unless it is already queued. It returns false if the queue is full.
func (l *admissionQueue) add(client protocols.NodeID) bool {
	if l.has(client) {
		return true
	}
	if len(l.clients) >= maxTrackedClients {
		return false
	}
	if l.clientSet == nil {
		l.clientSet = make(map[protocols.NodeID]struct{})
	}
	l.clients, l.clientSet[client] = append(l.clients, client), struct{}{}
	return true
}

// redirectClient sends HERE to a client of an earlier instance. The client is queued instead if others are already
// waiting, if the current group is full, or if a switch is in progress.
func (x *Replica) redirectClient(client protocols.NodeID) {
	l := &x.admission
	if len(l.clients) == 0 && l.remainingGroupCapacity <= 0 && x.env.Now().Sub(l.admittedAt) >= 2*x.opt.resendInterval {
		x.admitNextGroup() // clients that arrive one by one need not wait for a group
	}
	open := len(l.clients) == 0 && !x.isSwitching() && (l.remainingGroupCapacity > 0 || x.current.stopped || x.inBackup())
	if x.adaptive() && x.isSwitching() && !l.has(client) && len(l.clients) < maxTrackedClients {
		x.env.Send(client, &standBy{x.current.number})
	}
	if open || !l.add(client) {
		l.remainingGroupCapacity--
		x.sendHere(protocols.Group{client})
	} else if l.timer == 0 {
		x.resetAdmissionTimer()
	}
}

// sendHere announces the current instance to clients. A Backup's new primary also identifies itself, because the
// clients would otherwise try the old primary first.
func (x *Replica) sendHere(clients protocols.Group) {
	if x.adaptive() && x.inBackup() && x.adaptiveBackup.Leads() {
		x.env.Multicast(clients, &probe.Busy{Leads: true})
	}
	x.env.Multicast(clients, &Here{Instance: x.current.number})
}

// isSwitching reports whether the current instance has stopped and its successor is about to start. Without adaptive
// switching, clients start the successor, so some client must also have been sent the ABORT recently.
func (x *Replica) isSwitching() bool {
	if x.adaptive() {
		return x.currentInstanceIfStopped() != nil
	}
	if !x.current.stopped || len(x.stoppedInstances) == 0 {
		return false
	}
	c := x.stoppedInstances[len(x.stoppedInstances)-1].clientThrottle
	return len(c.proofCarriers) > 0 && x.env.Now().Sub(c.groupGrownAt) < c.groupInterval
}

// restartAdmission is called when an instance starts or stops. It moves the clients that wait for an earlier instance's
// ABORT to the admission queue, and admits the first group if the current instance can serve it.
func (x *Replica) restartAdmission() {
	for i := range x.stoppedInstances {
		if f := &x.stoppedInstances[i]; f.Instance < x.current.number {
			for _, client := range f.clientThrottle.takeWaitingClients(maxTrackedClients) {
				x.admission.add(client) // if the queue is full, the client asks again later
			}
		}
	}
	switch kind := x.kindOf(x.current.number); {
	case kind.Final && x.adaptive():
		x.admission.groupSize = maxTrackedClients
	case kind.Final && x.backup.quota != nil:
		x.admission.groupSize = int(min(x.backup.quota(), maxAdmissionGroup))
	case kind.Queues:
		// Admit enough clients to reach a checkpoint. The next group is admitted when that checkpoint is stable.
		x.admission.groupSize = int(min(x.opt.checkpointInterval, maxAdmissionGroup))
	default:
		x.admission.groupSize = minAdmissionGroup
	}
	if x.current.stopped || x.expectsContention() {
		x.resetAdmissionTimer()
	} else {
		x.admitNextGroup()
	}
}

// expectsContention reports whether the current instance is bound to abort because of contention, so that running it
// would only produce a long abort history. This applies only to kinds that tolerate no contention. Contention is
// expected if more than maxAdmissionGroup clients are waiting, or if the preceding Backup has just seen it.
func (x *Replica) expectsContention() bool {
	kind := x.kindOf(x.current.number)
	contended := x.env.Now().Sub(x.endVoting.lastContentionAt) < x.votePeriod() && !x.kindOf(x.current.number+1).Final
	return !kind.Final && !kind.Queues && (len(x.admission.clients) > maxAdmissionGroup || contended)
}

// admitNextGroup sends HERE to the clients that have waited longest.
func (x *Replica) admitNextGroup() {
	l := &x.admission
	group := max(l.groupSize, minAdmissionGroup)
	n := min(len(l.clients), group)
	l.groupSize, l.remainingGroupCapacity, l.admittedAt = min(2*group, maxAdmissionGroup), group-n, x.env.Now()
	if n == 0 {
		return
	}
	clients := l.clients[:n:n]
	for _, client := range clients {
		delete(l.clientSet, client)
	}
	l.clients, l.ticksSinceAdmission, l.peakRequestsPerTick = l.clients[n:], 0, 0
	x.sendHere(clients)
	x.resetAdmissionTimer()
}

// resetAdmissionTimer restarts the admission timer, or stops it if no client can be admitted.
func (x *Replica) resetAdmissionTimer() {
	l := &x.admission
	if l.timer != 0 {
		x.env.CancelTimer(l.timer)
	}
	l.timer = 0
	l.requestsAtLastTick = x.load.handledRequests
	if len(l.clients) > 0 && !(x.adaptive() && x.isSwitching()) {
		l.timer = x.env.SetTimer(2*x.opt.resendInterval, timerAdmission, 0)
	}
}

// onAdmissionTimer admits more clients if those that were admitted no longer keep the cluster busy.
func (x *Replica) onAdmissionTimer() {
	l := &x.admission
	done := x.load.handledRequests - l.requestsAtLastTick
	l.timer, l.ticksSinceAdmission, l.peakRequestsPerTick = 0, l.ticksSinceAdmission+1, max(l.peakRequestsPerTick, done)
	idle := done <= l.peakRequestsPerTick/4
	// More requests would only add delay while the instance is stopped or stale requests fill the link.
	if !x.inBackup() {
		idle = (idle || !x.current.stopped) &&
			time.Duration(l.ticksSinceAdmission)*2*x.opt.resendInterval >= x.remainingStaleRequestDelay()
	}
	if idle || l.ticksSinceAdmission >= maxAdmissionTicks {
		x.admitNextGroup()
		return
	}
	x.resetAdmissionTimer()
}
