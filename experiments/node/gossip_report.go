// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/member"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// Gossip is the report of a gossip process, served at /gossip.
type Gossip struct {
	// Began is the process's start time in Unix nanoseconds. All counters start from 0 at that time.
	Began int64 `json:"began"`
	// Connected is the number of other gossip processes that this process is connected to.
	Connected int `json:"connected"`
	// SentBytes counts frame bytes, excluding TLS. CPU is the CPU time on all cores, in ns.
	SentBytes uint64 `json:"sent_bytes"`
	CPU       int64  `json:"cpu_ns"`
	// The field Encoded is the traffic counted with the actual message sizes. The field Published is the traffic counted
	// with the sizes given in the PAG paper.
	Encoded   member.Traffic `json:"encoded"`
	Published member.Traffic `json:"published"`
	// Deliveries holds the latest deliveries. Forgotten counts the older deliveries that were evicted.
	Deliveries []Delivery `json:"deliveries"`
	Forgotten  int        `json:"forgotten"`
	// Suspicions has one entry for each node against which the process found a proof of misbehaviour.
	Suspicions []Suspicion `json:"suspicions"`
	// Epochs and Verdicts are set only by the registrar. Verdicts holds the verdicts that the registrar has verified, in
	// the file format of package evidence.
	Epochs   []*member.Epoch `json:"epochs,omitempty"`
	Verdicts [][]byte        `json:"verdicts,omitempty"`
}

// Delivery is an update that a member received.
type Delivery struct {
	// Created is the round in which the update was created. The field In is the round in which it was received.
	Created uint64 `json:"created"`
	In      uint64 `json:"in"`
	// At is the time of receipt in Unix nanoseconds.
	At int64 `json:"at"`
}

// Suspicion describes a proof of a node's misbehaviour.
type Suspicion struct {
	Node int64 `json:"node"`
	// Kind and Round identify the offence. At is the time of the proof in Unix nanoseconds.
	Kind  string `json:"kind"`
	Round uint64 `json:"round"`
	At    int64  `json:"at"`
}

// maxDeliveries bounds the deliveries that a process keeps. Each takes 24 bytes.
const maxDeliveries = 1 << 16

// gossipRecorder builds the report of a gossip process. The node's event loop writes the report, and the handler of
// /gossip reads it.
type gossipRecorder struct {
	id        protocols.NodeID
	startedAt time.Time
	onFailure func(error)
	host      *nettcp.Host
	member    *member.Node

	mu                sync.Mutex
	report            Gossip
	nextDeliveryIndex int // index to overwrite once Deliveries is full
}

func newGossipRecorder(id protocols.NodeID, failed func(error)) *gossipRecorder {
	now := time.Now()
	return &gossipRecorder{id: id, startedAt: now, onFailure: failed, report: Gossip{Began: now.UnixNano()}}
}

func (t *gossipRecorder) fail(err error) { t.onFailure(err) }

// recordDelivery records a received update.
func (t *gossipRecorder) recordDelivery(created, in uint64) {
	d := Delivery{Created: created, In: in, At: time.Now().UnixNano()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.report.Deliveries) < maxDeliveries {
		t.report.Deliveries = append(t.report.Deliveries, d)
		return
	}
	t.report.Deliveries[t.nextDeliveryIndex] = d
	t.nextDeliveryIndex = (t.nextDeliveryIndex + 1) % maxDeliveries
	t.report.Forgotten++
}

// observe is the observer of the host.
func (t *gossipRecorder) observe(_ protocols.Time, _ protocols.NodeID, e *protocols.Event) {
	if e.Kind != protocols.EventSuspect {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.report.Suspicions {
		if t.report.Suspicions[i].Node == int64(e.Peer) {
			return
		}
	}
	t.report.Suspicions = append(t.report.Suspicions, Suspicion{Node: int64(e.Peer), Kind: e.Note, Round: e.Seq, At: time.Now().UnixNano()})
}

// copyCounters copies the gossip node's counters into the report. Only the node's event loop may read those counters.
func (t *gossipRecorder) copyCounters() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.report.Encoded, t.report.Published = t.member.Sent()
	t.report.Epochs = t.member.Epochs()
	verdicts, err := t.member.Verdicts()
	if err != nil {
		t.onFailure(err)
		return
	}
	t.report.Verdicts = verdicts
}

// serve starts the metrics server. A gossip process stores nothing and never has to catch up, so it is ready whenever
// it is alive.
func (t *gossipRecorder) serve(
	n *localNode, state *healthChecker, h *nettcp.Host, logger *slog.Logger,
) (io.Closer, error) {
	mux := http.NewServeMux()
	for _, path := range healthCheckPaths {
		mux.HandleFunc("GET "+path, state.handler("ok", state.checkAlive))
	}
	mux.HandleFunc("GET /gossip", t.serveReport)
	serveCertificates(mux, h)
	return n.startMetricsServer(mux, logger)
}

func (t *gossipRecorder) serveReport(w http.ResponseWriter, r *http.Request) {
	st := t.host.Stats()
	t.mu.Lock()
	report := t.report
	if r.URL.Query().Has("short") {
		report.Deliveries, report.Suspicions, report.Epochs, report.Verdicts = nil, nil, nil, nil
	}
	report.Connected, report.CPU = t.host.Connected(), CPUTime()
	for _, b := range st.BytesOut {
		report.SentBytes += b
	}
	data, err := json.Marshal(&report)
	t.mu.Unlock()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(data)
}
