// SPDX-License-Identifier: Apache-2.0

package observe

import "github.com/edgebft/edgebft/protocols"

// auditState tracks the audits of the correct replicas' applications.
type auditState struct {
	findings *findings
	now      protocols.Time // the time of the last event
	// apps holds, for each replica, the application instance that most recently executed an operation.
	apps                []*auditedApp
	auditedVersion      uint64 // the greatest version that was audited
	minOpsBetweenAudits uint64 // the value of Config.AuditGap
}

// auditedApp wraps a replica's application. It audits the application when its root is computed after new operations,
// which happens at every checkpoint.
type auditedApp struct {
	protocols.Application
	auditor protocols.Auditor
	node    protocols.NodeID
	audits  *auditState
	dirty   bool // operations were executed since the last audit
}

// Audit wraps a replica's application constructor, so that the Checker verifies the application's own invariants
// ([protocols.Auditor]). Audits run at every checkpoint that the replica is the first to reach (subject to
// [Config.AuditGap]) and at the end of the run. Applications without invariants, and those of faulty replicas, are not
// wrapped.
func (c *Checker) Audit(
	node protocols.NodeID, newApplication func() protocols.Application,
) func() protocols.Application {
	if !node.IsReplica() || !c.isCorrect(node) {
		return newApplication
	}
	return func() protocols.Application {
		app := newApplication()
		a, ok := app.(protocols.Auditor)
		if !ok {
			return app
		}
		return &auditedApp{Application: app, auditor: a, node: node, audits: c.audits}
	}
}

// Unwrap returns the application that is audited.
func (a *auditedApp) Unwrap() protocols.Application { return a.Application }

// Apply implements protocols.Application.
func (a *auditedApp) Apply(op []byte, verify protocols.Verify) []byte {
	// A replica also creates applications to inspect snapshots that it may reject. Only the application that executes
	// operations is audited at the end.
	a.audits.apps[a.node], a.dirty = a, true
	return a.Application.Apply(op, verify)
}

// Root implements protocols.Application. Only the first replica to reach a version is audited: the others have the same
// state, or else the root check reports a violation.
func (a *auditedApp) Root() protocols.Digest {
	if v := a.Version(); a.dirty && v > a.audits.auditedVersion &&
		(a.audits.auditedVersion == 0 || v-a.audits.auditedVersion >= a.audits.minOpsBetweenAudits) {
		a.audits.auditedVersion = v
		a.audit()
	}
	return a.Application.Root()
}

func (a *auditedApp) audit() {
	a.dirty = false
	a.audits.findings.markChecked(Application)
	if err := a.auditor.Audit(); err != nil {
		a.audits.findings.addViolation(Application, a.audits.now, a.node, "after %d operations: %v", a.Version(), err)
	}
}

// finish audits the final states that changed since their last audit, once per distinct state.
func (s *auditState) finish(at protocols.Time) {
	s.now = at
	type state struct {
		version uint64
		root    protocols.Digest
	}
	done := make(map[state]bool)
	for _, a := range s.apps {
		if a == nil || !a.dirty {
			continue
		}
		if at := (state{a.Version(), a.Application.Root()}); !done[at] {
			done[at] = true
			a.audit()
		}
	}
}
