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
