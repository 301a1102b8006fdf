// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

const (
	tagPull protocols.Tag = 0x0821 + iota
	tagBlocks
	tagPeek
	tagHead
	tagLinks
	tagGetState
	tagState
	tagSubmit
	tagResult
	tagRefused
)

// MaxMessage is the maximum size of a message that Decode accepts, in bytes.
const MaxMessage = 2 << 20

// An encoded message begins with the format's version and the tag.
const (
	formatVersion = 1
	headerBytes   = 3
)

var messageTable = protocols.NewMessageTable(MessageTypes())

// MessageTypes returns the message types of this package. They carry no MAC or signature of their sender, because their
// content is self-authenticating and the transport identifies the sender.
func MessageTypes() []protocols.MessageType {
	return append([]protocols.MessageType{
		newMessageType[Pull]("PULL"), newMessageType[Blocks]("BLOCKS"), newMessageType[Peek]("PEEK"),
		newMessageType[Head]("HEAD"),
		newMessageType[Links]("EPOCHS"), newMessageType[GetState]("GET-STATE"), newMessageType[State]("SNAPSHOT"),
		newMessageType[Submit]("SUBMIT"), newMessageType[Result]("RESULT"), newMessageType[Refused]("REFUSED"),
	}, proofMessageTypes()...)
}

func newMessageType[T any, P interface {
	*T
	protocols.WireMessage
}](name string) protocols.MessageType {
	return protocols.MessageType{
		Tag: P(nil).Tag(), Name: name, Class: protocols.ClassClient, Seal: protocols.SealNone, Since: 2,
		New: func() protocols.WireMessage { return P(new(T)) },
	}
}

// Encode serializes a message of this package for transports other than an Env.
func Encode(m protocols.WireMessage) []byte {
	return marshal(binary.BigEndian.AppendUint16([]byte{formatVersion}, uint16(m.Tag())), m)
}

// Decode is the inverse of Encode.
func Decode(b []byte) (protocols.WireMessage, error) {
	if len(b) < headerBytes || len(b) > MaxMessage {
		return nil, fmt.Errorf("follower message has %d bytes; the range is %d to %d", len(b), headerBytes, MaxMessage)
	}
	if b[0] != formatVersion {
		return nil, fmt.Errorf("follower message has format version %d; this release supports %d", b[0], formatVersion)
	}
	tag := binary.BigEndian.Uint16(b[1:])
	mt := messageTable.Lookup(protocols.Tag(tag))
	if mt == nil {
		return nil, fmt.Errorf("follower message has the unknown tag %#04x", tag)
	}
	return protocols.DecodeMessage(mt, b[headerBytes:])
}

func marshal(dst []byte, m interface{ MarshalMsg([]byte) ([]byte, error) }) []byte {
	b, err := m.MarshalMsg(dst)
	if err != nil {
		panic("follow: cannot encode a message: " + err.Error()) // the generated encoders accept every value
	}
	return b
}

// IsRequest reports whether a message is one that Follower.Serve answers.
func IsRequest(m protocols.Message) bool {
	switch m.(type) {
	case *Pull, *Peek, *GetState, *Submit, *GetProof:
		return true
	}
	return false
}

// idOf returns the ID of a request or a reply, and 0 for a message of another package.
func idOf(m protocols.Message) uint64 {
	if m, ok := m.(interface{ id() uint64 }); ok {
		return m.id()
	}
	return 0
}

func (m *Pull) id() uint64     { return m.ID }
func (m *Blocks) id() uint64   { return m.ID }
func (m *Peek) id() uint64     { return m.ID }
func (m *Head) id() uint64     { return m.ID }
func (m *Links) id() uint64    { return m.ID }
func (m *GetState) id() uint64 { return m.ID }
func (m *State) id() uint64    { return m.ID }
func (m *Submit) id() uint64   { return m.ID }
func (m *Result) id() uint64   { return m.ID }
func (m *Refused) id() uint64  { return m.ID }

// Tag implements protocols.Message.
func (*Pull) Tag() protocols.Tag { return tagPull }

// Tag implements protocols.Message.
func (*Blocks) Tag() protocols.Tag { return tagBlocks }

// Tag implements protocols.Message.
func (*Peek) Tag() protocols.Tag { return tagPeek }

// Tag implements protocols.Message.
func (*Head) Tag() protocols.Tag { return tagHead }

// Tag implements protocols.Message.
func (*Links) Tag() protocols.Tag { return tagLinks }

// Tag implements protocols.Message.
func (*GetState) Tag() protocols.Tag { return tagGetState }

// Tag implements protocols.Message.
func (*State) Tag() protocols.Tag { return tagState }

// Tag implements protocols.Message.
func (*Submit) Tag() protocols.Tag { return tagSubmit }

// Tag implements protocols.Message.
func (*Result) Tag() protocols.Tag { return tagResult }

// Tag implements protocols.Message.
func (*Refused) Tag() protocols.Tag { return tagRefused }
