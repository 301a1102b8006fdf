// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
)

// lost is the state of a replica that lost its disk. In the model that is a non-crash fault. It may
// have signed anything in the views that its earlier lives were in, and what clients were told on the
// strength of that may have to be in its commit log. So it asks all others for theirs, with RECALL, and is
// no member of any group before n-t whole ones have answered from the view that it is in itself.
//
// In which views may it sign anything? A correct replica ends a view only when n-t replicas have been
// in it (see quit and crowded). One of them is among any n-t that answer, and says so. So the earlier
// lives were in no later view than the one after the last that is spoken of; nor in that one if all
// active replicas of the last are heard and have not left it. It signs nothing up to there but the SUSPECT
// with which it ends a view that it would be active in.
//
// What has to be in its log? What was committed with the help of an earlier life is in the logs of all
// others that were active with it. One of them is among those that answer, and has left that view,
// since the present one is later or does without this replica. So the answers hold it, as the
// VIEW-CHANGEs of n-t replicas do when a view begins.
//
// Nothing here needs load: the others answer from where they are. If more than t replicas lost their
// disks, nobody can have it all, and the answers of all others have to do.
type lost struct {
	up    bool      // it does not know yet how far the others are
	parts bool      // its commit log may lack something
	from  uint64    // the first view that it may sign anything in
	told  []*Recall // by replica, from the present view
	// early says, during replay, that a version logged this which took part before it was whole.
	early bool
}

func (l *lost) partly() bool { return l.up || l.parts }

// bars reports whether this replica may sign nothing in a view.
func (l *lost) bars(view uint64) bool { return l.up || l.parts && !l.early || view < l.from }

// awaits reports whether this replica will take part in the beginning of a view once it is whole.
func (l *lost) awaits(view uint64) bool { return l.parts && !l.up && view >= l.from }

func (l *lost) record() *LostRecord {
	return &LostRecord{Known: !l.up, Barred: max(l.from, 1) - 1, Whole: !l.partly()}
}

func (l *lost) replay(m *LostRecord) {
	*l = lost{up: !m.Known, parts: !m.Whole, from: m.Barred + 1, early: l.early}
}

// enough reports whether those that have to have answered.
func (l *lost) enough(c *protocols.Config) bool {
	all, whole := 0, 0
	for _, m := range l.told {
		if m != nil {
			all++
			if !m.Change.Forgot {
				whole++
			}
		}
	}
	return whole >= c.N-c.F || all == c.N-1
}

// last is the last view that an earlier life may have been in, and whether that is sure: another answer
// might show that it was in an earlier one.
func (l *lost) last(g *Group, n int) (view uint64, sure bool) {
	view = g.View
	heard := 0
	for r, m := range l.told {
		if m != nil {
			view = max(view, min(m.Last, g.View+uint64(n))) // a liar may say anything
			if g.Has(protocols.NodeID(r)) {
				heard++
			}
		}
	}
	if view == g.View && heard == len(g.Members) {
		return view, true
	}
	return view + 1, false
}

// lose begins the life of a replica without its disk.
func (x *Replica) lose() {
	x.lost, x.change, x.phase = lost{up: true, parts: true, from: x.lost.from}, nil, running
	x.record(x.lost.record())
}

// replayed ends the replay of the own log.
func (x *Replica) replayed() {
	if x.lost.early && x.lost.partly() {
		x.lost.from, x.change, x.phase = x.view+1, nil, running
		x.record(x.lost.record())
	}
	x.lost.early = false
}

// untold are the replicas whose answers are missing.
func (x *Replica) untold() (out []protocols.NodeID) {
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() && (x.lost.told == nil || x.lost.told[r] == nil || x.lost.told[r].Change.Forgot) {
			out = append(out, r)
		}
	}
	return out
}

// recall answers a replica that lost its disk.
func (x *Replica) recall(to protocols.NodeID) {
	x.serve(to, &Recall{Change: *x.withBatches(x.account(x.view + 1)), Last: max(x.view+1, x.lost.from) - 1}, x.view, x.base.Seq)
}

// onRecall handles RECALL.
func (x *Replica) onRecall(from protocols.NodeID, r *Recall) {
	m := &r.Change
	if !x.lost.partly() || m.Replica != from || m.View <= x.view {
		return
	}
	if m.View > x.view+1 {
		x.ask(from)
		return
	}
	if x.lost.told == nil {
		x.lost.told = make([]*Recall, x.cfg.N)
	}
	if old := x.lost.told[from]; old != nil && !old.Change.Forgot || !x.proper(m) {
		return
	}
	x.lost.told[from] = r
	x.news++
	x.regain(false)
	x.meet(from, m.View-1)
}

// regain goes on when others have answered, and when something has come that they have. Those that are slow
// to answer may spare it a view: they have until it looks around.
func (x *Replica) regain(late bool) {
	l := &x.lost
	if !l.partly() || !l.enough(x.cfg) {
		return
	}
	if l.up {
		last, sure := l.last(x.group, x.cfg.N)
		if !sure && !late && !x.group.Has(x.env.Self()) && len(x.untold()) > 0 {
			return
		}
		l.up, l.from = false, max(l.from, last+1)
		x.record(l.record())
		x.quit()
	}
	if l.enough(x.cfg) && (!x.group.Has(x.env.Self()) || x.view >= l.from) && x.caughtUp() { // it may have quit
		x.rejoin()
	}
}

// quit ends a view that this replica should be active in and may not, once n-t replicas are there.
func (x *Replica) quit() {
	if x.group.Has(x.env.Self()) && !x.lost.up && x.view < x.lost.from && x.crowded() {
		x.suspect("lost its disk", protocols.Nobody)
	}
}

// crowded reports whether n-t replicas are known to have been in the present view.
func (x *Replica) crowded() bool {
	there := 1
	for r, view := range x.met {
		if view >= x.view && protocols.NodeID(r) != x.env.Self() {
			there++
		}
	}
	return there >= x.cfg.N-x.cfg.F
}

// caughtUp takes over what the answers say, and reports whether this replica has all of it.
func (x *Replica) caughtUp() bool {
	for _, r := range x.lost.told {
		if r == nil {
			continue
		}
		p := &r.Change.Stable
		if p.Seq > x.base.Seq {
			x.onLazyCheckpoint(p)
		}
		if p.Seq > x.base.Seq {
			if !x.fetching {
				x.fetchState(p)
			}
			return false
		}
	}
	for from, r := range x.lost.told {
		if r == nil {
			continue
		}
		for i := range r.Change.Log {
			if r.Change.Log[i].Seq > x.reach() {
				return false
			}
			x.learnEntry(protocols.NodeID(from), &r.Change.Log[i])
		}
	}
	if x.opt.detect {
		x.takePrepares()
	}
	x.proceed()
	return len(x.missing()) == 0
}

// takePrepares makes the prepare log of the latest view that of this replica. What an earlier life has
// signed is in there, so that nobody takes this one for a liar.
func (x *Replica) takePrepares() {
	var best *ViewChange
	for _, r := range x.lost.told {
		if r != nil && (best == nil || r.Change.Pre > best.Pre || r.Change.Pre == best.Pre && r.Change.lastPrepared() > best.lastPrepared()) {
			best = &r.Change
		}
	}
	if best == nil || best.Pre < x.pre {
		return
	}
	came := make(map[protocols.Digest][]protocols.Request)
	for i := range best.Batches {
		if d, ok := received(x.env.Auth(), best.Batches[i].Requests); ok {
			came[d] = best.Batches[i].Requests
		}
	}
	for i := range best.Prepares {
		p := &best.Prepares[i]
		if p.Seq <= x.base.Seq || p.Seq > x.reach() {
			continue
		}
		if batch := came[p.Digest]; batch != nil {
			x.keep(p.Digest, batch, p.Seq)
		}
		if s := x.open(p.Seq); !s.proposed || s.view != best.Pre || s.digest != p.Digest {
			x.place(s, best.Pre, p.Digest, p.Signature)
		}
	}
	x.pre = best.Pre
	if best.Pre > 0 {
		x.remember(&Origin{View: best.Pre, End: best.lastPrepared(), Confirms: best.Confirms})
	}
}

// lastPrepared is the last slot of the prepare log; below the checkpoint there is none.
func (m *ViewChange) lastPrepared() uint64 {
	if n := len(m.Prepares); n > 0 {
		return m.Prepares[n-1].Seq
	}
	return m.Stable.Seq
}

// rejoined is posted by a replica to itself, and arrives when its recovery is durable.
type rejoined struct{}

// Tag implements protocols.Message.
func (*rejoined) Tag() protocols.Tag { return 0 }

// rejoin makes this replica a full member again.
func (x *Replica) rejoin() {
	snapshot, err := x.exec.SnapshotTo(x.env, x.baseIndex)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.base.Seq, Note: err.Error()})
		return
	}
	defer snapshot.Release()
	x.lost = lost{from: x.lost.from}
	var m *ViewChange
	if x.view > 0 && !x.lost.bars(x.view) {
		m = x.signedChange()
		x.begin(m)
	}
	x.summarize(snapshot)
	x.env.Post(x.env.Lane(), &rejoined{})
	if x.phase == running {
		x.tellView()
	}
	if m != nil {
		x.showChange(m)
	}
	x.release()
	x.news++
}
