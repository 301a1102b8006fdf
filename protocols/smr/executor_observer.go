// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// ReportState calls protocols.Config.OnStateChange, which may be nil, now and after every change of the state.
func (x *Executor) ReportState(onChange func(protocols.Application)) {
	x.onStateChange = onChange
	x.stateChanged()
}

func (x *Executor) stateChanged() {
	if x.onStateChange != nil {
		x.onStateChange(x.app)
	}
}

// reportNewIncarnation calls protocols.Config.OnIncarnation for a request that is about to be recorded, unless the
// client's latest request has the same incarnation.
func (x *Executor) reportNewIncarnation(k protocols.RequestKey) {
	if x.onIncarnation == nil {
		return
	}
	if e := x.clients.entry(k.Client); e == nil || e.replies[len(e.replies)-1].timestamp>>32 != k.Timestamp>>32 {
		x.onIncarnation(k.Client, uint32(k.Timestamp>>32))
	}
}

// reportAllIncarnations calls protocols.Config.OnIncarnation for each request in the client table.
func (x *Executor) reportAllIncarnations() {
	if x.onIncarnation != nil {
		x.clients.each(func(k protocols.RequestKey) { x.onIncarnation(k.Client, uint32(k.Timestamp>>32)) })
	}
}
