// SPDX-License-Identifier: Apache-2.0

package market

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// A trial plays one scenario (a story) between honest parties. Between the story's steps, colluding adversarial
// accounts (the strangers) send random transactions.
type trial struct {
	*kit
	strangers      *adversary
	hazards        adverseConditions
	seed           uint64
	suppressOutage bool // see maybeInjectOutage
	// minWealth is the minimum wealth that each honest account must end with. It is the account's initial wealth,
	// adjusted by the payments that the story expects.
	minWealth map[uint64]int64
	// voluntaryPayments is the total that the adversary chose to pay to honest accounts. These payments do not count as
	// compensation for a loss or for blocking a resource.
	voluntaryPayments   int64
	initialHonestWealth int64 // honestWealth at the start
	findings            []string
	paymentOutcomes     []federation.Outcome // outcomes of honest payments between ledgers
}

const trialTreasury = 1_000_000

// trialAborted is the panic value that ends a story once an unfair outcome is found.
type trialAborted struct{}

func (x *trial) check(holds bool, finding string) {
	if !holds {
		x.findings = append(x.findings, finding)
		panic(trialAborted{})
	}
}

// zeroBeforeV5 returns v, or 0 before version 5 of the rules. It is for payload fields that version 5 added.
func (x *trial) zeroBeforeV5(v uint64) uint64 {
	if !x.s.usesRulesV5() {
		return 0
	}
	return v
}

// send applies an honest transaction at once.
func (x *trial) send(name string, p Payload, co ...Signer) Code {
	op, err := Sign(x.scheme, x.envelope(name), p, append(co, x.signer(name, RoleSender))...)
	require.NoError(x.t, err)
	if x.opensSomething(p) {
		defer x.lendRoom()()
	}
	x.lastResult = x.s.Apply(op, x.verify)
	return CodeOf(x.lastResult)
}

// sendAfterStrangers sends an honest transaction, but first lets an outage occur and the strangers act. The payload is
// thus built from a state that may be out of date.
func (x *trial) sendAfterStrangers(name string, p Payload, co ...Signer) Code {
	x.maybeInjectOutage()
	x.runAdversary()
	return x.send(name, p, co...)
}

// mustSucceed is like sendAfterStrangers, but records an unfair outcome if the transaction fails.
func (x *trial) mustSucceed(name string, p Payload, co ...Signer) {
	x.check(x.sendAfterStrangers(name, p, co...) == OK, p.Type().String()+" was hindered")
}

func (x *trial) runAdversary() {
	if x.hazards&fullBudget != 0 && x.strangers.IntN(2) == 0 {
		defer x.lendRoom()()
	}
	for range x.strangers.IntN(x.strangers.maxBurstTxs + 1) {
		typ := drawOne(x.strangers, x.strangers.types...)
		gift := typ == TypeTransfer || typ == TypeAccessBuy || typ == TypeChannelClaim && len(x.strangers.promises) == 0
		account := func(sign int64) {
			for _, a := range kitAccounts {
				x.minWealth[a.id] += sign * x.wealth(a.id)
				x.voluntaryPayments += sign * x.wealth(a.id)
			}
		}
		if gift {
			account(-1)
		}
		p := x.strangers.sendRandomTx(typ)
		if gift {
			account(1)
		}
		if r, ok := p.(*AccountRekey); ok && trialParties[r.Account] != "" {
			x.check(x.send(trialParties[r.Account], &RekeyObject{r.Key}) == OK, "an account was taken over")
		}
		x.check(x.s.Pot(Kitty) >= trialTreasury, "the treasury paid a stranger")
	}
}

// advance moves the clock to the given time, unless that time has passed.
func (x *trial) advance(to uint64) {
	if to > x.s.Now() {
		x.suppressOutage = false
		require.Equal(x.t, OK, CodeOf(x.s.Apply(x.idleTickTo(to), x.verify)))
	}
}

// advancePastDeadlines advances the clock past all deadlines, while the adversary sends nothing.
func (x *trial) advancePastDeadlines() {
	for range 5 { // an auction in bond mode has up to five consecutive deadlines
		x.advance(x.s.Now() + 20*dayMS)
	}
}

// checkBlockingIsPaidAndTemporary is called when the adversary occupies a resource that an honest party needs. After
// all deadlines, the adversary must have paid for the occupation, and the callback retry must succeed.
func (x *trial) checkBlockingIsPaidAndTemporary(what string, retry func() Code) {
	x.advancePastDeadlines()
	x.check(x.honestWealth()-x.voluntaryPayments > x.initialHonestWealth, what+" was blocked for free")
	x.check(retry() == OK, what+" stays blocked")
	x.strangers.maxBurstTxs = 0
}

// expectPayment records an agreed payment by moving the amount from the payer's minWealth to the payee's.
func (x *trial) expectPayment(payer, payee string, amount uint64) {
	x.minWealth[accountNamed(payer)] -= int64(amount)
	x.minWealth[accountNamed(payee)] += int64(amount)
}

func (x *trial) wealth(id uint64) int64 {
	a := x.s.accounts.get(id)
	return int64(a.Balance + a.FreeStake)
}

func (x *trial) honestWealth() int64 {
	sum := int64(x.s.Pot(Kitty))
	for _, a := range kitAccounts {
		sum += x.wealth(a.id)
	}
	return sum
}

// trialParties lists the honest accounts that the adversary names in its transactions.
var trialParties = func() map[uint64]string {
	m := make(map[uint64]string)
	for _, name := range []string{"alice", "bob", "carol", "p1", "auditor", "gateway"} {
		m[accountNamed(name)] = name
	}
	return m
}()

// runTrial plays the story that a seed selects. It checks that every honest account ends with at least its minWealth
// and that the treasury loses nothing. Money is conserved, so the strangers can then have gained only agreed payments.
func runTrial(t testing.TB, rules uint8, h adverseConditions, seed uint64) (x *trial) {
	story := storyFor(h, seed)
	x = newTrial(testWithRules{t, rules}, h, newAdversary(seed, story.preferredTypes), story.setup)
	x.seed = seed
	defer func() {
		if r := recover(); r != nil && r != (trialAborted{}) {
			panic(r)
		}
	}()
	story.play(x)
	x.finish()
	return x
}

func newTrial(t testing.TB, h adverseConditions, gang *adversary, setup func(*Genesis)) *trial {
	k := newKit(t, withDevice("d1"), withDevice("theirs"), gang.addToGenesis, func(g *Genesis) {
		g.Kitty, g.Params, g.Devices[1].Owner = trialTreasury, nil, firstStranger
		for i := range g.Accounts {
			g.Accounts[i].Roles |= map[string]uint16{"alice": Meter, "bob": Meter, "carol": MarketOp}[trialParties[g.Accounts[i].ID]]
		}
		if setup != nil {
			setup(g)
		}
		if h&fullBudget != 0 {
			withFullBudget(g)
		}
	})
	gang.kit = k
	x := &trial{kit: k, strangers: gang, hazards: h, minWealth: make(map[uint64]int64)}
	for _, a := range kitAccounts {
		x.minWealth[a.id] = x.wealth(a.id)
	}
	x.initialHonestWealth = x.honestWealth()
	x.advance(1000)
	return x
}

// finish advances the clock past all deadlines, and checks that no honest account has lost money.
func (x *trial) finish() {
	for range 4 { // give the adversary time for attacks with several steps
		x.runAdversary()
		x.advance(x.s.Now() + hourMS)
	}
	require.NoError(x.t, Check(x.s), "seed %d", x.seed)
	x.advancePastDeadlines()
	for _, a := range kitAccounts {
		x.check(x.wealth(a.id) >= x.minWealth[a.id], a.name+" lost money")
	}
	x.check(!x.s.devices.get(x.deviceID("d1")).Revoked, "a stranger revoked a device")
}

func TestStrangersCannotCauseUnfairOutcomes(t *testing.T) {
	t.Parallel()
	searchForUnfairOutcomes(t, allHazards)
}

func TestStrangersCannotCauseUnfairOutcomesWithAFullBudget(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	searchForUnfairOutcomes(t, allHazards|fullBudget)
}

func searchForUnfairOutcomes(t *testing.T, h adverseConditions) {
	accepted, total, seed := make(map[Type]int), 0, uint64(0)
	ended := make(map[federation.Outcome]int)
	for ; total < testenv.Size(10_000, *unfairTransactions); seed++ {
		x := runTrial(t, maxRulesVersion, h, seed)
		if len(x.findings) > 0 {
			t.Fatalf("seed %d, story %s: %s, after these transactions of strangers:\n%s",
				seed, storyFor(h, seed).name, x.findings, x.strangers)
		}
		for _, p := range x.strangers.accepted {
			accepted[p.Type()]++
			total++
		}
		for _, outcome := range x.paymentOutcomes {
			ended[outcome]++
		}
	}
	t.Logf("%d stories, %d accepted transactions of strangers, of %d types: %v", seed, total, len(accepted), accepted)
	t.Logf("honest remote payments: %d credited, %d returned, %d refunded by administrators",
		ended[federation.Credited], ended[federation.Refunded], ended[federation.LeftUnclaimed])
	require.NotZero(t, min(accepted[TypeRemoteTransfer], ended[federation.Credited], ended[federation.Refunded]))
	require.GreaterOrEqual(t, len(accepted), 40, "the strangers must reach most rules")
}

var unfairTransactions = flag.Int("unfair", 50_000, "accepted transactions of strangers in the full search for unfair outcomes")

// The search must find each kind of unfair outcome that version 4 allows.
func TestSearchFindsUnfairOutcomesOfVersion4(t *testing.T) {
	t.Parallel()
	requireFindings(t, 4, 0,
		"auction: the device was blocked for free", "auction: the term is shorter than the owner's",
		"access: the time is shorter than quoted", "sale: a stranger keeps reading",
		"service: a stranger decided the verdict", "charging: the connector was blocked for free",
		"energy: a stranger was paid without a meter report", "energy: SlotOpen was hindered",
		"parcel: the parcel was blocked for free", "parcel: EpcisAnchor was hindered",
		"insurance: a false reading paid out", "insurance: ReadingAppend was hindered",
		"channel: a stranger revoked a device", "energy: the treasury paid a stranger",
	)
}

func TestSearchFindsUnfairOutcomesOfVersion5(t *testing.T) {
	t.Parallel()
	requireFindings(t, 5, outages,
		"auction: BidReveal was hindered", "auction: AwardPay was hindered", "service: VerdictReveal was hindered",
		"charging: SessionStart was hindered", "channel: ChannelClaim was hindered", "parcel: alice lost money")
	requireFindings(t, 5, colludingVoters, "collusion: a stranger decided the verdict", "collusion: an epoch got no verdict")
	requireFindings(t, 5, dishonestCounterparties,
		"provider: a stopped provider stays selected", "provider: the payment does not follow the time served")
	requireFindings(t, 5, leakedDeviceKeys, "key: the owner did not get the device's earnings")
}

// requireFindings runs trials until each of the given unfair outcomes has occurred. Each is written as "story:
// finding".
func requireFindings(t *testing.T, rules uint8, h adverseConditions, missing ...string) {
	for seed := uint64(0); seed < 20_000 && len(missing) > 0; seed++ {
		story := storyFor(h, seed).name + ": "
		if !slices.ContainsFunc(missing, func(m string) bool { return strings.HasPrefix(m, story) }) {
			continue
		}
		for _, f := range runTrial(t, rules, h, seed).findings {
			if i := slices.Index(missing, story+f); i >= 0 {
				t.Logf("seed %d: %s", seed, missing[i])
				missing = slices.Delete(missing, i, i+1)
			}
		}
	}
	require.Empty(t, missing)
}
