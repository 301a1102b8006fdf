// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/abstract/raliph"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/aardvark"
	"github.com/edgebft/edgebft/protocols/hotstuff"
)

// rivals are the protocols that papers compare with.
func rivals() []protocols.Entry {
	return []protocols.Entry{
		hotstuff.HotStuff(), hotstuff.Jolteon(), hotstuff.Kauri(),
		aardvark.Protocol(),
		raliph.Protocol(),
	}
}
