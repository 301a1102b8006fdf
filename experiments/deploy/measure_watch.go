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
	"github.com/edgebft/edgebft/protocols"
)

// monitor polls the replicas' counters and execution orders during a load. It relies only on each replica's own
// reports.
type monitor struct {
	mu       sync.Mutex    // guards the list while it grows
	replicas []*nodePoller // including former members
	checker  *orderChecker
	switches switchLog
	leader   atomic.Int64 // leader of the highest view that a replica takes part in
}

// nodePoller holds the polled state of one replica.
type nodePoller struct {
	id   int
	left bool // no longer a member
	// byzantine marks a Byzantine replica. Its costs count, but its reports of views and of the order are ignored.
	byzantine bool
	node      *node.Node
	fsync     string
	data      string
	// remote marks a replica on another machine.
	remote     bool
	began      int64         // start of the current incarnation; 0 before the first response
	past       node.Counters // last polled values of earlier incarnations
	last       node.Counters // of the current incarnation
	serial     uint64        // serial number of the next block to fetch
	orderBegan int64         // the incarnation that serial belongs to
	restarts   int
	paused     atomic.Bool  // a paused process is not polled
	up         bool         // it answered the last poll
	wrongNode  bool         // a different node answered at its address
	open       node.Block   // block being filled, by the last report
	tail       node.Block   // speculative executions after open
	ahead      []node.Block // open and tail together, in blocks
	base       node.Block   // value of open when the load began; empty after a restart
}

// total returns the sum of the counters of all incarnations.
func (f *nodePoller) total() node.Counters {
	c := f.last
	c.Add(&f.past)
	return c
}

// updateCounters stores the latest counters, and reports whether they come from a new incarnation.
func (f *nodePoller) updateCounters(now *node.Counters) bool {
	restarted := f.began != 0 && f.began != now.Began
	if restarted {
		f.past.Add(&f.last)
		f.restarts++
	}
	f.began, f.last = now.Began, *now
	return restarted
}

// correctAndUp reports whether the replica is correct and answered the last poll.
func (f *nodePoller) correctAndUp() bool { return f.up && !f.byzantine }

// newMonitor returns a monitor for a cluster's replicas.
func newMonitor(c *testbed) (*monitor, error) {
	w := &monitor{checker: newOrderChecker()}
	return w, w.updateMembers(c)
}

// of returns the polled state of a replica, or nil if the replica is unknown.
func (w *monitor) of(id int) *nodePoller {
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
		f.left = !slices.Contains(present, f.id)
	}
	for _, i := range present {
		if w.of(i) != nil {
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
		f := &nodePoller{id: i, node: n, serial: latestSerial, fsync: n.Fsync, remote: c.isRemote(i), byzantine: c.adversaries.Lies(protocols.NodeID(i))}
		if st := n.Storage(); st != nil {
			f.data = st.Dir
		}
		w.mu.Lock()
		w.replicas = append(w.replicas, f)
		w.mu.Unlock()
	}
	return nil
}

// latestSerial is the serial number that skips all earlier blocks, of which there may be many.
const latestSerial = math.MaxUint64

// remotePollTimeout replaces pollTimeout for a process on another machine that answered the previous poll.
const remotePollTimeout = 3 * time.Second

// get decodes the JSON response at path into v, and reports whether it succeeded.
func (f *nodePoller) get(ctx context.Context, path string, v any) bool {
	if f.left {
		return false
	}
	timeout := pollTimeout
	if f.remote && f.up { // the request queues behind the load
		timeout = remotePollTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	data, err := fetch(ctx, f.node, path, 64<<20)
	if err == nil || ctx.Err() == nil { // a poll that timed out identifies no process
		f.wrongNode = errors.Is(err, errWrongNode)
	}
	return err == nil && json.Unmarshal(data, v) == nil
}

// each calls f concurrently for all replicas, and waits for the calls to return.
func (w *monitor) each(f func(*nodePoller)) {
	var all sync.WaitGroup
	for _, r := range w.replicas {
		all.Go(func() { f(r) })
	}
	all.Wait()
}

// pollCounters polls the counters. A replica that does not respond keeps its previous values.
func (w *monitor) pollCounters(ctx context.Context) []node.Counters {
	w.each(func(f *nodePoller) {
		var now node.Counters
		if f.up = !f.paused.Load() && f.get(ctx, "/counters", &now); f.up {
			f.updateCounters(&now)
		}
	})
	out := make([]node.Counters, len(w.replicas))
	view := uint64(0)
	for i, f := range w.replicas {
		out[i] = f.total()
		if f.correctAndUp() && f.last.View >= view {
			view = f.last.View
			w.leader.Store(f.last.Primary)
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
			if f.byzantine || f.paused.Load() || !f.get(ctx, fmt.Sprintf("/order?from=%d", f.serial), &o) {
				return
			}
			if f.orderBegan != 0 && o.Began != f.orderBegan {
				// Serial numbers restart with each incarnation.
				if o = (node.Order{}); !f.get(ctx, "/order", &o) {
					return
				}
			}
			if f.orderBegan != o.Began {
				f.base = node.Block{}
			}
			f.orderBegan, f.serial, f.open, f.tail, f.ahead = o.Began, o.Next, o.Open, o.Tail, o.Ahead
			if len(f.ahead) == 0 {
				f.ahead = []node.Block{o.Open}
			}
			w.switches.add(time.Now(), o.Switches)
			reports[i] = &o
		})
	}
	all.Wait()
	for i, o := range reports { // in replica order, so that violations have a stable order
		if o != nil {
			w.checker.add(w.replicas[i].id, o, w.replicas[i].base)
		}
	}
}

// settle polls until all responding replicas are at the same position and done, if set, returns true. It returns false
// if ctx ends first.
func (w *monitor) settle(ctx context.Context, since uint64, done func() bool) bool {
	for {
		w.pollCounters(ctx)
		w.pollOrders(ctx)
		if w.converged(since) && (done == nil || done()) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// knownHeight returns the position up to which the total order is known. Beyond the last final position, it includes
// the executions shared by a majority of the responding replicas, and stores them in checker.speculative.
func (w *monitor) knownHeight() uint64 {
	final := uint64(0)
	for _, f := range w.replicas {
		final = max(final, f.open.To)
	}
	clear(w.checker.speculative)
	for _, top := range slices.Backward(w.openBlockStarts()) {
		if height, ok := w.commonTail(top, final); ok {
			return height
		}
	}
	return final
}

// openBlockStarts returns the distinct start positions of the responding replicas' open blocks, in ascending order. The
// open block of a new or restarted replica starts in the middle of the other replicas' block.
func (w *monitor) openBlockStarts() (list []uint64) {
	for _, f := range w.replicas {
		if f.correctAndUp() {
			list = append(list, f.open.From)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// incomparable reports whether replicas have executed more than height, in blocks that cannot be compared because
// they begin at different positions.
func (w *monitor) incomparable(height uint64) bool {
	list := w.openBlockStarts()
	return len(list) > 1 && slices.ContainsFunc(list, func(at uint64) bool { return at%node.BlockLength != 0 }) &&
		slices.ContainsFunc(w.replicas, func(f *nodePoller) bool { return f.correctAndUp() && f.tail.To > height })
}

// commonTail looks for a majority of the responding replicas with the same executions from top to at least height. It
// passes their blocks to the checker, and returns their last position.
func (w *monitor) commonTail(top, height uint64) (uint64, bool) {
	// Replicas may agree on the order although they consider different prefixes of it final.
	type end struct{ to, length, hash uint64 }
	ends := make(map[end][]int)
	for i, f := range w.replicas {
		if !f.correctAndUp() {
			continue
		}
		e := end{to: f.tail.To}
		for _, b := range f.ahead {
			if b.From >= top {
				e.length, e.hash = e.length+b.To-b.From, e.hash+b.Hash
			}
		}
		if e.to >= height && e.to-e.length == top {
			ends[e] = append(ends[e], i)
		}
	}
	for e, by := range ends { //lint:allow determinism at most one has most of them
		if 2*len(by) <= w.running() {
			continue
		}
		for _, b := range w.replicas[by[0]].ahead {
			if b.From >= top && b.To > b.From {
				w.checker.speculative[b.To] = &block{Block: b, reporters: by}
			}
		}
		return e.to, true
	}
	return 0, false
}

// converged reports whether all responding replicas are at the same position, and agree on the last root above since,
// if any.
func (w *monitor) converged(since uint64) bool {
	var first *nodePoller
	for _, f := range w.replicas {
		if !f.correctAndUp() {
			continue
		}
		if first == nil {
			first = f
		}
		if f.tail.To != first.tail.To {
			return false
		}
	}
	by := w.checker.lastRoot(since)
	return first != nil && (by == nil || len(by) >= min(2, w.running()))
}

// behind describes the replicas that answer and have executed less than others.
func (w *monitor) behind() []string {
	highest := uint64(0)
	for _, f := range w.replicas {
		if f.correctAndUp() {
			highest = max(highest, f.tail.To)
		}
	}
	var out []string
	for _, f := range w.replicas {
		if f.correctAndUp() && f.tail.To < highest {
			out = append(out, fmt.Sprintf("replica %d was at position %d of %d", f.id, f.tail.To, highest))
		}
	}
	return out
}

// countOwnReplicas counts the replicas at whose addresses no other node answered.
func (w *monitor) countOwnReplicas() int {
	n := 0
	for _, f := range w.replicas {
		if !f.wrongNode {
			n++
		}
	}
	return n
}

// running returns the number of correct replicas that answered the last poll.
func (w *monitor) running() int {
	n := 0
	for _, f := range w.replicas {
		if f.correctAndUp() {
			n++
		}
	}
	return n
}
