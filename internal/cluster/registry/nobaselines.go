// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package registry

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// baselines is empty in programs for edge nodes, whose binaries must be small because they are sent over slow radio
// links.
func baselines() []protocols.Entry { return nil }

func baselineMistakes() []zoo.Mistake { return nil }

func bftBaselines() []protocols.Entry { return nil }
