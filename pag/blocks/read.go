// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// In each round, a node answers at most maxAnswersPerPeer READ or ASK requests per peer, from at most maxPeersPerRound
// peers.
const maxAnswersPerPeer, maxPeersPerRound = 256, 1 << 14

// quota counts the answers to each node in the current round.
type quota map[protocols.NodeID]int

// allow counts an answer to a node, and reports whether it is within the quota.
func (q quota) allow(to protocols.NodeID) bool {
	if n := q[to]; n == maxAnswersPerPeer || n == 0 && len(q) == maxPeersPerRound {
		return false
	}
	q[to]++
	return true
}

// onAsk answers a node's request for the chain of reconfigurations (ASK), if the node is within its quota.
func (q quota) onAsk(env protocols.Env, t *epoch.Trail, from protocols.NodeID, m *epoch.Ask) {
	if links := t.Answer(m); links != nil && q.allow(from) {
		env.Send(from, links)
	}
}

// onRead handles READ. At genesis there is no certificate, and no answer.
func (e *Edge) onRead(from protocols.NodeID, m *Read) {
	app, at := e.State()
	if at.Applied == 0 || !e.readQuota.allow(from) {
		return
	}
	e.env.Auth().Charge(protocols.OpApply, len(m.Query))
	result := app.Query(m.Query)
	if len(result) > protocols.MaxOperation {
		return
	}
	e.env.Send(from, &Answer{ID: m.ID, Certificate: at, Result: result})
}

// Verify checks an answer using only the keys of the n replicas, of which f may be faulty. check must verify the result
// against the certified root with the application's proofs (for the marketplace, DecodeProven and Verify).
// Certificate.Applied shows how recent the answer is.
func (m *Answer) Verify(a protocols.Auth, n, f int, check func(root protocols.Digest, result []byte) error) error {
	if err := smr.VerifyCertificate(&m.Certificate, a, smr.SignedAt(a, ""), n, f); err != nil {
		return err
	}
	return check(m.Certificate.Root, m.Result)
}

// VerifyBy is Verify for a reconfigurable committee. If it returns epoch.ErrLater, send Trail.Ask to the edge node to
// obtain the missing epoch links.
func (m *Answer) VerifyBy(
	t *epoch.Trail, a protocols.Auth, check func(root protocols.Digest, result []byte) error,
) error {
	if err := t.Certified(&m.Certificate, a); err != nil {
		return err
	}
	return check(m.Certificate.Root, m.Result)
}
