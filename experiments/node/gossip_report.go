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

// Gossip is the report of a process of the gossip, served at /gossip.
type Gossip struct {
	// Began is when the process began, in ns since 1970; the counts begin at 0 then.
	Began int64 `json:"began"`
	// Connected counts the other processes that it has a connection to.
	Connected int `json:"connected"`
	// SentBytes in frames, without TLS; CPU in ns, of all cores.
	SentBytes uint64 `json:"sent_bytes"`
	CPU       int64  `json:"cpu_ns"`
	// Encoded counts the traffic by encoded sizes, Published by the sizes that were published.
	Encoded   member.Traffic `json:"encoded"`
	Published member.Traffic `json:"published"`
	// Deliveries are the latest ones, Forgotten counts those before them.
	Deliveries []Delivery `json:"deliveries"`
	Forgotten  int        `json:"forgotten"`
	// Suspicions are the nodes for which the process found a proof of misbehaviour, each once.
	Suspicions []Suspicion `json:"suspicions"`
	// Epochs and Verdicts are those of the registrar, nil for others. Verdicts, which it has checked, are
	// files of package evidence.
	Epochs   []*member.Epoch `json:"epochs,omitempty"`
	Verdicts [][]byte        `json:"verdicts,omitempty"`
}

// Delivery is an update that a member received.
type Delivery struct {
	// Created is the round in which the update was made, In the round in which it was received.
	Created uint64 `json:"created"`
	In      uint64 `json:"in"`
	// At in ns since 1970.
	At int64 `json:"at"`
}

// Suspicion is a proof about a node.
type Suspicion struct {
	Node int64 `json:"node"`
	// Kind of offence, Round in which it was committed, At in ns since 1970 when it was proved.
	Kind  string `json:"kind"`
	Round uint64 `json:"round"`
	At    int64  `json:"at"`
}

// maxDeliveries bounds those that a process remembers, 24 bytes each.
const maxDeliveries = 1 << 16

// tally counts for a process of the gossip. The lane of the node writes it, and /gossip reads it.
type tally struct {
	id     protocols.NodeID
	began  time.Time
	failed func(error)
	host   *nettcp.Host
	member *member.Node

	mu   sync.Mutex
	said Gossip
	next int // in Deliveries, when that is full
}

func newTally(id protocols.NodeID, failed func(error)) *tally {
	now := time.Now()
	return &tally{id: id, began: now, failed: failed, said: Gossip{Began: now.UnixNano()}}
}

func (t *tally) fail(err error) { t.failed(err) }

// deliver notes an update that came.
func (t *tally) deliver(created, in uint64) {
	d := Delivery{Created: created, In: in, At: time.Now().UnixNano()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.said.Deliveries) < maxDeliveries {
		t.said.Deliveries = append(t.said.Deliveries, d)
		return
	}
	t.said.Deliveries[t.next] = d
	t.next = (t.next + 1) % maxDeliveries
	t.said.Forgotten++
}

// observe is the observer of the host.
func (t *tally) observe(_ protocols.Time, _ protocols.NodeID, e *protocols.Event) {
	if e.Kind != protocols.EventSuspect {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.said.Suspicions {
		if t.said.Suspicions[i].Node == int64(e.Peer) {
			return
		}
	}
	t.said.Suspicions = append(t.said.Suspicions, Suspicion{Node: int64(e.Peer), Kind: e.Note, Round: e.Seq, At: time.Now().UnixNano()})
}

// update copies the counts that only the lane may read.
func (t *tally) update() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.said.Encoded, t.said.Published = t.member.Sent()
	t.said.Epochs = t.member.Epochs()
	verdicts, err := t.member.Verdicts()
	if err != nil {
		t.failed(err)
		return
	}
	t.said.Verdicts = verdicts
}

// serve opens the address of the metrics. A process of the gossip stores nothing and has nothing to catch up
// with: it is ready as long as it runs.
func (t *tally) serve(n *localNode, state *health, h *nettcp.Host, logger *slog.Logger) (io.Closer, error) {
	mux := http.NewServeMux()
	for _, path := range questions {
		mux.HandleFunc("GET "+path, state.answers("ok", state.alive))
	}
	mux.HandleFunc("GET /gossip", t.answer)
	serveCertificates(mux, h)
	return n.openMetrics(mux, logger)
}

func (t *tally) answer(w http.ResponseWriter, r *http.Request) {
	st := t.host.Stats()
	t.mu.Lock()
	said := t.said
	if r.URL.Query().Has("short") {
		said.Deliveries, said.Suspicions, said.Epochs, said.Verdicts = nil, nil, nil, nil
	}
	said.Connected, said.CPU = t.host.Connected(), CPUTime()
	for _, b := range st.BytesOut {
		said.SentBytes += b
	}
	data, err := json.Marshal(&said)
	t.mu.Unlock()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(data)
}
