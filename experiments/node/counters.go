// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// Counters are the counts of a replica since its process began, served at /counters. A measurement reads them
// at both ends of its window.
type Counters struct {
	// Began is the process's start time in Unix nanoseconds. The counters restart at 0 in each incarnation.
	Began int64 `json:"began"`
	// The following fields count the frames sent and received, and their bytes without TLS overhead.
	Sent          uint64 `json:"sent"`
	Received      uint64 `json:"received"`
	SentBytes     uint64 `json:"sent_bytes"`
	ReceivedBytes uint64 `json:"received_bytes"`
	// MACs counts the MACs computed or verified. The fields Signs and Verifies count signature operations, including the
	// application's.
	MACs     uint64 `json:"macs"`
	Signs    uint64 `json:"signs"`
	Verifies uint64 `json:"verifies"`
	// CPU is the process's user and system CPU time on all cores, in ns.
	CPU int64 `json:"cpu_ns"`
	// Threads is the number of threads that may run Go code at once. It is not cumulative.
	Threads int `json:"threads"`
	// Executed counts executed requests, including re-executions after a rollback or restart.
	Executed uint64 `json:"executed"`
	// View is the view in which the replica participates, and Primary is that view's leader.
	View    uint64 `json:"view"`
	Primary int64  `json:"primary"`
	// Dropped counts the frames lost to a full queue or a broken connection.
	Dropped uint64 `json:"dropped"`
	// Syncs counts the syncs of the log.
	Syncs uint64 `json:"log_syncs"`
}

// Add adds the counters of another incarnation. Fields that are not cumulative are unchanged.
func (c *Counters) Add(o *Counters) {
	c.Sent, c.Received = c.Sent+o.Sent, c.Received+o.Received
	c.SentBytes, c.ReceivedBytes = c.SentBytes+o.SentBytes, c.ReceivedBytes+o.ReceivedBytes
	c.MACs, c.Signs, c.Verifies = c.MACs+o.MACs, c.Signs+o.Signs, c.Verifies+o.Verifies
	c.CPU, c.Executed = c.CPU+o.CPU, c.Executed+o.Executed
	c.Dropped, c.Syncs = c.Dropped+o.Dropped, c.Syncs+o.Syncs
}

// Count copies the host's statistics into c.
func (c *Counters) Count(s *nettcp.Stats) {
	for i := range s.FramesOut {
		c.Sent, c.Received = c.Sent+s.FramesOut[i], c.Received+s.FramesIn[i]
		c.SentBytes, c.ReceivedBytes = c.SentBytes+s.BytesOut[i], c.ReceivedBytes+s.BytesIn[i]
	}
	c.MACs = s.Ops[protocols.OpMAC] + s.Ops[protocols.OpMACVerify]
	c.Signs = s.Ops[protocols.OpSign]
	c.Verifies = s.Ops[protocols.OpVerify] + s.Ops[protocols.OpAppVerify]
	c.Dropped, c.Syncs = s.Dropped, s.LogSyncs
}

// CPUTime returns the CPU time used by this process, in ns.
func CPUTime() int64 { return int64(proc.CPUTime()) }

// executionRecorder records a replica's execution order, state roots, views and instance switches, for comparison with
// other replicas.
type executionRecorder struct {
	startUnixNanos int64
	order          executionOrderLog
	mu             sync.Mutex
	roots          []Root
	views          []View
	switches       []Switch
	stats          func() nettcp.Stats
	// isReplaying reports whether the replica is replaying its log, and so repeats the events of an earlier incarnation.
	isReplaying func() bool
}

func newExecutionRecorder(f protocols.Finality) *executionRecorder {
	return &executionRecorder{
		startUnixNanos: time.Now().UnixNano(),
		order:          executionOrderLog{speculative: f == protocols.Speculative},
	}
}

// observe records an event of the replica.
func (w *executionRecorder) observe(ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventExecuted:
		w.order.recordExecution(ev)
	case protocols.EventRolledBack:
		w.order.rollBackTo(ev.Index)
	case protocols.EventTransfer:
		w.order.recordTransfer(ev.Index)
	case protocols.EventFinal:
		w.order.finalizeUpTo(ev.Index)
		if ev.Root {
			w.mu.Lock()
			w.roots = appendBounded(w.roots, Root{ev.Index, hex.EncodeToString(ev.Digest[:])}, maxRoots)
			w.mu.Unlock()
		}
	case protocols.EventProtocol:
		w.observeSwitch(ev)
	case protocols.EventNewView:
		if ev.Index > 0 {
			break
		}
		w.mu.Lock()
		if v := (View{ev.Path, ev.View}); ev.View > 0 && !slices.Contains(w.views, v) {
			w.views = appendBounded(w.views, v, maxViews)
		}
		w.mu.Unlock()
	}
}

// appendBounded appends x to a list of at most limit elements, evicting the oldest if necessary.
func appendBounded[T any](list []T, x T, limit int) []T {
	if len(list) >= limit {
		list = append(list[:0], list[1:]...)
	}
	return append(list, x)
}

// serveOrder answers /order?from=SERIAL.
func (w *executionRecorder) serveOrder(rw http.ResponseWriter, req *http.Request) {
	from := uint64(0)
	if text := req.URL.Query().Get("from"); text != "" {
		var err error
		if from, err = strconv.ParseUint(text, 10, 64); err != nil {
			http.Error(rw, "from="+text+" is not a valid block serial number; use the value of Next, or 0", http.StatusBadRequest)
			return
		}
	}
	out := w.order.read(from)
	out.Began, out.Form, out.Switches = w.startUnixNanos, blockHashVersion, w.latestSwitches()
	w.mu.Lock()
	out.Roots, out.Views = slices.Clone(w.roots), slices.Clone(w.views)
	w.mu.Unlock()
	writeJSON(rw, out)
}

// serveCounters answers /counters.
func (m *metrics) serveCounters(rw http.ResponseWriter, _ *http.Request) {
	w := m.recorder
	c := Counters{
		Began: w.startUnixNanos, CPU: CPUTime(), Threads: runtime.GOMAXPROCS(0),
		Executed: m.eventCounts[protocols.EventExecuted].Load(),
	}
	view, primary := m.views.lastJoinedView()
	c.View, c.Primary = view, int64(primary)
	if w.stats != nil {
		s := w.stats()
		c.Count(&s)
	}
	writeJSON(rw, c)
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // an error means that the client is gone
}

func formatDecimal(v uint64) string { return strconv.FormatUint(v, 10) }
