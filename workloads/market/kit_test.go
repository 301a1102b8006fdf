// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// kit is a small ledger for testing the rules. It builds, signs and applies transactions, and checks the invariants
// after each.
type kit struct {
	t          testing.TB
	scheme     protocols.AppScheme
	s          *State
	monitor    Monitor
	lastResult []byte // result of the last transaction
	lastTx     []byte // the last transaction
	log        [][]byte
	roots      []protocols.Digest // the state root before each operation in log
}

const kitChain = 7

func seedOf(name string) [32]byte { return sha256.Sum256([]byte("kit/" + name)) }

// Accounts of the kit, by name; replicas are 1 to 4.
var kitAccounts = []struct {
	name  string
	id    uint64
	roles uint16
	org   uint32
}{
	{"registrar", 100, Registrar, 1},
	{"admin1", 101, Admin, 1},
	{"admin2", 102, Admin, 1},
	{"admin3", 103, Admin, 1},
	{"oem", 110, OEM, 2},
	{"oem2", 111, OEM, 3},
	{"gateway", 112, Gateway, 44},
	{"auditor", 113, Auditor, 5},
	{"alice", 120, 0, 6},
	{"bob", 121, 0, 7},
	{"carol", 122, 0, 8},
	{"dave", 123, 0, 9},
	{"p1", 130, Provider, 20},
	{"p2", 131, Provider, 21},
	{"p3", 132, Provider, 22},
	{"v1", 140, Voter, 30},
	{"v2", 141, Voter, 31},
	{"v3", 142, Voter, 32},
	{"v4", 143, Voter, 33},
	{"v5", 144, Voter, 34},
	{"poor", 150, 0, 40},
	{"broker", 151, TEEBroker, 41},
}

const kitBalance = 100_000

// modelledScheme is the simulated signature scheme that all test ledgers use.
var modelledScheme = auth.ModelledApp(1)

func kitGenesis(scheme protocols.AppScheme, edit ...func(*Genesis)) *Genesis {
	g := &Genesis{Chain: kitChain, F: 1, AdminQuorum: 2, FirstAccount: 1000}
	for r := range uint64(4) {
		g.Replicas = append(g.Replicas, r+1)
		g.Accounts = append(g.Accounts, GenesisAccount{ID: r + 1, Key: scheme.Public(seedOf(fmt.Sprint("replica", r)))})
	}
	for _, a := range kitAccounts {
		balance := uint64(kitBalance)
		if a.name == "poor" {
			balance = 10
		}
		acc := GenesisAccount{ID: a.id, Key: scheme.Public(seedOf(a.name)), Balance: balance, Roles: a.roles, Org: a.org}
		if a.roles == Voter {
			acc.FreeStake, acc.Score = 500, 30
		}
		if a.roles == Provider {
			acc.FreeStake = 5000
		}
		g.Accounts = append(g.Accounts, acc)
	}
	g.Params = []GenesisParam{{WMin, 50}, {SMin, 100}}
	for _, e := range edit {
		e(g)
	}
	if g.Rules >= rulesV6 { // see idleTickTo
		g.Params = append([]GenesisParam{{IdleTickMS, Forever}}, g.Params...)
	}
	return g
}

// testWithRules wraps a test to select the version of the rules for its ledgers. The default is version 1.
type testWithRules struct {
	testing.TB
	rules uint8
}

func rulesOf(t testing.TB) uint8 {
	if r, ok := t.(testWithRules); ok {
		return r.rules
	}
	return 1
}

// underAllRules runs a test under every version of the rules.
func underAllRules(t *testing.T, test func(t testing.TB)) {
	for rules := range uint8(maxRulesVersion) {
		t.Run(fmt.Sprint("rules ", rules+1), func(t *testing.T) { test(testWithRules{t, rules + 1}) })
	}
}

func newKit(t testing.TB, edit ...func(*Genesis)) *kit {
	t.Helper()
	edit = append([]func(*Genesis){func(g *Genesis) { g.Rules = rulesOf(t) }}, edit...)
	scheme := modelledScheme
	s, err := New(kitGenesis(scheme, edit...))
	require.NoError(t, err)
	return &kit{t: t, scheme: scheme, s: s}
}

func withParam(p Param, v uint64) func(*Genesis) {
	return func(g *Genesis) { g.Params = append(g.Params, GenesisParam{p, v}) }
}

func accountNamed(name string) uint64 {
	for _, a := range kitAccounts {
		if a.name == name {
			return a.id
		}
	}
	for _, a := range tier2Accounts {
		if a.name == name {
			return a.id
		}
	}
	var r uint64
	if _, err := fmt.Sscanf(name, "replica%d", &r); err == nil {
		return r + 1
	}
	return 0
}

func (k *kit) verify(c protocols.SigCheck) bool {
	return k.scheme.Verify(c.Key, c.Message, c.Signature) || c.Valid(peerScheme)
}

// apply applies an operation and checks all invariants.
func (k *kit) apply(op []byte) Code {
	k.t.Helper()
	k.lastTx = op
	before := k.s.Root()
	k.log, k.roots = append(k.log, op), append(k.roots, before)
	k.lastResult = k.s.Apply(op, k.verify)
	code := CodeOf(k.lastResult)
	require.NoError(k.t, Check(k.s))
	require.NoError(k.t, k.monitor.After(k.s))
	if code != OK {
		if !code.Refused() && !federation.IsOperation(op) {
			before = k.rootAfterFeeOnly(op)
		}
		require.Equal(k.t, before, k.s.Root(), "%v left a trace", code)
	}
	return code
}

// checkReplay rolls back through every version, and then replays the log with a snapshot and restore at each. All roots
// must match the original run.
func (k *kit) checkReplay() {
	k.t.Helper()
	require.Len(k.t, k.log, int(k.s.Version()))
	end := k.s.Root()
	for v := len(k.log) - 1; v >= 0; v-- {
		require.NoError(k.t, k.s.Rollback(uint64(v)))
		require.Equal(k.t, k.roots[v], k.s.Root(), "back at version %d", v)
		require.NoError(k.t, Check(k.s))
	}
	for v, op := range k.log {
		var snap bytes.Buffer
		require.NoError(k.t, k.s.Snapshot(&snap))
		require.NoError(k.t, k.s.Restore(&snap))
		require.Equal(k.t, k.roots[v], k.s.Root(), "restored at version %d", v)
		k.s.Apply(op, k.verify)
	}
	require.Equal(k.t, end, k.s.Root())
}

// rootAfterFeeOnly returns the root that results if the last transaction, op, changes only the nonce, the fee and the
// receipt.
func (k *kit) rootAfterFeeOnly(op []byte) protocols.Digest {
	v := k.s.Version()
	require.NoError(k.t, k.s.Rollback(v-1))
	x, _, err := DecodeTx(op)
	require.NoError(k.t, err)
	k.s.version, k.s.journalStep = v, firstJournalStep(v)
	if x.Sender != 0 {
		k.s.accounts.mut(x.Sender).Nonce++
		k.s.debit(x.Sender, uint64(x.Fee))
		k.s.creditPot(Fees, uint64(x.Fee))
		if k.s.rulesVersion() > 1 {
			k.s.accounts.mut(x.Sender).Last = &Receipt{Tx: x.ID(), Code: CodeOf(k.lastResult)}
		}
	}
	root := k.s.Root()
	require.NoError(k.t, k.s.Rollback(v-1))
	k.s.Apply(op, k.verify)
	return root
}

func (k *kit) signer(name string, r Role) Signer { return Signer{r, accountNamed(name), seedOf(name)} }

func (k *kit) envelope(name string) Envelope {
	id := accountNamed(name)
	a, _ := k.s.Account(id)
	return Envelope{Chain: k.s.Chain(), Sender: id, Nonce: a.Nonce + 1, ValidUntil: Forever}
}

func senderRole(p Payload) Role {
	if rules[p.Type()].needsAdminQuorum {
		return RoleAdmin
	}
	return RoleSender
}

// do sends a transaction of the named account and returns its code.
func (k *kit) do(name string, p Payload, co ...Signer) Code {
	k.t.Helper()
	op, err := Sign(k.scheme, k.envelope(name), p, append([]Signer{k.signer(name, senderRole(p))}, co...)...)
	require.NoError(k.t, err)
	return k.apply(op)
}

// mustSend sends a transaction that must succeed.
func (k *kit) mustSend(name string, p Payload, co ...Signer) {
	k.t.Helper()
	require.Equal(k.t, OK, k.do(name, p, co...), "%s by %s", p.Type(), name)
}

// mustReject sends a transaction that must fail with a code.
func (k *kit) mustReject(want Code, name string, p Payload, co ...Signer) {
	k.t.Helper()
	before, bal := k.s.Totals(), k.balance(name)
	require.Equal(k.t, want, k.do(name, p, co...), "%s by %s", p.Type(), name)
	require.Equal(k.t, before, k.s.Totals(), "a rejected transaction moved money")
	require.Equal(k.t, bal, k.balance(name))
}

// advanceTo applies a clock tick that moves ledger time to the given time.
func (k *kit) advanceTo(now uint64) {
	k.t.Helper()
	require.Equal(k.t, OK, k.apply(k.idleTickTo(now)))
	require.Equal(k.t, now, k.s.Now())
}

// idleTickTo builds a tick that advances ledger time to the given time. The tick declares the gap as idle time, so that
// the gap does not count as an outage. If the ledger was upgraded to rules version 6, idleTickTo first has the
// administrators allow such ticks.
func (k *kit) idleTickTo(now uint64) []byte {
	op, gap := k.tickTo(now, 0, 1, 2), k.s.msUntil(now)
	if gap <= k.s.MaxAdvance(0) {
		return op
	}
	if gap > k.s.MaxAdvance(gap) {
		k.monitor = Monitor{} // reset, because some tests apply operations without the monitor
		k.mustSend("admin1", &ParamSet{IdleTickMS, Forever, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
	}
	return withIdle(k.t, op, gap)
}

// withIdle sets the IdleMS of a tick.
func withIdle(t testing.TB, op []byte, ms uint64) []byte {
	x, p, err := DecodeTx(op)
	require.NoError(t, err)
	p.(*ClockTick).IdleMS = ms
	op, err = Sign(nil, Envelope{Chain: x.Chain, Nonce: x.Nonce, ValidUntil: x.ValidUntil}, p)
	require.NoError(t, err)
	return op
}

// tickTo builds the next tick, in which the given replicas all report the same time. The ledger treats a long gap since
// the last tick as an outage.
func (k *kit) tickTo(now uint64, replicas ...uint16) []byte {
	n := k.s.Clock().Tick + 1
	var reports []ClockReport
	for _, r := range replicas {
		reports = append(reports, SignClock(k.scheme, seedOf(fmt.Sprint("replica", r)), k.s.Chain(), r, n, now+k.s.Clock().Paused))
	}
	op, err := NewClockTick(k.s.Chain(), n, reports)
	require.NoError(k.t, err)
	return op
}

func (k *kit) account(name string) Account {
	a, ok := k.s.Account(accountNamed(name))
	require.True(k.t, ok)
	return a
}

func (k *kit) balance(name string) uint64 { return k.account(name).Balance }

func (k *kit) rep(name string) uint16 { return k.account(name).Rep }

// resultID is the id in the last result.
func (k *kit) resultID() ID {
	require.Len(k.t, k.lastResult, 18)
	return ID(k.lastResult[2:])
}

// withDevice adds a model and a device to the genesis. The device belongs to alice, and is checked in with a minimum
// price of 1000.
func withDevice(name string) func(*Genesis) {
	return func(g *Genesis) {
		model := fill16(0x4D)
		if len(g.Models) == 0 {
			g.Models = append(g.Models, GenesisModel{model, Model{OEM: accountNamed("oem"), Class: 7}})
		}
		g.Devices = append(g.Devices, GenesisDevice{
			Key: Key(modelledScheme.Public(seedOf(name))), Model: model, Owner: accountNamed("alice"), CheckedIn: true, MinPrice: 1000,
		})
	}
}

func (k *kit) deviceID(name string) ID { return DeviceID(k.scheme.Public(seedOf(name))) }

// sortedKeys returns all keys, sorted by their encoding.
func (t *table[K, V]) sortedKeys() []K {
	var keys []K
	for _, o := range sortedRows(t) {
		keys = append(keys, o.key)
	}
	return keys
}
