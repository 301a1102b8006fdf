// SPDX-License-Identifier: Apache-2.0

package portal

import "github.com/edgebft/edgebft/portal/internal/agent"

// PostedService holds the terms that the ledger recorded for a Service.
type PostedService = agent.PostedService
