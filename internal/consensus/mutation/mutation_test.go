// SPDX-License-Identifier: Apache-2.0

package mutation_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/xpaxos"
)

// Nodes 0 and 1 are Byzantine. Node 0 mutates.
const (
	attacker, accomplice, correct protocols.NodeID = 0, 1, 2
	client                                         = protocols.FirstClient
)

var replicas = protocols.Replicas(5)

// bareTable declares nothing but the constructors of its types.
var bareTable = func() *protocols.MessageTable {
	var types []protocols.MessageType
	for _, empty := range []func() protocols.WireMessage{
		func() protocols.WireMessage { return new(chain.Resp) },
		func() protocols.WireMessage { return new(pbft.PrePrepare) },
		func() protocols.WireMessage { return new(protocols.Reply) },
		func() protocols.WireMessage { return new(xpaxos.Suspect) },
		func() protocols.WireMessage { return new(xpaxos.Recall) },
	} {
		types = append(types, protocols.MessageType{Tag: empty().Tag(), Name: "M", New: empty})
	}
	return protocols.NewMessageTable(types)
}()

type fixture struct {
	*mutation.Mutator
	ring *auth.Ring
	// own is the attacker's Auth, which the Mutator watches.
	own protocols.Auth
	// field is the field that the latest mutant changed.
	field string
}

func newFixture(t *testing.T, table *protocols.MessageTable) *fixture {
	f := &fixture{ring: auth.NewReal(1, []byte("seed"))}
	f.Mutator = mutation.New(table, replicas, &mutation.Accomplices{
		Nodes: protocols.Group{attacker, accomplice},
		Auth: func(id protocols.NodeID, _ string) protocols.Auth {
			require.LessOrEqual(t, id, accomplice, "the adversary has no other keys")
			return f.authOf(id)
		},
		OnMutant: func(_ protocols.WireMessage, field string) { f.field = field },
	})
	f.own = f.Watch(f.authOf(attacker), "", nil)
	return f
}

func (f *fixture) authOf(id protocols.NodeID) protocols.Auth {
	return auth.New(f.ring.Keys(id), "", nil)
}

// mutants returns the mutants of m for 200 seeds, by changed field.
func mutants[M protocols.WireMessage](f *fixture, m M, kinds mutation.Kinds, to protocols.NodeID) map[string][]M {
	byField := make(map[string][]M)
	for seed := range uint64(200) {
		o := mutation.Original{Message: m, From: attacker, To: protocols.Group{to}, Hasher: f.own}
		if mutant := f.Mutate(o, kinds, seed); mutant != nil {
			byField[f.field] = append(byField[f.field], mutant.(M))
		}
	}
	return byField
}

func (f *fixture) isSigned(signer protocols.NodeID, tag protocols.Tag, d protocols.Digest, signature []byte) bool {
	return f.authOf(correct).VerifyPart(&protocols.Part{Kind: protocols.PartSignature, Signer: signer, Type: tag, Digest: d, Proof: signature}, 0, 0)
}

func numbers(values ...uint64) (b []byte) {
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

// The fields have equal values, so only their neighbours tell their positions in the hash input.
func TestUndeclaredMACsAreRenewedForAccomplicesOnly(t *testing.T) {
	for _, result := range []string{"", "result"} {
		f := newFixture(t, bareTable)
		digest := func(h protocols.Hasher, m *chain.Resp) protocols.Digest {
			inner := h.Digest(m.Result)
			return h.Digest(slices.Concat(numbers(m.Instance, m.Timestamp, m.Position), m.History[:], inner[:]))
		}
		m := &chain.Resp{Instance: 0, Timestamp: 1, Position: 1, History: f.own.Digest([]byte("history")), Result: []byte(result)}
		signers := protocols.Group{correct, accomplice, attacker}
		for _, a := range []protocols.Auth{f.authOf(correct), f.authOf(accomplice), f.own} {
			m.MACs = append(m.MACs, a.MACs(chain.TagResp, protocols.Group{client}, digest(f.own, m))...)
		}
		byField := mutants(f, m, mutation.Value, client)
		require.Len(t, byField, 5)
		for field, list := range byField {
			for _, mutant := range list {
				for i, signer := range signers {
					a := f.authOf(client)
					p := protocols.Part{Signer: signer, Type: chain.TagResp, Digest: digest(a, mutant), Proof: mutant.MACs}
					require.Equal(t, signer != correct, a.VerifyPart(&p, i, len(signers)), "%s, MAC of %d", field, signer)
				}
			}
		}
	}
}

func TestBatchDigestFollowsItsRequests(t *testing.T) {
	f := newFixture(t, bareTable)
	m := &pbft.PrePrepare{View: 1, Seq: 1}
	for i := range 3 {
		m.Requests = append(m.Requests, protocols.Request{Client: client, Timestamp: uint64(i), Op: []byte{1, byte(i)}, Auth: bytes.Repeat([]byte{byte(i)}, 80)})
	}
	m.Digest = pbft.BatchDigest(f.own, m.Requests)
	byField := mutants(f, m, mutation.Short|mutation.Repeat|mutation.Value, correct)
	for _, field := range []string{"M.Requests", "M.Requests[].Op", "M.Requests[].Timestamp", "M.Seq"} {
		require.NotEmpty(t, byField[field], field)
		for _, mutant := range byField[field] {
			if len(mutant.Requests) > 0 {
				require.Equal(t, pbft.BatchDigest(f.authOf(correct), mutant.Requests), mutant.Digest, field)
			}
		}
	}
}

func TestUnauthenticMutantsKeepStaleDigestsAndSignatures(t *testing.T) {
	f := newFixture(t, bareTable)
	m := &xpaxos.Suspect{View: 3}
	m.Signature = f.own.Sign(xpaxos.TagSuspect, f.own.Digest(numbers(m.View)))
	var stale, renewed, corrupted int
	for seed := range uint64(100) {
		mutant := f.Mutate(mutation.Original{Message: m, To: replicas, Hasher: f.own}, mutation.Any, seed).(*xpaxos.Suspect)
		valid := f.isSigned(attacker, xpaxos.TagSuspect, f.own.Digest(numbers(mutant.View)), mutant.Signature)
		switch {
		case mutant.View != m.View && valid:
			renewed++
		case mutant.View != m.View:
			stale++
		case !valid:
			corrupted++
		}
	}
	require.Positive(t, stale)
	require.Positive(t, corrupted)
	require.Greater(t, renewed, stale)
}

// A VC-FINAL signs a VIEW-CHANGE with its signature, which in turn covers a log entry with its signatures.
func TestNestedSignaturesAreRenewedFromTheInsideOut(t *testing.T) {
	table := xpaxos.Messages()
	f := newFixture(t, table)
	partsOf := func(m protocols.WireMessage) []protocols.Part {
		return table.Lookup(m.Tag()).Parts(nil, f.authOf(correct), &protocols.Envelope{}, m)
	}
	blank := func() []byte { return make([]byte, protocols.SignatureSize) }
	entry := xpaxos.Entry{Seq: 7, Digest: protocols.Digest{1}, Signers: protocols.Group{attacker, accomplice}, Signatures: [][]byte{blank(), blank()}}
	m := &xpaxos.VCFinal{View: 1, Signature: blank(), Set: []xpaxos.ViewChange{{View: 1, Replica: accomplice, Log: []xpaxos.Entry{entry}, Signature: blank()}}}
	for range 3 {
		for _, p := range append(partsOf(&m.Set[0]), partsOf(m)...) {
			copy(p.Proof, f.authOf(p.Signer).Sign(p.Type, p.Digest))
		}
	}
	byField := mutants(f, m, mutation.Value, correct)
	for _, field := range []string{"VC-FINAL.Set[].Log[].Seq", "VC-FINAL.Set[].View", "VC-FINAL.View"} {
		require.NotEmpty(t, byField[field], field)
		for _, mutant := range byField[field] {
			for _, p := range append(partsOf(&mutant.Set[0]), partsOf(mutant)...) {
				require.True(t, f.isSigned(p.Signer, p.Type, p.Digest, p.Proof), "%s: %v", field, table.Lookup(p.Type).Name)
			}
		}
	}
}

func TestStructureInsideBytesIsChangedAndSignedAgain(t *testing.T) {
	f := newFixture(t, bareTable)
	inner := &xpaxos.Suspect{View: 300}
	inner.Signature = f.own.Sign(xpaxos.TagSuspect, f.own.Digest(numbers(inner.View)))
	const magic = "magic/v1"
	encoded, err := inner.MarshalMsg([]byte(magic))
	require.NoError(t, err)
	views := make(map[uint64]bool)
	for range 2 {
		for _, mutant := range mutants(f, &protocols.Reply{Result: encoded}, mutation.Value, client)["M.Result"] {
			body, _ := bytes.CutPrefix(mutant.Result, []byte(magic))
			s, err := protocols.DecodeMessage(bareTable.Lookup(xpaxos.TagSuspect), body)
			if changed, _ := s.(*xpaxos.Suspect); err == nil && changed.View != inner.View {
				views[changed.View] = true
				require.True(t, f.isSigned(attacker, xpaxos.TagSuspect, f.own.Digest(numbers(changed.View)), changed.Signature))
			}
		}
	}
	require.Greater(t, len(views), 2)
}

func TestNumbersBecomeNeighbouringExtremeAndSeenValues(t *testing.T) {
	f := newFixture(t, bareTable)
	f.Sample(&xpaxos.Recall{Last: 4711}, rand.New(rand.NewPCG(1, 1)))
	var values []uint64
	for _, mutant := range mutants(f, &xpaxos.Recall{Last: 10}, mutation.Content, correct)["M.Last"] {
		values = append(values, mutant.Last)
	}
	require.Subset(t, values, []uint64{9, 11, 0, math.MaxUint64, 4711})
}

func TestUsurpSignsInTheAuthorsPlace(t *testing.T) {
	f := newFixture(t, bareTable)
	d := f.own.Digest(numbers(3))
	m := &xpaxos.Suspect{View: 3, Replica: correct, Signature: f.authOf(correct).Sign(xpaxos.TagSuspect, d)}
	require.True(t, f.own.VerifyPart(&protocols.Part{Kind: protocols.PartSignature, Signer: correct, Type: xpaxos.TagSuspect, Digest: d, Proof: m.Signature}, 0, 0))
	own := f.Usurp(mutation.Original{Message: m, From: attacker, To: replicas, Hasher: f.own}, correct).(*xpaxos.Suspect)
	require.Equal(t, attacker, own.Replica)
	require.True(t, f.isSigned(attacker, xpaxos.TagSuspect, d, own.Signature))
}

// The search for embedded structures decodes bytes that another Byzantine node may have chosen.
func FuzzMutateBytes(f *testing.F) {
	f.Add([]byte("\x93\x01\xc4\x02ab\x81\xa1k\xc3"), uint64(1))
	f.Add([]byte("\xdd\xff\xff\xff\xff\x01"), uint64(2))
	f.Fuzz(func(t *testing.T, result []byte, seed uint64) {
		x := newFixture(t, bareTable)
		m := &protocols.Reply{Result: slices.Clone(result)}
		for i := range uint64(8) {
			x.Mutate(mutation.Original{Message: m, To: replicas, Hasher: x.own}, mutation.Any, seed+i)
		}
		require.True(t, bytes.Equal(result, m.Result))
	})
}
