// SPDX-License-Identifier: Apache-2.0

package federation_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

func decodeDelivery(t *testing.T, op []byte) *federation.Delivery {
	o, err := federation.Decode(op)
	require.NoError(t, err)
	return o.(*federation.Delivery)
}

// sampleOperations returns a hub and three operations that the hub accepts in this order: a partial DELIVER, a complete
// DELIVER and an UPDATE.
func sampleOperations(t testing.TB) (*ledger, [][]byte) {
	hub, a, b := newFederation(t, 8)
	a.pay(b, 3)
	ops := [][]byte{a.nextOperation(hub, 2), a.nextOperation(hub, 3)}
	a.cluster.Reconfigure()
	return hub, append(ops, a.nextOperation(hub, 1))
}

func TestAlteredAndTruncatedOperationsAreRejected(t *testing.T) {
	hub, ops := sampleOperations(t)
	for _, op := range ops {
		for i := range op {
			altered := bytes.Clone(op)
			altered[i] ^= 1
			require.NotEqual(t, market.OK, hub.applyRelayed(altered), "byte %d", i)
			require.Equal(t, market.ErrEncoding, hub.applyRelayed(op[:i]))
		}
		require.Equal(t, market.ErrEncoding, hub.applyRelayed(append(bytes.Clone(op), 0)))
	}
	for _, op := range ops {
		require.Equal(t, market.OK, hub.applyRelayed(op))
		require.Empty(t, hub.Checks(nil, op))
		result := hub.Apply(op, func(protocols.SigCheck) bool { panic("a replay must cost no verification") })
		require.Equal(t, market.ErrRelayStale, market.CodeOf(result))
	}
	require.Len(t, hub.receipts, 3)
}

func TestDeliveriesInAnyOrderYieldAPrefix(t *testing.T) {
	const payments = 40
	random := rand.New(rand.NewPCG(1, 2))
	hub, a, _ := newFederation(t, payments)
	var ops [][]byte
	for sent := range payments {
		a.pay(hub, 1)
		status, _ := hub.source().Status(a.Chain())
		for back := range min(sent+1, 4) {
			status.Received.Packets = uint64(sent - back)
			ops = append(ops, a.source().Next(hub.Chain(), status.Received, 1+random.IntN(4), false))
		}
	}
	for range 3000 {
		hub.applyRelayed(ops[random.IntN(len(ops))])
	}
	require.Len(t, hub.receipts, payments)
	for i, r := range hub.receipts {
		require.EqualValues(t, i+1, r.Nonce)
	}
	require.EqualValues(t, initialFunds+payments, hub.account(user).Balance)
}

func TestDeliveryIsBoundToBothLedgers(t *testing.T) {
	hub, a, b := newFederation(t, 8)
	hub.pay(a, 1)
	op := hub.nextOperation(a, 1)
	require.Equal(t, market.ErrPeerUnknown, b.applyRelayed(op))
	require.Equal(t, market.ErrPeerUnknown, hub.applyRelayed(op))
	d := decodeDelivery(t, op)
	d.Receiver = b.peerKey(hub)
	require.Equal(t, market.ErrPeerTerms, b.applyRelayed(d.Encode()))
	d.Sender.Terms = b.peerRow(hub).Terms
	require.Equal(t, market.ErrRelayProof, b.applyRelayed(d.Encode()))

	namesake := newLedger(t, a.Chain(), 0, newModelledRing(9))
	namesake.mustSubmit(admin, siteOpenTx(hub, namesake, 8))
	require.Equal(t, market.ErrPeerTerms, namesake.applyRelayed(op))
	namesake.pay(hub, 1)
	require.Equal(t, market.ErrRelayProof, hub.applyRelayed(namesake.nextOperation(hub, 1)))
}

func TestRetiredAndTooFewKeysProveNothing(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	a.pay(hub, 1)
	retired := a.nextOperation(hub, 1)
	a.cluster.Reconfigure()
	require.Equal(t, market.OK, hub.applyRelayed(a.nextOperation(hub, 1)))
	require.Equal(t, market.ErrRelayStale, hub.applyRelayed(retired))

	d := decodeDelivery(t, retired)
	d.Validators = a.cluster.Validators()
	require.Equal(t, market.ErrRelayProof, hub.applyRelayed(d.Encode()))

	d = decodeDelivery(t, a.nextOperation(hub, 1))
	require.Len(t, hub.Checks(nil, d.Encode()), 2)
	d.Certificate.Signers = d.Certificate.Signers[:1]
	require.Equal(t, market.ErrRelayProof, hub.applyRelayed(d.Encode()))
}

func TestPeerCannotAcknowledgeUnsentPackets(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	hub.pay(a, 1)
	require.Equal(t, market.ErrRelayProof, hub.applyRelayed(a.forge(hub, 2)))
}

func TestDeliveryOfKnownPacketsStillAcknowledges(t *testing.T) {
	hub, a, _ := newFederation(t, 8)
	a.pay(hub, 2)
	require.Equal(t, market.OK, hub.applyRelayed(a.nextOperation(hub, 1)))
	for _, after := range []uint64{0, 1} { // before and at the hub's position; the site's stream is longer
		hub.pay(a, 1)
		relayAll(hub, a)
		d := decodeDelivery(t, a.nextOperation(hub, 1))
		d.After, d.Packets = after, nil
		require.Equal(t, market.OK, hub.applyRelayed(d.Encode()))
		require.Zero(t, hub.account(user).Open)
	}
}

func TestDecodeEnforcesLimits(t *testing.T) {
	decodes := func(members int, f uint32, links int) bool {
		u := federation.Update{Links: slices.Repeat([]epoch.Link{{Record: epoch.Record{Members: make([]epoch.Member, 1)}}}, links)}
		u.Validators.Record = &epoch.Record{F: f, Members: make([]epoch.Member, members)}
		_, err := federation.Decode(u.Encode())
		return err == nil
	}
	require.True(t, decodes(federation.MaxValidators, federation.MaxValidators-1, federation.MaxLinks))
	require.False(t, decodes(federation.MaxValidators+1, 1, 1))
	require.False(t, decodes(4, 4, 1))
	require.False(t, decodes(4, 1, federation.MaxLinks+1))

	headerOnly := (&federation.Update{Header: federation.Header{Validators: newLedger(t, 1, 0, newModelledRing(1)).cluster.Validators()}}).Encode()
	headerOnly[len("RELAY/v1")] = 3 // an unknown kind
	_, err := federation.Decode(headerOnly[:len(headerOnly)-2])
	require.ErrorIs(t, err, federation.ErrMalformed)
}

func TestReceiptsIgnoreOutcomesWithoutAPacket(t *testing.T) {
	hub, ops := sampleOperations(t)
	result := hub.Apply(ops[0], hub.verify)[2:]
	require.Len(t, federation.Receipts(ops[0], append(result, byte(federation.Credited))), 2)
	require.Empty(t, federation.Receipts(ops[2], result), "an UPDATE has no packets")
}

func FuzzApply(f *testing.F) {
	hub, ops := sampleOperations(f)
	for _, op := range ops {
		f.Add(op)
	}
	version := hub.Version()
	f.Fuzz(func(t *testing.T, op []byte) {
		if o, err := federation.Decode(op); err == nil {
			require.Equal(t, op, o.Encode())
		}
		hub.Apply(op, func(protocols.SigCheck) bool { return true })
		require.NoError(t, market.Check(hub.State))
		require.NoError(t, hub.Rollback(version))
	})
}
