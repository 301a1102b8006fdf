// SPDX-License-Identifier: Apache-2.0

package protocols

// Evidence lets the simulator verify that correct replicas act only on messages that were really sent, whatever
// certificates they were shown. Byzantine replicas count as senders of every message. Restarted replicas count as
// senders of the votes that they may have logged before the restart. Any other vote counts once it has been sent to
// another node, so send a vote before the messages that depend on it. If a leader counts its own vote without sending
// it, lower Proof.Count by one.
//
// Every type that a Proof names must declare Evidence too. For example, a COMMIT that needs a quorum of PREPAREs:
//
//	prepare.Evidence = &Evidence{States: func(_ Hasher, m WireMessage) Statement { return m.(*Prepare).statement() }}
//	commit.Evidence = &Evidence{
//		States: func(_ Hasher, m WireMessage) Statement { return m.(*Commit).statement() },
//		Needs: func(c *Config, _ Hasher, m WireMessage) []Proof {
//			return []Proof{{Type: TagPrepare, Statement: m.(*Commit).statement(), Count: Quorum(c.N, c.F)}}
//		},
//		Decides: true,
//	}
type Evidence struct {
	// States returns the content of a proposal or vote.
	States func(h Hasher, m WireMessage) Statement
	// Needs returns the proofs that must exist before a correct replica sends the message. If Needs is nil, no proofs are
	// required.
	Needs func(c *Config, h Hasher, m WireMessage) []Proof
	// Decides marks the message type that commits a slot. Every EventCommitted then requires a quorum of these messages
	// with the event's View, Seq and Digest.
	Decides bool
}

// Statement is the content of a proposal or vote. Unused fields are zero.
type Statement struct {
	View, Seq uint64
	Value     Digest
}

// Proof is a statement that some replicas must have sent in messages of one type.
type Proof struct {
	Type Tag
	Statement
	// Count is the required number of distinct senders, usually a quorum. If Count is 0, the sender must be the replica
	// in the field From, and the Evidence.Needs of that replica's message must be met too. A vote can thus inherit the
	// proofs that its proposal needs.
	Count int
	From  NodeID
}
