// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/netsim/internal/critical"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// check is a batch of application signatures under way.
type check struct {
	id     uint64
	checks []protocols.SigCheck
	ep     int32
	lane   int32
	inc    uint32
	path   string
	seq    uint32
	edge   *critical.Edge // nil unless critical paths are recorded
}

// Check implements protocols.Env.
func (e *env) Check(id uint64, checks []protocols.SigCheck) {
	if !e.enter("Check") {
		return
	}
	s := e.s
	s.cur.out = fold(fold(s.cur.out, id), uint64(len(checks)))
	ref, x := s.checks.take()
	*x = check{id: id, checks: append(x.checks[:0], checks...), ep: e.ep, lane: e.l.id, inc: e.inc, path: e.path, seq: s.nextSeq(e.l)}
	s.outs = append(s.outs, output{kind: outCheck, ref: ref, inc: e.inc})
}

// beginCheck hands a check to the cores at the end of the step that asked.
func (s *Sim) beginCheck(l *lane, ref uint32, at int64) {
	c := s.checks.get(ref)
	if l.host.parallel {
		s.push(l.host, event{at: max(at, s.now), key: s.tie(l.id, l.id, saltCheck, at, c.seq), src: l.id, dst: l.id, kind: evCheck, ref: ref})
		return
	}
	l.insert(item{ready: at, key: s.tie(l.id, l.id, saltCheck, at, c.seq), kind: itemCheck, ep: c.ep, src: -1, ref: ref})
}

// waitingBatch is the last batch of signatures that a process has booked on a core.
type waitingBatch struct {
	begin int64
	size  int
}

// onCheck runs a check on the least busy cores. As on the TCP host, a large check is shared between the cores, and a
// small one joins a batch that is still waiting for its core.
func (s *Sim) onCheck(ref uint32) {
	c := s.checks.get(ref)
	l := s.lanes[c.lane]
	h, p := l.host, l.proc
	if c.inc != p.inc || p.down {
		*c = check{}
		s.checks.put(ref)
		return
	}
	if p.paused {
		p.asleep = append(p.asleep, event{kind: evCheck, ref: ref})
		return
	}
	s.cur = stepState{proc: p, host: h}
	bad, n, end := s.verifyAll(c), len(c.checks), s.now
	shares := 1
	if h.prof != nil && h.prof.Ed25519.Batched > 0 {
		shares = max(1, min(len(h.cores), n/edverify.MinShare), (n+edverify.MaxBatch-1)/edverify.MaxBatch)
	}
	for i := range shares {
		from, to, core := i*n/shares, (i+1)*n/shares, h.leastBusy()
		begin := max(s.now, h.cores[core])
		if p.batch.begin <= s.now || p.batch.size+to-from > edverify.MaxBatch {
			p.batch = waitingBatch{begin: begin}
		}
		h.cores[core] = s.works(h, begin, c.cost(h.prof, from, to, bad, p.batch.size > 0))
		p.batch.size += to - from
		p.stats.AdmissionCPU += h.cores[core] - begin
		p.stats.CPU += h.cores[core] - begin
		if c.edge != nil && h.cores[core] > end {
			c.edge.Verification = h.cores[core] - begin
		}
		end = max(end, h.cores[core])
	}
	p.turn.awake = max(p.turn.awake, end)
	s.checked(l, ref, bad, end)
	s.wake(l, max(end, l.busy))
}

// runCheck runs a check as a step of the only core. Checks that waited together form one batch.
func (s *Sim) runCheck(l *lane, it *item) {
	c := s.checks.get(it.ref)
	bad := s.verifyAll(c)
	for from := 0; from < len(c.checks); from += edverify.MaxBatch {
		to, batch := min(from+edverify.MaxBatch, len(c.checks)), &l.proc.batch
		if batch.begin < it.ready || batch.size+to-from > edverify.MaxBatch {
			*batch = waitingBatch{begin: s.cur.start}
		}
		s.cur.ps = min(s.cur.ps+c.cost(l.host.prof, from, to, bad, batch.size > 0), endOfTime)
		batch.size += to - from
	}
	end := s.works(l.host, s.cur.start, s.cur.ps)
	if c.edge != nil {
		c.edge.Verification = end - s.cur.start
	}
	s.checked(l, it.ref, bad, end)
}

// cost is the work for a range of the signatures, in picoseconds. joins indicates that the fixed cost of the batch has
// been paid.
func (c *check) cost(prof *profile.Profile, from, to int, bad []int, joins bool) int64 {
	if prof == nil {
		return 0
	}
	single, price := prof.Ops[protocols.OpAppVerify].At(0), prof.Ed25519
	var batched, forged int64
	for i := from; i < to; i++ {
		if c.checks[i].Cofactored && !c.checks[i].Suspect {
			batched++
			if _, invalid := slices.BinarySearch(bad, i); invalid {
				forged++
			}
		}
	}
	if price.Batched == 0 || batched < edverify.MinBatch && !joins {
		return int64(to-from) * single
	}
	// Bisection takes one sum per level for each forgery, and passes over the batch about once for each doubling of their number.
	sums := min(forged*int64(bits.Len64(uint64(batched/2))), batched)
	passes := 1 + int64(bits.Len64(uint64(forged))+1)/2
	if !joins {
		sums++
	}
	return (int64(to-from)-batched)*single + sums*price.Batch + passes*batched*price.Batched
}

// verifyAll counts the signatures and returns the invalid ones. The caller charges for them.
func (s *Sim) verifyAll(c *check) []int {
	s.cur.proc.stats.Ops[protocols.OpAppVerify] += uint64(len(c.checks))
	var bad []int
	for i := range c.checks {
		if !c.checks[i].Valid(s.keyring.App()) {
			bad = append(bad, i)
		}
	}
	return bad
}

// checked queues the answer to a check.
func (s *Sim) checked(l *lane, ref uint32, bad []int, at int64) {
	c := s.checks.get(ref)
	lref, lo := s.locals.take()
	*lo = local{msg: &protocols.Checked{ID: c.id, Bad: bad}, from: -1, ep: c.ep, inc: c.inc, path: c.path, edge: c.edge}
	l.insert(item{ready: at, key: s.tie(l.id, l.id, saltCheck+1, at, c.seq), kind: itemLocal, ep: c.ep, src: -1, ref: lref})
	clear(c.checks)
	*c = check{checks: c.checks[:0]} // the next check reuses the list
	s.checks.put(ref)
}
