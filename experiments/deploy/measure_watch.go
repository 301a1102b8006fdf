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

// watch follows the counters and execution orders of the replicas of a cluster while it is loaded. All it
// knows of a replica comes from that replica's own reports.
type watch struct {
	mu       sync.Mutex  // guards the list while it grows
	replicas []*follower // those that have left, too
	ledger   *ledger
	switches switchLog
	leader   atomic.Int64 // leader of the highest view that a replica takes part in
}

// follower is the state of one replica.
type follower struct {
	id   int
	left bool // it is no member any more
	// lies says that it is Byzantine: its costs count, but nothing that it says of views and of the order.
	lies  bool
	node  *node.Node
	fsync string
	data  string
	// elsewhere says that it runs on another machine.
	elsewhere bool
	began     int64         // of its present life, 0 before the first answer
	past      node.Counters // of earlier lives, as far as they were read
	last      node.Counters // of the present one
	serial    uint64        // of the next block to ask for
	order     int64         // the life that serial belongs to
	lives     int
	deaf      atomic.Bool  // it is paused, and is not asked
	up        bool         // it answered last time
	another   bool         // another node answered
	open      node.Block   // block being filled, by the last report
	tail      node.Block   // executions above it, not final
	ahead     []node.Block // open and tail together, in blocks
	base      node.Block   // open when the load began; nothing in another life
}

// total are the counters of all lives.
func (f *follower) total() node.Counters {
	c := f.last
	c.Add(&f.past)
	return c
}

// take notes the latest counters, and reports whether they are those of a new life.
func (f *follower) take(now *node.Counters) bool {
	again := f.began != 0 && f.began != now.Began
	if again {
		f.past.Add(&f.last)
		f.lives++
	}
	f.began, f.last = now.Began, *now
	return again
}

// witness reports whether the replica is correct, and answered last time.
func (f *follower) witness() bool { return f.up && !f.lies }

// newWatch prepares to follow the replicas of a cluster.
func newWatch(c *testbed) (*watch, error) {
	w := &watch{ledger: newLedger()}
	return w, w.meet(c)
}

// of returns the follower of a replica, nil if it is none.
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

// meet begins to follow new members, and leaves alone those who have left.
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

// atTheEnd is the serial number to ask for if earlier blocks do not matter: there may be many.
const atTheEnd = math.MaxUint64

// get asks the replica for something and reports whether it answered.
func (f *follower) get(ctx context.Context, path string, v any) bool {
	if f.left {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	data, err := fetch(ctx, f.node, path, 64<<20)
	f.another = errors.Is(err, errAnother)
	return err == nil && json.Unmarshal(data, v) == nil
}

// each calls f for all replicas at once, and returns when all calls have.
func (w *watch) each(f func(*follower)) {
	var all sync.WaitGroup
	for _, r := range w.replicas {
		all.Go(func() { f(r) })
	}
	all.Wait()
}

// count reads the counters. Those of a replica that does not answer stay what they were.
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
				// Serial numbers start again with each life.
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
	for i, o := range said { // in the order of replicas, so that violations are
		if o != nil {
			w.ledger.add(w.replicas[i].id, o, w.replicas[i].base)
		}
	}
}

// settle follows until all replicas that answer have executed the same number of positions and done, if not
// nil, returns true, or until ctx is done. It reports whether that happened.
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

// reached returns the position up to which the total order is known. Above the last final position it counts
// what a majority of the answering replicas has there; the ledger gets these blocks for the time being.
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

// beginnings returns the distinct positions at which the open blocks of the answering replicas begin, in ascending
// order. That of a new member or a restarted replica begins in the middle of the others' block.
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
