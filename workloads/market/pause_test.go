// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func newPauseKit(t *testing.T, rules uint8, edit ...func(*Genesis)) *ruleKit {
	edit = append(edit, withDevice("d0"), withDevice("d1"), withTier2)
	k := &ruleKit{kit: newKit(testWithRules{t, rules}, edit...)}
	k.d0, k.d1 = k.deviceID("d0"), k.deviceID("d1")
	return k
}

func withThreeValidators(g *Genesis) { g.Replicas, g.Minimum = g.Replicas[:3], true }

// resumeAfter applies the first tick after an outage.
func (k *kit) resumeAfter(ms uint64) {
	require.Equal(k.t, OK, k.apply(k.tickTo(k.s.Now()+ms, 0, 1, 2)))
}

// tickWith applies a tick in which validator i reports the time readings[i].
func (k *kit) tickWith(readings ...uint64) Code {
	n := k.s.Clock().Tick + 1
	var reports []ClockReport
	for r, at := range readings {
		reports = append(reports, SignClock(k.scheme, seedOf(fmt.Sprint("replica", r)), kitChain, uint16(r), n, at))
	}
	op, err := NewClockTick(kitChain, n, reports)
	require.NoError(k.t, err)
	return k.apply(op)
}

// Each function in outageCases sets up a deadline and returns the action that a party must take before the deadline.
// The action reports whether it was in time.
var outageCases = map[string]func(k *ruleKit) func() bool{
	"bidder": func(k *ruleKit) func() bool {
		a := k.openAuction(AuctionOpen{CommitUntil: 60_000, RevealUntil: 121_000})
		a.commit(OK, "bob", 2000, 3000)
		k.advanceTo(59_000)
		return func() bool { return k.do("bob", &BidReveal{a.id, 2000, fill32(3)}) == OK }
	},
	"winner": func(k *ruleKit) func() bool {
		a := k.openAuction(AuctionOpen{Mode: Bond, Bond: 1000, PayMS: 120_000, CommitUntil: 60_000, RevealUntil: 121_000})
		a.commit(OK, "bob", 2000, 1000)
		k.advanceTo(60_000)
		a.reveal(OK, "bob", 2000)
		k.advanceTo(121_000)
		return func() bool { return k.do("bob", &AwardPay{Auction: a.id, Amount: 2000}) == OK }
	},
	"payee": func(k *ruleKit) func() bool {
		id := k.create("bob", &ChannelOpen{Payee: accountNamed("alice"), Deposit: 5000, SettleMS: hourMS})
		promise := SignPromise(k.scheme, seedOf("bob"), kitChain, id, 4800)
		k.mustSend("bob", &ChannelStartSettle{id})
		return func() bool { return k.do("alice", promise.Claim()) == OK }
	},
	"shipper": func(k *ruleKit) func() bool {
		k.openEscrow("bob", 10_000, accountNamed("alice"))
		k.ship()
		return func() bool { return k.do("bob", event(3, Receiving, 0)) == OK && k.balance("alice") > kitBalance }
	},
	"driver": func(k *ruleKit) func() bool {
		id := k.reserve(600, 2000)
		return func() bool { return k.do("alice", &SessionStart{Session: id}) == OK }
	},
}

func TestOutageDoesNotConsumeDeadlines(t *testing.T) {
	for name, start := range outageCases {
		for _, rules := range [][2]uint8{{5, 5}, {5, 6}, {6, 6}} {
			t.Run(fmt.Sprint(name, rules), func(t *testing.T) {
				k := newPauseKit(t, rules[0])
				act := start(k)
				if rules[0] != rules[1] {
					c := committeeOf(1, 1, 0, 1, 2, 3)
					c.Rules = rules[1]
					k.s.SetCommittee(c)
				}
				// a transaction before the tick must not hide the outage
				k.mustSend("carol", &Transfer{To: accountNamed("dave")})
				k.resumeAfter(dayMS)
				require.Equal(t, rules[1] >= rulesV6, act())
			})
		}
	}
}

func TestTickAllowance(t *testing.T) {
	for name, c := range map[string]struct {
		param           GenesisParam
		gap, idle, want uint64
	}{
		"late tick":          {GenesisParam{IdleTickMS, 0}, 2000, 0, 2000},
		"short outage":       {GenesisParam{IdleTickMS, 0}, 6000, 0, 2000},
		"slow tick period":   {GenesisParam{TickPeriod, 5000}, dayMS, 0, 10_000},
		"disabled":           {GenesisParam{MaxTickMS, 0}, dayMS, 0, dayMS},
		"idle not permitted": {GenesisParam{IdleTickMS, 0}, dayMS, dayMS, 2000},
		"idle":               {GenesisParam{IdleTickMS, 20_000}, 20_100, 20_000, 20_100},
		"outage while idle":  {GenesisParam{IdleTickMS, 20_000}, dayMS, 5000, 7000},
		"idle overstated":    {GenesisParam{IdleTickMS, 20_000}, dayMS, math.MaxUint64, 22_000},
	} {
		k := newPauseKit(t, rulesV6, withParam(c.param.Key, c.param.Value))
		require.Equal(t, OK, k.apply(withIdle(t, k.tickTo(c.gap, 0, 1, 2), c.idle)), name)
		require.Equal(t, []uint64{c.want, c.gap - c.want}, []uint64{k.s.Now(), k.s.Clock().Paused}, name)
		require.Equal(t, ErrClockNotAhead, k.tickWith(c.gap, c.gap, c.gap), name)
	}
	k := newPauseKit(t, rulesV5)
	require.Equal(t, ErrEncoding, k.apply(withIdle(t, k.tickTo(10, 0, 1, 2), 1)))
	k.mustReject(ErrLimit, "admin1", &ParamSet{MaxTickMS, 1, 99}, k.signer("admin2", RoleAdmin))
}

// Every tick includes the report of the Byzantine validator, which changes its behaviour at random.
func TestByzantineValidatorCannotFakeOutage(t *testing.T) {
	for correct, k := range map[int]*ruleKit{
		2: newPauseKit(t, rulesV6), 1: newPauseKit(t, rulesV6, withThreeValidators),
	} {
		dice, behaviour := rand.New(rand.NewPCG(1, 2)), 0
		for wall := uint64(1000); wall < 200_000; wall += 1000 {
			if dice.IntN(8) == 0 {
				behaviour = dice.IntN(4)
			}
			lie := []uint64{k.s.Now() + 1, k.s.Now() + 1 + dice.Uint64N(3000), wall, math.MaxUint64}[behaviour]
			require.Equal(t, OK, k.tickWith([]uint64{lie, wall, wall}[:1+correct]...))
		}
		require.Equal(t, OK, k.tickWith(200_000, 200_000, 200_000))
		require.EqualValues(t, 200_000, k.s.Now())
	}
}

// A validator that signed a tick before the outage repeats that report afterwards.
func TestOutageWithStaleReport(t *testing.T) {
	k := newPauseKit(t, rulesV6, withThreeValidators)
	for _, readings := range [][]uint64{{1000, 1000}, {2000, dayMS}, {dayMS + 1000, dayMS + 1000}} {
		require.Equal(t, OK, k.tickWith(readings...))
	}
	require.EqualValues(t, 5000, k.s.Now())
	k.checkReplay()
}

func TestClockWall(t *testing.T) {
	k := newPauseKit(t, rulesV6)
	dates := map[uint64]uint64{0: 0}
	for i := range uint64(maxPauses + 10) {
		k.resumeAfter(2001 + i%2*dayMS)
		dates[k.s.Now()] = k.s.Now() + k.s.Clock().Paused
	}
	c := k.s.Clock()
	require.Len(t, c.History.Pauses, maxPauses)
	for at, date := range dates {
		require.InDelta(t, date, c.Wall(at), 1, "only pauses of 1 ms were merged")
	}
	require.Equal(t, c.Now+c.Paused+5, c.Wall(c.Now+5))
	k.checkReplay()
}

func TestReadingMayFollowWallClock(t *testing.T) {
	k := newPauseKit(t, rulesV6)
	k.mustSend("alice", &GatewaySet{Device: k.d0, Gateway: accountNamed("gateway")})
	k.resumeAfter(dayMS)
	k.mustSend("gateway", &ReadingAppend{Device: k.d0, Seq: 1, Time: k.s.Now()})
	k.mustSend("gateway", &ReadingAppend{Device: k.d0, Seq: 2, Time: dayMS})
	k.mustReject(ErrTimestamp, "gateway", &ReadingAppend{Device: k.d0, Seq: 3, Time: dayMS + 5001})
}
