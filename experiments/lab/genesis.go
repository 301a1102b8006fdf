// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// KeyNew writes a new private key to a file and prints the public key.
func KeyNew(w IO, path string) error {
	seed, err := founders.NewSeed()
	if err != nil {
		return err
	}
	if err := seed.Write(path); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	return printKey(w, path, seed)
}

// KeyShow prints the public key for a private key file.
func KeyShow(w IO, path string) error {
	seed, err := founders.ReadSeed(path)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	return printKey(w, path, seed)
}

func printKey(w IO, path string, seed founders.Seed) error {
	if w.JSON {
		return w.printJSON(struct {
			File   string `json:"file"`
			Public string `json:"public"`
		}{path, seed.Public().String()})
	}
	fmt.Fprintln(w.Out, seed.Public())
	return nil
}

// EntryOptions are the flags of edgebft portal genesis entry.
type EntryOptions struct {
	// Key is the party's private key file. Out is the file that the entry is written to.
	Key, Out string
	// Chain is the chain id of the ledger. Name is the party's name in the marketplace description.
	Chain int64
	Name  string
	// Organisation is the organisation that the party belongs to. It defaults to the party itself.
	Organisation string
	// Validator is set if the party runs a replica.
	Validator bool
}

// GenesisEntry writes a party's signed entry for the genesis.
func GenesisEntry(w IO, o EntryOptions) error {
	seed, err := founders.ReadSeed(o.Key)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	e, err := founders.NewEntry(seed, o.Chain, o.Name, o.Organisation, o.Validator)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	text, err := e.Encode()
	if err != nil {
		return err
	}
	if err := writeNewFile(o.Out, text); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(struct {
			File   string `json:"file"`
			Public string `json:"public"`
		}{o.Out, e.Key.String()})
	}
	fmt.Fprintf(w.Out, "%s: the entry of %s for ledger %d; send it to the party that collects the entries. It contains no secrets\n", o.Out, o.Name, o.Chain)
	return nil
}

// GenesisDescribe writes a template for a marketplace description.
func GenesisDescribe(w IO, path string) error {
	chain, err := founders.NewChain()
	if err != nil {
		return err
	}
	if err := writeNewFile(path, founders.Template(chain)); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(struct {
			File  string `json:"file"`
			Chain uint32 `json:"chain"`
		}{path, chain})
	}
	fmt.Fprintf(w.Out, "%s: fill it in, and send all parties the chain id, %d\n", path, chain)
	return nil
}

// GenesisCollect creates the genesis file of a marketplace from its description and the entries of all parties.
func GenesisCollect(w IO, description string, entries []string, out string) error {
	d, err := founders.ReadDescription(description)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	var list []*founders.Entry
	for _, path := range entries {
		e, err := founders.ReadEntry(path)
		if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		list = append(list, e)
	}
	f, err := founders.Collect(d, list)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if err := writeNewFile(out, f.Data()); err != nil {
		return err
	}
	return printGenesis(w, out, f)
}

// GenesisShow validates a genesis file and prints its hash, which the parties compare.
func GenesisShow(w IO, path string) error {
	f, err := founding.Read(path)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	return printGenesis(w, path, f)
}

func printGenesis(w IO, path string, f *founding.File) error {
	const protectiveRules = 6 // the latest version of the ledger rules that added protections
	if f.Rules < protectiveRules && !w.Quiet && w.Err != nil {
		fmt.Fprintf(w.Err, "warning: %s selects version %d of the ledger rules, which lacks the protections of version %d; "+
			"see docs/reference/ledger-rules.md\n", path, f.Rules, protectiveRules)
	}
	hash := f.Hash()
	if w.JSON {
		return w.printJSON(struct {
			File       string `json:"file"`
			SHA256     string `json:"sha256"`
			Chain      int64  `json:"chain"`
			Validators int    `json:"validators"`
			Supply     int64  `json:"supply"`
			Rules      int64  `json:"rules"`
		}{path, hex.EncodeToString(hash[:]), f.Chain, len(f.Validators), f.Supply(), f.Rules})
	}
	fmt.Fprintf(w.Out, "%s: ledger %d, %d validators of which %d may fail, %d accounts, %d tokens\nSHA-256 %x\nEvery party must have a file with this SHA-256: compare it out of band, for example by telephone.\n",
		path, f.Chain, len(f.Validators), f.F, len(f.Accounts), f.Supply(), hash)
	return nil
}

// keyDir is the directory, next to the genesis file, in which GenesisNew stores the private keys.
const keyDir = "keys"

// GenesisNew creates a test marketplace, including the private keys of all parties.
func GenesisNew(w IO, dir string, validators int) error {
	return GenesisNewWithRules(w, dir, validators, 0)
}

// GenesisNewWithRules is like [GenesisNew], but selects a version of the ledger rules. Version 0 selects the newest.
func GenesisNewWithRules(w IO, dir string, validators int, rules uint8) error {
	return GenesisNewWithBacking(w, dir, validators, rules, 0)
}

// GenesisNewWithBacking is like GenesisNewWithRules, but gives the first administrator additional tokens, which the hub
// of a federation needs.
func GenesisNewWithBacking(w IO, dir string, validators int, rules uint8, backing uint64) error {
	f, parties, err := founders.TrialWithBacking(validators, rules, backing)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	path, keys := filepath.Join(dir, founding.Name), filepath.Join(dir, keyDir)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return exit.Errorf(exit.Usage, "%s exists and will not be overwritten; choose another directory", path)
	}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.MkdirAll(keys, 0o700)); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	for _, p := range parties {
		if err := p.Seed.Write(filepath.Join(keys, p.Name+founders.KeySuffix)); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	if err := writeNewFile(path, f.Data()); err != nil { // written last, to mark the directory as complete
		return err
	}
	if err := printGenesis(w, path, f); err != nil || w.JSON {
		return err
	}
	protocol := ""
	if f.Genesis().Minimum {
		protocol = " --protocol xpaxos"
	}
	fmt.Fprintf(w.Out, "The private keys of all %d parties are in %s, so use this marketplace for testing only. Start it with: edgebft cluster up --genesis %s --keys %s%s\n", len(parties), keys, path, keys, protocol)
	return nil
}
