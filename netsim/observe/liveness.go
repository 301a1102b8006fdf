// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// livenessChecker checks that operations of correct clients are answered.
type livenessChecker struct {
	cfg      *Config
	findings *findings
	// openRequests holds the unanswered requests by client.
	openRequests map[protocols.NodeID][]waitingRequest
	openCount    int
	// waitingSince is the time of the last answer, or of the invocation that ended an idle period.
	waitingSince  protocols.Time
	stallReported bool
}

type waitingRequest struct {
	timestamp uint64
	at        protocols.Time
}

func newLivenessChecker(cfg *Config, f *findings) *livenessChecker {
	return &livenessChecker{cfg: cfg, findings: f, openRequests: make(map[protocols.NodeID][]waitingRequest)}
}

// incarnationOf returns the client incarnation that issued a timestamp.
func incarnationOf(timestamp uint64) uint64 { return timestamp >> 32 }

func (l *livenessChecker) onInvoked(at protocols.Time, node protocols.NodeID, timestamp uint64) {
	l.checkStall(at)
	list := l.openRequests[node]
	// A restarted client no longer waits for the requests of its earlier incarnations.
	keep := list[:0]
	for _, w := range list {
		if incarnationOf(w.timestamp) >= incarnationOf(timestamp) {
			keep = append(keep, w)
		}
	}
	l.openCount -= len(list) - len(keep)
	if l.openCount == 0 {
		l.waitingSince = at
	}
	l.openRequests[node] = append(keep, waitingRequest{timestamp, at})
	l.openCount++
}

func (l *livenessChecker) onAccepted(at protocols.Time, node protocols.NodeID, timestamp uint64) {
	l.checkStall(at)
	list := l.openRequests[node]
	for i, w := range list {
		if w.timestamp == timestamp {
			l.openRequests[node] = append(list[:i], list[i+1:]...)
			l.openCount--
			l.waitingSince = at
			return
		}
	}
}

// checkStall reports a violation if no client has been answered for longer than Config.Stall.
func (l *livenessChecker) checkStall(now protocols.Time) {
	if l.cfg.Stall <= 0 || l.openCount == 0 || l.stallReported {
		return
	}
	from := max(l.waitingSince, l.cfg.Calm)
	if now.Sub(from) > l.cfg.Stall {
		l.stallReported = true
		l.findings.addViolation(Liveness, now, protocols.Nobody,
			"no client was answered for %s without an active fault while %d requests were open", now.Sub(from),
			l.openCount)
	}
}

func (l *livenessChecker) finish(at protocols.Time) {
	l.checkStall(at)
	if l.cfg.Stall > 0 {
		l.findings.markChecked(Liveness)
	}
	if l.cfg.Deadline == 0 {
		return
	}
	l.findings.markChecked(Liveness)
	if at < l.cfg.Deadline {
		l.findings.giveUp(Liveness,
			fmt.Sprintf("the run ended at %s, before the deadline %s", time.Duration(at), time.Duration(l.cfg.Deadline)))
		return
	}
	ids := make([]protocols.NodeID, 0, len(l.openRequests))
	for id := range l.openRequests {
		ids = append(ids, id)
	}
	sort.Slice(ids, func(i, j int) bool { return ids[i] < ids[j] })
	var late []string
	count := 0
	first := protocols.Nobody
	for _, id := range ids {
		for _, w := range l.openRequests[id] {
			if w.at >= l.cfg.Deadline {
				continue
			}
			count++
			if count <= 4 {
				late = append(late, fmt.Sprintf("%s/%d of %s", id.Name(), w.timestamp, time.Duration(w.at)))
			}
			if first == protocols.Nobody {
				first = id
			}
		}
	}
	if count == 0 {
		return
	}
	if count > len(late) {
		late = append(late, "...")
	}
	l.findings.addViolation(Liveness, at, first, "%d requests invoked before %s were never answered: %s",
		count, time.Duration(l.cfg.Deadline), strings.Join(late, ", "))
}
