// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// ledgerNames holds the names of a demo federation's ledgers and of their initial accounts.
type ledgerNames struct{ byChain sync.Map }

type namedLedger struct {
	name     string
	accounts []founding.Account
}

// add reads a ledger's genesis file. A site is named after its directory.
func (n *ledgerNames) add(l *ledger) error {
	genesis, err := founding.Read(filepath.Join(l.dir, founding.Name))
	if err != nil {
		return err
	}
	name := strings.ReplaceAll(filepath.Base(l.dir), "-", " ")
	if l.backingTokens > 0 {
		name = "the hub"
	}
	n.byChain.Store(uint32(genesis.Chain), namedLedger{name, genesis.Accounts})
	return nil
}

func (n *ledgerNames) lookup(chain uint32) (name string, accounts []founding.Account) {
	found, _ := n.byChain.Load(chain)
	l, _ := found.(namedLedger)
	return l.name, l.accounts
}

// accountNames holds the display names of the demo's accounts. Each account is named after its key file.
type accountNames struct{ byAccount sync.Map }

func (n *accountNames) lookup(account uint64) string {
	found, _ := n.byAccount.Load(account)
	name, _ := found.(string)
	return name
}

// watchKeyFiles looks up the accounts of new key files until ctx ends.
func (n *accountNames) watchKeyFiles(ctx context.Context, keys, url string) error {
	c, known := client.New(url), make(map[string]bool)
	for pause := time.Second; ; pause = min(pause*3/2, time.Minute) { // most accounts open at startup
		files, err := os.ReadDir(keys)
		if err != nil {
			return err
		}
		for _, file := range files {
			name, ok := strings.CutSuffix(file.Name(), founders.KeySuffix)
			if !ok || known[name] {
				continue
			}
			seed, err := portalcmd.ReadSeed(filepath.Join(keys, file.Name()))
			if err != nil {
				continue
			}
			if a, err := c.Account(ctx, seed); err == nil {
				n.byAccount.Store(a.Number, name)
				known[name] = true
			}
		}
		if ctxtime.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}
