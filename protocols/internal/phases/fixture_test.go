// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// orderer is the smallest protocol on an Engine: replica i leads round i, and every value is valid.
type orderer struct{ Engine }

func newProtocol(r *kit.Replica) kit.Protocol {
	o := new(orderer)
	return New(r, &o.Engine, o)
}

func (o *orderer) Make(needed bool) (whole, sent Value, ok bool) {
	v := Value{Requests: o.Take(nil)}
	return v, v, needed || o.Due()
}

func (o *orderer) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	o.Hear(e, m)
}

func (o *orderer) Due() bool                            { return o.Backlog() > 0 }
func (*orderer) Leader(round uint64) protocols.NodeID   { return protocols.NodeID(round % 4) }
func (*orderer) ViewOf(round uint64) uint64             { return round }
func (*orderer) Judge(*Value) Verdict                   { return Good }
func (*orderer) Apply(*Value)                           {}
func (*orderer) Act()                                   {}
func (*orderer) Active() bool                           { return false }
func (*orderer) Assist(protocols.NodeID, *slots.Status) {}
func (*orderer) Period()                                {}
func (*orderer) Save() []byte                           { return nil }
func (*orderer) Load([]byte)                            {}

var ring = auth.NewModelled(1, 1)

func authOf(id protocols.NodeID) protocols.Auth { return auth.New(ring.Keys(id), smr.OrdererPath, nil) }

// signatures returns the signatures of some replicas over a subject.
func signatures(t protocols.Tag, subject protocols.Digest, signers ...protocols.NodeID) kit.Certificate {
	var b slots.Ballot
	for _, id := range signers {
		b.Add(id, authOf(id).Sign(t, subject))
	}
	return b.Signatures(len(signers))
}

// requests returns one signed request per timestamp.
func requests(timestamps ...uint64) (list []protocols.Request) {
	client := auth.New(ring.Keys(protocols.FirstClient), "", nil)
	for _, timestamp := range timestamps {
		r := protocols.Request{Client: protocols.FirstClient, Timestamp: timestamp, Signed: true}
		r.Auth = client.Sign(protocols.TagRequest, r.Digest(client))
		list = append(list, r)
	}
	return list
}

// countingKeys counts signature verifications.
type countingKeys struct {
	auth.Keys
	verifyCount int
}

func (k *countingKeys) CheckSignature(s auth.Scope, signer protocols.NodeID, d protocols.Digest, sig []byte) bool {
	k.verifyCount++
	return k.Keys.CheckSignature(s, signer, d, sig)
}

// replica is one of four replicas on a scripted host. A batch holds at most two requests.
type replica struct {
	*orderer
	host *scripted.Host
	keys *countingKeys
	node protocols.Node
}

func newReplica(t *testing.T, self protocols.NodeID) *replica {
	t.Helper()
	options, err := protocols.ResolveOptions(slots.Options(""), map[string]int64{"batch_max": 2})
	require.NoError(t, err)
	r := &replica{keys: &countingKeys{Keys: ring.Keys(self)}}
	r.host = scripted.NewHost(r.keys, kit.Spec{Messages: MessageTypes("MERGE"), New: newProtocol}.Entry().Messages(), 4)
	r.boot(&protocols.Config{
		Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options,
		NewApplication: func() protocols.Application { return micro.New(micro.Config{}) },
	}, protocols.Boot{})
	return r
}

func (r *replica) boot(c *protocols.Config, boot protocols.Boot) {
	r.orderer = NewOrderer[*orderer](c, newProtocol)
	r.node = r.Replica(r.orderer)
	r.node.Start(r.host.Env(""), boot)
}

func (r *replica) restart() { r.boot(r.Config.Config, r.host.Crash()) }

func (r *replica) deliver(from protocols.NodeID, m protocols.WireMessage) {
	r.host.Deliver(r.node, from, smr.OrdererPath, m)
}

// requireIgnored delivers a message, and requires that nothing is verified, sent or logged.
func (r *replica) requireIgnored(t *testing.T, from protocols.NodeID, m protocols.WireMessage, why string) {
	t.Helper()
	e, verdicts := r.host.Admit(from, smr.OrdererPath, m)
	work := func() [3]int { return [3]int{r.keys.verifyCount, len(r.host.Sends), len(r.host.Records)} }
	before := work()
	r.node.Receive(e, m, verdicts)
	require.Equal(t, before, work(), why)
}

func valueOf(timestamp uint64) Value { return Value{Requests: requests(timestamp)} }

func voteBy(signer protocols.NodeID, t protocols.Tag, slot, round uint64, value Value) Vote {
	a := authOf(signer)
	v := Vote{Slot: slot, Round: round, ID: value.id(a, slot)}
	v.Signature = a.Sign(t, v.subject(a))
	return v
}

// certificate returns a value with the votes of replicas 0 to 2.
func certificate(t protocols.Tag, slot, round uint64, value Value) Certified {
	v := voteBy(0, t, slot, round, value)
	return Certified{slot, round, value, signatures(t, v.subject(authOf(0)), 0, 1, 2)}
}

func mergeBy(signer protocols.NodeID, slot, round, prepared uint64) *Merge {
	a := authOf(signer)
	return &Merge{Slot: slot, Round: round, Prepared: prepared, Signature: a.Sign(TagMerge, mergeSubject(a, slot, round, prepared))}
}

// mergeReports returns the MERGEs of replicas 0, 1, ... for a round of slot 1.
func mergeReports(round uint64, prepared ...uint64) (r slots.Reports) {
	for i, number := range prepared {
		id := protocols.NodeID(i)
		r.Add(id, number, mergeBy(id, 1, round, number).Signature)
	}
	return r
}
