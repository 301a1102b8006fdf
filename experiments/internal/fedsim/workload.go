// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	initialBalance   = 1_000_000_000
	hubFunds         = market.MaxSupply / 2 // the hub's administrator pays for the backing of each site
	maxPaymentAmount = 100
)

// Indexes of the accounts that this package adds to a ledger. Each device gets an extra account for remote payments.
// Using its normal account would interfere with the nonces that the workload assigns.
const (
	adminAccountIndex = iota
	spareAccountIndex
	firstPayerIndex
)

func seedOf(chain uint32, index int) [32]byte {
	return sha256.Sum256(fmt.Appendf(nil, "edgebft/federation/%d/%d", chain, index))
}

// NewWorkload must be called instead of workloads.New. At a site, the workload replaces a share of its transactions
// with payments to other ledgers.
func (l *Ledger) NewWorkload(spec workloads.Spec, env workloads.Env) (*workloads.Workload, error) {
	var wallets []market.Wallet
	var class uint8
	env.Chain, env.SharedExecution = l.Chain, nil
	env.AmendGenesis = func(g *market.Genesis) { wallets = l.addAccounts(g, env.Scheme) }
	if l.Chain != hubChainID {
		env.WrapGenerator = func(inner load.Generator, le protocols.LoadEnv, firstUser int) load.Generator {
			return &generator{
				localGenerator: inner.(localGenerator), ledger: l, class: class, payers: wallets[firstPayerIndex+firstUser:],
				random: rand.New(rand.NewPCG(le.Stream("remote payments"))), isPaying: make(map[int]bool),
			}
		}
	}
	w, err := workloads.New(spec, env)
	if err != nil {
		return nil, err
	}
	w.App, class = new(*w.App), uint8(len(w.App.Classes))
	w.App.Classes = append(slices.Clip(w.App.Classes), market.TypeRemoteTransfer.String())
	l.Admin, l.Spare = wallets[adminAccountIndex], wallets[spareAccountIndex]
	return w, nil
}

func (l *Ledger) addAccounts(g *market.Genesis, scheme protocols.AppScheme) (wallets []market.Wallet) {
	first := g.Accounts[len(g.Accounts)-1].ID + 1
	for i := range firstPayerIndex + l.Scenario.Clients {
		w := market.Wallet{Scheme: scheme, Chain: l.Chain, Account: first + uint64(i), Seed: seedOf(l.Chain, i)}
		for _, p := range g.Params {
			if p.Key == market.MinimumFee {
				w.Fee = uint32(p.Value)
			}
		}
		a := market.GenesisAccount{ID: w.Account, Key: scheme.Public(w.Seed), Balance: initialBalance}
		if i == adminAccountIndex {
			if a.Roles, g.AdminQuorum = market.Admin, 1; l.Chain == hubChainID {
				a.Balance = hubFunds
			}
		}
		g.Accounts, wallets, l.keys = append(g.Accounts, a), append(wallets, w), append(l.keys, a.Key)
	}
	return wallets
}

// localGenerator is a generator of package mix.
type localGenerator interface {
	load.Generator
	load.Worker
	load.StoryReporter
	load.Counter
}

// generator mixes remote payments into the transactions of one process.
type generator struct {
	localGenerator
	ledger        *Ledger
	class         uint8
	random        *rand.Rand
	payers        []market.Wallet // by user
	isPaying      map[int]bool    // the user's last transaction is a remote payment
	awaitsLocalTx bool            // the last draw selected a local transaction, but none was available
}

func (g *generator) Next(user int, now protocols.Time) (class uint8, op []byte, ok bool) {
	share := g.ledger.federation.scenario.Federation.Remote
	if g.isPaying[user] = !g.awaitsLocalTx && g.random.Int64N(1_000_000) < int64(share); !g.isPaying[user] {
		class, op, ok = g.localGenerator.Next(user, now)
		g.awaitsLocalTx = !ok
		return class, op, ok
	}
	to, payer := g.drawDestination(), &g.payers[user]
	op, err := payer.Tx(&market.RemoteTransfer{
		Chain: to.Chain, Key: to.keys[firstPayerIndex+g.random.IntN(to.Scenario.Clients)],
		Amount: 1 + g.random.Uint64N(maxPaymentAmount),
	})
	if err != nil {
		panic("fedsim: cannot encode a payment: " + err.Error()) // all its fields have a fixed size
	}
	g.ledger.events.add(now, paymentOf(payer), paymentSubmitted)
	return g.class, op, true
}

// drawDestination picks a random other site to receive a payment. If the federation has only one site, it returns the
// hub.
func (g *generator) drawDestination() *Ledger {
	ledgers := g.ledger.federation.Ledgers
	sites := ledgers[1:]
	if len(sites) == 1 {
		return ledgers[0]
	}
	return sites[(int(g.ledger.Chain-hubChainID)+g.random.IntN(len(sites)-1))%len(sites)]
}

func paymentOf(w *market.Wallet) payment { return payment{w.Chain, w.Account, w.Nonce} }

func (g *generator) Result(user int, now protocols.Time, op, result []byte) protocols.Outcome {
	if !g.isPaying[user] {
		return g.localGenerator.Result(user, now, op, result)
	}
	code, payer := market.CodeOf(result), &g.payers[user]
	if code == market.OK {
		return protocols.Done
	}
	g.ledger.events.add(now, paymentOf(payer), paymentRejected)
	payer.Answered(code)
	return protocols.Rejected
}

func (g *generator) Work(user int) uint8 {
	if g.isPaying[user] {
		return 0
	}
	return g.localGenerator.Work(user)
}

func (g *generator) StoryEvents(user int) uint16 {
	if g.isPaying[user] {
		return 0
	}
	return g.localGenerator.StoryEvents(user)
}
