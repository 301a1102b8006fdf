// SPDX-License-Identifier: Apache-2.0

package phases

import "github.com/edgebft/edgebft/internal/consensus/zoo"

// Forgetful is the mistake of a replica that does not report what it has prepared.
func (x *Engine) Forgetful() zoo.Rule {
	return zoo.Rule{After: func() { x.prepared = nil }}
}
