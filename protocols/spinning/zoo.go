// SPDX-License-Identifier: Apache-2.0

package spinning

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of Spinning, each with one injected bug.
func Mistakes() []zoo.Mistake {
	return []zoo.Mistake{{
		Name: "spinning-forgetful", Of: Protocol(), Wrong: "MERGE omits the prepared proposals", Breaks: "agreement", Source: zoo.Own,
		NewReplica: func(c *protocols.Config) []protocols.Node {
			o := newOrderer(c)
			return zoo.Replica(o.Forgetful(), o.Replica(o))
		},
	}}
}
