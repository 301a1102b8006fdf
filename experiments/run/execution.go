// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// sharesExecution reports whether the marketplace's replicas share their execution. Real cryptography and the readers
// of gossip need real roots, wire mode needs the bytes of every snapshot, and a membership change reaches the ledger
// outside its operations.
func sharesExecution(s *scenario.Scenario) bool {
	return s.Execution != "full" && s.Crypto != "real" && !s.Wire && s.Gossip == nil && s.Membership == nil
}

// sharedExecution returns the value of workloads.Env.SharedExecution.
func (x *run) sharedExecution() protocols.Hasher {
	if !sharesExecution(x.s) {
		return nil
	}
	return netsim.KeysOf(&x.Kernel, 0)
}
