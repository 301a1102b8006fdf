// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of Prime, each with one injected bug.
func Mistakes() []zoo.Mistake {
	return []zoo.Mistake{{
		Name: "prime-forgetful", Of: Protocol(), Wrong: "VIEW-CHANGE omits the prepared proposals", Breaks: "agreement", Source: zoo.Own,
		NewReplica: func(c *protocols.Config) []protocols.Node {
			o := newOrderer(c)
			return zoo.Replica(o.Forgetful(), o.Replica(o))
		},
	}}
}
