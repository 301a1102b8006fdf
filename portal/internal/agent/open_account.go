// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Account roles that the agents require, named as in genesis.yaml.
const (
	roleMeter    = "meter"
	roleOperator = "market_operator"
)

// role is an account role. It has one name in a genesis file, and another in the HTTP API.
type role struct {
	name, apiName string
	bit           uint16
}

// grantableRoles lists the roles that a registrar may grant.
var grantableRoles = []role{
	{"registrar", "registrar", market.Registrar},
	{"maker", "oem", market.OEM},
	{"gateway", "gateway", market.Gateway},
	{"provider", "provider", market.Provider},
	{"auditor", "auditor", market.Auditor},
	{"voter", "voter", market.Voter},
	{"tee_broker", "teeBroker", market.TEEBroker},
	{"device", "device", market.DeviceRole},
	{"charge_point_operator", "cpo", market.CPO},
	{roleOperator, "marketOp", market.MarketOp},
	{roleMeter, "meter", market.Meter},
}

// independentRoles are the roles for which the ledger compares the accounts' organisations, to exclude conflicts of
// interest.
const independentRoles = market.Provider | market.Auditor | market.Voter | market.TEEBroker

// roleNamed looks up a role by name. It returns the zero value unless a registrar may grant that role.
func roleNamed(name string) role {
	for _, r := range grantableRoles {
		if r.name == name {
			return r
		}
	}
	return role{}
}

// Opening opens an account for a private key that the registrar holds, such as a meter's key. Human users enrol with an
// invitation instead.
type Opening struct {
	// Portal is the portal's URL. Registrar and Key are the private keys of the registrar and the new account.
	Portal         string
	Registrar, Key [32]byte
	// Role is a comma-separated list of roles, named as in a genesis file. It may be empty.
	Role string
	// Organisation is required for providers, auditors, voters and TEE brokers.
	Organisation uint32
	// Tokens is the initial balance, which the registrar pays.
	Tokens uint64
}

// Check validates the settings.
func (o *Opening) Check() error {
	for _, name := range o.roles() {
		switch r := roleNamed(name); {
		case name == "administrator" || name == "validator":
			return fmt.Errorf("a registrar cannot grant the role %s: it comes from the genesis", name)
		case r.bit == 0:
			var names []string
			for _, r := range grantableRoles {
				names = append(names, r.name)
			}
			last := len(names) - 1
			return fmt.Errorf("the role must be %s or %s, not %q", strings.Join(names[:last], ", "), names[last], name)
		case r.bit&independentRoles != 0 && o.Organisation == 0:
			return fmt.Errorf("the role %s needs --organisation, a number above 0 that only related accounts share", name)
		}
	}
	return nil
}

func (o *Opening) roles() []string { return strings.Fields(strings.ReplaceAll(o.Role, ",", " ")) }

// create opens the account, unless the registrar cannot fund it.
func (o *Opening) create(ctx context.Context, c *client.Client, registrar *client.Account) error {
	if o.Tokens > 0 {
		if err := requireBalance(ctx, c, registrar, o.Tokens, 2); err != nil {
			return err
		}
	}
	p := &market.AccountOpen{Key: auth.RealApp().Public(o.Key), Scheme: market.SchemeEd25519, Org: o.Organisation}
	for _, name := range o.roles() {
		p.Roles |= roleNamed(name).bit
	}
	_, err := registrar.Send(ctx, p, market.Signer{Role: market.RoleNewKey, Seed: o.Key})
	return err
}

// Open opens the account and returns its number. It is idempotent: an existing account is reused, and is funded only if
// it has no tokens and has never sent a transaction.
func (o *Opening) Open(ctx context.Context) (uint64, error) {
	if err := o.Check(); err != nil {
		return 0, err
	}
	c := client.New(o.Portal)
	registrar, err := (&portalSession{client: c}).loginWithRole(ctx, o.Registrar, "registrar")
	if err != nil {
		return 0, fmt.Errorf("registrar: %w", err)
	}
	key := auth.RealApp().Public(o.Key)
	var x struct {
		Account, Nonce, Balance uint64 `json:",string"`
		Roles                   []string
		Org                     uint32
	}
	path := fmt.Sprintf("/v1/accounts?key=%x", key)
	if err = getWithRetry(ctx, c, path, &x); isNotFound(err) {
		if err = o.create(ctx, c, registrar); err == nil {
			err = getWithRetry(ctx, c, path, &x)
		}
	}
	lacks := func(name string) bool { return !slices.Contains(x.Roles, roleNamed(name).apiName) }
	switch {
	case err != nil:
	case slices.ContainsFunc(o.roles(), lacks):
		err = fmt.Errorf("the key already has account %d, without the role %s: roles cannot change, so create a new key", x.Account, o.Role)
	case o.Organisation != 0 && o.Organisation != x.Org:
		err = fmt.Errorf("the key already has account %d in organisation %d, which cannot change: create a new key",
			x.Account, x.Org)
	case o.Tokens > 0 && x.Nonce == 0 && x.Balance == 0:
		_, err = registrar.Send(ctx, &market.Transfer{To: x.Account, Amount: o.Tokens})
	}
	return x.Account, err
}
