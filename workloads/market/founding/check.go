// SPDX-License-Identifier: Apache-2.0

package founding

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Check returns an error if the file would make the ledger unusable. The administrator role cannot be assigned after
// genesis, so it must be correct here.
func (f *File) Check() error {
	for _, check := range []func() error{f.checkValidators, f.checkAccounts, f.checkRoles, f.checkParams, f.checkModels} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) checkValidators() error {
	if f.Chain == 0 {
		return f.errorf("", "chain is missing; it is a random number from 1 to 4294967295 that no other ledger has")
	}
	if f.Rules > int64(market.MaxRules()) {
		return f.errorf("rules", "this release supports ledger rules up to version %d, not %d; upgrade to a later release", market.MaxRules(), f.Rules)
	}
	if n := len(f.Validators); n < 2*f.F+1 {
		return f.errorf("validators", "%d validators tolerate %d faulty ones; f = %d needs %d, or %d with XPaxos", n, max((n-1)/3, 0), f.F, 3*f.F+1, 2*f.F+1)
	} else if n > market.MaxReports {
		return f.errorf("validators", "%d validators exceed the maximum of %d", n, market.MaxReports)
	}
	return nil
}

// checkAccounts rejects duplicate account numbers and keys, and a token supply above the maximum.
func (f *File) checkAccounts() error {
	numbers, keys := map[int64]string{}, map[Key]string{}
	claim := func(path string, account int64, owned ...Key) error {
		if account == 0 {
			return f.errorf(path, "the account number is missing; write, for example, account: 12")
		}
		if other, twice := numbers[account]; twice {
			return f.errorf(path+".account", "account %d is already defined at %s; account numbers must be unique", account, other)
		}
		numbers[account] = path
		for _, key := range owned {
			if key == (Key{}) {
				return f.errorf(path, "a key of account %d is missing; edgebft portal genesis entry prints it", account)
			}
			if other, twice := keys[key]; twice {
				return f.errorf(path, "key %s is already used at %s; keys must be unique", key, other)
			}
			keys[key] = path
		}
		return nil
	}
	for i := range f.Validators {
		v := &f.Validators[i]
		if err := claim(fmt.Sprintf("validators[%d]", i), v.Account, v.Key, v.TLS, v.Verify, v.Agree); err != nil {
			return err
		}
	}
	var supply uint64
	for i := range f.Accounts {
		a, path := &f.Accounts[i], fmt.Sprintf("accounts[%d]", i)
		if err := claim(path, a.Account, a.Key); err != nil {
			return err
		}
		if supply += uint64(a.Balance) + uint64(a.Stake); supply > market.MaxSupply {
			return f.errorf(path, "account %d raises the supply to %d tokens; at most %d (2^62) are allowed", a.Account, supply, uint64(market.MaxSupply))
		}
	}
	return nil
}

// checkRoles ensures that accounts can be opened, devices registered, services audited and parameters changed.
func (f *File) checkRoles() error {
	withRole := func(r Role) (list []*Account) {
		for i := range f.Accounts {
			if slices.Contains(f.Accounts[i].Roles, r) {
				list = append(list, &f.Accounts[i])
			}
		}
		return list
	}
	for i := range f.Accounts {
		if a := &f.Accounts[i]; slices.Contains(a.Roles, Registrar) && slices.Contains(a.Roles, Administrator) {
			return f.errorf(fmt.Sprintf("accounts[%d].roles", i), "account %d is registrar and administrator; give the roles to two people, so that no single person can both open accounts and change the rules", a.Account)
		}
	}
	for _, need := range []struct {
		role Role
		why  string
	}{
		{Registrar, "only this role can open accounts"},
		{Maker, "only this role can register devices"},
		{Auditor, "only this role can report the uptime of services"},
	} {
		if len(withRole(need.role)) == 0 {
			return f.errorf("accounts", "no account has the role %s; assign it: %s", need.role, need.why)
		}
	}
	if n := len(withRole(Administrator)); n < f.AdminQuorum {
		return f.errorf("admin_quorum", "%d administrators must sign a parameter change, but the file has %d; the role cannot be given later", f.AdminQuorum, n)
	}
	if !slices.ContainsFunc(withRole(Auditor), func(auditor *Account) bool {
		return !slices.ContainsFunc(f.Accounts, func(a Account) bool {
			return a.Organisation == auditor.Organisation && (len(a.Roles) == 0 || slices.Contains(a.Roles, Provider))
		})
	}) {
		return f.errorf("accounts", "every auditor shares an organisation with a client or provider, and may not audit it; give one auditor an organisation of its own")
	}
	if !slices.ContainsFunc(f.Accounts, func(a Account) bool { return a.Balance > 0 }) {
		return f.errorf("accounts", "no account has a balance, and tokens cannot be minted later; fund an account that can pay new users")
	}
	return nil
}

func (f *File) checkParams() error {
	for _, name := range sortedKeys(f.Params) {
		p, err := market.ParamNamed(name)
		if err == nil {
			err = p.Check(uint64(f.Params[name]))
		}
		if f.Params[name] < 0 {
			err = errors.New("the value is negative; write 0 or more")
		}
		if err != nil {
			return f.errorf("params."+name, "%w", err)
		}
	}
	return nil
}

func (f *File) checkModels() error {
	for _, list := range []struct {
		name  string
		names map[string]int64
		limit int64
	}{
		{"classes", f.Vocabulary.Classes, 1<<16 - 1},
		{"capabilities", f.Vocabulary.Capabilities, 31},
		{"attributes", f.Vocabulary.Attributes, 1<<16 - 1},
		{"units", f.Vocabulary.Units, 1<<16 - 1},
		{"organisations", f.Vocabulary.Organisations, 1<<32 - 1},
	} {
		seen := map[int64]string{}
		for _, name := range sortedKeys(list.names) {
			n, path := list.names[name], "vocabulary."+list.name+"."+name
			if n < 0 || n > list.limit {
				return f.errorf(path, "%d is out of range: must be 0 to %d", n, list.limit)
			}
			if other, twice := seen[n]; twice {
				return f.errorf(path, "%d is already assigned to %s", n, other)
			}
			seen[n] = name
		}
	}
	for i := range f.Models {
		m, path := &f.Models[i], fmt.Sprintf("models[%d]", i)
		if _, ok := f.Vocabulary.Classes[m.Class]; !ok {
			return f.errorf(path, "the class %q is not in the vocabulary; name its number under vocabulary.classes", m.Class)
		}
		for _, name := range m.Capabilities {
			if _, ok := f.Vocabulary.Capabilities[name]; !ok {
				return f.errorf(path+".capabilities", "%q is not in the vocabulary; name its bit under vocabulary.capabilities", name)
			}
		}
		if !slices.ContainsFunc(f.Accounts, func(a Account) bool { return a.Account == m.Maker && slices.Contains(a.Roles, Maker) }) {
			return f.errorf(path, "account %d, its maker, does not exist or lacks the role %s", m.Maker, Maker)
		}
	}
	return nil
}

func sortedKeys(m map[string]int64) []string {
	return slices.Sorted(maps.Keys(m))
}
