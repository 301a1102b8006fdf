// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft"
	"github.com/edgebft/edgebft/protocols/raft/native"
)

// baselines are the protocols that the others are measured against: the rivals, and those that withstand crashes only.
func baselines() []protocols.Entry {
	return append(rivals(), raft.EtcdProtocol(), native.Protocol())
}

func baselineMistakes() []zoo.Mistake { return append(raft.Mistakes(), rivalMistakes()...) }
