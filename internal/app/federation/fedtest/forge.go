// SPDX-License-Identifier: Apache-2.0

package fedtest

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
)

// Forge returns a validly certified delivery of packets that the ledger never sent. The parameter named known is the
// entry that the receiving ledger stores for this cluster's ledger. The parameter receiver is the key of that entry.
func (c *Cluster) Forge(
	receiver federation.Pair, known *federation.Peer, acks uint64, packets ...federation.Packet,
) *federation.Delivery {
	d := forge.Delivery(federation.Header{Receiver: receiver, Validators: c.Validators()}, known, acks, packets...)
	d.Certificate = *c.Certify(c.Epoch(), 1, d.Certificate.Root)
	return d
}

// Update returns the UPDATE from an earlier epoch to the current one.
func (c *Cluster) Update(receiver federation.Pair, from uint64) *federation.Update {
	header := federation.Header{Receiver: receiver, Validators: c.epochs.Validators(from)}
	return &federation.Update{Header: header, Links: c.epochs.Links[from:]}
}
