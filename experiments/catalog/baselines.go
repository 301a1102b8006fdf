// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/internal/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft"
	"github.com/edgebft/edgebft/protocols/raft/native"
)

// baselines are the crash-fault protocols that the others are measured against.
func baselines() []protocols.Entry {
	return append(rivals(), raft.EtcdProtocol(), native.Protocol())
}

func baselineMistakes() []zoo.Mistake { return raft.Mistakes() }
