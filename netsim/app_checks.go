// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/netsim/internal/critical"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// signatureCheck is a pending Env.Check call: a batch of application signatures to verify.
type signatureCheck struct {
	id          uint64
	checks      []protocols.SigCheck
	endpoint    int32
	lane        int32
	incarnation uint32
	path        string
	seq         uint32
	// causalEdge links the check to the step that requested it. It is nil unless critical paths are recorded.
	causalEdge *critical.Edge
}

// Check implements protocols.Env.
func (e *env) Check(id uint64, checks []protocols.SigCheck) {
	if !e.checkInHandler("Check") {
		return
	}
	s := e.sim
	s.current.outputHash = foldHash(foldHash(s.current.outputHash, id), uint64(len(checks)))
	ref, x := s.slabs.checks.take()
	*x = signatureCheck{
		id: id, checks: append(x.checks[:0], checks...), endpoint: e.endpoint, lane: e.lane.id,
		incarnation: e.incarnation, path: e.path, seq: s.nextOutputSeq(e.lane),
	}
	s.outputs = append(s.outputs, output{kind: outSignatureCheck, ref: ref, incarnation: e.incarnation})
}

// scheduleSignatureCheck schedules a signature check for time at, the end of the step that requested it.
func (s *Sim) scheduleSignatureCheck(l *lane, ref uint32, at int64) {
	c := s.slabs.checks.get(ref)
	if l.host.parallelAdmission {
		s.push(l.host, event{
			at: max(at, s.now), key: s.tieKey(l.id, l.id, saltSignatureCheck, at, c.seq), src: l.id, dst: l.id,
			kind: evSignatureCheck,
			ref:  ref,
		})
		return
	}
	l.inbox.insert(inboxItem{
		readyAt: at, key: s.tieKey(l.id, l.id, saltSignatureCheck, at, c.seq), kind: itemSignatureCheck,
		endpoint: c.endpoint, src: -1,
		ref: ref,
	})
}

// queuedSignatureBatch is the last batch of signatures that a process has booked on a core.
type queuedSignatureBatch struct {
	startTime      int64
	signatureCount int
}

// onSignatureCheck verifies the signatures of an Env.Check call on the least busy cores. As on the real TCP host, a
// large set of signatures is divided among the cores, and a small set joins a batch that is still waiting for its core.
func (s *Sim) onSignatureCheck(ref uint32) {
	c := s.slabs.checks.get(ref)
	l := s.lanes[c.lane]
	h, p := l.host, l.proc
	if c.incarnation != p.incarnation || p.down {
		*c = signatureCheck{}
		s.slabs.checks.put(ref)
		return
	}
	if p.pause.active {
		p.pause.heldEvents = append(p.pause.heldEvents, event{kind: evSignatureCheck, ref: ref})
		return
	}
	s.current = stepState{proc: p, host: h}
	bad, n, end := s.verifyAll(c), len(c.checks), s.now
	shares := 1
	if h.profile != nil && h.profile.Ed25519.Batched > 0 {
		shares = max(1, min(len(h.cpu.busyUntil), n/edverify.MinShare), (n+edverify.MaxBatch-1)/edverify.MaxBatch)
	}
	for i := range shares {
		from, to, core := i*n/shares, (i+1)*n/shares, h.cpu.leastBusyCore()
		begin := max(s.now, h.cpu.busyUntil[core])
		if p.verifier.batch.startTime <= s.now || p.verifier.batch.signatureCount+to-from > edverify.MaxBatch {
			p.verifier.batch = queuedSignatureBatch{startTime: begin}
		}
		h.cpu.busyUntil[core] = s.cpuWorkEndTime(h, begin,
			c.costPicos(h.profile, from, to, bad, p.verifier.batch.signatureCount > 0))
		p.verifier.batch.signatureCount += to - from
		p.stats.AdmissionCPU += h.cpu.busyUntil[core] - begin
		p.stats.CPU += h.cpu.busyUntil[core] - begin
		if c.causalEdge != nil && h.cpu.busyUntil[core] > end {
			c.causalEdge.Verification = h.cpu.busyUntil[core] - begin
		}
		end = max(end, h.cpu.busyUntil[core])
	}
	p.sched.awakeUntil = max(p.sched.awakeUntil, end)
	s.deliverCheckResult(l, ref, bad, end)
	s.scheduleWake(l, max(end, l.busyUntil))
}

// verifySignaturesOnLane verifies the signatures of an Env.Check call on the lane itself, for hosts that cannot verify
// on other cores. Calls that were waiting in the inbox at the same time are charged as one batch.
func (s *Sim) verifySignaturesOnLane(l *lane, it *inboxItem) {
	c := s.slabs.checks.get(it.ref)
	bad := s.verifyAll(c)
	for from := 0; from < len(c.checks); from += edverify.MaxBatch {
		to, batch := min(from+edverify.MaxBatch, len(c.checks)), &l.proc.verifier.batch
		if batch.startTime < it.readyAt || batch.signatureCount+to-from > edverify.MaxBatch {
			*batch = queuedSignatureBatch{startTime: s.current.start}
		}
		s.current.workPicos = min(s.current.workPicos+c.costPicos(l.host.profile, from, to, bad,
			batch.signatureCount > 0), endOfTime)
		batch.signatureCount += to - from
	}
	end := s.cpuWorkEndTime(l.host, s.current.start, s.current.workPicos)
	if c.causalEdge != nil {
		c.causalEdge.Verification = end - s.current.start
	}
	s.deliverCheckResult(l, it.ref, bad, end)
}

// costPicos returns the CPU time to verify c.checks[from:to]. joins is true if these signatures join a queued batch,
// whose fixed cost has already been charged.
func (c *signatureCheck) costPicos(prof *profile.Profile, from, to int, bad []int, joins bool) int64 {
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
	// A batch that fails is bisected to find the forged signatures. The fixed cost of a batch (price.Batch) is paid
	// again for each forgery at each level of the bisection. The cost per signature (price.Batched) is paid once per
	// pass over the batch; the number of passes grows with the logarithm of the number of forgeries.
	sums := min(forged*int64(bits.Len64(uint64(batched/2))), batched)
	passes := 1 + int64(bits.Len64(uint64(forged))+1)/2
	if !joins {
		sums++
	}
	return (int64(to-from)-batched)*single + sums*price.Batch + passes*batched*price.Batched
}

// verifyAll returns the indices of the invalid signatures and updates the statistics. The caller charges the CPU time.
func (s *Sim) verifyAll(c *signatureCheck) []int {
	s.current.proc.stats.Ops[protocols.OpAppVerify] += uint64(len(c.checks))
	var bad []int
	for i := range c.checks {
		if !c.checks[i].Valid(s.keyring.App()) {
			bad = append(bad, i)
		}
	}
	return bad
}

// deliverCheckResult puts the result of a signature check into the lane's inbox.
func (s *Sim) deliverCheckResult(l *lane, ref uint32, bad []int, at int64) {
	c := s.slabs.checks.get(ref)
	lref, lo := s.slabs.localMessages.take()
	*lo = localMessage{
		msg: &protocols.Checked{ID: c.id, Bad: bad}, fromLane: -1, endpoint: c.endpoint, incarnation: c.incarnation,
		path: c.path, causalEdge: c.causalEdge,
	}
	l.inbox.insert(inboxItem{
		readyAt: at, key: s.tieKey(l.id, l.id, saltSignatureCheck+1, at, c.seq), kind: itemLocal,
		endpoint: c.endpoint, src: -1,
		ref: lref,
	})
	clear(c.checks)
	*c = signatureCheck{checks: c.checks[:0]} // the next check reuses the list
	s.slabs.checks.put(ref)
}
