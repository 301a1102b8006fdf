// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// sharedExecution returns the value of workloads.Env.SharedExecution, which is nil if the run needs full execution.
// Real cryptography and the readers of gossip need real roots, wire mode needs the bytes of every snapshot, and a
// membership change reaches the ledger outside its operations.
func (x *run) sharedExecution() protocols.Hasher {
	s := x.s
	if s.Execution == "full" || x.Kernel.RealCrypto || s.Wire || s.Gossip != nil || s.Membership != nil {
		return nil
	}
	return netsim.KeysOf(&x.Kernel, 0)
}
