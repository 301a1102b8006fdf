// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"bytes"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/workloads/market"
)

// relayedOp is an operation and its intended receiver.
type relayedOp struct {
	to *member
	op []byte
}

// relay delivers one operation from one ledger to another, as a faulty relayer would. It may skip or repeat packets,
// and may alter, withhold, replay or misdirect the operation.
func (w *testFederation) relay(from, to *member) {
	status, _ := to.cluster.Source(to).Status(from.Chain())
	at := status.Received
	at.Packets, at.Frozen = pickBiased(w, at.Packets, at.Packets+1, w.Uint64N(at.Packets+1)), false
	op := from.cluster.Source(from).Next(to.Chain(), at, oneOf(w, 1, 2, federation.MaxPackets), true)
	if op == nil {
		return
	}
	w.relayHistory = append(w.relayHistory[max(len(w.relayHistory)-20, 0):], relayedOp{to, op})
	switch old := oneOf(w, w.relayHistory...); w.IntN(10) {
	case 0:
		w.apply(old.to, old.op)
	case 1:
		w.apply(oneOf(w, w.members...), op)
	case 2:
		w.apply(to, w.alterOp(op))
	case 3, 4, 5:
		w.apply(to, bundle.Encode([][]byte{w.alterOp(op), old.op, op}))
	default:
		w.apply(to, op)
	}
}

func (w *testFederation) alterOp(op []byte) []byte {
	op = bytes.Clone(op)
	if w.IntN(3) == 0 {
		op[w.IntN(len(op))] ^= 1 << w.IntN(8)
		return op[:pickBiased(w, len(op), len(op)/2)]
	}
	o, err := federation.Decode(op)
	require.NoError(w.t, err)
	switch o := o.(type) {
	case *federation.Update:
		w.alterUpdate(o)
	case *federation.Delivery:
		w.alterDelivery(o)
	}
	return o.Encode()
}

func (w *testFederation) alterUpdate(u *federation.Update) {
	link := &u.Links[w.IntN(len(u.Links))]
	oneOf(w,
		func() { u.Links = u.Links[1:] },
		func() { link.Signers, link.Signatures = link.Signers[1:], link.Signatures[1:] },
		func() { link.Signers[1], link.Signatures[1] = link.Signers[0], link.Signatures[0] },
		func() { link.Record.Members[0].Verify[0]++ },
	)()
}

func (w *testFederation) alterDelivery(d *federation.Delivery) {
	c, other := &d.Certificate, oneOf(w, w.members...).cluster
	oneOf(w,
		func() { d.Packets = nil }, // the delivery still carries acknowledgements
		func() { d.Packets = d.Packets[:len(d.Packets)/2] },
		func() {
			w.Shuffle(len(d.Packets), func(i, j int) { d.Packets[i], d.Packets[j] = d.Packets[j], d.Packets[i] })
		},
		func() { d.Sender.In.Count++ },
		func() { d.Sender.Frozen = true },
		func() { d.Receiver.Remote = w.randomChain() },
		func() { c.Signers = c.Signers[:1] },
		func() { c.Signers[1], c.Signatures[1] = c.Signers[0], c.Signatures[0] },
		func() { d.Validators, *c = other.Validators(), *other.Certify(other.Epoch(), w.Uint64N(2), c.Root) },
	)()
}

// forgePackets delivers forged packets that the sending ledger's validators have validly certified. It does so only
// between the hub and the last site, so that the other sites' packet streams stay usable.
func (w *testFederation) forgePackets(from, to *member) {
	k := federation.Pair{Local: to.Chain(), Remote: from.Chain()}
	known, last := to.Federation().Peer(k), w.members[len(w.members)-1]
	if known == nil || known.Frozen || from != last && to != last {
		return
	}
	limit := market.MaxSupply - federation.Supply(to.Federation())
	if known.IsSite(k) {
		limit = known.Backing(k)
	}
	packets := make([]federation.Packet, w.IntN(4))
	for i := range packets {
		p := &packets[i]
		*p = federation.Packet{
			Kind: federation.Payment, From: pickBiased(w, k.Remote, w.randomChain()),
			To:      oneOf(w, k.Local, k.Local, w.randomChain()),
			Account: oneOf(w, w.randomUser(), 99), Key: w.scheme.Public(w.randomKeySeed()),
			Amount: pickBiased(w, oneOf(w, 1, 2, 3, 4, limit), 0, limit+1, 1<<64-1),
		}
		if w.IntN(2) == 0 {
			p.Kind, p.From, p.To = federation.ReturnUnknownKey, p.To, p.From
		}
	}
	acks := pickBiased(w, w.Uint64N(known.Out.Count+1), known.Out.Count+1)
	w.apply(to, from.cluster.Forge(k, known, acks, packets...).Encode())
	if to.Federation().Peer(k).Frozen {
		w.caseCounts["frozen by a delivery"]++
	}
}
