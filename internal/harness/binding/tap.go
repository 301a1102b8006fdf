// SPDX-License-Identifier: Apache-2.0

package binding

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// proofInput holds the inputs of a proof (a MAC or signature): the signer, the context and the digest.
type proofInput struct {
	signer           protocols.NodeID
	aggregateSigners string // the signers of an aggregate signature
	path             string
	tag              protocols.Tag
	digest           protocols.Digest
}

// verification is a successful check of a proof.
type verification struct {
	proofInput
	proof []byte
}

func (v verification) equal(o verification) bool {
	return v.proofInput == o.proofInput && bytes.Equal(v.proof, o.proof)
}

// trace records the hashing and the verifications for one delivery, both in the host's admission checks and in the
// node's handler.
type trace struct {
	verifications   []verification
	hasInvalidProof bool                         // a proof was invalid
	digestCallSites map[protocols.Digest]uintptr // the computed digests, each with its call site
}

// proofPrefix identifies a proof by its first bytes.
type proofPrefix [protocols.MACSize]byte

// tap wraps all correct nodes of one run, to intercept their deliveries and record what they hash, sign and verify.
type tap struct {
	// onDelivery is called in place of each handler, and must call deliver.
	onDelivery func(node protocols.Node, d *delivery)

	table           *protocols.MessageTable
	hasher          protocols.Hasher // charges no CPU time
	correctNodes    map[protocols.NodeID]bool
	deliveryCount   int
	currentTrace    *trace // nil between deliveries
	acceptAllProofs bool
	// proofs maps each MAC or signature to its inputs, and preimages maps each digest to the hashed bytes. Both are nil
	// when a run is repeated for a trial.
	proofs    map[proofPrefix]proofInput
	preimages map[protocols.Digest][]byte
}

// delivery records the arrival of one message at one node.
type delivery struct {
	run      Run
	number   int // sequence number within the run
	envelope protocols.Envelope
	body     []byte
	verdicts protocols.Verdicts
	hasher   protocols.Hasher
	trace    *trace
}

// decodeMessage decodes a fresh copy of the delivered message. The copy has no cached digests.
func (d *delivery) decodeMessage() protocols.WireMessage {
	m, err := protocols.DecodeMessage(d.envelope.Type, d.body)
	if err != nil {
		panic("binding: a delivered message does not decode: " + err.Error())
	}
	return m
}

// endOfRun is the panic that ends a run from inside a handler.
type endOfRun struct{}

// execute runs a simulation with this tap installed.
func (t *tap) execute(run Run) error {
	t.correctNodes = map[protocols.NodeID]bool{}
	return run(func(c *netsim.Config) { c.Tap, t.table, t.hasher = t, c.Table, netsim.KeysOf(c, 0) })
}

// traceAdmission starts the trace of a delivery. It records the MACs and signatures that the host verifies before it
// passes the message to the node's handler.
func (t *tap) traceAdmission(d *delivery, m protocols.WireMessage) *trace {
	t.currentTrace = &trace{digestCallSites: map[protocols.Digest]uintptr{}}
	if parts := d.envelope.Type.Parts; parts != nil {
		for i, p := range parts(nil, tappedHasher{d.hasher, t}, &d.envelope, m) {
			t.recordVerification(proofInputOf(&p), p.Proof, d.verdicts.OK(i))
		}
	}
	return t.currentTrace
}

// deliver passes m to a node, and stores the resulting trace in d.trace.
func (t *tap) deliver(node protocols.Node, d *delivery, m protocols.WireMessage) {
	d.trace = t.traceAdmission(d, m)
	envelope := d.envelope
	node.Receive(&envelope, m, d.verdicts)
	t.currentTrace = nil
}

func proofInputOf(p *protocols.Part) proofInput {
	return proofInput{signer: p.Signer, path: p.Path, tag: p.Type, digest: p.Digest}
}

func (t *tap) recordVerification(c proofInput, proof []byte, valid bool) bool {
	if valid = valid || t.acceptAllProofs; valid && len(proof) > 0 && t.currentTrace != nil {
		t.currentTrace.verifications = append(t.currentTrace.verifications, verification{c, bytes.Clone(proof)})
		// Record a proof whose creation the tap did not see: an aggregate signature, or a proof from a Byzantine node.
		if len(proof) >= len(proofPrefix{}) && t.proofs[proofPrefix(proof)] == (proofInput{}) {
			t.recordProof(c, proof[:len(proofPrefix{})])
		}
	} else if t.currentTrace != nil {
		t.currentTrace.hasInvalidProof = true
	}
	return valid
}

// recordProof adds a proof and its inputs c to t.proofs, and returns the proof. A proof may consist of several MACs, so
// each MAC-sized chunk becomes a key.
func (t *tap) recordProof(c proofInput, proof []byte) []byte {
	for mac := range slices.Chunk(proof, len(proofPrefix{})) {
		if t.proofs != nil && len(mac) == len(proofPrefix{}) && proofPrefix(mac) != (proofPrefix{}) {
			t.proofs[proofPrefix(mac)] = c
		}
	}
	return proof
}

func (t *tap) Env(_ int, inner protocols.Env) protocols.Env {
	t.correctNodes[inner.Self()] = true
	return tappedEnv{inner, t}
}

func (t *tap) Node(_ int, inner protocols.Node) protocols.Node { return tappedNode{inner, t} }

type tappedNode struct {
	protocols.Node
	tap *tap
}

func (n tappedNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Local || e.From == e.To {
		n.Node.Receive(e, m, v)
		return
	}
	body, _ := m.(protocols.WireMessage).MarshalMsg(nil) // cannot fail: the simulator has already encoded m
	t := n.tap
	t.deliveryCount++
	t.onDelivery(n.Node, &delivery{number: t.deliveryCount, envelope: *e, body: body, verdicts: v, hasher: t.hasher})
}

type tappedEnv struct {
	protocols.Env
	tap *tap
}

func (e tappedEnv) Sub(label string) protocols.Env { return tappedEnv{e.Env.Sub(label), e.tap} }
func (e tappedEnv) Points() *protocols.Points      { return protocols.PointsOf(e.Env) }

func (e tappedEnv) NewState() protocols.State { return protocols.NewState(e.Env) }
func (e tappedEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

func (e tappedEnv) Auth() protocols.Auth {
	inner := e.Env.Auth()
	return tappedAuth{inner, inner.(protocols.Aggregator), e}
}

type tappedHasher struct {
	inner protocols.Hasher
	tap   *tap
}

func (h tappedHasher) Digest(data []byte) protocols.Digest { return h.tap.digest(h.inner, data) }

func (t *tap) digest(h protocols.Hasher, data []byte) protocols.Digest {
	d := h.Digest(data)
	if t.preimages != nil && t.preimages[d] == nil {
		t.preimages[d] = bytes.Clone(data)
	}
	if t.currentTrace != nil {
		var site [1]uintptr
		runtime.Callers(3, site[:]) // the caller of Digest
		t.currentTrace.digestCallSites[d] = site[0]
	}
	return d
}

type tappedAuth struct {
	protocols.Auth
	protocols.Aggregator
	env tappedEnv
}

func (a tappedAuth) Digest(data []byte) protocols.Digest { return a.env.tap.digest(a.Auth, data) }

func (a tappedAuth) recordOwnProof(t protocols.Tag, d protocols.Digest, proof []byte) []byte {
	return a.env.tap.recordProof(proofInput{signer: a.env.Self(), path: a.env.Path(), tag: t, digest: d}, proof)
}

func (a tappedAuth) Sign(t protocols.Tag, d protocols.Digest) []byte {
	return a.recordOwnProof(t, d, a.Auth.Sign(t, d))
}

func (a tappedAuth) Share(t protocols.Tag, d protocols.Digest) []byte {
	return a.recordOwnProof(t, d, a.Aggregator.Share(t, d))
}

func (a tappedAuth) MACs(t protocols.Tag, group protocols.Group, d protocols.Digest) []byte {
	return a.recordOwnProof(t, d, a.Auth.MACs(t, group, d))
}

func (a tappedAuth) VerifyPart(p *protocols.Part, index, size int) bool {
	return a.env.tap.recordVerification(proofInputOf(p), p.Proof, a.Auth.VerifyPart(p, index, size))
}

func (a tappedAuth) VerifySum(t protocols.Tag, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	c := proofInput{signer: protocols.Nobody, aggregateSigners: fmt.Sprint(signers), path: a.env.Path(), tag: t, digest: d}
	return a.env.tap.recordVerification(c, sum, a.Aggregator.VerifySum(t, signers, d, sum))
}
