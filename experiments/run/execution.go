// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// sharesExecution reports whether the marketplace's simulated replicas share one execution of the ledger. Sharing is
// impossible in these cases:
//   - real cryptography or gossip readers, which need real state roots;
//   - wire mode, which needs the bytes of every snapshot;
//   - membership changes, which modify the ledger outside its operations.
func sharesExecution(s *scenario.Scenario) bool {
	return s.Execution != "full" && s.Crypto != "real" && !s.Wire && s.Gossip == nil && s.Membership == nil
}

// sharedExecutionHasher returns the hasher for workloads.Env.SharedExecution. It returns nil if each simulated replica
// must execute the ledger itself.
func (x *run) sharedExecutionHasher() protocols.Hasher {
	if !sharesExecution(x.s) {
		return nil
	}
	return netsim.KeysOf(&x.Kernel, 0)
}
