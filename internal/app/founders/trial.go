// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Party is a participant in a trial marketplace, with its private seed.
type Party struct {
	Name string
	Seed Seed
}

// trialAccounts has one party for each role that a marketplace needs, and two customers.
var trialAccounts = []Account{
	{Name: "administrator-0", Roles: []founding.Role{founding.Administrator}},
	{Name: "administrator-1", Roles: []founding.Role{founding.Administrator}},
	{Name: "administrator-2", Roles: []founding.Role{founding.Administrator}},
	{Name: "registrar", Roles: []founding.Role{founding.Registrar}, Balance: 800_000},
	{Name: "maker", Roles: []founding.Role{founding.Maker}, Balance: 50_000},
	{Name: "provider", Roles: []founding.Role{founding.Provider}, Balance: 40_000, Stake: 10_000},
	{Name: "auditor", Roles: []founding.Role{founding.Auditor, "tee_broker"}},
	{Name: "alice", Balance: 50_000},
	{Name: "bob", Balance: 50_000},
}

// Trial creates a marketplace for evaluation. It returns the genesis file, and the private seeds of the validators and
// of the parties for each role. The supply is 1,000,000 tokens, and a parameter change needs two of the three
// administrators.
func Trial(validators int) (*founding.File, []Party, error) {
	return TrialWithRules(validators, 0)
}

// TrialWithRules is like [Trial], but uses the given version of the ledger rules. Version 0 selects the newest rules.
func TrialWithRules(validators int, rules uint8) (*founding.File, []Party, error) {
	return TrialWithBacking(validators, rules, 0)
}

// TrialWithBacking is like [TrialWithRules], but gives extra tokens to administrator-0. The parameter "backing" is the
// number of these tokens. The hub ledger of a federation needs these tokens to back the money of its site ledgers.
func TrialWithBacking(validators int, rules uint8, backing uint64) (*founding.File, []Party, error) {
	if backing > market.MaxSupply {
		return nil, nil, fmt.Errorf("a backing of %d tokens exceeds the largest supply, %d", backing, uint64(market.MaxSupply))
	}
	if validators < 3 || validators > 100 {
		return nil, nil, fmt.Errorf("%d validators; a trial needs at least 4 to tolerate one fault, or 3 with XPaxos, and allows at most 100", validators)
	}
	chain, err := NewChain()
	if err != nil {
		return nil, nil, err
	}
	d := &Description{
		Chain: int64(chain), Rules: int64(rules), F: max((validators-1)/3, 1), AdminQuorum: 2, Accounts: slices.Clone(trialAccounts),
		// Before version 6 of the rules, new voters may fill only a third of a panel, and a majority vote needs three
		// voters. The panel therefore has nine seats. Under later rules, nine seats raise the default quorum to at most
		// five.
		Params: founding.Params{"panel_size": 9},
		Models: []Model{{ID: founding.ID{1}, Maker: "maker", Class: "plug", Capabilities: []string{"measures_power", "switches"}}},
		Vocabulary: founding.Vocabulary{
			Classes:      map[string]int64{"plug": 1, "thermometer": 2, "camera": 3},
			Capabilities: map[string]int64{"measures_power": 0, "switches": 1, "measures_temperature": 2},
			Attributes:   map[string]int64{"max_watts": 1},
			Units:        map[string]int64{"watts": 1, "watt_hours": 2},
		},
	}
	d.Accounts[0].Balance = int64(backing)
	// The documentation's account numbers assume four validators. With fewer validators, as under XPaxos, skip account
	// numbers so that the other accounts keep their documented numbers.
	d.skippedAccountCount = max(4-validators, 0)
	var entries []*Entry
	var parties []Party
	add := func(name string, validator bool) error {
		seed, err := NewSeed()
		if err != nil {
			return err
		}
		e, err := NewEntry(seed, d.Chain, name, "", validator)
		entries, parties = append(entries, e), append(parties, Party{name, seed})
		return err
	}
	for i := range validators {
		name := fmt.Sprintf("validator-%d", i)
		if err := add(name, true); err != nil {
			return nil, nil, err
		}
		d.Validators = append(d.Validators, name)
	}
	for _, a := range trialAccounts {
		if err := add(a.Name, false); err != nil {
			return nil, nil, err
		}
	}
	f, err := Collect(d, entries)
	return f, parties, err
}

// NewChain returns a random chain ID.
func NewChain() (uint32, error) {
	var b [4]byte
	for {
		if _, err := rand.Read(b[:]); err != nil {
			return 0, err
		}
		if n := binary.BigEndian.Uint32(b[:]); n > 0 {
			return n, nil
		}
	}
}
