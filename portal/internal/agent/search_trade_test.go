// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

var (
	tradeSearchTransactions = flag.Int("trade", 0,
		"accepted transactions, without ticks, after which TestTradeSearch stops")
	tradeSeed = flag.Uint64("trade-seed", 0, "first seed of TestTradeSearch")
)

// TestTradeSearch runs the buy, device and channel programs against accounts that choose any terms and timing. Every
// fifth seed adds hostile portals. The oracles read only the ledger, the user's arguments and the traffic. A seed fixes
// the opponents' random choices, but not the order of goroutines.
func TestTradeSearch(t *testing.T) {
	reached, seeds := map[string]int{}, testenv.Size[uint64](1, 5)
	target := *tradeSearchTransactions
	if target == 0 && testenv.IsLong() {
		target = 20_000
	}
	for n := uint64(0); !t.Failed() && (reached["accepted"] < target || target == 0 && n < seeds); n++ {
		synctest.Test(t, func(t *testing.T) {
			w := newTradeWorld(t, *tradeSeed+n, reached)
			scenarios := []func(*tradeRound){playAccessBuyer, playBidder, playAuctionedDevice, playBidder, playChannelSeller, playBidder, playChannelPayer}
			for i := 0; i < 2*len(scenarios) && !t.Failed(); i++ {
				w.play(scenarios[i%len(scenarios)])
			}
		})
	}
	for _, situation := range slices.Sorted(maps.Keys(reached)) {
		t.Logf("%8d %s", reached[situation], situation)
	}
}

const (
	tradeChain     = 7
	fundingAccount = 1 // registrar and source of all tokens
	tradeMaker     = 2 // colludes with the opponents
	dayMS          = 24 * msPerHour
	tradeStep      = 5 * time.Second
)

// tradeScheme skips transaction signatures to save time; no opponent forges them. Promises and certificates have real
// signatures.
type tradeScheme struct{ protocols.AppScheme }

func (tradeScheme) Sign([32]byte, []byte) [64]byte { return [64]byte{} }

func (s tradeScheme) Verify(key [32]byte, message, signature []byte) bool {
	return !strings.HasPrefix(string(message), "BFTMKT/promise") || s.AppScheme.Verify(key, message, signature)
}

// tradeWorld is a ledger with a correct portal.
type tradeWorld struct {
	t         *testing.T
	seed, fee uint64
	cluster   *portaltest.Cluster
	scheme    tradeScheme
	portal    http.Handler

	// mu guards the fields below and the current round. A scenario holds it except while simulated time passes.
	mu sync.Mutex
	*rand.Rand
	coverage map[string]int
	keys     map[uint64][32]byte
	round    *tradeRound
}

func newTradeWorld(t *testing.T, seed uint64, reached map[string]int) *tradeWorld {
	w := &tradeWorld{
		t: t, seed: seed, Rand: rand.New(rand.NewPCG(seed, 71)), coverage: reached,
		scheme: tradeScheme{auth.RealApp()}, keys: map[uint64][32]byte{},
	}
	w.fee = w.oneOf(0, 0, 1, 5)
	g := &market.Genesis{
		Chain: tradeChain, Rules: market.MaxRules(), F: 1, Replicas: []uint64{3, 4, 5, 6},
		Models: []market.GenesisModel{{ID: market.ID{1}, Model: market.Model{OEM: tradeMaker}}},
		Params: []market.GenesisParam{
			{Key: market.MinimumFee, Value: w.fee},
			{Key: market.BeaconEpoch, Value: 1 << 50},
			{Key: market.TRetain, Value: 1 << 50}, // the oracles read ended auctions and channels
		},
	}
	for n := uint64(1); n <= 6; n++ {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: n, Key: w.scheme.Public(seedOf(n)), Balance: 1e15})
	}
	g.Accounts[0].Roles, g.Accounts[1].Roles = market.Registrar, market.OEM
	w.cluster = portaltest.New(t, g, w.scheme)
	genesis := w.cluster.GenesisFile()
	var err error
	w.portal, err = api.New(w.cluster.Ledger, w, api.Options{
		Log: loggerOrDiscard(nil), Founded: genesis, Genesis: sha256.Sum256(genesis), Cluster: w.cluster.Keys.Cluster(),
	})
	require.NoError(t, err)
	w.tick(msPerHour)
	return w
}

func (w *tradeWorld) oneOf(values ...uint64) uint64 { return values[w.IntN(len(values))] }

// drawNumber returns one of the usual values, such a value plus or minus 1, or a number of any magnitude. If
// round.prefersUsualValues is set, it mostly returns the first usual value. A transaction with one harmful field is
// then not rejected because of its other fields.
func (w *tradeWorld) drawNumber(usual ...uint64) uint64 {
	if w.round.prefersUsualValues && w.IntN(4) != 0 {
		return usual[0]
	}
	v := w.oneOf(usual...)
	return w.oneOf(v, v, v, v, v, v+1, v-1, w.Uint64()>>w.IntN(65))
}

// state returns the ledger's state for reading. The caller holds mu.
func (w *tradeWorld) state() (s *market.State) {
	w.cluster.Ledger.View(func(v *ledger.View) { s = v.State })
	return s
}

func (w *tradeWorld) account(n uint64) market.Account {
	a, _ := w.state().Account(n)
	return a
}

func (w *tradeWorld) tick(to uint64) {
	k := w.state().Clock().Tick + 1
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(w.scheme, [32]byte{}, tradeChain, r, k, to))
	}
	op, err := market.NewClockTick(tradeChain, k, reports)
	require.NoError(w.t, err)
	_, err = w.cluster.Order(op)
	require.NoError(w.t, err)
	require.Equal(w.t, to, w.state().Now())
}

// send signs and orders a transaction directly, without a program under test. It reports whether the ledger accepted
// the transaction.
func (w *tradeWorld) send(sender uint64, p market.Payload, co ...market.Signer) bool {
	wallet := market.Wallet{
		Scheme: w.scheme, Chain: tradeChain, Account: sender, Nonce: w.account(sender).Nonce, Fee: uint32(w.fee),
	}
	op, err := wallet.Tx(p, co...)
	if err != nil {
		return false
	}
	results, err := w.cluster.Order(op)
	w.round.check(err == nil, "ordering failed: %v", err)
	if market.CodeOf(results[0]) != market.OK {
		return false
	}
	w.coverage["accepted"]++
	w.coverage["others: "+p.Type().String()]++
	w.round.observe()
	return true
}

// Send implements order.Sender. Opponents see each honest transaction before it is ordered, and may front-run it.
func (w *tradeWorld) Send(ctx context.Context, op []byte) (ledger.Receipt, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.round
	r.makeOpponentMoves()
	x, p, _ := market.DecodeTx(op)
	before := w.account(x.Sender).Nonce
	receipt, err := w.cluster.Send(ctx, op)
	if w.account(x.Sender).Nonce != before {
		r.check(uint64(x.Fee) == w.fee, "paid a fee of %d", x.Fee)
		r.feesCharged++
		if receipt.Code == market.OK {
			r.acceptedPayloads = append(r.acceptedPayloads, p)
			w.coverage["accepted"]++
		}
		w.coverage[fmt.Sprintf("honest: %v: %v", x.Type, receipt.Code)]++
		r.observe()
	}
	return receipt, err
}

// tradeRound is one run of a scenario, with new accounts and devices.
type tradeRound struct {
	*tradeWorld
	tradePortals
	ctx             context.Context
	runningPrograms int // the number of running programs

	opponents          []uint64
	devices            []market.ID
	auctions           []market.ID
	channels           []market.ID
	sealedBids         []tradeBid
	moves              []func() // the moves available to the opponents
	movesLeft          int
	prefersUsualValues bool
	changedAt          time.Time

	// feesCharged counts the honest transactions that cost a fee.
	feesCharged      uint64
	acceptedPayloads []market.Payload
}

func (w *tradeWorld) play(scenario func(*tradeRound)) {
	ctx, cancel := context.WithCancel(w.t.Context())
	r := &tradeRound{tradeWorld: w, ctx: ctx}
	w.mu.Lock()
	defer func() {
		cancel()
		w.mu.Unlock()
		time.Sleep(10 * time.Minute) // simulated time, long enough for all requests to end
	}()
	w.round, r.movesLeft, r.prefersUsualValues = r, int(w.oneOf(10, 100, 400)), w.IntN(2) == 0
	r.openPortals()
	for range w.oneOf(1, 2, 3, 8) {
		r.opponents = append(r.opponents, r.newAccount(r.newKey(), 1e9))
	}
	scenario(r)
}

func (r *tradeRound) check(holds bool, format string, args ...any) {
	if !holds && !r.t.Failed() {
		r.t.Errorf("seed %d, portal faults %q: %s", r.seed, r.faults, fmt.Sprintf(format, args...))
	}
}

func (r *tradeRound) newKey() [32]byte { return sha256.Sum256(fmt.Append(nil, r.Uint64())) }

func (r *tradeRound) newAccount(key [32]byte, balance uint64) uint64 {
	n := r.state().Clock().NextAccount
	open := &market.AccountOpen{Key: r.scheme.Public(key), Scheme: market.SchemeEd25519}
	require.True(r.t, r.send(fundingAccount, open, market.Signer{Role: market.RoleNewKey}))
	require.True(r.t, r.send(fundingAccount, &market.Transfer{To: n, Amount: balance}))
	r.keys[n] = key
	return n
}

func (r *tradeRound) newDevice(key [32]byte, owner uint64) market.ID {
	p := &market.DeviceRegister{DeviceKey: r.scheme.Public(key), Model: market.ID{1}}
	id := market.DeviceID(p.DeviceKey)
	description, err := describe(tradeChain, id, label{}, brokerInfo{"mqtt://never-dialled.invalid:1883", [32]byte{9}})
	require.NoError(r.t, err)
	p.TDHash = sha256.Sum256(description)
	r.descriptions[fmt.Sprintf("/v1/things/%x", p.TDHash)] = description
	require.True(r.t, r.send(tradeMaker, p,
		market.Signer{Role: market.RoleOwner, Account: owner}, market.Signer{Role: market.RoleDevice}))
	r.devices = append(r.devices, id)
	return id
}

// observe records the time of the latest change and any new auctions. It runs after each transaction.
func (r *tradeRound) observe() {
	r.changedAt = time.Now()
	for _, id := range r.devices {
		if d, _ := r.state().Device(id); d.LiveAuction != (market.ID{}) && !slices.Contains(r.auctions, d.LiveAuction) {
			r.auctions = append(r.auctions, d.LiveAuction)
		}
	}
}

// allowMoves enables a random subset of the given actions for the opponents, so that no action always masks the effect
// of another.
func (r *tradeRound) allowMoves(moves ...func()) {
	for _, move := range moves {
		r.moves = append(r.moves, slices.Repeat([]func(){move}, int(r.oneOf(0, 0, 1, 1, 4)))...)
	}
}

func (r *tradeRound) makeOpponentMoves() {
	for n := r.oneOf(0, 1, 2, 4, 16); n > 0 && r.movesLeft > 0 && len(r.moves) > 0; n-- {
		r.movesLeft--
		r.moves[r.IntN(len(r.moves))]()
	}
}

// start runs a program that must end by itself.
func (r *tradeRound) start(name string, program func(context.Context) error) {
	r.runningPrograms++
	go func() {
		err := program(r.ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.runningPrograms--
		r.coverage[fmt.Sprintf("program %s: succeeded: %v", name, err == nil)]++
	}()
}

// finish lets time pass until no deadline is left. Ledger time skips ahead only after quietPeriod without a
// transaction, which gives the programs time to react.
func (r *tradeRound) finish(quietPeriod time.Duration) {
	for r.changedAt = time.Now(); !r.t.Failed(); {
		r.check(r.feesCharged < uint64(len(r.acceptedPayloads))+100, "the program keeps paying for rejected transactions")
		r.mu.Unlock()
		time.Sleep(tradeStep)
		synctest.Wait()
		r.mu.Lock()
		next, to := r.nextDeadline(), r.state().Now()+uint64(tradeStep.Milliseconds())
		switch idle := time.Since(r.changedAt); {
		case next == 0 && idle > quietPeriod && (r.runningPrograms == 0 || idle > 3*time.Minute):
			r.check(r.runningPrograms == 0 || r.mayHang, "the program hangs")
			return
		case next != 0 && (idle > quietPeriod && next > to+60_000 || next <= to):
			to, r.changedAt = max(to, next), time.Now()
		}
		r.tick(to)
		r.makeOpponentMoves()
	}
}

// nextDeadline returns the next deadline within a year, or 0.
func (r *tradeRound) nextDeadline() (next uint64) {
	s := r.state()
	var times []uint64
	for _, id := range r.auctions {
		a, _ := s.Auction(id)
		if d, _ := s.Device(a.Device); d.LiveAuction == id {
			times = append(times, a.CommitUntil, a.RevealUntil, a.Deadline)
		}
	}
	for _, id := range r.channels {
		if c, _ := s.Channel(id); c.State == market.ChannelSettling {
			times = append(times, c.Until)
		}
	}
	for _, t := range times {
		if t > s.Now() && t < s.Now()+365*dayMS && (next == 0 || t < next) {
			next = t
		}
	}
	return next
}
