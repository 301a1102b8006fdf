// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

var (
	randomTxs   = flag.Int("market.random", testenv.Size(10_000, 100_000), "random transactions in TestRandomTransactions")
	randomRules = flag.Uint("market.rules", 0, "the version of the rules in all of its worlds; 0 takes them in turn")
)

// TestRandomTransactions checks after every transaction that the invariants hold, that a rejected transaction consumed
// only its nonce and fee, and that its type declares its code. Every type must both succeed and fail. Finally it
// replays the history from genesis. The long run is
//
//	go test ./workloads/market -run TestRandomTransactions -market.random 1000000 -market.rules 6
func TestRandomTransactions(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	const leg = 2500 // transactions per ledger
	var mu sync.Mutex
	var done, refused [256]int
	codes := make(map[Code]int)
	t.Run("worlds", func(t *testing.T) {
		for seed := range uint64((*randomTxs + leg - 1) / leg) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				version := []uint8{maxRulesVersion, 5, 4, 1, 2, 3, maxRulesVersion, maxRulesVersion}[seed%8] // a short run includes the latest rules
				if *randomRules != 0 {
					version = uint8(*randomRules)
				}
				c := newTxGenerator(testWithRules{t, version}, seed+1)
				log := make([][]byte, 0, leg)
				got := make([]Code, 0, leg)
				root := c.s.Root()
				for range leg {
					op := c.next()
					log = append(log, op)
					c.lastResult = c.s.Apply(op, c.verify)
					code := CodeOf(c.lastResult)
					got = append(got, code)
					if code != OK && !code.Refused() && !federation.IsOperation(op) {
						require.Contains(t, Type(op[5]).Refusals(), code, "transaction %d, %s", len(log), Type(op[5]))
						root = c.rootAfterFeeOnly(op)
					}
					now := c.s.Root()
					require.True(t, code == OK || now == root, "transaction %d: %v left a trace", len(log), code)
					root = now
					require.NoError(t, Check(c.s), "transaction %d", len(log))
					require.NoError(t, c.monitor.After(c.s), "transaction %d", len(log))
				}
				again, err := New(generatorGenesis(version))
				require.NoError(t, err)
				for i, op := range log {
					again.Apply(op, c.verify)
					if i%97 == 0 {
						again.Release(again.Version()) // the timing of Release and Root must not matter
						again.Root()
					}
				}
				require.Equal(t, c.s.Root(), again.Root(), "replay from genesis")
				mu.Lock()
				defer mu.Unlock()
				for i, code := range got {
					codes[code]++
					if len(log[i]) <= EnvelopeSize {
						continue
					}
					if code == OK {
						done[log[i][5]]++
					} else {
						refused[log[i][5]]++
					}
				}
			})
		}
	})
	if *randomTxs < 50_000 || t.Failed() {
		return
	}
	for _, typ := range typesOf(cmp.Or(uint64(*randomRules), maxRulesVersion)) {
		require.NotZero(t, done[typ], "%s never succeeded", typ)
		require.NotZero(t, refused[typ], "%s was never refused", typ)
	}
	require.Greater(t, len(codes), 60, "%v", codes)
}

// TestRollback applies and rolls back at random. Each version must always have the same root, released versions must be
// unreachable, and a restored snapshot must continue like the original.
func TestRollback(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		version := rapid.Uint8Range(1, maxRulesVersion).Draw(rt, "rules")
		c := newTxGenerator(testWithRules{t, version}, rapid.Uint64().Draw(rt, "seed"))
		roots := map[uint64]protocols.Digest{0: c.s.Root()}
		compare := func() {
			v, root := c.s.Version(), c.s.Root()
			if old, ok := roots[v]; ok {
				require.Equal(rt, old, root, "version %d", v)
			}
			roots[v] = root
		}
		var log [][]byte
		floor := uint64(0)
		for range rapid.IntRange(5, 25).Draw(rt, "legs") {
			every := rapid.IntRange(1, 30).Draw(rt, "root every")
			for i := range rapid.IntRange(1, 40).Draw(rt, "transactions") {
				v := c.s.Version()
				var op []byte
				if v < uint64(len(log)) {
					op = log[v] // replay after a rollback
				} else {
					op = c.next()
					log = append(log, op)
				}
				c.s.Apply(op, c.verify)
				if i%every == every-1 {
					compare()
				}
			}
			switch rapid.IntRange(0, 3).Draw(rt, "then") {
			case 0:
				floor = max(floor, rapid.Uint64Range(0, c.s.Version()).Draw(rt, "release"))
				c.s.Release(floor)
			case 1:
				var snap bytes.Buffer
				require.NoError(rt, c.s.Snapshot(&snap))
				other, err := New(generatorGenesis(version))
				require.NoError(rt, err)
				require.NoError(rt, other.Restore(bytes.NewReader(snap.Bytes())))
				require.Equal(rt, c.s.Root(), other.Root())
				require.Equal(rt, c.s.Version(), other.Version())
				var again bytes.Buffer
				require.NoError(rt, other.Snapshot(&again))
				require.Equal(rt, snap.Bytes(), again.Bytes())
				c.s = other
				floor = other.Version()
			default:
				if floor > 0 {
					require.Error(rt, c.s.Rollback(floor-1))
				}
				require.Error(rt, c.s.Rollback(c.s.Version()+1))
				require.NoError(rt, c.s.Rollback(rapid.Uint64Range(floor, c.s.Version()).Draw(rt, "back to")))
				compare()
				require.NoError(rt, Check(c.s))
			}
		}
		compare()
		again, err := New(generatorGenesis(version))
		require.NoError(rt, err)
		for _, op := range log[:c.s.Version()] {
			again.Apply(op, c.verify)
		}
		require.Equal(rt, again.Root(), c.s.Root())
	})
}

// indices returns the contents of the index in comparable form.
func indices(s *State) map[string]any {
	classes := make(map[uint16][]ID)
	for class, set := range s.index.devicesByClass {
		if ids := set.Items(); len(ids) > 0 {
			classes[class] = slices.Clone(ids)
		}
	}
	params := make(map[int][]uint64)
	for i, list := range s.index.paramPositions {
		if len(list) > 0 {
			params[i] = list
		}
	}
	queue := append([]expiryKey{}, s.index.expiryQueue.Items()...)
	return map[string]any{
		"keys": s.index.accountByKey, "voters": append([]uint64{}, s.index.voters...), "classes": classes, "bidders": s.index.biddersByAuction,
		"events": s.index.parcelEvents, "occupied": s.index.sessionByConnector, "traders": s.index.tradersBySlot, "covers": s.index.policiesByDevice,
		"auditors": append([]uint64{}, s.index.auditors...), "topics": s.index.topicsByDevice, "grantees": s.index.granteesByObject,
		"operators": s.index.operatorsByMarket, "offered": s.index.servicesByDevice, "peers": append([]federation.Pair{}, s.index.peers...),
		"offerers": s.index.providersByService, "granted": s.index.grantsByConsumer, "sites": s.index.servicesBySite, "anchored": s.index.anchoredSlots, "params": params, "queue": queue, "fixed": append([]uint32{}, s.index.beaconEpochs...),
	}
}

// TestIndexAfterRollback compares the index after a rollback with an index rebuilt from a snapshot.
func TestIndexAfterRollback(t *testing.T) {
	for seed := range testenv.Size[uint64](maxRulesVersion, 20) {
		version := uint8(1 + seed%maxRulesVersion)
		c := newTxGenerator(testWithRules{t, version}, 100+seed)
		for range 5 {
			for range 200 {
				c.s.Apply(c.next(), c.verify)
			}
			require.NoError(t, c.s.Rollback(c.s.Version()-c.uint64N(150)))
			var snap bytes.Buffer
			require.NoError(t, c.s.Snapshot(&snap))
			other, err := New(generatorGenesis(version))
			require.NoError(t, err)
			require.NoError(t, other.Restore(&snap))
			require.Equal(t, indices(other), indices(c.s))
			c.s.Release(c.s.Version())
		}
	}
}

// Entries that are removed from the expiry table before their deadline must not accumulate in the index.
func TestQueueIsBounded(t *testing.T) {
	k := newKit(t)
	for i := range uint64(5000) {
		k.s.version++
		k.s.journalStep = firstJournalStep(k.s.version)
		k.s.scheduleExpiry(1<<40+i, ExpirePrune, ID{})
		k.s.unscheduleExpiry(1<<40+i, ExpirePrune, ID{})
		k.s.Release(k.s.version)
	}
	require.Less(t, len(k.s.index.expiryQueue.Items()), 100)
}

// midwayFailingPayload is a transaction whose handler changes several rows and then fails.
type midwayFailingPayload struct{ StakeDeposit }

func (*midwayFailingPayload) Type() Type { return 0x7F }

// The writes of a handler that fails are rolled back, but the nonce and fee are consumed.
func TestFailingRuleLeavesNothing(t *testing.T) {
	rules[0x7F] = newRule("halfway", func(s *State, _ *midwayFailingPayload) Code {
		s.credit(s.tx.Sender, 5)
		s.accounts.put(9999, Account{Key: Key(fill32(7))})
		s.scheduleExpiry(1, ExpirePrune, ID{})
		s.accounts.del(accountNamed("bob"))
		return ErrLimit
	}, RoleSender)
	defer func() { rules[0x7F] = nil }()
	k := newKit(t)
	before := k.account("alice")
	op, err := Sign(modelledScheme, Envelope{Chain: kitChain, Sender: accountNamed("alice"), Nonce: 1, ValidUntil: Forever, Fee: 2}, &midwayFailingPayload{}, k.signer("alice", RoleSender))
	require.NoError(t, err)
	require.Equal(t, ErrLimit, k.apply(op))
	before.Nonce++
	before.Balance -= 2
	require.Equal(t, before, k.account("alice"))
	require.Equal(t, uint64(kitBalance), k.balance("bob"))
	require.Zero(t, k.s.AccountOf(Key(fill32(7))))
	require.Equal(t, accountNamed("bob"), k.s.AccountOf(modelledScheme.Public(seedOf("bob"))))
	require.NoError(t, k.s.Rollback(0))
	before.Nonce--
	before.Balance += 2
	require.Equal(t, before, k.account("alice"))
}

func TestJournalIsBounded(t *testing.T) {
	c := newTxGenerator(t, 5)
	maxEntries := 0
	for i := range 3000 {
		c.s.Apply(c.next(), c.verify)
		if i%10 == 9 {
			maxEntries = max(maxEntries, c.s.Journal())
			c.s.Release(c.s.Version())
			require.Zero(t, c.s.Journal())
		}
	}
	require.Less(t, maxEntries, 1000)
	for _, tab := range []int{cap(c.s.accounts.undo), cap(c.s.expiryEntries.undo), cap(c.s.bids.undo)} {
		require.Less(t, tab, 4096)
	}
}

// The state does not depend on how often Root and Release are called.
func TestSplitting(t *testing.T) {
	c := newTxGenerator(testWithRules{t, maxRulesVersion}, 11)
	var log [][]byte
	for range 1500 {
		op := c.next()
		log = append(log, op)
		c.s.Apply(op, c.verify)
	}
	for _, batch := range []int{1, 7, 256} {
		s, err := New(generatorGenesis(maxRulesVersion))
		require.NoError(t, err)
		for i, op := range log {
			s.Apply(op, c.verify)
			if i%batch == batch-1 {
				s.Root()
				s.Release(s.Version())
			}
		}
		require.Equal(t, c.s.Root(), s.Root())
	}
}

// A result must not change when later transactions are applied.
func TestResultsAreImmutable(t *testing.T) {
	c := newTxGenerator(t, 3)
	var results, copies [][]byte
	for range 500 {
		r := c.s.Apply(c.next(), c.verify)
		results, copies = append(results, r), append(copies, slices.Clone(r))
	}
	require.Equal(t, copies, results)
}
