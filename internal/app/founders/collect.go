// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Description defines the parties of a marketplace and their roles. One person writes it, and all parties approve it by
// comparing the SHA-256 of the resulting genesis file.
type Description struct {
	Schema      int                 `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Chain       int64               `key:"chain" min:"1" max:"4294967295" doc:"chain ID of the ledger, chosen at random"`
	Rules       int64               `key:"rules" min:"1" doc:"version of the ledger rules; defaults to the newest"`
	F           int                 `key:"f" min:"0" max:"5461" doc:"number of faulty validators to tolerate; defaults to the maximum for the validator count"`
	Validators  []string            `key:"validators" doc:"names of the validators, in replica order"`
	AdminQuorum int                 `key:"admin_quorum" min:"1" max:"64" doc:"number of administrators that must sign a parameter change"`
	Accounts    []Account           `key:"accounts" doc:"initial accounts, excluding validator accounts"`
	Params      founding.Params     `key:"params" doc:"parameter overrides, by name"`
	Models      []Model             `key:"models" doc:"initial device models"`
	Vocabulary  founding.Vocabulary `key:"vocabulary" doc:"names for the ledger's numeric codes"`

	doc *strict.Document
	// skippedAccountCount is the number of account numbers that are skipped after the validators' accounts.
	skippedAccountCount int
}

// Account holds a party's initial roles and funds.
type Account struct {
	Name    string          `key:"name" doc:"name in the party's entry file"`
	Roles   []founding.Role `key:"roles" doc:"roles of the account; trading needs none"`
	Balance int64           `key:"balance" min:"0" max:"4611686018427387904" doc:"tokens"`
	Stake   int64           `key:"stake" min:"0" max:"4611686018427387904" doc:"staked tokens that are not locked"`
}

// Model is a device model of one of the parties.
type Model struct {
	ID           founding.ID  `key:"id" doc:"16-byte model ID"`
	Maker        string       `key:"maker" doc:"name of its maker"`
	Class        string       `key:"class" doc:"class of its devices, as in the vocabulary"`
	Capabilities []string     `key:"capabilities" doc:"what its devices can do, as in the vocabulary"`
	Schema       founding.Key `key:"schema" doc:"SHA-256 of the schema of its Thing Descriptions; zero for none"`
}

// ReadDescription reads a description file.
func ReadDescription(path string) (*Description, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	d := &Description{Schema: 1, AdminQuorum: 1, doc: doc}
	if err := doc.Decode(d); err != nil {
		return nil, err
	}
	if d.Rules > int64(market.MaxRules()) {
		return nil, doc.Errorf("rules", "this release supports ledger rules up to version %d, not %d", market.MaxRules(), d.Rules)
	}
	if !doc.Has("f") {
		d.F = max(len(d.Validators)-1, 0) / 3
	}
	return d, nil
}

// Collect builds the genesis file of a marketplace from its description and the entries of all parties. Accounts are
// numbered from 1, validators first. Organisations are numbered in the same order.
func Collect(d *Description, entries []*Entry) (*founding.File, error) {
	c := &genesisBuilder{description: d, entries: make(map[string]*Entry), accountNumbers: make(map[string]int64)}
	if err := c.addEntries(entries); err != nil {
		return nil, err
	}
	c.file = &founding.File{Chain: d.Chain, Rules: d.Rules, F: d.F, AdminQuorum: d.AdminQuorum, Params: d.Params, Vocabulary: d.Vocabulary}
	c.file.Vocabulary.Organisations = make(map[string]int64)
	for i, name := range d.Validators {
		e, number, organisation, err := c.assignAccount(fmt.Sprintf("validators[%d]", i), name, " --validator")
		if err != nil {
			return nil, err
		}
		if !e.IsValidator() {
			return nil, d.doc.Errorf(fmt.Sprintf("validators[%d]", i), "the entry of %s is not a validator entry; recreate it with --validator", name)
		}
		c.file.Validators = append(c.file.Validators, founding.Validator{
			Account: number, Organisation: organisation, Key: e.Key, TLS: e.TLS, Verify: e.Verify, Agree: e.Agree,
		})
	}
	for i := range d.Accounts {
		a := &d.Accounts[i]
		e, number, organisation, err := c.assignAccount(fmt.Sprintf("accounts[%d]", i), a.Name, "")
		if err != nil {
			return nil, err
		}
		if e.IsValidator() {
			return nil, d.doc.Errorf(fmt.Sprintf("accounts[%d]", i), "the entry of %s is a validator entry, whose key may only sign clock readings; create an entry with another key, without --validator", a.Name)
		}
		c.file.Accounts = append(c.file.Accounts, founding.Account{
			Account: number, Name: a.Name, Key: e.Key, Balance: a.Balance, Stake: a.Stake, Roles: a.Roles, Organisation: organisation,
		})
	}
	for i, m := range d.Models {
		if c.accountNumbers[m.Maker] == 0 {
			return nil, d.doc.Errorf(fmt.Sprintf("models[%d].maker", i), "%q has no account; name a party that is listed under accounts", m.Maker)
		}
		c.file.Models = append(c.file.Models, founding.Model{
			ID: m.ID, Maker: c.accountNumbers[m.Maker], Class: m.Class, Capabilities: m.Capabilities, Schema: m.Schema,
		})
	}
	if err := c.rejectUnlisted(entries); err != nil {
		return nil, err
	}
	_, err := c.file.Encode()
	return c.file, err
}

// genesisBuilder holds the state of Collect while it builds a genesis file.
type genesisBuilder struct {
	description    *Description
	entries        map[string]*Entry
	accountNumbers map[string]int64 // account numbers, by party name
	file           *founding.File
}

// addEntries validates the entries and indexes them by name.
func (c *genesisBuilder) addEntries(entries []*Entry) error {
	for _, e := range entries {
		if err := e.check(); err != nil {
			return err
		}
		if e.Chain != c.description.Chain {
			return e.doc.Errorf("chain", "the entry of %s is for ledger %d, and this is ledger %d; recreate it with --chain %d", e.Name, e.Chain, c.description.Chain, c.description.Chain)
		}
		if c.entries[e.Name] != nil {
			return e.doc.Errorf("name", "duplicate entries for %s; omit the obsolete one", e.Name)
		}
		c.entries[e.Name] = e
	}
	return nil
}

// assignAccount returns a party's entry, and assigns the party's account number and organisation number. If the entry
// is missing, the error suggests a command that creates it; the parameter flags is appended to that command.
func (c *genesisBuilder) assignAccount(path, name, flags string) (e *Entry, number, organisation int64, err error) {
	d := c.description
	if name == "" {
		return nil, 0, 0, d.doc.Errorf(path, "the name is missing")
	}
	if e = c.entries[name]; e == nil {
		return nil, 0, 0, d.doc.Errorf(path, "the entry of %s is missing; create it with: edgebft portal genesis entry KEY %s.yaml --chain %d --name %s%s", name, name, d.Chain, name, flags)
	}
	if c.accountNumbers[name] != 0 {
		return nil, 0, 0, d.doc.Errorf(path, "%s is listed twice; each party has one account", name)
	}
	number = int64(len(c.accountNumbers) + 1)
	if len(c.accountNumbers) >= len(d.Validators) {
		number += int64(d.skippedAccountCount)
	}
	c.accountNumbers[name] = number
	names := c.file.Vocabulary.Organisations
	if names[e.Organisation] == 0 {
		names[e.Organisation] = int64(len(names) + 1)
	}
	return e, number, names[e.Organisation], nil
}

// rejectUnlisted returns an error for entries that the description does not list, because a party was probably omitted
// by mistake.
func (c *genesisBuilder) rejectUnlisted(entries []*Entry) error {
	var names []string
	for _, e := range entries {
		if c.accountNumbers[e.Name] == 0 {
			names = append(names, e.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return c.description.doc.Errorf("", "the entries of %s are not listed in the description; add them under accounts or validators, or omit the entries", strings.Join(names, ", "))
}
