// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// addProofObserver adds an observer that checks the proofs in messages (MessageType.Evidence). The observer is
// registered among the protocol's own observers, so that each epoch gets a separate instance.
func (a *Assembly) addProofObserver() {
	table, entry, own := a.Kernel.Table, *a.Entry, a.Entry.Observers
	if !slices.ContainsFunc(table.Types(), func(mt *protocols.MessageType) bool { return mt.Evidence != nil }) {
		return
	}
	entry.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) (all []protocols.Observer) {
		if own != nil {
			all = own(c, correct)
		}
		return append(all, observe.NewProofs(c, entry.QuorumSize(c.N, c.F), table, netsim.KeysOf(&a.Kernel, 0), correct))
	}
	a.Entry = &entry
}
