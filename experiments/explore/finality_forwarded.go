// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// confirmOrigin is the CONFIRM for which a witness made a MAC.
type confirmOrigin struct {
	witness        protocols.NodeID
	term, position uint64
}

// vectorMAC identifies an entry of a CONFIRM-VECTOR.
type vectorMAC struct{ path, mac string }

// macOrigin describes such an entry. receiver is its index, which is the receiver's id in the first epoch.
type macOrigin struct {
	confirmOrigin
	receiver protocols.NodeID
}

// onConfirmVector counts a CONFIRM at the forwarder, and records the origin of its MACs.
func (o *finalityChecker) onConfirmVector(t netsim.Transit, m *certroute.ConfirmVector) {
	o.countConfirm(t, confirmOrigin{t.From, m.Term, m.Position})
	for i, mac := range slices.Collect(slices.Chunk(m.MACs, protocols.MACSize)) {
		key := vectorMAC{t.Path, string(mac)}
		if _, copied := o.macOrigins[key]; !copied {
			o.macOrigins[key] = macOrigin{confirmOrigin{t.From, m.Term, m.Position}, protocols.NodeID(i)}
		}
	}
}

// onForwardedConfirms counts each MAC as the CONFIRM for which a witness really made it, whatever the forwarder claims.
// Any other MAC counts only for the forwarder, and for the Byzantine replicas with which it may collude.
func (o *finalityChecker) onForwardedConfirms(t netsim.Transit, m *certroute.ForwardedConfirms) {
	for _, g := range m.Groups {
		for mac := range slices.Chunk(g.MACs, protocols.MACSize) {
			origin, ok := o.macOrigins[vectorMAC{t.Path, string(mac)}]
			if ok && (origin.receiver == t.To || epoch.OfPath(t.Path) > 0) {
				o.countConfirm(t, origin.confirmOrigin)
				continue
			}
			for _, id := range protocols.Replicas(o.n) {
				if id == t.From || o.isByzantine(id) && o.isByzantine(t.From) {
					o.countConfirm(t, confirmOrigin{id, m.Term, g.Position})
				}
			}
		}
	}
}
