// SPDX-License-Identifier: Apache-2.0

// Package ladder is the contention ladder: marketplace workloads with increasing contention. Every user has an account
// of its own and sends one kind of transaction to one of a number of keys:
//
//   - a Transfer to a payee. Credits to an account commute, so the order of the transfers does not affect the result;
//   - a BidOpen in an English auction, above every bid made before. Two bids in one auction
//     do not commute: the later bid may be rejected.
//
// The ladder's rungs (levels of contention) differ in which user uses which key, and when: see [Rung]. Ledger time does
// not advance, so that no ticks or other transactions interfere.
package ladder

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/market"
)

// Rung is a level of contention.
type Rung uint8

// Rungs.
const (
	// Token lets one user at a time send requests: time is divided into turns.
	Token Rung = iota
	// Disjoint lets all users send concurrently, each to its own key.
	Disjoint
	// Skewed lets all users send to keys drawn from a Zipf distribution.
	Skewed
	// Single lets all users send to one key.
	Single
)

// Rungs returns the names of the contention levels, indexed by Rung.
func Rungs() []string { return []string{"k0", "k1", "k2", "k3"} }

// Config describes a workload with a selectable level of contention; see Rung.
type Config struct {
	Rung Rung
	// Bids makes users bid in auctions. If it is false, they send transfers.
	Bids bool
	// Keys is the number of payees or auctions, 1..MaxKeys. Disjoint needs one key per user.
	Keys int
	// Theta is the Zipf exponent of Skewed.
	Theta arrival.Milli
	// Users is the total number of users across all processes, 1..MaxUsers.
	Users int
	// Turn is the length of a user's turn on the Token rung, at least 1 ms. A user stops sending before the end of its
	// turn if the next reply might arrive after that end.
	Turn time.Duration
	// Chain, N, F and Minimum configure the ledger. Origin is the wall-clock time at which the load begins.
	Chain   uint32
	N, F    int
	Minimum bool
	Origin  protocols.Time
}

// Bounds of a configuration.
const (
	MaxKeys  = 1 << 16
	MaxUsers = 1 << 20
)

// Check returns an error if the configuration is invalid.
func (c *Config) Check() error {
	switch {
	case c.Keys < 1 || c.Keys > MaxKeys:
		return fmt.Errorf("%d keys; allowed is 1 to %d", c.Keys, MaxKeys)
	case c.Users < 1 || c.Users > MaxUsers:
		return fmt.Errorf("%d users; allowed is 1 to %d", c.Users, MaxUsers)
	case c.Rung == Disjoint && c.Keys < c.Users:
		return fmt.Errorf("%d keys for %d users; rung k1 needs one key per user, so raise keys", c.Keys, c.Users)
	case c.Turn < time.Millisecond:
		return fmt.Errorf("turns of %v; allowed is 1ms or more", c.Turn)
	}
	return nil
}

// World holds the genesis state of the contention workload.
type World struct {
	cfg        Config
	genesis    *market.Genesis
	popularity *arrival.Zipf
	auctionIDs []market.ID // indexed by key
	nonces     []uint64    // per user: the nonce read from the ledger; nil at genesis
}

func seedOf(chain uint32, kind string, i int) [32]byte {
	b := binary.BigEndian.AppendUint32([]byte("edgebft/ladder/"+kind+"/"), chain)
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, uint64(i)))
}

// initialBalance is the balance of every user. It is large enough for bid amounts that rise by one unit every
// microsecond.
const initialBalance = 1 << 41

// forever is a ledger time that is never reached.
const forever = 1 << 62

// New builds the genesis state of the contention workload. The parameter scheme derives the keys of its accounts.
func New(c Config, scheme protocols.AppScheme) (*World, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	w := &World{cfg: c}
	var err error
	if w.popularity, err = arrival.NewZipf(c.Keys, c.Theta); err != nil {
		return nil, err
	}
	g := &market.Genesis{Chain: c.Chain, F: c.F, Minimum: c.Minimum, Params: []market.GenesisParam{
		{Key: market.OpenObjects, Value: 1 << 20}, {Key: market.EnglishIncrementBps, Value: 0},
	}}
	w.genesis = g
	add := func(kind string, i int, a market.GenesisAccount) {
		a.ID, a.Key = uint64(len(g.Accounts)+1), scheme.Public(seedOf(c.Chain, kind, i))
		g.Accounts = append(g.Accounts, a)
	}
	for i := range c.N {
		g.Replicas = append(g.Replicas, uint64(i+1))
		add("replica", i, market.GenesisAccount{})
	}
	for i := range c.Users {
		add("user", i, market.GenesisAccount{Balance: initialBalance})
	}
	for i := range c.Keys {
		add("payee", i, market.GenesisAccount{})
	}
	add("oem", 0, market.GenesisAccount{Roles: market.OEM})
	add("owner", 0, market.GenesisAccount{})
	owner := uint64(len(g.Accounts))
	model := market.ID{0: 1}
	g.Models = []market.GenesisModel{{ID: model, Model: market.Model{OEM: owner - 1}}}
	for i := range c.Keys {
		key := scheme.Public(seedOf(c.Chain, "device", i))
		device := market.DeviceID(key)
		g.Devices = append(g.Devices, market.GenesisDevice{Key: key, Model: model, Owner: owner, CheckedIn: true})
		g.Auctions = append(g.Auctions, market.GenesisAuction{Device: device, Kind: market.English, CommitUntil: forever - 1, RevealUntil: forever})
		w.auctionIDs = append(w.auctionIDs, market.AuctionID(c.Chain, device, 0, 0))
	}
	return w, w.checkGenesis()
}

func (w *World) checkGenesis() error {
	_, err := market.New(w.genesis)
	return err
}

// Succeed sets the ledger's successor chain IDs; see market.Genesis.
func (w *World) Succeed(chains []uint32) error {
	w.genesis.Successors = chains
	return w.checkGenesis()
}

// Application returns the marketplace at genesis.
func (w *World) Application() protocols.Application {
	s, err := market.New(w.genesis)
	if err != nil {
		panic("ladder: checked genesis: " + err.Error())
	}
	return s
}

// Questions returns queries that read the nonces of one process's users from a previously used ledger. The parameter
// first is the number of the process's first user. Generators created after the replies continue from these nonces.
func (w *World) Questions(first, users int) []market.Question {
	if w.nonces == nil {
		w.nonces = make([]uint64, w.cfg.Users)
	}
	list := make([]market.Question, users)
	for i := range list {
		user := first + i
		list[i] = market.Ask(market.QueryAccount, func(a *market.Account) error {
			w.nonces[user] = a.Nonce
			return nil
		}, w.accountID(user))
	}
	return list
}

// accountID returns a user's account ID.
func (w *World) accountID(user int) uint64 { return uint64(w.cfg.N + 1 + user) }

// Classes returns the names of the operation classes.
func Classes() []string {
	return []string{market.TypeTransfer.String(), market.TypeBidOpen.String(), "unsent"}
}

const (
	classTransfer uint8 = iota
	classBid
	// Unsent is the class of arrivals that never became a transaction.
	Unsent
)

// Generator creates the transactions of one process's users. It implements load.Generator.
type Generator struct {
	w             *World
	env           protocols.LoadEnv
	firstUser     int
	wallets       []market.Wallet
	sentAt        []protocols.Time
	r             *rand.PCG
	turnEndMargin time.Duration // twice the recent latency; a user stops sending this long before its turn ends
}

// NewGenerator returns a generator for the users first..first+users-1.
func (w *World) NewGenerator(env protocols.LoadEnv, first, users int) *Generator {
	g := &Generator{w: w, env: env, firstUser: first, wallets: make([]market.Wallet, users), sentAt: make([]protocols.Time, users), turnEndMargin: w.cfg.Turn / 2}
	g.r = rand.NewPCG(env.Stream("ladder"))
	for i := range g.wallets {
		g.wallets[i] = market.Wallet{
			Scheme: env.Scheme(), Chain: market.PresentChain(w.genesis.Chain, w.genesis.Successors), Account: w.accountID(first + i), Seed: seedOf(w.cfg.Chain, "user", first+i),
		}
		if w.nonces != nil {
			g.wallets[i].Nonce = w.nonces[first+i]
		}
	}
	return g
}

// Next implements load.Generator.
func (g *Generator) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	c := &g.w.cfg
	clock := max(g.env.Clock().Sub(c.Origin), 0)
	key := 0
	switch c.Rung {
	case Token:
		turn := clock / c.Turn
		if int(turn%time.Duration(c.Users)) != g.firstUser+user || clock+g.turnEndMargin >= (turn+1)*c.Turn {
			return 0, nil, false
		}
	case Disjoint:
		key = g.firstUser + user
	case Skewed:
		key = g.w.popularity.Key(g.r.Uint64())
	}
	class := classTransfer
	if c.Bids {
		class = classBid
	}
	g.sentAt[user] = now
	return class, g.Make(user, class, key, -1), true
}

// Make returns a transaction of the given class for key. If key is negative, a random key is drawn.
func (g *Generator) Make(user int, class uint8, key, _ int) []byte {
	c := &g.w.cfg
	if key < 0 {
		key = g.w.popularity.Key(g.r.Uint64())
	}
	var p market.Payload = &market.Transfer{To: uint64(c.N + c.Users + 1 + key), Amount: 1}
	if class == classBid {
		clock := max(g.env.Clock().Sub(c.Origin), 0)
		p = &market.BidOpen{Auction: g.w.auctionIDs[key], Amount: uint64(clock/time.Microsecond) + 1}
	}
	op, err := g.wallets[user].Tx(p)
	if err != nil { // no payload here is too long
		panic("ladder: " + err.Error())
	}
	return op
}

// Result implements load.Generator.
func (g *Generator) Result(user int, now protocols.Time, _, result []byte) protocols.Outcome {
	took := now.Sub(g.sentAt[user])
	g.turnEndMargin = max(2*took, g.turnEndMargin-g.turnEndMargin/8)
	code := market.CodeOf(result)
	g.wallets[user].Answered(code)
	if code != market.OK {
		return protocols.Rejected
	}
	return protocols.Done
}

// Forget implements load.Forgetter. If the lost transaction was not executed, the next transaction fails with a nonce
// gap, after which the user continues normally.
func (*Generator) Forget(int) {}
