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

// watch polls the replicas' counters and execution orders during a load. It relies only on each replica's own reports.
type watch struct {
	mu       sync.Mutex  // guards the list while it grows
	replicas []*follower // including former members
	ledger   *ledger
	switches switchLog
	leader   atomic.Int64 // leader of the highest view that a replica takes part in
}

// follower holds the polled state of one replica.
type follower struct {
	id   int
	left bool // no longer a member
	// lies marks a Byzantine replica. Its costs count, but its reports of views and of the order are ignored.
	lies  bool
	node  *node.Node
	fsync string
	data  string
	// elsewhere marks a replica on another machine.
	elsewhere bool
	began     int64         // start of the current incarnation; 0 before the first response
	past      node.Counters // last polled values of earlier incarnations
	last      node.Counters // of the current incarnation
	serial    uint64        // of the next block to ask for
	order     int64         // the incarnation that serial belongs to
	lives     int
	deaf      atomic.Bool  // it is paused, and is not asked
	up        bool         // it answered last time
	another   bool         // another node answered
	open      node.Block   // block being filled, by the last report
	tail      node.Block   // executions above it, not final
	ahead     []node.Block // open and tail together, in blocks
	base      node.Block   // value of open when the load began; empty after a restart
}

// total returns the sum of the counters of all incarnations.
func (f *follower) total() node.Counters {
	c := f.last
	c.Add(&f.past)
	return c
}

// take stores the latest counters, and reports whether they come from a new incarnation.
func (f *follower) take(now *node.Counters) bool {
	again := f.began != 0 && f.began != now.Began
	if again {
		f.past.Add(&f.last)
		f.lives++
	}
	f.began, f.last = now.Began, *now
	return again
}

// witness reports whether the replica is correct and answered the last poll.
func (f *follower) witness() bool { return f.up && !f.lies }

// newWatch prepares to follow the replicas of a cluster.
func newWatch(c *testbed) (*watch, error) {
	w := &watch{ledger: newLedger()}
	return w, w.meet(c)
}

// of returns the polled state of a replica, or nil if the replica is unknown.
func (w *watch) of(id int) *follower {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.replicas {
		if f.id == id {
			return f
		}
	}
	return nil
}

// meet starts polling new members, and stops polling replicas that have left.
func (w *watch) meet(c *testbed) error {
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
		f := &follower{id: i, node: n, serial: atTheEnd, fsync: n.Fsync, elsewhere: c.isRemote(i), lies: c.liars.Lies(protocols.NodeID(i))}
		if st := n.Storage(); st != nil {
			f.data = st.Dir
		}
		w.mu.Lock()
		w.replicas = append(w.replicas, f)
		w.mu.Unlock()
	}
	return nil
}

// atTheEnd is the serial number that skips all earlier blocks, of which there may be many.
const atTheEnd = math.MaxUint64

// remoteQuestionTimeout replaces questionTimeout for a process on another machine that answered the previous poll.
const remoteQuestionTimeout = 3 * time.Second

// get decodes the JSON response at path into v, and reports whether it succeeded.
func (f *follower) get(ctx context.Context, path string, v any) bool {
	if f.left {
		return false
	}
	timeout := questionTimeout
	if f.elsewhere && f.up { // the request queues behind the load
		timeout = remoteQuestionTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	data, err := fetch(ctx, f.node, path, 64<<20)
	if err == nil || ctx.Err() == nil { // a poll that timed out identifies no process
		f.another = errors.Is(err, errAnother)
	}
	return err == nil && json.Unmarshal(data, v) == nil
}

// each calls f concurrently for all replicas, and waits for the calls to return.
func (w *watch) each(f func(*follower)) {
	var all sync.WaitGroup
	for _, r := range w.replicas {
		all.Go(func() { f(r) })
	}
	all.Wait()
}

// count polls the counters. A replica that does not respond keeps its previous values.
func (w *watch) count(ctx context.Context) []node.Counters {
	w.each(func(f *follower) {
		var now node.Counters
		if f.up = !f.deaf.Load() && f.get(ctx, "/counters", &now); f.up {
			f.take(&now)
		}
	})
	out := make([]node.Counters, len(w.replicas))
	view := uint64(0)
	for i, f := range w.replicas {
		out[i] = f.total()
		if f.witness() && f.last.View >= view {
			view = f.last.View
			w.leader.Store(f.last.Primary)
		}
	}
	return out
}

// primary returns the leader by the last reports.
func (w *watch) primary() int { return int(w.leader.Load()) }

// follow reads the executions of the replicas since it was called last, and compares them.
func (w *watch) follow(ctx context.Context) {
	said := make([]*node.Order, len(w.replicas))
	var all sync.WaitGroup
	for i, f := range w.replicas {
		all.Go(func() {
			var o node.Order
			if f.lies || f.deaf.Load() || !f.get(ctx, fmt.Sprintf("/order?from=%d", f.serial), &o) {
				return
			}
			if f.order != 0 && o.Began != f.order {
				// Serial numbers restart with each incarnation.
				if o = (node.Order{}); !f.get(ctx, "/order", &o) {
					return
				}
			}
			if f.order != o.Began {
				f.base = node.Block{}
			}
			f.order, f.serial, f.open, f.tail, f.ahead = o.Began, o.Next, o.Open, o.Tail, o.Ahead
			if len(f.ahead) == 0 {
				f.ahead = []node.Block{o.Open}
			}
			w.switches.add(time.Now(), o.Switches)
			said[i] = &o
		})
	}
	all.Wait()
	for i, o := range said { // in replica order, so that violations have a stable order
		if o != nil {
			w.ledger.add(w.replicas[i].id, o, w.replicas[i].base)
		}
	}
}

// settle polls until all responding replicas are at the same position and done, if set, returns true. It returns false
// if ctx ends first.
func (w *watch) settle(ctx context.Context, since uint64, done func() bool) bool {
	for {
		w.count(ctx)
		w.follow(ctx)
		if w.together(since) && (done == nil || done()) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// reached returns the position up to which the total order is known. Beyond the last final position, it includes the
// executions shared by a majority of the responding replicas, and stores them provisionally in ledger.ahead.
func (w *watch) reached() uint64 {
	final := uint64(0)
	for _, f := range w.replicas {
		final = max(final, f.open.To)
	}
	clear(w.ledger.ahead)
	for _, top := range slices.Backward(w.beginnings()) {
		if height, ok := w.commonTail(top, final); ok {
			return height
		}
	}
	return final
}

// beginnings returns the distinct start positions of the responding replicas' open blocks, in ascending order. The open
// block of a new or restarted replica starts in the middle of the other replicas' block.
func (w *watch) beginnings() (list []uint64) {
	for _, f := range w.replicas {
		if f.witness() {
			list = append(list, f.open.From)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// incomparable reports whether replicas have executed more than height, in blocks that cannot be compared because
// they begin at different positions.
func (w *watch) incomparable(height uint64) bool {
	list := w.beginnings()
	return len(list) > 1 && slices.ContainsFunc(list, func(at uint64) bool { return at%node.BlockLength != 0 }) &&
		slices.ContainsFunc(w.replicas, func(f *follower) bool { return f.witness() && f.tail.To > height })
}

// commonTail looks for a majority of the answering replicas with the same executions from top to at least height. It
// gives their blocks to the ledger, and returns where they end.
func (w *watch) commonTail(top, height uint64) (uint64, bool) {
	// Replicas may have different parts of the order as final, and agree on the rest.
	type end struct{ to, length, hash uint64 }
	ends := make(map[end][]int)
	for i, f := range w.replicas {
		if !f.witness() {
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
				w.ledger.ahead[b.To] = &block{Block: b, by: by}
			}
		}
		return e.to, true
	}
	return 0, false
}

// together reports whether all replicas that answer are at one position, and agree on the last root if there
// is one above the given position.
func (w *watch) together(since uint64) bool {
	var first *follower
	for _, f := range w.replicas {
		if !f.witness() {
			continue
		}
		if first == nil {
			first = f
		}
		if f.tail.To != first.tail.To {
			return false
		}
	}
	by := w.ledger.lastRoot(since)
	return first != nil && (by == nil || len(by) >= min(2, w.running()))
}

// behind describes the replicas that answer and have executed less than others.
func (w *watch) behind() []string {
	most := uint64(0)
	for _, f := range w.replicas {
		if f.witness() {
			most = max(most, f.tail.To)
		}
	}
	var out []string
	for _, f := range w.replicas {
		if f.witness() && f.tail.To < most {
			out = append(out, fmt.Sprintf("replica %d was at position %d of %d", f.id, f.tail.To, most))
		}
	}
	return out
}

// own counts the replicas at whose addresses no other node answered.
func (w *watch) own() int {
	n := 0
	for _, f := range w.replicas {
		if !f.another {
			n++
		}
	}
	return n
}

// running returns how many correct replicas answered last time.
func (w *watch) running() int {
	n := 0
	for _, f := range w.replicas {
		if f.witness() {
			n++
		}
	}
	return n
}
