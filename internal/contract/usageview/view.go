// SPDX-License-Identifier: Apache-2.0

// Package usageview shares a replica's [usage.Report] with monitoring, which runs on other goroutines, and describes
// that report for operators.
package usageview

import (
	"sync" //lint:allow determinism only real hosts use a view

	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// View holds the latest report of a replica's application. The zero value is ready for use, also concurrently.
type View struct {
	mu        sync.Mutex
	report    usage.Report
	hasReport bool
}

// Attach makes the replica update v after every change of its state. Call it before the replica is created, and after
// any other observer has set OnStateChange.
func (v *View) Attach(replica *protocols.Config) {
	other := replica.OnStateChange
	replica.OnStateChange = func(app protocols.Application) {
		if other != nil {
			other(app)
		}
		v.update(app)
	}
}

// update finds the application that counts its state within all wrappers and decorators, and stores its report.
func (v *View) update(app protocols.Application) {
	switch app := app.(type) {
	case usage.Reporter:
		report := app.StateUsage()
		v.mu.Lock()
		defer v.mu.Unlock()
		v.report = report
		v.hasReport = true
	case wrapper.Wrapper:
		v.update(app.Inner())
	case interface{ Unwrap() protocols.Application }:
		v.update(app.Unwrap())
	}
}

// Status returns the latest report, or nil if the application does not count its state.
func (v *View) Status() *Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.hasReport {
		return nil
	}
	r := v.report
	return &Status{
		BudgetBytes: r.Budget, UsedBytes: r.Used, HistoryBytes: r.History,
		HistoryReachMS: uint64(r.Reach.Milliseconds()),
	}
}
