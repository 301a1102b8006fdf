// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// Purchases retrieves all unexpired access grants of an account, regardless of which program bought them or won them at
// auction.
type Purchases = agent.Purchases
