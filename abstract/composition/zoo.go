// SPDX-License-Identifier: Apache-2.0

package composition

import (
	"slices"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of Aliph and AZyzzyva, each with one injected bug.
func Mistakes(over protocols.Entry) []zoo.Mistake {
	aliph := Aliph(over)
	return slices.Concat(abstract.Mistakes(aliph), chain.Mistakes(aliph), abstract.Mistakes(AZyzzyva(over), "few-answers", "longest"))
}
