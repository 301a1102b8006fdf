// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/version"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/internal/contract/usageview"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// metrics holds the metrics of one replica.
type metrics struct {
	labels string // common to all metrics, in the syntax of Prometheus

	instanceKinds      []string // protocols.Entry.Instances
	loggedInstanceKind string   // owned by the caller of logInstance

	views               *viewTracker
	height, finalHeight atomic.Uint64
	root                atomic.Pointer[stateRoot]
	eventCounts         [16]atomic.Uint64
	recorder            *executionRecorder
	networkState        func() Going
	lagReason           func() string // why the replica has not caught up
	health              *healthChecker
	blockSource         *sourceAgent
	clock               *clockview.View // may be nil
	hostReadings        func() nettcp.Readings
	certificates        func() (own *x509.Certificate, authorities []*x509.Certificate)
	static              staticInfo
	epochInfo           atomic.Pointer[epochInfo]
	stableCheckpoint    checkpointTracker
	divergence          divergenceAlarm
	replayTarget        atomic.Uint64 // see State.ReplayTarget
	stateBytes          atomic.Int64  // see protocols.Config.OnStateSize
	stateUsage          usageview.View
	panics              recentPanics
	startedAt           time.Time
	lastExecutedAt      atomic.Int64 // in ns since startedAt; 0 before the first request
	viewChangeCount     atomic.Uint64
	rootMismatchCount   atomic.Uint64

	mu               sync.Mutex
	corruptionCounts map[string]uint64 // by kind
}

// staticInfo holds the values that are constant for an incarnation.
type staticInfo struct {
	self            protocols.NodeID
	dataDir         string // data directory, or ""
	maxRulesVersion int    // see State.MaxRules
	edgeInScenario  bool   // options.edge in the scenario file
}

// epochInfo holds the cluster's size and settings in an epoch.
type epochInfo struct {
	epoch          uint64
	n, f, quorum   int
	clusterVersion uint32
	edgeEnabled    bool // see State.Edge
	removed        bool // this replica is no longer a member
}

// stateRoot is the state root at a position in the total order.
type stateRoot struct {
	index  uint64
	digest protocols.Digest
}

func newMetrics(e *protocols.Entry, id protocols.NodeID) *metrics {
	return &metrics{
		recorder: newExecutionRecorder(e.Finality), views: newViewTracker(e), corruptionCounts: make(map[string]uint64),
		stableCheckpoint: checkpointTracker{isComposition: len(e.Instances) > 0}, startedAt: time.Now(),
		instanceKinds: e.Instances,
		divergence:    divergenceAlarm{logger: slog.New(slog.DiscardHandler)},
		labels:        fmt.Sprintf("protocol=%q,replica=%q", e.Name, strconv.Itoa(int(id))),
	}
}

// countCorruption counts a detected storage corruption. The set of kinds is small.
func (m *metrics) countCorruption(kind string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.corruptionCounts[kind]++
}

// observe handles an event from any of the replica's lanes (event loops). The event's time is relative to the creation
// of the host.
func (m *metrics) observe(at protocols.Time, ev *protocols.Event) {
	if int(ev.Kind) < len(m.eventCounts) {
		m.eventCounts[ev.Kind].Add(1)
	}
	m.recorder.observe(ev)
	m.views.observe(ev)
	m.stableCheckpoint.observe(ev)
	m.panics.observe(ev)
	switch ev.Kind {
	case protocols.EventExecuted:
		m.height.Store(ev.Index)
		m.lastExecutedAt.Store(int64(at))
	case protocols.EventTransfer:
		m.height.Store(ev.Index)
	case protocols.EventViewChange:
		if ev.Note == "" && ev.Index == 0 {
			m.viewChangeCount.Add(1)
		}
	case protocols.EventProtocol:
		m.observeDivergence(ev)
	case protocols.EventFinal:
		m.finalHeight.Store(ev.Index)
		if ev.Root {
			m.root.Store(&stateRoot{ev.Index, ev.Digest})
		}
	}
}

// State is a replica's status report for operators, served at /status.
type State struct {
	// View is the number of the replica's view, or of a composition's current instance. Primary is the id of the leader
	// in that view or instance.
	View    uint64 `json:"view"`
	Primary int64  `json:"primary"`
	// Instance is the kind of a composition's current instance, such as quorum, chain or backup. The field View holds
	// that instance's number.
	Instance string `json:"instance,omitempty"`
	// The field Learns is true if the replica lost its disk. Such a replica may not vote until it has recovered its
	// earlier votes from its peers.
	Learns bool `json:"learns,omitempty"`
	// Unready is true if the replica fails the check CanServe; the field Behind then holds the reason.
	Unready bool `json:"unready,omitempty"`
	// Behind is the reason why the replica is not known to have caught up. While Behind is set, Height may be 0 although
	// the log holds more.
	Behind string `json:"behind,omitempty"`
	Height uint64 `json:"height"`
	Final  uint64 `json:"final"`
	// ReplayTarget is the last checkpoint before the restart. The field is omitted while Height is at or above that
	// checkpoint.
	ReplayTarget uint64 `json:"replay_target,omitempty"`
	// Root is the state root at position RootAt, in hexadecimal. RootAt is 0 if no root is known.
	RootAt uint64 `json:"root_at"`
	Root   string `json:"root,omitempty"`
	// Network is the revision of network.yaml that the replica has applied. Topology is the topology that its links
	// emulate, and Faults lists the injected network faults.
	Network  int64    `json:"network"`
	Topology string   `json:"topology,omitempty"`
	Faults   []string `json:"faults,omitempty"`
	// Release is the binary's version. ClusterVersion is the cluster version in the epoch given by Epoch. Older releases
	// omit these three fields.
	Release        string `json:"release,omitempty"`
	Epoch          uint64 `json:"epoch"`
	ClusterVersion uint32 `json:"cluster_version,omitempty"`
	// ModelVersion is the model version of the binary's link shaper. Binaries with model version 1 omit this field.
	ModelVersion int `json:"model_version,omitempty"`
	// DivergedAt is the position at which the replica found that its state differs from the states of f+1 peers. It is
	// reset to 0 once a quorum agrees with the replica on a later checkpoint.
	DivergedAt uint64 `json:"diverged_at,omitempty"`
	// Panics has the positions of recent operations that panicked in a custom application. The list is complete for the
	// range (PanicsAfter, PanicsUpTo], which are the positions that the replica has executed itself.
	Panics      []uint64 `json:"panics,omitempty"`
	PanicsAfter uint64   `json:"panics_after,omitempty"`
	PanicsUpTo  uint64   `json:"panics_up_to,omitempty"`
	// MaxRules is the newest version of a custom application's rules that the binary implements.
	MaxRules int `json:"max_rules,omitempty"`
	// Edge is true if the replica runs with options.edge.
	Edge bool `json:"edge,omitempty"`
	// EdgeChanged is true if Edge differs from the replica's scenario file, because of a reconfiguration.
	EdgeChanged bool `json:"edge_changed,omitempty"`
	// LedgerTime is set for a marketplace with a genesis file.
	LedgerTime *clockview.Status `json:"ledger_time,omitempty"`
	// StateUsage is set for a marketplace and for an application over the store.
	StateUsage *usageview.Status `json:"state_usage,omitempty"`
}

// serveStatus serves State.
func (m *metrics) serveStatus(w http.ResponseWriter, _ *http.Request) {
	view, primary, _ := m.views.currentView()
	st := State{
		View: view, Primary: int64(primary), Learns: m.views.isRecovering(), Behind: m.lagReason(),
		Height: m.height.Load(), Final: m.finalHeight.Load(),
	}
	st.Instance = m.instanceKind(view)
	network, at := m.networkState(), m.epochInfo.Load()
	st.ModelVersion, st.Edge, st.EdgeChanged = scenario.ModelVersion, at.edgeEnabled,
		at.edgeEnabled != m.static.edgeInScenario
	st.DivergedAt, st.MaxRules = m.divergence.divergedAt.Load(), m.static.maxRulesVersion
	st.LedgerTime = m.clock.Status()
	st.StateUsage = m.stateUsage.Status()
	m.panics.copyToStatus(&st)
	if target := m.replayTarget.Load(); st.Height < target {
		st.ReplayTarget = target
	}
	st.Unready = m.health.checkReady() != nil
	st.Release, st.Epoch, st.ClusterVersion = version.Read().Version, at.epoch, at.clusterVersion
	st.Network, st.Topology, st.Faults = network.Revision, network.Topology, network.Faults
	if r := m.root.Load(); r != nil {
		st.RootAt, st.Root = r.index, hex.EncodeToString(r.digest[:])
	}
	writeJSON(w, st)
}

// attachHost connects the metrics to the host's counters.
func (m *metrics) attachHost(h *nettcp.Host) {
	m.recorder.stats, m.hostReadings, m.certificates = h.Stats, h.Readings, h.Certificates
	m.recorder.isReplaying = h.Replaying
}

// serve answers /metrics.
func (m *metrics) serve(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", metricsContentType)
	x := metricsWriter{w, m.labels}
	x.writeBuildInfo("build_info")
	m.writeMembership(x)
	m.writeProgress(x)
	m.writeLedgerTime(x)
	x.writeFamily("events_total", "counter", "protocol events at the replica")
	for k := protocols.EventExecuted; k <= protocols.EventProtocol; k++ {
		x.writeUint("events_total", m.eventCounts[k].Load(), "kind", k.String())
	}
	x.writeMemoryLimits("", m.stateBytes.Load())
	x.writeStateUsage(m.stateUsage.Status())
	m.writeStorage(x)
	if m.recorder.stats != nil {
		s := m.recorder.stats()
		x.writeHostStats(&s)
	}
	if m.hostReadings != nil {
		r := m.hostReadings()
		x.writeHostReadings(&r)
	}
	m.blockSource.writeMetrics(x)
	vm.WriteProcessMetrics(w)
}

// writeMembership writes the metrics of the cluster's size and of the replica's role and health.
func (m *metrics) writeMembership(x metricsWriter) {
	at := m.epochInfo.Load()
	if at == nil {
		at = new(epochInfo)
	}
	x.writeGauge("epoch", "number of reconfigurations so far", at.epoch)
	x.writeGauge("replicas", "number of replicas in the cluster", uint64(at.n))
	x.writeGauge("faults_tolerated", "number of replicas that may fail at the same time", uint64(at.f))
	x.writeGauge("quorum", "number of replicas needed for progress", uint64(at.quorum))
	view, primary, participating := m.views.currentView()
	x.writeGauge("view", "current view or instance of the replica", view)
	m.writeServingInstance(x, view)
	x.writeFamily("is_primary", "gauge", "1 if the replica leads its view")
	x.writeBool("is_primary", participating && primary == m.static.self)
	x.writeCounter("view_changes_total", "number of times the replica left a view because of its leader",
		m.viewChangeCount.Load())
	x.writeFamily("voting", "gauge", "0 if the replica lost its disk and may not vote yet")
	x.writeBool("voting", !m.views.isRecovering())
	x.writeFamily("ready", "gauge", "1 if the health check passes: alive, ready, caught-up")
	if m.health != nil {
		for _, q := range m.health.checks() {
			x.writeBool("ready", q.run() == nil, "check", q.name)
		}
	}
}

// writeProgress writes the metrics of execution progress.
func (m *metrics) writeProgress(x metricsWriter) {
	x.writeGauge("executed_height", "last executed position in the total order", m.height.Load())
	x.writeGauge("final_height", "position up to which the order is final", m.finalHeight.Load())
	x.writeFamily("stable_checkpoint_height", "gauge", "position of the replica's latest stable checkpoint; absent before the first")
	if height, known := m.stableCheckpoint.stableHeight(); known {
		x.writeUint("stable_checkpoint_height", height)
	}
	x.writeFamily("last_execution_timestamp_seconds", "gauge",
		"time of the last executed request; absent if none was executed since startup")
	if at := m.lastExecutedAt.Load(); at > 0 {
		x.writeTime("last_execution_timestamp_seconds", time.Now().Add(time.Duration(at)-time.Since(m.startedAt)))
	}
	x.writeFamily("requests_total", "counter", "ordered requests: executed, or skipped as duplicate")
	x.writeUint("requests_total", m.eventCounts[protocols.EventExecuted].Load(), "result", "executed")
	x.writeUint("requests_total", m.eventCounts[protocols.EventDuplicate].Load(), "result", "duplicate")
	x.writeCounter("root_mismatch_total", "number of times the replica's state differed from those of f+1 other replicas", m.rootMismatchCount.Load())
}

// writeStorage writes the metrics of corruption, disk space and certificate expiry.
func (m *metrics) writeStorage(x metricsWriter) {
	m.mu.Lock()
	damage := maps.Clone(m.corruptionCounts)
	m.mu.Unlock()
	x.writeFamily("storage_damage_total", "counter", "corruption detected in the replica's stored data")
	for _, kind := range slices.Sorted(maps.Keys(damage)) {
		x.writeUint("storage_damage_total", damage[kind], "kind", kind)
	}
	free, size, err := disk.Space(m.static.dataDir)
	known := err == nil
	x.writeFamily("data_free_bytes", "gauge", "bytes available to the replica on the data file system")
	if known {
		x.writeUint("data_free_bytes", free)
	}
	x.writeFamily("data_size_bytes", "gauge", "size of the data file system in bytes, excluding reserved blocks")
	if known {
		x.writeUint("data_size_bytes", size)
	}
	x.writeFamily("certificate_expiry_timestamp_seconds", "gauge",
		"expiry time of the replica's certificate (own) and of the CA's certificate")
	if m.certificates != nil {
		own, authorities := m.certificates()
		x.writeTime("certificate_expiry_timestamp_seconds", own.NotAfter, "kind", "own")
		if a := Issuer(own, authorities); a != nil {
			x.writeTime("certificate_expiry_timestamp_seconds", a.NotAfter, "kind", "authority")
		}
	}
}

// writeHostReadings writes the host's measurements of peers, requests and the log.
func (x metricsWriter) writeHostReadings(r *nettcp.Readings) {
	x.writeFamily("peer_connected", "gauge", "1 if the replica is connected to the peer")
	for _, p := range r.Peers {
		x.writeBool("peer_connected", p.Connected, "peer", formatDecimal(uint64(p.Replica)))
	}
	x.writeFamily("peer_height", "gauge", "executed height that the peer last reported")
	for _, p := range r.Peers {
		x.writeUint("peer_height", p.Height, "peer", formatDecimal(uint64(p.Replica)))
	}
	x.writeFamily("peer_round_trip_seconds", "histogram", "network round-trip time to the peer, sampled once a second while there is traffic")
	for _, p := range r.Peers {
		x.writeHistogram("peer_round_trip_seconds", &p.Trips, 3, "peer", formatDecimal(uint64(p.Replica)))
	}
	x.writeFamily("request_duration_seconds", "histogram",
		"time from the first receipt of a request until its reply could be sent")
	x.writeHistogram("request_duration_seconds", &r.Requests, 1)
	x.writeFamily("pending_requests", "gauge", "requests waiting for execution; absent if the protocol does not report them")
	if r.Counts {
		x.writeUint("pending_requests", r.Pending)
	}
	x.writeFamily("log_sync_duration_seconds", "histogram", "duration of log file syncs")
	x.writeHistogram("log_sync_duration_seconds", &r.Syncs, 1)
	x.writeCounter("log_written_bytes_total", "bytes written to log files", r.Written)
}

// writeHostStats writes the host's counters.
func (x metricsWriter) writeHostStats(s *nettcp.Stats) {
	for _, f := range []struct {
		name, help string
		by         *[protocols.NumClasses]uint64
	}{
		{"frames_in_total", "frames received", &s.FramesIn},
		{"frames_out_total", "frames sent", &s.FramesOut},
		{"bytes_in_total", "bytes received, without TLS", &s.BytesIn},
		{"bytes_out_total", "bytes sent, without TLS", &s.BytesOut},
	} {
		x.writeFamily(f.name, "counter", f.help)
		for c := range protocols.NumClasses {
			x.writeUint(f.name, f.by[c], "class", c.String())
		}
	}
	x.writeFamily("operations_total", "counter", "cryptographic and other charged operations")
	for op := range protocols.NumOps {
		x.writeUint("operations_total", s.Ops[op], "operation", op.String())
	}
	x.writeFamily("rejected_messages_total", "counter", "rejected input: messages with a bad authenticator, malformed frames, connections")
	x.writeUint("rejected_messages_total", s.BadSeal, "reason", "authenticator")
	x.writeUint("rejected_messages_total", s.BadFrame, "reason", "malformed")
	x.writeUint("rejected_messages_total", s.Refused, "reason", "connection")
	x.writeCounter("bad_seal_total", "messages that failed admission", s.BadSeal)
	x.writeCounter("bad_frame_total", "connections closed because of a malformed frame", s.BadFrame)
	x.writeCounter("refused_total", "connections refused", s.Refused)
	x.writeCounter("dropped_total", "messages dropped because of a full queue or a broken connection", s.Dropped)
	x.writeCounter("no_route_total", "messages for nodes that are not connected", s.NoRoute)
	x.writeCounter("gaps_total", "gaps announced by peers", s.Gaps)
	x.writeCounter("connects_total", "connections established", s.Connects)
	x.writeCounter("disconnects_total", "connections closed", s.Disconnects)
	x.writeCounter("clock_jumps_total", "jumps of the wall clock by half a second or more", s.ClockJumps)
	x.writeCounter("steps_total", "handler calls", s.Steps)
	x.writeCounter("log_syncs_total", "groups of records written", s.LogSyncs)
	x.writeGauge("log_bytes", "size of the log on disk, in bytes", uint64(s.LogBytes))
	x.writeGauge("log_live_bytes", "bytes of the log that are needed for recovery", uint64(s.LogAlive))
}
