// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// confirmOrigin is the CONFIRM for which a witness made a MAC.
type confirmOrigin struct {
	witness        protocols.NodeID
	term, position uint64
}

// onConfirmVector counts a CONFIRM at the forwarder, and records the origin of its MACs.
func (o *finalityChecker) onConfirmVector(t netsim.Transit, m *certroute.ConfirmVector) {
	o.countConfirm(t, confirmOrigin{t.From, m.Term, m.Position})
	for mac := range slices.Chunk(m.MACs, protocols.MACSize) {
		if _, copied := o.macOrigins[string(mac)]; !copied {
			o.macOrigins[string(mac)] = confirmOrigin{t.From, m.Term, m.Position}
		}
	}
}

// onForwardedConfirms counts each MAC as the CONFIRM for which a witness really made it, whatever the forwarder claims.
// Any other MAC counts only for the forwarder, and for the Byzantine replicas with which it may collude.
func (o *finalityChecker) onForwardedConfirms(t netsim.Transit, m *certroute.ForwardedConfirms) {
	for _, g := range m.Groups {
		for mac := range slices.Chunk(g.MACs, protocols.MACSize) {
			if origin, ok := o.macOrigins[string(mac)]; ok {
				o.countConfirm(t, origin)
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
