// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package registry

import (
	"slices"

	"github.com/edgebft/edgebft/abstract/raliph"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/aardvark"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/hotstuff"
	"github.com/edgebft/edgebft/protocols/prime"
	"github.com/edgebft/edgebft/protocols/simplex"
	"github.com/edgebft/edgebft/protocols/spinning"
	"github.com/edgebft/edgebft/protocols/tendermint"
)

// bftBaselines returns the BFT protocols that serve as baselines in comparisons.
func bftBaselines() []protocols.Entry {
	return []protocols.Entry{
		aardvark.Protocol(),
		bullshark.Protocol(),
		hotstuff.HotStuff(),
		hotstuff.Jolteon(),
		hotstuff.Kauri(),
		simplex.Minimmit(),
		prime.Protocol(),
		raliph.Protocol(),
		simplex.Simplex(),
		spinning.Protocol(),
		tendermint.Protocol(),
	}
}

func bftBaselineMistakes() []zoo.Mistake {
	return slices.Concat(hotstuff.Mistakes(), tendermint.Mistakes(), bullshark.Mistakes(), spinning.Mistakes(), prime.Mistakes(),
		simplex.Mistakes())
}
