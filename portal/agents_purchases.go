// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// Purchases opens all running access of an account, wherever it was bought or won.
type Purchases = agent.Purchases
