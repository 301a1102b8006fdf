// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/protocols"
)

// upstreamTimeout is how long a follower stays ready without contact with a validator.
const upstreamTimeout = 10 * time.Second

// serveHTTP opens the follower's HTTP addresses, if it has any.
func (f *follower) serveHTTP(open *closers) error {
	n := f.node
	if n.Metrics != "" {
		mux, address := http.NewServeMux(), cmp.Or(n.MetricsListen, n.Metrics)
		f.api = &followhost.API{
			Follower: f.core, Machine: f.stateMachine, Lane: f.runOnLane, Loopback: httpserver.IsLoopback(address),
			Logger: f.logger,
		}
		f.api.Register(mux)
		mux.HandleFunc("GET "+healthCheckPaths[Alive], f.health.handler("ok", f.health.checkAlive))
		mux.HandleFunc("GET "+healthCheckPaths[CanServe], f.healthHandler("ready", f.checkUpstream))
		mux.HandleFunc("GET "+healthCheckPaths[CaughtUp], f.healthHandler("caught up", f.checkCaughtUp))
		mux.HandleFunc("GET /status", f.withStatus(func(w http.ResponseWriter, s *follow.Status) { writeJSON(w, s) }))
		mux.HandleFunc("GET /metrics", f.withStatus(f.serveMetrics))
		mux.HandleFunc("GET /epochs", epochsHandler(f.system))
		serveCertificates(mux, f.host)
		site, err := n.startHTTPServer("metrics", address, mux, f.logger)
		if err != nil {
			return err
		}
		*open = append(*open, site)
	}
	return n.serveProfiler(f.logger, open)
}

func (f *follower) withStatus(serve func(http.ResponseWriter, *follow.Status)) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if s, err := f.status(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else {
			serve(w, &s)
		}
	}
}

func (f *follower) healthHandler(okText string, test func(*follow.Status) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s, err := f.status()
		if s.ProvedAgeMS == nil {
			w.Header().Set("Edgebft-Age", "unproved")
		}
		f.health.handler(okText, func() error { return cmp.Or(err, test(&s)) })(w, r)
	}
}

func (f *follower) checkUpstream(s *follow.Status) error {
	switch {
	case len(f.enrolment.Load().Relays) == 0:
		return errors.New("the cluster has no relays; add one with edgebft cluster follower add")
	case s.ContactAgeMS == nil:
		return errors.New("no upstream peer has reported contact with a validator yet")
	case *s.ContactAgeMS > upstreamTimeout.Milliseconds():
		return fmt.Errorf("no upstream peer has reported contact with a validator for %d s", *s.ContactAgeMS/1000)
	}
	return s.CheckAge(f.enrolment.Load().MaxAge())
}

// checkCaughtUp returns an error if the follower has no upstream contact or is falling behind. A busy follower has
// rarely applied the very latest block, so it also passes while it is keeping up (see catchUpTracker).
func (f *follower) checkCaughtUp(s *follow.Status) error {
	if err := f.checkUpstream(s); err != nil {
		return err
	}
	if s.Applied < s.Head && !f.keepingUp.Load() {
		return fmt.Errorf("has applied %d of %d certified operations", s.Applied, s.Head)
	}
	return nil
}

// catchUpTracker tracks whether a follower keeps up with the ledger. It takes the latest known height as a target, and
// measures how long the follower needs to reach that target.
type catchUpTracker struct {
	targetHeight uint64
	targetSetAt  time.Time
	keepingUp    bool
}

// observe updates the tracker and reports whether the follower is keeping up. That requires that the previous target
// was reached within the time limit, and that the limit has not passed for the current target.
func (p *catchUpTracker) observe(now time.Time, s *follow.Status, limit time.Duration) bool {
	timely := now.Sub(p.targetSetAt) <= limit
	if s.Applied >= p.targetHeight {
		p.keepingUp = p.targetHeight > 0
		p.targetHeight, p.targetSetAt = s.Head, now
		if s.ContactAgeMS == nil { // without upstream contact, Head only reflects the stored state
			p.targetHeight = 0
		}
	}
	p.keepingUp = p.keepingUp && timely
	return p.keepingUp
}

func (f *follower) serveMetrics(w http.ResponseWriter, s *follow.Status) {
	w.Header().Set("Content-Type", metricsContentType)
	x := metricsWriter{w, fmt.Sprintf("follower=%q,role=%q", f.name, s.Role)}
	x.writeBuildInfo("follower_build_info")
	x.writeFamily("follower_ready", "gauge", "1 if the health check passes: ready, caught-up")
	x.writeBool("follower_ready", f.checkUpstream(s) == nil, "check", CanServe)
	x.writeBool("follower_ready", f.checkCaughtUp(s) == nil, "check", CaughtUp)
	x.writeGauge("follower_epoch", "number of verified reconfigurations", s.Epoch)
	x.writeGauge("follower_applied_height", "number of operations in the follower's state", s.Applied)
	x.writeGauge("follower_head_height", "highest position for which it has seen a valid certificate", s.Head)
	x.writeAge("follower_state_age_seconds", "time since the state last advanced", s.AgeMS)
	x.writeAge("follower_contact_age_seconds", "time since the last contact with a validator", s.ContactAgeMS)
	x.writeAge("follower_proved_age_seconds", "time since a quorum of validators vouched for the state", s.ProvedAgeMS)
	x.writeFamily("follower_standing", "gauge", "1 for a relay's current standing in PAG")
	if s.Standing != "" {
		x.writeUint("follower_standing", 1, "standing", s.Standing)
	}
	x.writeGauge("follower_peers", "number of peers being served", uint64(s.Peers))
	x.writeFamily("follower_blocks_total", "counter", "applied blocks, by source: gossip, pull")
	x.writeUint("follower_blocks_total", s.Offered, "source", "gossip")
	x.writeUint("follower_blocks_total", s.Pulled, "source", "pull")
	x.writeCounter("follower_switches_total", "changes of the upstream peer", s.Switches)
	x.writeCounter("follower_transfers_total", "completed state transfers", s.Transfers)
	x.writeCounter("follower_discarded_states_total", "states discarded because retired keys may have forged them",
		s.Discarded)
	x.writeCounter("follower_forgeries_total", "forged blocks, certificates, links and states received", s.Rejected)
	x.writeCounter("follower_storage_errors_total", "files that could not be read or written", f.files.failureCount.Load())
	stats := f.host.Stats()
	x.writeFamily("follower_refused_total", "counter", "refusals, by kind: request, connection, query")
	x.writeUint("follower_refused_total", s.Refused, "kind", "request")
	x.writeUint("follower_refused_total", stats.Refused, "kind", "connection")
	x.writeUint("follower_refused_total", f.api.SkippedQueries(), "kind", "query")
	var in, out uint64
	for class := range protocols.NumClasses {
		in, out = in+stats.BytesIn[class], out+stats.BytesOut[class]
	}
	x.writeCounter("follower_bytes_in_total", "bytes received, without TLS and HTTP", in)
	x.writeCounter("follower_bytes_out_total", "bytes sent, without TLS and HTTP", out)
	const expiry = "follower_certificate_expiry_timestamp_seconds"
	own, authorities := f.host.Certificates()
	x.writeFamily(expiry, "gauge", "expiry time of the follower's certificate or of its CA, whichever is earlier")
	x.writeTime(expiry, Ends(own, Issuer(own, authorities)))
	x.writeMemoryLimits("follower_", f.stateBytes())
	vm.WriteProcessMetrics(w)
}

// stateBytes returns the approximate size of the state's snapshot, or 0 if it is unknown.
func (f *follower) stateBytes() int64 {
	var size int64
	if saved, err := os.Stat(filepath.Join(f.files.dir, followerStateFile)); err == nil {
		size = saved.Size()
	}
	if !f.runOnLane(func() { size = f.meter.Size(f.stateMachine.Application().Snapshot, size) }) {
		return 0
	}
	return size
}

func (x metricsWriter) writeAge(name, help string, ms *int64) {
	x.writeFamily(name, "gauge", help+"; absent until then")
	if ms != nil {
		x.writeSample(name, formatSeconds(time.Duration(*ms)*time.Millisecond))
	}
}
