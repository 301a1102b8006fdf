// SPDX-License-Identifier: Apache-2.0

package epoch

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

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

// Member is a replica of an epoch. Its number is its own for ever: nobody else gets it after it has left.
type Member struct {
	ID protocols.NodeID
	// Address where it listens, and its public keys. In the simulator they are empty.
	Address            string
	TLS, Verify, Agree protocols.Digest
}

// Setting is an option of the protocol that differs from what the cluster began with, or something for the application: see AppSetting and MemberSetting.
type Setting struct {
	Name  string
	Value int64
}

// Record is what all replicas of an epoch share.
type Record struct {
	// Epoch counts from 0, and Former is the digest of the record before.
	Epoch  uint64
	Former protocols.Digest
	// F is how many of the members may be faulty, and Model what a fault is: a protocols.FaultModel.
	F     uint32
	Model uint8
	// Version of the language that they speak.
	Version uint32
	// Settings in ascending order of their names.
	Settings []Setting
	// Members by rank: the protocol knows them as replicas 0 to n-1, of which number 0 leads first.
	Members []Member
	// Next is the least number that a new member may have.
	Next protocols.NodeID
	// Need of the Administrators have to approve a change.
	Need           uint32
	Administrators []protocols.Digest
}

// Approval is the signature of an administrator under a record.
type Approval struct {
	Administrator uint32
	Signature     []byte `msg:",zerocopy,limit=64"`
}

// Ready (READY) is the word of a member of a record that is drafted: it runs, speaks the versions up to Newest, and hears enough of the others to
// make progress with them.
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

// Link proves how an epoch ended: most of its members signed the state at its end together with the next record.
type Link struct {
	Record     Record
	Applied    uint64
	State      protocols.Digest
	Signers    []protocols.NodeID
	Signatures [][]byte
}

// Draft (DRAFT) asks the members of a record whether they are ready for it.
type Draft struct {
	Record    Record
	Approvals []Approval
}

// Hail (HAIL) tells another member of a draft that this one hears of it.
type Hail struct{ Record protocols.Digest }

// Handover (HANDOVER) is the signed word of a member that the epoch ended with this state after so many requests.
type Handover struct {
	Epoch, Applied uint64
	State, Next    protocols.Digest
	Signature      []byte `msg:",zerocopy,limit=64"`
}

// Links (LINKS) brings somebody up to date, or a part of the way.
type Links struct{ Links []Link }

// Ask (ASK) asks for the links from an epoch on.
type Ask struct{ Epoch uint64 }

// Chain is the log record of the links that a node knows. Lost says that its log was lost, and that it may have said things since
// that it does not know any more.
type Chain struct {
	Links []Link
	Lost  bool
}

// Over takes the place of everything that an instance logged whose epoch is over. In the log of the Replica itself it says that an epoch has ended
// here: the log leads to that end again.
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
