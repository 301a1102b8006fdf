// SPDX-License-Identifier: Apache-2.0

package fedtest

import (
	"github.com/edgebft/edgebft/internal/app/merkle"
	"github.com/edgebft/edgebft/internal/federation"
)

// Forge returns a delivery that the validators certify although no state has its packets. known is the receiver's row
// about this cluster's ledger, and receiver its key.
func (c *Cluster) Forge(
	receiver federation.Pair, known *federation.Peer, acks uint64, packets ...federation.Packet,
) *federation.Delivery {
	k := receiver.Reverse()
	d := &federation.Delivery{
		Header: federation.Header{Receiver: receiver, Validators: c.Validators()},
		Sender: federation.Peer{Terms: known.Terms, Out: known.In, In: federation.Stream{Count: acks}},
		After:  known.In.Count, Packets: packets,
	}
	for i := range packets {
		d.Sender.Out = d.Sender.Out.Extend(k, &packets[i])
	}
	var tree merkle.Tree
	tree.Set(federation.Table, k.Append(nil), d.Sender.Append(nil))
	d.SenderProof, _ = tree.Prove(merkle.Path(federation.Table, k.Append(nil)))
	d.Certificate = *c.Certify(c.Epoch(), 1, tree.Root())
	return d
}

// Update returns the UPDATE from an earlier epoch to the current one.
func (c *Cluster) Update(receiver federation.Pair, from uint64) *federation.Update {
	header := federation.Header{Receiver: receiver, Validators: c.epochs.Validators(from)}
	return &federation.Update{Header: header, Links: c.epochs.Links[from:]}
}
