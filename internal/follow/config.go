// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Path is the label, as passed to Env.Sub, that separates this package's messages and timers from others on the same
// node.
const Path = "follow"

// Ledger describes the cluster that is followed. It is immutable, and followers may share it.
type Ledger struct {
	// Founding is the record of the first epoch. It is required even if the members never change.
	Founding *epoch.Record
	// Config returns the protocol configuration of an epoch. Only its fields N, F, Options and NewApplication are needed.
	// Options must include "block".
	Config func(r *epoch.Record) *protocols.Config
	// Window is the number of requests that a client may have outstanding; see protocols.Entry.Outstanding.
	Window int
	// Speculative is true if the protocol's finality is speculative. Reconfigurable is true if the replicas run under
	// package epoch.
	Speculative, Reconfigurable bool
}

// Config configures a Follower. Only Ledger is required. All callbacks run on the follower's event loop.
type Config struct {
	*Ledger
	// Machine executes the blocks. Without one, the follower only verifies and retains them, and tolerates gaps.
	Machine Machine
	// Checks appends the signature checks that executing an operation will need, like Application.Checks. position is the
	// operation's position in the ledger, counted from 1. If Checks is set, Env.Check verifies the signatures in batches
	// on all cores, and the follower's owner must pass the resulting protocols.Checked messages to Receive.
	Checks func(dst []protocols.SigCheck, position uint64, op []byte) []protocols.SigCheck
	// Peers returns the nodes to pull from. The follower uses the fallback peers only while all preferred peers have
	// failed. Peers is called about once a second and whenever an upstream is chosen. If it is nil, the follower reads
	// from the replicas.
	Peers func(r *epoch.Record) (preferred, fallback protocols.Group)
	// Sources returns the peers that are colocated with the validators. If Sources is set, a reply from any other peer
	// updates Status.ContactAgeMS only if the reply carries data. A group of relays that can reach only each other thus
	// detects that it is cut off from the validators.
	Sources func() protocols.Group
	// Reader is true if this node may read blocks from the replicas (protocols.Config.Readers). The follower then falls
	// back to the replicas if no peer has the blocks.
	Reader bool
	// ProveAge makes the follower maintain a proof of how fresh its state is. If ProveAge is false, the follower
	// obtains such proofs only when its peers request them.
	ProveAge bool
	// HasQuorum reports whether the validator colocated with this follower is connected to a quorum. While HasQuorum
	// returns false, this follower's replies report no contact with a validator. Peers without proofs of age rely on
	// these reports to detect an outage.
	HasQuorum func() bool
	// The field Beside is the member id of the replica that the follower asks first when it reads from the replicas.
	Beside protocols.NodeID
	// Known is a callback that returns the epoch links that the host has stored or received. The follower calls it once a
	// second, and verifies the links.
	Known func() []epoch.Link
	// Retain is the number of bytes of recent blocks to keep for peers. If it is positive, the latest block is kept even
	// if it is larger.
	Retain int
	// MaxPeers is the number of peers served at a time. The default is 512.
	MaxPeers int
	// NewState returns storage for a snapshot. If it is nil or returns nil, snapshots are held in memory.
	NewState func() protocols.State
	// CanStore reports whether the storage from NewState is usable. It returns false for a while after a storage
	// failure, and the follower then neither fetches states nor takes snapshots. If CanStore is nil, storage is always
	// available.
	CanStore func() bool
	// Cache lets the followers of a simulation share decoded blocks.
	Cache *Cache
	// Send replaces Env.Send for requests. Replies come back through Follower.Deliver, in a later handler.
	Send func(to protocols.NodeID, m protocols.WireMessage)
	// Order submits an operation to the replicas and calls done once. If Order is nil, operations are passed upstream.
	Order func(op []byte, done func(result []byte, err error))
	// PadAfter returns how long the follower waits for a new block before it completes an unfinished block with no-ops.
	// Padding requires that the fields Reader and Order are set. If PadAfter is nil, blocks are not padded.
	PadAfter func() time.Duration
	// OnBlock is called after a block is applied. It is also called after a state transfer; pieces is then nil.
	OnBlock func(now protocols.Time, c *smr.Certificate, pieces [][]byte)
	// OnEpoch is called whenever the follower has verified a later epoch. This can already happen during Start, for the
	// links that Config.Known returns.
	OnEpoch func(r *epoch.Record, links []epoch.Link)
	// OnFreshness is called at the end of each handler if ProveAge is set.
	OnFreshness func(Freshness)
	// OnError is called if the Machine rejects a certified block or state. The follower has then stopped following.
	OnError func(error)
}

// Status is a follower's report for operators.
type Status struct {
	// The Follower leaves Role and Standing empty. The node that embeds the Follower fills them in.
	Role     string `json:"role"`
	Standing string `json:"standing,omitempty"`
	// Applied is the number of operations in the state. Root is the state root in hexadecimal, or empty at genesis.
	Applied uint64 `json:"applied"`
	Root    string `json:"root"`
	// Head is the highest position for which a valid certificate has been seen.
	Head  uint64 `json:"head"`
	Epoch uint64 `json:"epoch"`
	// Upstream is the peer or replica that blocks are pulled from, or -1 without recent contact with a validator.
	Upstream protocols.NodeID `json:"upstream"`
	// Peers is the number of peers being served.
	Peers int `json:"peers"`
	// Switches is the number of times that the upstream has changed. Transfers counts the completed state transfers.
	// Rejected counts the forgeries received. Refused counts the requests that this node refused.
	Switches  uint64 `json:"switches"`
	Transfers uint64 `json:"transfers"`
	Rejected  uint64 `json:"rejected"`
	Refused   uint64 `json:"refused"`
	// Discarded counts the states that were discarded because retired keys may have forged them.
	Discarded uint64 `json:"discarded,omitempty"`
	// Offered counts the applied blocks that arrived through Offer or OfferPiece. Pulled counts all other applied
	// blocks.
	Offered uint64 `json:"offered"`
	Pulled  uint64 `json:"pulled"`
	// AgeMS is the time since the state last advanced. ContactAgeMS is the time since a validator last answered this
	// follower or its upstream peers. Each field is nil if that has not happened since startup.
	AgeMS        *int64 `json:"age_ms"`
	ContactAgeMS *int64 `json:"contact_age_ms"`
	// ProvedAgeMS is the time since a quorum vouched for the state (see Follower.Vouched), or nil without a proof.
	// ProofExpected is false as long as some validators or relays might run an older release that gives no proofs of age.
	ProvedAgeMS   *int64 `json:"proved_age_ms"`
	ProofExpected bool   `json:"proof_expected"`
	// Unconfirmed is the error of Follower.Confirmed, if there is one.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Suspects are the most recent senders of forgeries.
	Suspects []protocols.NodeID `json:"suspects"`
}
