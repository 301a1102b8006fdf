// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/protocols"
)

// monitor polls the replicas' counters and execution orders during a load. It relies only on each replica's own
// reports.
type monitor struct {
	mu       sync.Mutex    // guards replicas while members are added
	replicas []*nodePoller // including former members
	checker  *orderChecker
	switches instanceSwitchLog
	leader   atomic.Int64 // leader of the highest view that a replica takes part in
}

// nodePoller polls one replica, and holds its latest reports.
type nodePoller struct {
	id      int
	hasLeft bool // no longer a member
	// byzantine marks a Byzantine replica. Its costs count, but its reports of views and of the order are ignored.
	byzantine   bool
	node        *node.Node
	fsyncPolicy string
	dataDir     string
	// remote marks a replica on another machine.
	remote                      bool
	incarnationStart            int64         // start time of the current incarnation; 0 before the first response
	earlierCounters             node.Counters // sum of the last polled counters of earlier incarnations
	currentCounters             node.Counters // latest counters of the current incarnation
	nextBlockSerial             uint64        // serial number of the next block to fetch
	blockSerialIncarnationStart int64         // start time of the incarnation that nextBlockSerial refers to
	restartCount                int
	paused                      atomic.Bool  // a paused process is not polled
	isUp                        bool         // the replica answered the last poll
	wrongNodeAnswered           bool         // a different node answered at its address
	openBlock                   node.Block   // the incomplete last block, as last reported
	speculativeTail             node.Block   // executions after openBlock that may be rolled back
	openAndTailBlocks           []node.Block // openBlock and speculativeTail together, split at block boundaries
	blockAtLoadStart            node.Block   // value of openBlock when the load began; empty after a restart
}

// totalCounters returns the sum of the counters of all incarnations.
func (f *nodePoller) totalCounters() node.Counters {
	c := f.currentCounters
	c.Add(&f.earlierCounters)
	return c
}

// updateCounters stores the latest counters, and reports whether they come from a new incarnation.
func (f *nodePoller) updateCounters(now *node.Counters) bool {
	restarted := f.incarnationStart != 0 && f.incarnationStart != now.Began
	if restarted {
		f.earlierCounters.Add(&f.currentCounters)
		f.restartCount++
	}
	f.incarnationStart, f.currentCounters = now.Began, *now
	return restarted
}

// isCorrectAndUp reports whether the replica is correct and answered the last poll.
func (f *nodePoller) isCorrectAndUp() bool { return f.isUp && !f.byzantine }

// newMonitor returns a monitor for a cluster's replicas.
func newMonitor(c *testbed) (*monitor, error) {
	w := &monitor{checker: newOrderChecker()}
	return w, w.updateMembers(c)
}

// pollerOf returns the polled state of a replica, or nil if the replica is unknown.
func (w *monitor) pollerOf(id int) *nodePoller {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.replicas {
		if f.id == id {
			return f
		}
	}
	return nil
}

// updateMembers starts polling new members, and stops polling replicas that have left.
func (w *monitor) updateMembers(c *testbed) error {
	present := c.Present()
	for _, f := range w.replicas {
		f.hasLeft = !slices.Contains(present, f.id)
	}
	for _, i := range present {
		if w.pollerOf(i) != nil {
			continue
		}
		path := filepath.Join(c.Path(ReplicaName(i)), node.NodeFile)
		n, err := node.LoadNode(path)
		if err != nil {
			return err
		}
		if n.Metrics == "" {
			return exit.Errorf(exit.Usage, "%s: replica %d has no metrics address, so its counters cannot be read; set metrics: 127.0.0.1:PORT in that file and restart the replica", path, i)
		}
		f := &nodePoller{
			id: i, node: n, nextBlockSerial: skipAllBlocksSerial, fsyncPolicy: n.Fsync, remote: c.isRemote(i),
			byzantine: c.adversaries.Lies(protocols.NodeID(i)),
		}
		if st := n.Storage(); st != nil {
			f.dataDir = st.Dir
		}
		w.mu.Lock()
		w.replicas = append(w.replicas, f)
		w.mu.Unlock()
	}
	return nil
}

// skipAllBlocksSerial is a block serial number beyond all real blocks. Polling from this number skips a replica's
// completed blocks, which may be numerous.
const skipAllBlocksSerial = math.MaxUint64

// remotePollTimeout replaces pollTimeout for a process on another machine that answered the previous poll.
const remotePollTimeout = 3 * time.Second

// getJSON decodes the JSON response at path into v, and reports whether it succeeded.
func (f *nodePoller) getJSON(ctx context.Context, path string, v any) bool {
	if f.hasLeft {
		return false
	}
	timeout := pollTimeout
	if f.remote && f.isUp { // allow more time, because the poll queues behind the load's traffic
		timeout = remotePollTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	data, err := fetch(ctx, f.node, path, 64<<20)
	if err == nil || ctx.Err() == nil { // a poll that timed out does not show which node is at the address
		f.wrongNodeAnswered = errors.Is(err, errWrongNode)
	}
	return err == nil && json.Unmarshal(data, v) == nil
}

// forEachReplica calls f concurrently for all replicas, and waits for the calls to return.
func (w *monitor) forEachReplica(f func(*nodePoller)) {
	var all sync.WaitGroup
	for _, r := range w.replicas {
		all.Go(func() { f(r) })
	}
	all.Wait()
}

// pollCounters polls the counters. A replica that does not respond keeps its previous values.
func (w *monitor) pollCounters(ctx context.Context) []node.Counters {
	w.forEachReplica(func(f *nodePoller) {
		var now node.Counters
		if f.isUp = !f.paused.Load() && f.getJSON(ctx, "/counters", &now); f.isUp {
			f.updateCounters(&now)
		}
	})
	out := make([]node.Counters, len(w.replicas))
	view := uint64(0)
	for i, f := range w.replicas {
		out[i] = f.totalCounters()
		if f.isCorrectAndUp() && f.currentCounters.View >= view {
			view = f.currentCounters.View
			w.leader.Store(f.currentCounters.Primary)
		}
	}
	return out
}

// primary returns the leader according to the last reports.
func (w *monitor) primary() int { return int(w.leader.Load()) }

// pollOrders fetches and compares the replicas' executions since the last call.
func (w *monitor) pollOrders(ctx context.Context) {
	reports := make([]*node.Order, len(w.replicas))
	var all sync.WaitGroup
	for i, f := range w.replicas {
		all.Go(func() {
			var o node.Order
			if f.byzantine || f.paused.Load() || !f.getJSON(ctx, fmt.Sprintf("/order?from=%d", f.nextBlockSerial), &o) {
				return
			}
			if f.blockSerialIncarnationStart != 0 && o.Began != f.blockSerialIncarnationStart {
				// Block serial numbers restart with each incarnation of the replica.
				if o = (node.Order{}); !f.getJSON(ctx, "/order", &o) {
					return
				}
			}
			if f.blockSerialIncarnationStart != o.Began {
				f.blockAtLoadStart = node.Block{}
			}
			f.blockSerialIncarnationStart, f.nextBlockSerial, f.openBlock, f.speculativeTail, f.openAndTailBlocks = o.Began,
				o.Next, o.Open, o.Tail, o.Ahead
			if len(f.openAndTailBlocks) == 0 {
				f.openAndTailBlocks = []node.Block{o.Open}
			}
			w.switches.add(time.Now(), o.Switches)
			reports[i] = &o
		})
	}
	all.Wait()
	for i, o := range reports { // in replica order, so that violations have a stable order
		if o != nil {
			w.checker.add(w.replicas[i].id, o, w.replicas[i].blockAtLoadStart)
		}
	}
}

// awaitConvergence polls until all responding replicas are at the same position and the optional callback "done"
// returns true. It returns false if ctx ends first.
func (w *monitor) awaitConvergence(ctx context.Context, since uint64, done func() bool) bool {
	for {
		w.pollCounters(ctx)
		w.pollOrders(ctx)
		if w.hasConverged(since) && (done == nil || done()) {
			return true
		}
		if ctxtime.Sleep(ctx, 20*time.Millisecond) != nil {
			return false
		}
	}
}

// knownHeight returns the position up to which the total order is known. That position may lie beyond the last final
// position: speculative executions count if a majority of the responding replicas share them. These executions are
// stored in checker.speculativeBlocks.
func (w *monitor) knownHeight() uint64 {
	final := uint64(0)
	for _, f := range w.replicas {
		final = max(final, f.openBlock.To)
	}
	clear(w.checker.speculativeBlocks)
	for _, top := range slices.Backward(w.openBlockStarts()) {
		if height, ok := w.adoptMajorityTail(top, final); ok {
			return height
		}
	}
	return final
}

// openBlockStarts returns the distinct positions at which the responding replicas' incomplete last blocks start, in
// ascending order. The positions can differ, because a new or restarted replica starts recording in the middle of a
// block.
func (w *monitor) openBlockStarts() (list []uint64) {
	for _, f := range w.replicas {
		if f.isCorrectAndUp() {
			list = append(list, f.openBlock.From)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// hasIncomparableBlocks reports whether replicas have executed beyond the given height in blocks that cannot be
// compared, because the blocks begin at different positions.
func (w *monitor) hasIncomparableBlocks(height uint64) bool {
	list := w.openBlockStarts()
	return len(list) > 1 && slices.ContainsFunc(list, func(at uint64) bool { return at%node.BlockLength != 0 }) &&
		slices.ContainsFunc(w.replicas, func(f *nodePoller) bool { return f.isCorrectAndUp() && f.speculativeTail.To > height })
}

// adoptMajorityTail looks for a sequence of executions that a majority of the responding replicas share. The sequence
// must start after the position "top", and reach at least the given height. If there is such a sequence,
// adoptMajorityTail passes its blocks to the checker and returns its last position.
func (w *monitor) adoptMajorityTail(top, height uint64) (uint64, bool) {
	// Replicas may agree on the order although they consider different prefixes of it final.
	type end struct{ to, length, hash uint64 }
	ends := make(map[end][]int)
	for i, f := range w.replicas {
		if !f.isCorrectAndUp() {
			continue
		}
		e := end{to: f.speculativeTail.To}
		for _, b := range f.openAndTailBlocks {
			if b.From >= top {
				e.length, e.hash = e.length+b.To-b.From, e.hash+b.Hash
			}
		}
		if e.to >= height && e.to-e.length == top {
			ends[e] = append(ends[e], i)
		}
	}
	for e, by := range ends { //lint:allow determinism at most one has most of them
		if 2*len(by) <= w.countCorrectAndUp() {
			continue
		}
		for _, b := range w.replicas[by[0]].openAndTailBlocks {
			if b.From >= top && b.To > b.From {
				w.checker.speculativeBlocks[b.To] = &reportedBlock{Block: b, reporters: by}
			}
		}
		return e.to, true
	}
	return 0, false
}

// hasConverged reports whether all responding replicas are at the same position and agree on the latest state root.
// Roots up to the given position are ignored.
func (w *monitor) hasConverged(since uint64) bool {
	var first *nodePoller
	for _, f := range w.replicas {
		if !f.isCorrectAndUp() {
			continue
		}
		if first == nil {
			first = f
		}
		if f.speculativeTail.To != first.speculativeTail.To {
			return false
		}
	}
	by := w.checker.lastRootReporters(since)
	return first != nil && (by == nil || len(by) >= min(2, w.countCorrectAndUp()))
}

// describeLaggingReplicas describes the replicas that answer and have executed less than others.
func (w *monitor) describeLaggingReplicas() []string {
	highest := uint64(0)
	for _, f := range w.replicas {
		if f.isCorrectAndUp() {
			highest = max(highest, f.speculativeTail.To)
		}
	}
	var out []string
	for _, f := range w.replicas {
		if f.isCorrectAndUp() && f.speculativeTail.To < highest {
			out = append(out, fmt.Sprintf("replica %d was at position %d of %d", f.id, f.speculativeTail.To, highest))
		}
	}
	return out
}

// countOwnReplicas counts the replicas at whose addresses no other node answered.
func (w *monitor) countOwnReplicas() int {
	n := 0
	for _, f := range w.replicas {
		if !f.wrongNodeAnswered {
			n++
		}
	}
	return n
}

// countCorrectAndUp returns the number of correct replicas that answered the last poll.
func (w *monitor) countCorrectAndUp() int {
	n := 0
	for _, f := range w.replicas {
		if f.isCorrectAndUp() {
			n++
		}
	}
	return n
}
