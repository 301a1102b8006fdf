// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// Purchases retrieves all unexpired access grants of an account, whichever client bought or won them.
type Purchases = agent.Purchases
