// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// The health checks, from weakest to strictest. A supervisor that restarts dead replicas should use Alive, which
// ignores peers and quorums. With a stricter check, after an outage of all replicas, the supervisor would kill each
// replica before the others are up. A rolling restart should use CaughtUp.
const (
	// Alive: every lane (event loop) of the replica has answered a probe within 10 s.
	Alive = "alive"
	// CanServe: the replica participates in a view, is connected to a quorum, and can write its log.
	CanServe = "ready"
	// CaughtUp: the replica passes CanServe, and is at most one checkpoint interval behind its peers.
	CaughtUp = "caught-up"
)

// Starting is the response to a health check while the replica's process is running, but the replica is still starting
// or is shutting down.
const Starting = "starting or stopping"

// healthCheckPaths maps each health check to its HTTP path.
var healthCheckPaths = map[string]string{Alive: "/healthz", CanServe: "/readyz", CaughtUp: "/caughtup"}

const (
	probeInterval = time.Second
	// probeTimeout is how long a lane, or the disk, may take to answer a probe.
	probeTimeout = 10 * time.Second
)

// probedHost is the part of a host that healthChecker depends on.
type probedHost interface {
	// Responsive returns how many other members are connected and not frozen.
	Responsive() int
	// Probe calls the first callback when all lanes (event loops) have handled the probe. It calls the second callback
	// when everything that the lanes logged before the probe is durable.
	Probe(answered, written func())
}

// heightReporter is implemented by hosts that track their peers' executed heights.
type heightReporter interface {
	// Heights returns for every replica the last position that it reported as executed, or 0 if it reported
	// none.
	Heights() []uint64
}

// healthChecker implements the health checks.
type healthChecker struct {
	host  probedHost
	views *viewTracker
	// height is the last position that the replica has executed.
	height    *atomic.Uint64
	replicaID int
	// epochInfo holds the cluster's size, which reconfigurations may change.
	epochInfo *atomic.Pointer[epochInfo]
	// maxLag is the maximum lag at which the replica counts as caught up.
	maxLag uint64

	isUp      atomic.Bool
	startedAt time.Time
	// time of the last probe response, in ns since startedAt; 0 before the first
	lanesAnsweredAt, diskAnsweredAt atomic.Int64

	onTick func() // if set, watch calls it once per probeInterval
}

// Quorum returns the number of replicas that a protocol needs to make progress. That is a majority for crash-fault and
// XFT protocols.
func Quorum(e *protocols.Entry, n, f int) int { return e.QuorumSize(n, f) }

// newHealthChecker returns the health checker of a replica that is not up yet.
func newHealthChecker(e *protocols.Entry, c *protocols.Config, h probedHost, s *viewTracker, height *atomic.Uint64, at *atomic.Pointer[epochInfo]) *healthChecker {
	x := &healthChecker{
		host: h, views: s, height: height, replicaID: int(c.Self), epochInfo: at,
		maxLag: defaultCheckpointInterval, startedAt: time.Now(),
	}
	if slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == "checkpoint" }) {
		x.maxLag = uint64(c.Options.Int("checkpoint"))
	}
	return x
}

// peerThresholds returns the number of peers that the replica needs for a quorum, and the number of peers that must
// report a height before the replica trusts that height.
func (x *healthChecker) peerThresholds() (peers, weak int) {
	at := x.epochInfo.Load()
	peers = at.quorum - 1
	// Never require more reports than the number of peers in a quorum. If f of 2f+1 replicas are down, only f peers can
	// report.
	return peers, min(protocols.WeakQuorum(at.f), peers)
}

// defaultCheckpointInterval is the interval assumed for protocols that have no checkpoint option. It is measured in
// consensus slots, each of which holds at least one request.
const defaultCheckpointInterval = 128

// watch probes the host until ctx is done.
func (x *healthChecker) watch(ctx context.Context) {
	t := time.NewTicker(probeInterval)
	defer t.Stop()
	var lanes, disk atomic.Bool // set while a probe of the event loops or of the disk is unanswered
	note := func(at *atomic.Int64, open *atomic.Bool) func() {
		return func() {
			at.Store(max(int64(time.Since(x.startedAt)), 1))
			open.Store(false)
		}
	}
	for {
		if lanes.CompareAndSwap(false, true) {
			var written func()
			if disk.CompareAndSwap(false, true) {
				written = note(&x.diskAnsweredAt, &disk)
			}
			x.host.Probe(note(&x.lanesAnsweredAt, &lanes), written)
		}
		select {
		case <-t.C:
			if x.onTick != nil {
				x.onTick()
			}
		case <-ctx.Done():
			return
		}
	}
}

// probeAge returns the time since the last answer to a probe, and whether that time exceeds probeTimeout.
func (x *healthChecker) probeAge(at *atomic.Int64) (time.Duration, bool) {
	ago := time.Since(x.startedAt) - time.Duration(at.Load())
	return ago.Truncate(time.Second), at.Load() > 0 && ago > probeTimeout
}

// checkAlive checks that the lanes respond. The check also passes while the replica replays its log, however long that
// takes.
func (x *healthChecker) checkAlive() error {
	if ago, late := x.probeAge(&x.lanesAnsweredAt); late && x.isUp.Load() {
		return fmt.Errorf("a lane has not responded for %s", ago)
	}
	return nil
}

func (x *healthChecker) checkReady() error {
	if !x.isUp.Load() || x.lanesAnsweredAt.Load() == 0 {
		return errors.New(Starting)
	}
	if err := x.checkAlive(); err != nil {
		return err
	}
	if ago, late := x.probeAge(&x.diskAnsweredAt); late || x.diskAnsweredAt.Load() == 0 {
		return fmt.Errorf("the log has not been written for %s", ago)
	}
	if x.epochInfo.Load().removed {
		return errors.New("this replica was removed from the cluster")
	}
	if peers, _ := x.peerThresholds(); x.host.Responsive() < peers {
		return fmt.Errorf("connected to %d other replicas that respond; a quorum needs %d", x.host.Responsive(), peers)
	}
	if view, _, participating := x.views.currentView(); !participating {
		hint := ""
		if x.views.isRecovering() {
			hint = ". After a disk loss, most protocols must first order new requests"
		}
		return fmt.Errorf("not participating in a view yet; the last known view is %d%s", view, hint)
	}
	return nil
}

func (x *healthChecker) checkCaughtUp() error {
	if err := x.checkReady(); err != nil {
		return err
	}
	h, ok := x.host.(heightReporter)
	if !ok {
		return errors.New("this program does not track the heights of its peers")
	}
	list := slices.Clone(h.Heights())
	if x.replicaID < len(list) {
		list = slices.Delete(list, x.replicaID, x.replicaID+1)
	}
	slices.Sort(list)
	own, peerHeight := x.height.Load(), uint64(0)
	_, weak := x.peerThresholds()
	if weak > 0 && weak <= len(list) {
		peerHeight = list[len(list)-weak]
	}
	// A peer height of 0 is ambiguous: either nothing has been executed, or the peers have not reported since startup.
	if peerHeight == 0 && weak > 0 && (own > 0 || time.Since(x.startedAt) < probeTimeout) {
		return fmt.Errorf("%d peers %w", weak, errNoPeerHeights)
	}
	if own+x.maxLag < peerHeight {
		return fmt.Errorf("has executed %d requests, but %d peers have executed %d", own, weak, peerHeight)
	}
	return nil
}

// errNoPeerHeights means that too few peers have reported their heights.
var errNoPeerHeights = errors.New("have not reported their height yet")

// lagReason returns the reason why the CaughtUp check fails, or "". A replica that starts for the first time counts as
// caught up while its peers report no height.
func (x *healthChecker) lagReason() string {
	err := x.checkCaughtUp()
	if err == nil || errors.Is(err, errNoPeerHeights) && x.views.isFirstIncarnation() && x.height.Load() == 0 {
		return ""
	}
	return err.Error()
}

// healthCheck is a named check, with the response text for success.
type healthCheck struct {
	name, okText string
	run          func() error
}

func (x *healthChecker) checks() []healthCheck {
	return []healthCheck{
		{Alive, "ok", x.checkAlive},
		{CanServe, "ready", x.checkReady},
		{CaughtUp, "caught up", x.checkCaughtUp},
	}
}

// registerHandlers registers the handlers of the health checks.
func (x *healthChecker) registerHandlers(mux *http.ServeMux) {
	for _, q := range x.checks() {
		mux.HandleFunc("GET "+healthCheckPaths[q.name], x.handler(q.okText, q.run))
	}
}

// handler returns the HTTP handler of a check. It responds with okText or with the check's error.
func (x *healthChecker) handler(okText string, run func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		switch err := run(); {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !x.isUp.Load():
			fmt.Fprintln(w, Starting)
		default:
			fmt.Fprintln(w, okText)
		}
	}
}
