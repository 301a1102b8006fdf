// SPDX-License-Identifier: Apache-2.0

package native

import (
	"github.com/edgebft/edgebft/internal/consensus/nativeraft"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of the messages and log records.
const (
	TagJoin       = nativeraft.TagJoin
	TagLifeRecord = nativeraft.TagLifeRecord
)

// Tags of the events that the library's goroutines post to the replica's lane (event loop).
const (
	tagApply        protocols.Tag = 0x0322
	tagSnapshot     protocols.Tag = 0x0323
	tagRestore      protocols.Tag = 0x0324
	tagLeaderChange protocols.Tag = 0x0325
)

type (
	// Join (JOIN) asks the leader to readmit a replica that lost its disk. The field Life is the number of the
	// incarnation in which the replica lost its disk.
	Join = nativeraft.Join
	// LifeRecord logs the incarnation in which a replica lost its disk.
	LifeRecord = nativeraft.LifeRecord
)

// Messages returns the message types. The library sends its own messages over separate streams.
func Messages() *protocols.MessageTable { return nativeraft.Messages() }

// Options returns the options of the protocol "raft".
func Options() []protocols.Option { return nativeraft.Options() }

// Protocol returns the registry entry of Raft as implemented by hashicorp/raft.
func Protocol() protocols.Entry {
	e := nativeraft.Entry()
	e.NewReplica = newLanes
	return e
}

func newLanes(c *protocols.Config) []protocols.Node { return []protocols.Node{New(c)} }
