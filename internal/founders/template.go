// SPDX-License-Identifier: Apache-2.0

package founders

import "fmt"

// Template returns a description to be filled in, for a ledger with a number of its own.
func Template(chain uint32) []byte {
	return fmt.Appendf(nil, template, chain)
}

const template = `# What a marketplace begins with. Fill this in, ask everybody named here for an entry, and make the file of all:
# edgebft portal genesis collect
schema: 1
chain: %d                   # a random number; everybody's entry is made for it
validators: [north, east, south, west]  # who runs the replicas: 3f+1, so that f of them may fail
admin_quorum: 2                         # so many administrators change parameters together
accounts:
  # Administrators can never be added later, all others can. Together they decide who the validators are.
  - {name: ann, roles: [administrator]}
  - {name: ben, roles: [administrator]}
  - {name: cem, roles: [administrator]}
  - {name: desk, roles: [registrar], balance: 900000}  # lets people in, and pays them their first tokens
  - {name: plugworks, roles: [maker], balance: 100000} # registers devices
  - {name: watch, roles: [auditor]}                    # reports the uptime of services
vocabulary:
  classes: {plug: 1}
  capabilities: {measures_power: 0}
`
