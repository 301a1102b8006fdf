// SPDX-License-Identifier: Apache-2.0

package founding

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// key returns a dummy public key that starts with b.
func key(b byte) Key { return Key{b} }

// minimalFile returns a small valid genesis file with an entry of every kind.
func minimalFile() *File {
	f := &File{Chain: 12, F: 1, AdminQuorum: 2}
	for i := range byte(4) {
		f.Validators = append(f.Validators, Validator{
			Account: int64(i) + 1, Organisation: int64(i) + 1, Key: key(10*i + 1), TLS: key(10*i + 2), Verify: key(10*i + 3), Agree: key(10*i + 4),
		})
	}
	f.Accounts = []Account{
		{Account: 5, Name: "ann", Key: key(50), Roles: []Role{Administrator}, Organisation: 5},
		{Account: 6, Name: "ben", Key: key(51), Roles: []Role{Administrator}, Organisation: 6},
		{Account: 7, Name: "desk", Key: key(52), Roles: []Role{Registrar}, Organisation: 7, Balance: 900},
		{Account: 8, Name: "plugs", Key: key(53), Roles: []Role{Maker, Provider}, Organisation: 8, Balance: 50, Stake: 50},
		{Account: 9, Name: "watch", Key: key(54), Roles: []Role{Auditor}, Organisation: 9},
		{Account: 10, Name: "alice", Key: key(55), Organisation: 10},
	}
	f.Params = Params{"key_ms": 5000}
	f.Vocabulary = Vocabulary{Classes: map[string]int64{"plug": 3}, Capabilities: map[string]int64{"measures": 2, "switches": 0}}
	f.Models = []Model{{ID: ID{1}, Maker: 8, Class: "plug", Capabilities: []string{"measures", "switches"}}}
	return f
}

func TestFileRoundTrip(t *testing.T) {
	f := minimalFile()
	text, err := f.Encode()
	require.NoError(t, err)
	back, err := Parse("genesis.yaml", text)
	require.NoError(t, err)
	require.Equal(t, f.Hash(), back.Hash())
	again, err := back.Encode()
	require.NoError(t, err)
	require.Equal(t, string(text), string(again))

	s, err := market.New(back.Genesis())
	require.NoError(t, err)
	require.Equal(t, back.Root, Key(s.Root()))
	require.EqualValues(t, market.MaxRules(), back.Genesis().Rules, "a new ledger begins with the latest rules")
	var a market.Account
	answer, err := market.DecodeAnswer(s.Query(market.NewQuery(market.QueryAccount, uint64(8))))
	require.NoError(t, err)
	require.NoError(t, market.DecodeRecord(answer.Body, &a))
	require.Equal(t, market.Account{Key: market.Key(key(53)), Balance: 50, FreeStake: 50, Roles: market.OEM | market.Provider, Org: 8, Rep: 5000}, a)
	require.Equal(t, market.Model{OEM: 8, Class: 3, Caps: 5}, back.Genesis().Models[0].Model)
}

func TestNewFileGetsADefaultBudget(t *testing.T) {
	for name, c := range map[string]struct {
		rules       int64
		given, want Params
	}{
		"the newest rules": {0, nil, Params{"state_budget": 200 << 20}},
		"switched off":     {0, Params{"state_budget": 0}, Params{"state_budget": 0}},
		"older rules":      {7, nil, nil},
	} {
		f := minimalFile()
		f.Rules, f.Params = c.rules, c.given
		_, err := f.Encode()
		require.NoError(t, err, name)
		require.Equal(t, c.want, f.Params, name)
	}
}

// A file that would make the ledger unusable is rejected before genesis, with the error's location and a remedy.
func TestBadFiles(t *testing.T) {
	account := func(f *File, name string) *Account {
		for i := range f.Accounts {
			if f.Accounts[i].Name == name {
				return &f.Accounts[i]
			}
		}
		return nil
	}
	for name, tc := range map[string]struct {
		change func(f *File)
		want   string
	}{
		"no chain":                    {func(f *File) { f.Chain = 0 }, "chain is missing"},
		"too few validators":          {func(f *File) { f.F = 2 }, "f = 2 needs 7"},
		"an account twice":            {func(f *File) { f.Accounts[1].Account = 5 }, "accounts[1].account: account 5 is already defined at accounts[0]"},
		"the account of a validator":  {func(f *File) { f.Accounts[1].Account = 2 }, "is already defined at validators[1]"},
		"a key twice":                 {func(f *File) { f.Accounts[1].Key = key(50) }, "keys must be unique"},
		"a key of a validator's node": {func(f *File) { f.Accounts[1].Key = key(2) }, "keys must be unique"},
		"no key":                      {func(f *File) { f.Accounts[1].Key = Key{} }, "a key of account 6 is missing"},
		"too much money":              {func(f *File) { account(f, "alice").Balance = market.MaxSupply - 999 }, "at most 4611686018427387904 (2^62)"},
		"money past 2^64": {func(f *File) {
			account(f, "alice").Balance, account(f, "alice").Stake = market.MaxSupply, market.MaxSupply
		}, "(2^62)"},
		"no registrar":                 {func(f *File) { account(f, "desk").Roles = nil }, "no account has the role registrar"},
		"no maker":                     {func(f *File) { account(f, "plugs").Roles = nil; f.Models = nil }, "no account has the role maker"},
		"no auditor":                   {func(f *File) { account(f, "watch").Roles = nil }, "no account has the role auditor"},
		"an auditor of its customers":  {func(f *File) { account(f, "watch").Organisation = 10 }, "organisation of its own"},
		"an auditor of its own":        {func(f *File) { account(f, "watch").Organisation = 8 }, "organisation of its own"},
		"too few administrators":       {func(f *File) { f.AdminQuorum = 3 }, "the role cannot be given later"},
		"registrar and administrator":  {func(f *File) { account(f, "desk").Roles = []Role{Registrar, Administrator} }, "is registrar and administrator"},
		"no balance":                   {func(f *File) { account(f, "desk").Balance, account(f, "plugs").Balance = 0, 0 }, "no account has a balance"},
		"an unknown parameter":         {func(f *File) { f.Params = Params{"key_msec": 1} }, `did you mean "key_ms"`},
		"a parameter out of bounds":    {func(f *File) { f.Params = Params{"panel_size": 1000} }, "params.panel_size"},
		"a negative parameter":         {func(f *File) { f.Params = Params{"key_ms": -1} }, "negative"},
		"an unknown class":             {func(f *File) { f.Models[0].Class = "lamp" }, `the class "lamp" is not in the vocabulary`},
		"an unknown capability":        {func(f *File) { f.Models[0].Capabilities = []string{"sings"} }, `"sings" is not in the vocabulary`},
		"a model without a maker":      {func(f *File) { f.Models[0].Maker = 10 }, "lacks the role maker"},
		"two names for one class":      {func(f *File) { f.Vocabulary.Classes["socket"] = 3 }, "3 is already assigned to plug"},
		"a capability beyond the last": {func(f *File) { f.Vocabulary.Capabilities["sings"] = 32 }, "must be 0 to 31"},
	} {
		t.Run(name, func(t *testing.T) {
			f := minimalFile()
			tc.change(f)
			_, err := f.Encode()
			require.ErrorContains(t, err, tc.want)
		})
	}
}

// Errors in a parsed file include the line number.
func TestErrorsNameTheLine(t *testing.T) {
	text, err := minimalFile().Encode()
	require.NoError(t, err)
	for _, tc := range []struct{ old, by, want string }{
		{"balance: 900", "balance: 901", "genesis.yaml:5:7: root: the file was modified"},
		{"balance: 900", "balance: 9oo", "accounts[2].balance"},
		{"- registrar", "- registar", `did you mean "registrar"`},
		{"- registrar", "- replica", "list replica operators under validators"},
		{"admin_quorum: 2", "admin_quorum: 3", "admin_quorum"},
		{"rules: ", "rules: 9", "upgrade to a later release"},
		{"chain: 12", "chian: 12", `did you mean "chain"`},
	} {
		require.Contains(t, string(text), tc.old)
		changed := bytes.Replace(text, []byte(tc.old), []byte(tc.by), 1)
		_, err := Parse("genesis.yaml", changed)
		require.ErrorContains(t, err, tc.want)
		require.Regexp(t, `genesis\.yaml:\d+:\d+: `, err.Error())
	}
	_, rest, _ := strings.Cut(string(text), "root: ")
	_, rest, _ = strings.Cut(rest, "\n")
	_, err = Parse("genesis.yaml", []byte("schema: 1\nchain: 12\nrules: 8\nf: 1\n"+rest))
	require.ErrorContains(t, err, "root is missing")
}
