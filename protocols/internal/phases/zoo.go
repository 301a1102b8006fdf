// SPDX-License-Identifier: Apache-2.0

package phases

import "github.com/edgebft/edgebft/internal/consensus/zoo"

// Forgetful injects a bug: the replica does not report the value that it has prepared.
func (x *Engine) Forgetful() zoo.Rule {
	return zoo.Rule{After: func() { x.lastPrepared = nil }}
}
