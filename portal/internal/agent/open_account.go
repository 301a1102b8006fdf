// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Roles that programs need, as genesis.yaml calls them.
const (
	roleMeter    = "meter"
	roleOperator = "market_operator"
)

// openable has their bits, and their names in the answers of a portal.
var openable = map[string]struct {
	bit  uint16
	name string
}{
	roleMeter:    {market.Meter, "meter"},
	roleOperator: {market.MarketOp, "marketOp"},
}

// Opening is an account that a registrar opens for a key that it has at hand, such as that of a meter. People come with an invitation.
type Opening struct {
	// Portal is its URL. Registrar and Key are secrets.
	Portal         string
	Registrar, Key [32]byte
	// Role is meter, market_operator or none.
	Role string
	// Tokens are the registrar's.
	Tokens uint64
}

// Check returns what is wrong with it.
func (o *Opening) Check() error {
	if _, known := openable[o.Role]; !known && o.Role != "" {
		return fmt.Errorf("the role must be %s, not %q", strings.Join(slices.Sorted(maps.Keys(openable)), " or "), o.Role)
	}
	return nil
}

// Open returns the number of the account. It may be called again: an account is opened once, and gets tokens only if it has none and has sent nothing.
func (o *Opening) Open(ctx context.Context) (uint64, error) {
	if err := o.Check(); err != nil {
		return 0, err
	}
	role, known := openable[o.Role]
	c := client.New(o.Portal)
	registrar, err := c.Account(ctx, o.Registrar)
	if err != nil {
		return 0, fmt.Errorf("registrar: %w", err)
	}
	key := auth.RealApp().Public(o.Key)
	var x struct {
		Account, Nonce, Balance uint64 `json:",string"`
		Roles                   []string
	}
	path := fmt.Sprintf("/v1/accounts?key=%x", key)
	if err = ask(ctx, c, path, &x); absent(err) {
		_, err = registrar.Send(ctx, &market.AccountOpen{Key: key, Scheme: market.SchemeEd25519, Roles: role.bit}, market.Signer{Role: market.RoleNewKey, Seed: o.Key})
		if err == nil {
			err = ask(ctx, c, path, &x)
		}
	}
	switch {
	case err != nil:
	case known && !slices.Contains(x.Roles, role.name):
		err = fmt.Errorf("the key already has account %d, without the role %s: roles cannot change, so create a new key", x.Account, o.Role)
	case o.Tokens > 0 && x.Nonce == 0 && x.Balance == 0:
		_, err = registrar.Send(ctx, &market.Transfer{To: x.Account, Amount: o.Tokens})
	}
	return x.Account, err
}
