// SPDX-License-Identifier: Apache-2.0

package founding

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/market"
)

// Name is the conventional name of the genesis file.
const Name = "genesis.yaml"

// Key is 32 bytes, written as 64 hexadecimal digits.
type Key = strict.Key

// File is genesis.yaml.
type File struct {
	Schema int `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	// Chain is the chain ID, which every signature on the ledger covers.
	Chain int64 `key:"chain" min:"1" max:"4294967295" doc:"random chain ID, included in all signatures"`
	// Rules defaults to the latest version when a new file is encoded.
	Rules int64 `key:"rules" min:"1" doc:"version of the ledger rules"`
	F     int   `key:"f" min:"0" max:"5461" doc:"number of faulty validators to tolerate; fewer than 3f+1 validators must run XPaxos"`
	// Root is the root of the state that the file describes.
	Root        Key         `key:"root" doc:"initial state root"`
	Validators  []Validator `key:"validators" doc:"validators, in replica order"`
	AdminQuorum int         `key:"admin_quorum" min:"1" max:"64" doc:"number of administrators that must sign a parameter change"`
	Accounts    []Account   `key:"accounts" doc:"initial accounts, excluding validator accounts"`
	Params      Params      `key:"params" doc:"parameter overrides, by name"`
	Models      []Model     `key:"models" doc:"initial device models"`
	Vocabulary  Vocabulary  `key:"vocabulary" doc:"names for the ledger's numeric codes"`

	data []byte // the file's content, as read or encoded
	doc  *strict.Document
}

// Validator runs a replica.
type Validator struct {
	Account      int64 `key:"account" min:"1" max:"9223372036854775807" doc:"number of its account, which gets a share of the fees"`
	Organisation int64 `key:"organisation" min:"0" max:"4294967295" doc:"organisation ID of the validator"`
	Key          Key   `key:"key" doc:"Ed25519 key of its account, which signs readings of its clock"`
	// The public keys of the validator's process.
	TLS    Key `key:"tls" doc:"Ed25519 key of its certificate"`
	Verify Key `key:"verify" doc:"Ed25519 key of its messages"`
	Agree  Key `key:"agree" doc:"X25519 key that its MAC keys are derived from"`
}

// Account is an account that exists at genesis.
type Account struct {
	Account      int64  `key:"account" min:"1" max:"9223372036854775807" doc:"account number"`
	Name         string `key:"name" doc:"display name; not stored in the ledger"`
	Key          Key    `key:"key" doc:"Ed25519 key of its owner"`
	Balance      int64  `key:"balance" min:"0" max:"4611686018427387904" doc:"tokens"`
	Stake        int64  `key:"stake" min:"0" max:"4611686018427387904" doc:"staked tokens that are not locked"`
	Roles        []Role `key:"roles" doc:"roles of the account; trading needs none"`
	Organisation int64  `key:"organisation" min:"0" max:"4294967295" doc:"organisation ID of the account"`
}

// Params are parameters of the marketplace by name.
type Params map[string]int64

// Model is a device model.
type Model struct {
	ID           ID       `key:"id" doc:"16-byte model ID"`
	Maker        int64    `key:"maker" min:"1" max:"9223372036854775807" doc:"account of its maker"`
	Class        string   `key:"class" doc:"class of its devices, as in the vocabulary"`
	Capabilities []string `key:"capabilities" doc:"what its devices can do, as in the vocabulary"`
	Schema       Key      `key:"schema" doc:"SHA-256 of the schema of its Thing Descriptions; zero for none"`
}

// Vocabulary assigns names to the ledger's numeric codes.
type Vocabulary struct {
	Classes      map[string]int64 `key:"classes" doc:"classes of devices: 0 to 65535"`
	Capabilities map[string]int64 `key:"capabilities" doc:"capabilities of devices: bits 0 to 31"`
	Attributes   map[string]int64 `key:"attributes" doc:"attributes of devices: 0 to 65535"`
	Units        map[string]int64 `key:"units" doc:"units of readings: 0 to 65535"`
	// Organisations names the organisations that own accounts.
	Organisations map[string]int64 `key:"organisations" doc:"organisations that own accounts: 0 to 4294967295"`
}

// Empty implements strict.Emptier.
func (v Vocabulary) Empty() bool {
	return len(v.Classes)+len(v.Capabilities)+len(v.Attributes)+len(v.Units)+len(v.Organisations) == 0
}

// ID is 16 bytes, written as 32 hexadecimal digits.
type ID market.ID

// ParseScalar implements strict.Scalar.
func (id *ID) ParseScalar(s string) error {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return fmt.Errorf("%q is not a valid id; write 32 hexadecimal digits", s)
	}
	copy(id[:], b)
	return nil
}

// String returns the ID in hexadecimal.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// EncodeText implements strict.TextEncoder.
func (id ID) EncodeText() any { return id.String() }

// JSONSchema implements strict.Schematic.
func (ID) JSONSchema() map[string]any {
	return map[string]any{"type": "string", "pattern": "^[0-9A-Fa-f]{32}$", "description": "16 bytes in hexadecimal"}
}

// ClockSeed derives the seed of a validator's ledger key from the seed of its process.
func ClockSeed(seed [32]byte) [32]byte {
	h := hmac.New(sha256.New, seed[:])
	h.Write([]byte("edgebft ledger clock"))
	return [32]byte(h.Sum(nil))
}

// Read reads and validates a genesis file, and also checks the state root recorded in the file.
func Read(path string) (*File, error) {
	data, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return nil, err
	}
	return Parse(filepath.Clean(path), data)
}

// Parse is like [Read], but takes the file's content. The parameter name is used in error messages.
func Parse(name string, data []byte) (*File, error) {
	f, err := parse(name, data)
	if err != nil {
		return nil, err
	}
	root, err := f.StateRoot()
	if err != nil {
		return nil, err
	}
	switch f.Root {
	case Key{}:
		return nil, f.doc.Errorf("", "root is missing; the file's contents yield the state root %s", root)
	case root:
		return f, nil
	}
	return nil, f.doc.Errorf("root", "the file was modified: its root is %s, but its contents yield %s; use the same file as the other parties", f.Root, root)
}

func parse(name string, data []byte) (*File, error) {
	doc, err := strict.Parse(name, data)
	if err != nil {
		return nil, err
	}
	f := &File{Schema: 1, Rules: 1, AdminQuorum: 1, data: data, doc: doc}
	if err := doc.Decode(f); err != nil {
		return nil, err
	}
	return f, f.Check()
}

// Hash is the SHA-256 of the file as it was read or encoded.
func (f *File) Hash() [32]byte { return sha256.Sum256(f.data) }

// Data is the file as it was read or encoded.
func (f *File) Data() []byte { return f.data }

// Encode validates the file, fills in its state root, and returns it as YAML.
func (f *File) Encode() ([]byte, error) {
	f.Schema = 1
	if f.Rules == 0 {
		f.Rules = int64(market.MaxRules())
	}
	f.addDefaultBudget()
	if err := f.Check(); err != nil {
		return nil, err
	}
	root, err := f.StateRoot()
	if err != nil {
		return nil, err
	}
	f.Root = root
	f.data, err = yaml.Marshal(strict.Text(*f, nil))
	return f.data, err
}

// defaultStateBudget lets a replica and a portal share a machine with 2 GB, with room for a state transfer.
const defaultStateBudget = 200 << 20

// addDefaultBudget writes the budget into the file, so that a later release can choose another default.
func (f *File) addDefaultBudget() {
	name := market.StateBudget.String()
	if _, isSet := f.Params[name]; isSet || uint64(f.Rules) < market.StateBudget.Since() {
		return
	}
	params := Params{name: defaultStateBudget}
	maps.Copy(params, f.Params)
	f.Params = params
}

// StateRoot is the root of the state that the file describes.
func (f *File) StateRoot() (Key, error) {
	s, err := market.New(f.Genesis())
	if err != nil {
		return Key{}, f.errorf("", "%w", err)
	}
	return Key(s.Root()), nil
}

// errorf returns an error about the value at path, with its position if the file was parsed.
func (f *File) errorf(path, format string, args ...any) error {
	return f.doc.Errorf(path, format, args...)
}

// Genesis converts the file to the market.Genesis from which replicas build their initial state.
func (f *File) Genesis() *market.Genesis {
	g := &market.Genesis{Chain: uint32(f.Chain), Rules: uint8(f.Rules), F: f.F, Minimum: len(f.Validators) <= 3*f.F, AdminQuorum: f.AdminQuorum}
	for i := range f.Validators {
		v := &f.Validators[i]
		g.Replicas = append(g.Replicas, uint64(v.Account))
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(v.Account), Key: market.Key(v.Key), Org: uint32(v.Organisation)})
	}
	for i := range f.Accounts {
		a := &f.Accounts[i]
		var roles uint16
		for _, r := range a.Roles {
			roles |= r.bit()
		}
		if roles&market.TEEBroker != 0 && f.Rules >= 5 { // under earlier rules, a broker row would change the file's root
			g.Brokers = append(g.Brokers, market.GenesisBroker{Account: uint64(a.Account), Until: math.MaxUint64})
		}
		g.Accounts = append(g.Accounts, market.GenesisAccount{
			ID: uint64(a.Account), Key: market.Key(a.Key), Balance: uint64(a.Balance), FreeStake: uint64(a.Stake), Roles: roles, Org: uint32(a.Organisation),
		})
	}
	for _, p := range market.Params() {
		if v, ok := f.Params[p.String()]; ok {
			g.Params = append(g.Params, market.GenesisParam{Key: p, Value: uint64(v)})
		}
	}
	for i := range f.Models {
		m := &f.Models[i]
		var caps uint32
		for _, name := range m.Capabilities {
			caps |= 1 << f.Vocabulary.Capabilities[name]
		}
		g.Models = append(g.Models, market.GenesisModel{ID: market.ID(m.ID), Model: market.Model{
			OEM: uint64(m.Maker), TDSchema: market.Hash(m.Schema), Class: uint16(f.Vocabulary.Classes[m.Class]), Caps: caps,
		}})
	}
	return g
}

// Supply returns the total number of tokens.
func (f *File) Supply() (sum int64) {
	for i := range f.Accounts {
		sum += f.Accounts[i].Balance + f.Accounts[i].Stake
	}
	return sum
}
