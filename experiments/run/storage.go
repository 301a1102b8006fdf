// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/internal/resources"
	appusage "github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// stateUsage returns the report of the replica that has executed the most, or nil. It may scan the whole state.
func (x *run) stateUsage() *appusage.Report {
	var newest protocols.Application
	for _, app := range x.applications {
		if app != nil && (newest == nil || app.Version() > newest.Version()) {
			newest = app
		}
	}
	return usageOf(newest)
}

// usageOf finds the application that counts its state within all wrappers and decorators, and returns its report.
func usageOf(app protocols.Application) *appusage.Report {
	switch app := app.(type) {
	case appusage.Measurer:
		return new(app.MeasureState())
	case appusage.Reporter:
		return new(app.StateUsage())
	case wrapper.Wrapper:
		return usageOf(app.Inner())
	case interface{ Unwrap() protocols.Application }:
		return usageOf(app.Unwrap())
	}
	return nil
}

// storageUsage returns what the replicas have stored between two readings of the counters.
func (x *run) storageUsage(from, to counters) *resources.Storage {
	var busiest uint64
	for i := range to.logBytesByReplica {
		busiest = max(busiest, to.logBytesByReplica[i]-from.logBytesByReplica[i])
	}
	return &resources.Storage{
		MaxLogBytes: &busiest, GatewayRequests: to.gatewayRequests - from.gatewayRequests,
		RequestBytes: to.operationBytes - from.operationBytes, TransactionBytes: to.transactionBytes - from.transactionBytes,
		StateBefore: from.state, StateAfter: to.state,
	}
}
