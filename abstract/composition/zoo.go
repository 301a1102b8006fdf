// SPDX-License-Identifier: Apache-2.0

package composition

import (
	"slices"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes are Aliph and AZyzzyva with one rule broken.
func Mistakes(over protocols.Entry) []zoo.Mistake {
	aliph := Aliph(over)
	return slices.Concat(abstract.Mistakes(aliph), chain.Mistakes(aliph), abstract.Mistakes(AZyzzyva(over), "few-answers", "longest"))
}
