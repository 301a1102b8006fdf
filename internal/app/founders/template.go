// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// Template returns a description for the user to fill in, with the given chain ID.
func Template(chain uint32) []byte {
	return fmt.Appendf(nil, descriptionTemplate, chain, market.MaxRules())
}

const descriptionTemplate = `# Genesis description. Fill it in, get an entry from each party named here, then build the genesis file with:
# edgebft portal genesis collect
schema: 1
chain: %d                   # random chain ID; every entry must use it
# rules: %d                              # version of the ledger rules; the default is the newest
validators: [north, east, south, west]  # replica operators: 3f+1 tolerate f faults
admin_quorum: 2                         # administrators needed to change a parameter
accounts:
  # Administrators cannot be added later, unlike other roles. They jointly choose the validators.
  - {name: ann, roles: [administrator]}
  - {name: ben, roles: [administrator]}
  - {name: cem, roles: [administrator]}
  - {name: desk, roles: [registrar], balance: 900000}  # opens and funds new accounts
  - {name: plugworks, roles: [maker], balance: 100000} # registers devices
  - {name: watch, roles: [auditor, tee_broker]}        # verifies services; TEE brokers cannot be added later
params: {panel_size: 9}                 # seats three new voters on the panel of a service
vocabulary:
  classes: {plug: 1}
  capabilities: {measures_power: 0}
`
