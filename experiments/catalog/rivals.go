// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package catalog

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/hotstuff"
	"github.com/edgebft/edgebft/protocols/prime"
	"github.com/edgebft/edgebft/protocols/spinning"
	"github.com/edgebft/edgebft/protocols/tendermint"
)

// rivals are the protocols that papers compare with.
func rivals() []protocols.Entry {
	return []protocols.Entry{
		bullshark.Protocol(),
		hotstuff.HotStuff(),
		hotstuff.Jolteon(),
		hotstuff.Kauri(),
		prime.Protocol(),
		spinning.Protocol(),
		tendermint.Protocol(),
	}
}
