// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// Kinds of step, as recorded in hash chains and traces.
const (
	stepStart uint64 = iota + 1
	stepMessage
	stepRejected
	stepLocal
	stepTimer
	stepLoadTimer
	stepSignatureCheck
)

// stepState describes the handler call in progress.
type stepState struct {
	active     bool
	lane       *lane
	proc       *proc
	host       *host
	endpoint   int32
	start      int64
	workPicos  int64  // CPU work charged so far, before the host's scale factor
	outputHash uint64 // hash of the step's side effects, for the trace
	// verified and rejected record whether the step has found a valid and an invalid authenticator.
	verified, rejected bool
}

// output is a message or signature check that a step produces. A message is ready for its k-th recipient (counted from
// 1) offsetPicos + k*picosPerRecipient picoseconds after workDoneAt.
type output struct {
	kind              outputKind
	to                int32  // destination endpoint, or lane for outLocal
	ref               uint32 // handle of the payload, local message or signature check
	group             *groupInfo
	recipientCount    int32
	seq               uint32
	picosPerRecipient int64  // CPU time to send one message copy, after scaling
	requiredRecord    uint64 // log record of the lane that must be durable before the output leaves
	workDoneAt        int64  // end of the handler's own CPU work, in ns
	offsetPicos       int64  // CPU time to send the step's earlier outputs
	incarnation       uint32
}

type outputKind uint8

const (
	outUnicast outputKind = iota
	outMulticast
	outLocal
	outSignatureCheck
)

// step handles one inbox item, beginning at start. core is the core that the step occupies, or -1.
func (s *Sim) step(l *lane, it *inboxItem, start int64, core int) {
	p, h := l.proc, l.host
	c := &s.current
	c.lane, c.proc, c.host = l, p, h
	c.active, c.endpoint, c.start, c.workPicos, c.outputHash = true, it.endpoint, start, 0, 0
	// If the previous step ended before this item was ready, the lane was idle and a new busy period begins. The
	// comparison uses the ready time rather than the start time, because waiting for a core does not count as idle
	// time.
	if l.busyUntil <= it.readyAt {
		l.flushes.busyPeriod++
	}
	s.outputs = s.outputs[:0]
	if s.windows.enabled && s.observers.canStop {
		l.earlySteps.push(earlyStep{start: start, hashBefore: p.hashChain.hash}, s.windows.start)
	}
	if s.causalGraph != nil {
		s.recordTrigger(l, it, start)
	}
	s.counts.steps++
	p.stats.Steps++
	p.stats.Queued += start - it.readyAt
	prof := h.profile
	if h.wakeCosts != nil {
		c.workPicos = p.wakeCost(it.readyAt)
	}
	if len(p.background) > 0 {
		s.chargeBackground(l, core)
	}

	kind, peer := stepMessage, int32(-1)
	var content uint64
	var size int32
	var typ uint16
	var path string
	var message uint64
	switch it.kind {
	case itemMessage:
		pl := s.slabs.payloads.get(it.ref)
		peer, size, typ, content = it.src, pl.size, pl.typeIndex, pl.contentHash
		path, message = pl.path, messageID(pl.src, pl.sendNumber)
		if prof != nil {
			io := &h.ioCosts.Recv
			c.workPicos += prof.StepBase + io.Message + io.Byte*int64(size)
			if pl.opensFlush && (h.wakeCosts == nil || s.cfg.Transport == Datagram ||
				p.needsRead(s.endpoints[it.src].proc.id, it.readyAt, start)) {
				c.workPicos += io.Flush
			}
		}
		var v protocols.Verdicts
		ok := true
		if h.parallelAdmission {
			v = s.takeVerdicts(it.generation)
		} else {
			v, ok = s.admit(pl, it.src, it.endpoint, it.flags)
		}
		if !ok {
			kind = stepRejected
			s.countDrops(it.src, it.endpoint, DropBadSeal, 1)
			s.notify(it.endpoint, s.endpoints[it.src].id, protocols.BadSeal)
			break
		}
		s.counts.deliveries++
		p.stats.Received[pl.msgType.Class].add(int64(size), s.wireBytes(pl))
		s.types[pl.typeIndex].Delivered++
		if len(s.observers.systemObservers) > 0 {
			s.reportReplicaMessage(protocols.SystemReceive, pl, it.endpoint)
		}
		if pl.msgType.Asks {
			s.reportRequest(pl, s.endpoints[it.endpoint].id, 0)
		}
		s.scratch.envelope = protocols.Envelope{
			From: pl.from, To: s.endpoints[it.endpoint].id, Path: pl.path, Type: pl.msgType, FromLane: 0,
			Size: int(size),
		}
		c.verified, c.rejected = pl.msgType.Seal != protocols.SealNone || pl.msgType.Parts != nil, !v.All()
		s.handler(l, it.endpoint).Receive(&s.scratch.envelope, pl.msg, v)
	case itemLocal:
		lo := s.slabs.localMessages.get(it.ref)
		kind, content = stepLocal, uint64(lo.msg.Tag())
		if prof != nil {
			c.workPicos += prof.StepBase
		}
		self := s.endpoints[it.endpoint].id
		s.scratch.envelope = protocols.Envelope{
			From: self, To: self, Path: lo.path, Type: lo.msgType, Local: !lo.sentToSelf, FromLane: int(lo.fromLane),
			Size: int(lo.size),
		}
		m := lo.msg
		*lo = localMessage{}
		s.slabs.localMessages.put(it.ref)
		s.handler(l, it.endpoint).Receive(&s.scratch.envelope, m, protocols.Verdicts{})
	case itemTimer:
		sl := &l.timers.slots[it.ref]
		t := protocols.Timer{
			ID: protocols.TimerID(uint64(sl.generation)<<32 | uint64(it.ref+1)), Path: sl.env.path, Kind: sl.kind,
			Arg: sl.arg,
		}
		l.timers.freeSlot(it.ref)
		kind, content = stepTimer, foldHash(uint64(t.Kind), t.Arg)
		if prof != nil {
			c.workPicos += prof.StepTimer
		}
		s.handler(l, it.endpoint).Timeout(t)
	case itemStart:
		kind = stepStart
		s.startNode(l, it)
	case itemLoadTimer:
		l.timers.freeSlot(it.ref)
		kind = stepLoadTimer
		if prof != nil {
			c.workPicos += prof.StepTimer
		}
		p.pool.wakeTimer = 0
		p.pool.load.Wake(protocols.Time(start))
	case itemSignatureCheck:
		kind = stepSignatureCheck
		s.verifySignaturesOnLane(l, it)
	}
	if p.pool != nil {
		p.pool.finishStep()
	}
	if s.cfg.OnStep != nil {
		s.reportStep(it, kind == stepMessage)
	}
	if it.kind == itemMessage {
		s.releasePayload(it.ref)
	}
	end := s.finishStep(it)
	if core >= 0 {
		h.cpu.busyUntil[core] = end
	}
	p.hashChain.add(start, it.key, kind, content, c.outputHash)
	node := s.endpoints[it.endpoint].id
	if s.trace.ring != nil {
		s.trace.ring.add(recordKinds[kind], l.index, start, end, node, s.nodeIDOf(peer), typ, size, 0)
	}
	if s.trace.hasSink {
		s.scratch.record = Record{
			Kind: recordKinds[kind], At: protocols.Time(start), End: protocols.Time(end),
			Ready: protocols.Time(it.readyAt), Process: int(p.id), Node: node, Lane: l.index, Peer: s.nodeIDOf(peer),
			Type: s.types[typ].msgType, Path: path, Size: int(size), Key: it.key, Message: message, Content: content,
			Waiting: l.inbox.count, Sending: protocols.Time(h.tx.busyUntil),
		}
		s.writeToSink()
	}
	c.active = false
	if l.boundedNode != nil {
		l.stepsSinceBoundsCheck++
		if l.stepsSinceBoundsCheck >= s.cfg.BoundsEvery {
			s.checkBounds(l, start)
		}
	}
}

// nodeIDOf returns the node at an endpoint, Nobody for -1.
func (s *Sim) nodeIDOf(ep int32) protocols.NodeID {
	if ep < 0 {
		return protocols.Nobody
	}
	return s.endpoints[ep].id
}

// handler returns the node that handles the input of an endpoint.
func (s *Sim) handler(l *lane, ep int32) protocols.Node {
	if l.proc.pool != nil {
		return l.proc.pool.nodes[s.endpoints[ep].clientIndex]
	}
	return l.node
}

// finishStep charges the step's CPU time and dispatches its outputs, or holds them for the disk. It returns the time at
// which the lane and its core become free.
func (s *Sim) finishStep(it *inboxItem) int64 {
	c := &s.current
	l, p, h := c.lane, c.proc, c.host
	done := c.start
	if h.profile != nil {
		done = s.cpuWorkEndTime(h, done, c.workPicos)
	}
	if len(l.log.stepRecords) > 0 {
		s.scheduleLogAppend(l, done)
	}
	offset := int64(0)
	for i := range s.outputs {
		o := &s.outputs[i]
		if h.cpu.scaleValidUntil < math.MaxInt64 &&
			done+ceilNanos(offset+o.picosPerRecipient*int64(o.recipientCount)) > h.cpu.scaleValidUntil {
			s.rescaleSendCost(h, o, done, offset)
		}
		o.workDoneAt, o.offsetPicos = done, offset
		offset += o.picosPerRecipient * int64(o.recipientCount)
		if o.kind == outSignatureCheck {
			s.scheduleSignatureCheck(l, o.ref, done)
			continue
		}
		if o.requiredRecord > l.log.durableSeq || len(l.heldOutputs.outputs) > l.heldOutputs.head {
			if o.kind == outLocal {
				l.heldOutputs.localCount++
			}
			l.heldOutputs.outputs = append(l.heldOutputs.outputs, *o)
			continue
		}
		s.dispatchOutput(l, o)
	}
	end := done + ceilNanos(offset)
	if s.causalGraph != nil {
		s.recordOutputs(end)
	}
	if s.cfg.Transport == TCP { // the messages of a step are written together
		l.turn.add(it.readyAt, c.start, end)
		for i := range s.outputs {
			if o := &s.outputs[i]; o.kind == outUnicast || o.kind == outMulticast {
				s.slabs.payloads.get(o.ref).flushAt = end
			}
		}
	}
	p.stats.CPU += end - c.start
	if len(p.stats.LaneCPU) > l.index {
		p.stats.LaneCPU[l.index] += end - c.start
	}
	l.busyUntil = end
	p.sched.awakeUntil = max(p.sched.awakeUntil, end)
	if end > l.lastOutputAt {
		l.lastOutputAt = end
	}
	return end
}

// charge counts an operation and adds its cost to the current step.
func (s *Sim) charge(op protocols.Op, size int) {
	c := &s.current
	if op >= protocols.NumOps {
		s.fail(fmt.Errorf("netsim: node %d charges unknown operation %d", c.proc.node, op))
		return
	}
	st := &c.proc.stats
	st.Ops[op]++
	st.OpBytes[op] += uint64(size)
	prof := c.host.profile
	if prof == nil {
		return
	}
	cost := prof.Ops[op].At(size)
	switch {
	case op == protocols.OpVerify && prof.Ed25519.Single > 0:
		cost = prof.Ed25519.Single
	case op == protocols.OpApply && s.cfg.Ledger:
		cost += prof.Ledger.Apply * int64(min(size, protocols.MaxOperation))
	}
	c.workPicos = min(c.workPicos+cost, endOfTime)
}

// surcharge adds a percentage of an operation's cost to the current step, without counting the operation.
func (s *Sim) surcharge(op protocols.Op, percent int) {
	if c := &s.current; c.host.profile != nil {
		c.workPicos = min(c.workPicos+c.host.profile.Ops[op].At(0)/100*int64(percent), endOfTime)
	}
}

// bootKind returns the boot kind of the process's current incarnation.
func (p *proc) bootKind() protocols.BootKind {
	switch {
	case p.incarnation == 0 || p.bootedWiped && p.amnesia:
		return protocols.Fresh
	case p.bootedWiped:
		return protocols.Wiped
	default:
		return protocols.Recovered
	}
}

func (s *Sim) startNode(l *lane, it *inboxItem) {
	s.status.booting = true
	defer func() { s.status.booting = false }()
	p := l.proc
	boot := protocols.Boot{Kind: p.bootKind(), Incarnation: p.incarnation}
	if boot.Kind == protocols.Fresh { // a node with amnesia must not see its real incarnation
		boot.Incarnation = 0
	}
	if p.pool != nil {
		p.pool.start(s, boot)
		return
	}
	boot.Records = s.bootRecords(l, p.endpoints[0])
	l.node.Start(l.env, boot)
	s.enableBoundsChecks(l)
}
