// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package registry

import (
	"github.com/edgebft/edgebft/internal/consensus/nativeraft"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft"
)

// baselines returns the BFT and crash-fault protocols with which the main protocols are compared.
func baselines() []protocols.Entry {
	return append(bftBaselines(), raft.EtcdProtocol(), nativeraft.Entry())
}

func baselineMistakes() []zoo.Mistake { return append(raft.Mistakes(), bftBaselineMistakes()...) }
