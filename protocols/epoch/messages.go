// SPDX-License-Identifier: Apache-2.0

package epoch

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Member
//msgp:tuple Setting
//msgp:tuple Record
//msgp:tuple Approval
//msgp:tuple Ready
//msgp:tuple Change
//msgp:tuple Link
//msgp:tuple Draft
//msgp:tuple Hail
//msgp:tuple Handover
//msgp:tuple Links
//msgp:tuple Ask
//msgp:tuple Chain
//msgp:tuple Over
//msgp:limit arrays:16384 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import "github.com/edgebft/edgebft/protocols"

// Tags of this package.
const (
	TagReady    protocols.Tag = 0x0901
	TagDraft    protocols.Tag = 0x0902
	TagHail     protocols.Tag = 0x0903
	TagHandover protocols.Tag = 0x0904
	TagLinks    protocols.Tag = 0x0905
	TagAsk      protocols.Tag = 0x0906
	TagChain    protocols.Tag = 0x0911
	TagOver     protocols.Tag = 0x0912
)

// Member is a replica of an epoch. Its ID is permanent, and is not reused after it has left.
type Member struct {
	ID protocols.NodeID
	// The member's listen address and public keys. They are empty in the simulator.
	Address            string
	TLS, Verify, Agree protocols.Digest
}

// Setting overrides a protocol option of the first epoch, or holds a value for the application: see AppSetting and
// MemberSetting.
type Setting struct {
	Name  string
	Value int64
}

// Record is the configuration of one epoch.
type Record struct {
	// Epoch is the epoch number, from 0. The field Former is the digest of the previous epoch's record.
	Epoch  uint64
	Former protocols.Digest
	// F is the number of faulty members tolerated. Model is a protocols.FaultModel.
	F     uint32
	Model uint8
	// Version is the cluster version.
	Version uint32
	// Settings is sorted by name.
	Settings []Setting
	// Members in rank order. The wrapped protocol sees them as replicas 0 to n-1; replica 0 is the initial leader.
	Members []Member
	// Next is the lowest ID that a new member may have.
	Next protocols.NodeID
	// Need is the number of Administrators that must approve a change.
	Need           uint32
	Administrators []protocols.Digest
}

// Approval is an administrator's signature on a record.
type Approval struct {
	Administrator uint32
	Signature     []byte `msg:",zerocopy,limit=64"`
}

// Ready (READY) is a signed statement by a member of the proposed next epoch. It states that the member is running,
// supports cluster versions up to Newest, and is connected to enough other members to make progress.
type Ready struct {
	Record    protocols.Digest
	Member    protocols.NodeID
	Newest    uint32
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Change is the operation that begins an epoch.
type Change struct {
	Record    Record
	Approvals []Approval
	Ready     []Ready
}

// Link proves how an epoch ended: a quorum of its members signed the final state together with the next record.
type Link struct {
	Record     Record
	Applied    uint64
	State      protocols.Digest
	Signers    []protocols.NodeID
	Signatures [][]byte
}

// Draft (DRAFT) proposes the next epoch's record to its members, and asks whether they are ready to start that epoch.
type Draft struct {
	Record    Record
	Approvals []Approval
}

// Hail (HAIL) tests connectivity between the members of a proposed epoch. A member sends it to the other members after
// it has received the Draft.
type Hail struct{ Record protocols.Digest }

// Handover (HANDOVER) is a member's signed statement of how an epoch ended. It gives the digest of the final state and
// the number of executed requests.
type Handover struct {
	Epoch, Applied uint64
	State, Next    protocols.Digest
	Signature      []byte `msg:",zerocopy,limit=64"`
}

// Links (LINKS) carries proofs of epoch changes to a node that is in an earlier epoch. It may hold only some of the
// missing proofs.
type Links struct{ Links []Link }

// Ask (ASK) requests a [Link] for each epoch change since the given epoch.
type Ask struct{ Epoch uint64 }

// Chain is the log record of a node's verified links. Chain.Lost is set if the node lost its log, and may therefore
// have sent votes of which it has no record.
type Chain struct {
	Links []Link
	Lost  bool
}

// Over is a log record that marks the end of an epoch. Its meaning depends on the path under which it is logged:
//   - Under the path of the epoch's protocol instance, it makes all records of that instance obsolete.
//   - Under the Replica's own path, it shows that replaying the log will reach the end of the epoch.
type Over struct{}

// Tag implements protocols.Message.
func (*Ready) Tag() protocols.Tag { return TagReady }

// Tag implements protocols.Message.
func (*Draft) Tag() protocols.Tag { return TagDraft }

// Tag implements protocols.Message.
func (*Hail) Tag() protocols.Tag { return TagHail }

// Tag implements protocols.Message.
func (*Handover) Tag() protocols.Tag { return TagHandover }

// Tag implements protocols.Message.
func (*Links) Tag() protocols.Tag { return TagLinks }

// Tag implements protocols.Message.
func (*Ask) Tag() protocols.Tag { return TagAsk }

// Tag implements protocols.Message.
func (*Chain) Tag() protocols.Tag { return TagChain }

// Tag implements protocols.Message.
func (*Over) Tag() protocols.Tag { return TagOver }
