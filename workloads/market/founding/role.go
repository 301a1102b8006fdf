// SPDX-License-Identifier: Apache-2.0

package founding

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/market"
)

// Role names a set of permissions of an account.
type Role string

// Roles that File.Check refers to.
const (
	Registrar     Role = "registrar"
	Maker         Role = "maker"
	Provider      Role = "provider"
	Auditor       Role = "auditor"
	Administrator Role = "administrator"
)

// roles lists the roles that a file can assign. The validator role is implied by the list of validators.
var roles = []struct {
	name Role
	bit  uint16
}{
	{Registrar, market.Registrar},
	{Maker, market.OEM},
	{"gateway", market.Gateway},
	{Provider, market.Provider},
	{Auditor, market.Auditor},
	{"tee_broker", market.TEEBroker},
	{Administrator, market.Admin},
	{"charge_point_operator", market.CPO},
	{"market_operator", market.MarketOp},
	{"meter", market.Meter},
	{"device", market.DeviceRole},
	{"voter", market.Voter},
}

// ParseScalar implements strict.Scalar.
func (r *Role) ParseScalar(s string) error {
	names := make([]string, len(roles))
	for i := range roles {
		if names[i] = string(roles[i].name); names[i] == s {
			*r = Role(s)
			return nil
		}
	}
	if s == "validator" || s == "replica" {
		return fmt.Errorf("%q is not an assignable role; list replica operators under validators", s)
	}
	return fmt.Errorf("no role %q%s", s, strict.Suggest(s, names))
}

// bit returns the role's bit in the ledger's role mask.
func (r Role) bit() uint16 {
	for i := range roles {
		if roles[i].name == r {
			return roles[i].bit
		}
	}
	return 0
}
