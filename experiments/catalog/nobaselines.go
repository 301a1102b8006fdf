// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// baselines are left out of programs for edge nodes, where every megabyte is sent over the air: they are the
// protocols that papers compare with, and those that withstand crashes only.
func baselines() []protocols.Entry { return nil }

func baselineMistakes() []zoo.Mistake { return nil }

func rivals() []protocols.Entry { return nil }
