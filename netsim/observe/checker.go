// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Config configures a Checker.
type Config struct {
	// N is the number of replicas. Their IDs are 0 to N-1.
	N int
	// Correct reports whether a replica or client follows the protocol; nil means that all do. Its results must not
	// change during the run.
	Correct  func(protocols.NodeID) bool
	Finality protocols.Finality
	// Table is needed to check MessageType.Excludes; it may be nil.
	Table *protocols.MessageTable
	// Window is how much of the order is kept, in requests and in slots; 0 means
	// 65,536.
	Window int
	// Restarts is set if the host reports restarts by calling Checker.Restarted, as netsim does. If it is unset, the
	// checker lets any replica execute again from index 1 at any time, since it may have restarted.
	Restarts bool
	// StopAtFirst makes the host stop at the first violation.
	StopAtFirst bool
	// AuditGap is the minimum number of operations between two audits of the application at checkpoints; each audit
	// reads the whole state. The first checkpoint and the final states are always audited. 0 audits every checkpoint.
	AuditGap uint64

	// Deadline configures the liveness check: if a correct client invokes an operation before this time, the operation
	// must be answered by the end of the run. 0 disables the check.
	Deadline protocols.Time
	// Stall is the longest time after GST (Config.Calm) for which correct clients may wait without any of them being
	// answered. 0 disables the check.
	Stall time.Duration
	// Calm is the global stabilization time (GST), when the last fault ends.
	Calm protocols.Time

	// History, if not nil, enables the linearizability check; see NewHistory.
	History *History
}

// Checker is an observer that checks the safety and liveness invariants of a run.
type Checker struct {
	cfg            Config
	correct        []bool // indexed by replica
	findings       *findings
	order          *orderChecker
	slots          *slotChecker
	equivocation   *equivocationChecker
	liveness       *livenessChecker
	reportedBounds map[boundKey]bool
	audits         *auditState
	heldEvents     heldEvents // used only if the cluster has a single replica
	finished       bool
}

var (
	_ protocols.SendObserver  = (*Checker)(nil)
	_ protocols.BoundObserver = (*Checker)(nil)
)

// boundKey identifies one of the few memory bounds that a node declares.
type boundKey struct {
	node     protocols.NodeID
	quantity string
}

// New returns a Checker.
func New(cfg Config) *Checker {
	if cfg.Window <= 0 {
		cfg.Window = 1 << 16
	}
	if cfg.Correct == nil {
		cfg.Correct = func(protocols.NodeID) bool { return true }
	}
	c := &Checker{cfg: cfg, correct: make([]bool, cfg.N), findings: newFindings()}
	for i := range c.correct {
		c.correct[i] = cfg.Correct(protocols.NodeID(i))
	}
	c.order = newOrderChecker(&c.cfg, c.findings)
	c.slots = newSlotChecker(cfg.Window, c.findings)
	c.equivocation = newEquivocationChecker(cfg.N, c.findings)
	if cfg.Table != nil {
		c.equivocation.exclusiveTypes = mutuallyExclusiveTypes(cfg.Table)
	}
	c.reportedBounds = make(map[boundKey]bool)
	c.liveness = newLivenessChecker(&c.cfg, c.findings)
	c.audits = &auditState{findings: c.findings, apps: make([]*auditedApp, cfg.N), minOpsBetweenAudits: cfg.AuditGap}
	if cfg.History != nil {
		cfg.History.bind(c.findings, &c.cfg)
		c.order.listener = cfg.History
	}
	return c
}

// isCorrect reports whether a node is correct, and therefore checked.
func (c *Checker) isCorrect(node protocols.NodeID) bool {
	if node.IsReplica() {
		return int(node) < len(c.correct) && c.correct[node]
	}
	return c.cfg.Correct(node)
}

// Observe implements protocols.Observer.
func (c *Checker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if !c.isCorrect(node) {
		return
	}
	c.audits.now = at
	if node.IsReplica() {
		if c.cfg.N == 1 && c.cfg.Restarts {
			c.holdEvent(at, ev)
		} else {
			c.onReplicaEvent(at, node, ev)
		}
		return
	}
	switch ev.Kind {
	case protocols.EventInvoked:
		c.order.onInvoked(at, node, ev)
		c.liveness.onInvoked(at, node, ev.Timestamp)
		if c.cfg.History != nil {
			c.cfg.History.assignTimestamp(node, ev)
		}
	case protocols.EventAccepted:
		c.checkHeldEvents(c.heldEvents.countEventsThroughExecution(node, ev.Timestamp))
		c.order.onAccepted(at, node, ev)
		c.liveness.onAccepted(at, node, ev.Timestamp)
	}
}

// Sent implements protocols.SendObserver.
func (c *Checker) Sent(
	at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage,
) {
	if c.isCorrect(node) {
		c.equivocation.onSent(at, node, path, mt, m)
	}
}

// Exceeded implements protocols.BoundObserver. Each bound of a node is reported once.
func (c *Checker) Exceeded(at protocols.Time, node protocols.NodeID, b protocols.Bound) {
	k := boundKey{node, b.Quantity}
	if !c.isCorrect(node) || c.reportedBounds[k] {
		return
	}
	c.reportedBounds[k] = true
	c.findings.addViolation(Bounds, at, node, "holds %d %s; its bound is %d", b.Value, b.Quantity, b.Max)
}

// onReplicaEvent checks an event of a correct replica.
func (c *Checker) onReplicaEvent(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventExecuted:
		c.order.onExecuted(at, node, ev)
	case protocols.EventRolledBack:
		c.order.onRolledBack(at, node, ev.Index)
	case protocols.EventFinal:
		c.order.onFinal(at, node, ev)
	case protocols.EventTransfer:
		c.order.onTransfer(at, node, ev.Index)
	case protocols.EventCommitted:
		c.slots.onCommitted(at, node, ev)
	}
}

// Restarted records that a replica has restarted.
func (c *Checker) Restarted(node protocols.NodeID) {
	c.heldEvents = c.heldEvents[:0]
	if c.isCorrect(node) && node.IsReplica() {
		c.order.onRestarted(node)
	}
}

// Stopped returns the first violation as a reason to stop the run if Config.StopAtFirst is set, and otherwise "".
func (c *Checker) Stopped() string {
	if !c.cfg.StopAtFirst || len(c.findings.violations) == 0 {
		return ""
	}
	return c.findings.violations[0].Invariant + ": " + c.findings.violations[0].Detail
}

// Finish implements protocols.Observer.
func (c *Checker) Finish(at protocols.Time) []protocols.Violation {
	if !c.finished {
		c.finished = true
		c.checkHeldEvents(len(c.heldEvents))
		c.liveness.finish(at)
		c.audits.finish(at)
		if c.cfg.History != nil {
			c.cfg.History.finish(at)
		}
	}
	return append([]protocols.Violation(nil), c.findings.violations...)
}

// Report returns the verdicts; call it after Finish.
func (c *Checker) Report() Report { return c.findings.report() }

// Executed returns the length of the agreed order.
func (c *Checker) Executed() uint64 { return c.order.agreedLength }

// MoveDeadline replaces Config.Deadline, unless that is 0 and so disables the check.
func (c *Checker) MoveDeadline(deadline protocols.Time) {
	if c.cfg.Deadline > 0 {
		c.cfg.Deadline = deadline
	}
}
