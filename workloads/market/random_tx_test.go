// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// txGenerator generates random transactions, using the state to reach every rule. Most are plausible, some have a
// single defect, and some are garbage.
type txGenerator struct {
	*kit
	r    *rand.Rand
	accs []uint64
	seed map[uint64][32]byte // private seed of each account's initial key
	keys map[Key][32]byte
	// pastTxs holds some of the transactions so far, for replays.
	pastTxs [64][]byte
	// If timeGridMS is not 0, all generated times are multiples of it, so that many deadlines coincide.
	timeGridMS uint64
}

func generatorEdits(rules uint8) []func(*Genesis) {
	return []func(*Genesis){withDevice("d0"), withDevice("d1"), withDevice("d2"), func(g *Genesis) {
		g.Params = append(g.Params, GenesisParam{MarketFeeBps, 150}, GenesisParam{TUnbond, 3000}, GenesisParam{TRetain, 20_000},
			GenesisParam{KeyMS, 400}, GenesisParam{BeaconEpoch, 1000}, GenesisParam{OpenObjects, 40}, GenesisParam{ExpiryBatch, 2},
			GenesisParam{EnglishWindow, 50}, GenesisParam{EnglishExtension, 50})
		if rules > 1 {
			g.Params = append(g.Params, GenesisParam{ReadingsKept, 3}, GenesisParam{AuctionMS, 600}, GenesisParam{RekeyMS, 700}, GenesisParam{GrantTerm, 1500})
			// Give some verifiers a conflict of interest.
			withOrgs(map[string]string{"p3": "auditor", "v5": "p1", "v4": "bob"})(g)
		}
		if rules >= tier2RulesVersion {
			g.Params = append(g.Params, GenesisParam{ReserveMS, 800}, GenesisParam{SessionMS, 600}, GenesisParam{EVDispute, 500}, GenesisParam{SlotWh, 2500})
			withTier2(g)
		}
		if rules >= rulesV5 {
			g.Params = append(g.Params, GenesisParam{HoldPrice, 7}, GenesisParam{EscrowMS, 3600})
			withGateway(g)
			withRivals(g)
		}
		if rules >= rulesV6 {
			withCameras(g)
		}
		withTEE(g)
	}}
}

// generatorGenesis returns the genesis that all generators share under a version of the rules.
func generatorGenesis(rules uint8) *Genesis {
	return kitGenesis(modelledScheme, append([]func(*Genesis){func(g *Genesis) { g.Rules = rules }}, generatorEdits(rules)...)...)
}

func newTxGenerator(t testing.TB, seed uint64) *txGenerator {
	k := newKit(t, generatorEdits(rulesOf(t))...)
	c := &txGenerator{kit: k, r: rand.New(rand.NewPCG(seed, 7)), seed: make(map[uint64][32]byte), keys: make(map[Key][32]byte)}
	for _, a := range kitAccounts {
		c.accs = append(c.accs, a.id)
		c.seed[a.id] = seedOf(a.name)
	}
	for _, a := range tier2Accounts {
		c.seed[a.id] = seedOf(a.name)
	}
	for r := range uint64(4) {
		c.seed[r+1] = seedOf(fmt.Sprint("replica", r))
	}
	for i := range spareKeyCount {
		seed := seedOf(fmt.Sprint("spare", i))
		c.keys[Key(modelledScheme.Public(seed))] = seed
	}
	return c
}

func (c *txGenerator) intN(n int) int                  { return c.r.IntN(n) }
func (c *txGenerator) uint64N(n uint64) uint64         { return c.r.Uint64N(n) }
func (c *txGenerator) pickAccount(of ...string) uint64 { return accountNamed(of[c.intN(len(of))]) }
func (c *txGenerator) anyAccount() uint64              { return c.accs[c.intN(len(c.accs))] }
func (c *txGenerator) trader() uint64 {
	return c.pickAccount("alice", "bob", "carol", "dave", "p1", "p2")
}

func pick[K comparable, V any](c *txGenerator, t *table[K, V]) (k K) {
	keys := t.sortedKeys()
	if len(keys) == 0 || c.intN(40) == 0 {
		return k // a key that does not exist
	}
	return keys[c.intN(len(keys))]
}

// pickPreferred picks a random key, usually among the rows for which prefer returns true.
func pickPreferred[K comparable, V any](c *txGenerator, t *table[K, V], prefer func(*V) bool) K {
	var keys []K
	for _, k := range t.sortedKeys() {
		if prefer(t.get(k)) {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 || c.intN(10) == 0 {
		return pick(c, t)
	}
	return keys[c.intN(len(keys))]
}

func (c *txGenerator) liveAuction(p ...Phase) ID {
	return pickPreferred(c, c.s.auctions, func(a *Auction) bool { return slices.Contains(p, a.Phase) })
}

// settableParams lists the parameters that random ParamSet transactions change.
var settableParams = []Param{MarketFeeBps, NoRevealBps, BondOwnerBps, Cascade, SlashBps, KittyBps, KittyMin, PanelSize, SampleC, VoterStake, 999}

// amount returns a random amount of money, which is usually plausible and sometimes extreme.
func (c *txGenerator) amount() uint64 {
	switch c.intN(12) {
	case 0:
		return 0
	case 1:
		return c.r.Uint64()
	case 2:
		return kitBalance + c.uint64N(kitBalance)
	}
	return c.uint64N(3000)
}

func (c *txGenerator) timeWithin(n uint64) uint64 { return c.roundUpToGrid(c.s.Now() + c.uint64N(n)) }

// roundUpToGrid advances a time to a multiple of timeGridMS.
func (c *txGenerator) roundUpToGrid(ms uint64) uint64 {
	if c.timeGridMS == 0 {
		return ms
	}
	return (ms + c.timeGridMS - 1) / c.timeGridMS * c.timeGridMS
}

func (c *txGenerator) salt(acc uint64) Hash { return fill32(byte(acc)) }

// bidOf returns an account's bid in an auction. It is deterministic, so the generator need not store bids to reveal
// them.
func bidOf(auction ID, acc uint64) uint64 {
	h := TieHash(auction, acc)
	return 1000 + uint64(h[0])*10
}

// next returns a new transaction, or occasionally replays an earlier one.
func (c *txGenerator) next() []byte {
	if old := c.pastTxs[c.intN(len(c.pastTxs))]; old != nil && c.intN(50) == 0 {
		return old
	}
	op := c.newTransaction()
	c.pastTxs[c.intN(len(c.pastTxs))] = op
	return op
}

// tick returns the next clock tick. It usually has three honest reports, and sometimes an extreme Byzantine report or
// too few reports.
func (c *txGenerator) tick(now uint64) []byte {
	n := c.s.Clock().Tick + 1
	now += c.s.Clock().Paused
	outage := c.s.usesRulesV6() && c.intN(40) == 0
	if outage {
		now += c.uint64N(20_000)
	}
	var reports []ClockReport
	for r := range uint16(4) {
		at, k := c.roundUpToGrid(now+c.uint64N(3)), n
		switch c.intN(60) {
		case 0:
			continue
		case 1:
			k-- // a report signed for another tick
		}
		if r == uint16(n%4) && c.intN(4) == 0 {
			at = []uint64{0, 1, now * 2, math.MaxUint64}[c.intN(4)]
		}
		reports = append(reports, SignClock(c.scheme, seedOf(fmt.Sprint("replica", r)), kitChain, r, k, at))
	}
	op, err := NewClockTick(kitChain, n, reports)
	require.NoError(c.t, err)
	if outage {
		return withIdle(c.t, op, 500*c.uint64N(3))
	}
	return op
}

// newTransaction builds a transaction.
func (c *txGenerator) newTransaction() []byte {
	now := c.s.Now()
	var sender uint64
	var p Payload
	var co []Signer
	sign := func(role Role, acc uint64) { co = append(co, Signer{role, acc, c.privateSeed(acc)}) }
	kind := c.intN(35)
	if c.s.rulesVersion() > 1 && c.intN(8) == 0 {
		kind = 35
	}
	if c.s.rulesVersion() >= tier2RulesVersion && c.intN(5) < 2 {
		kind = 36
	}
	if c.s.usesRulesV5() && c.intN(12) == 0 {
		kind = 37
	}
	switch kind {
	case 37:
		sender, p, co = c.draftVersion5Tx()
	case 36:
		sender, p, co = c.draftTier2Tx()
	case 35:
		sender, p, co = c.draftVersion2Tx()
	case 0, 1, 2:
		step := uint64(50)
		if c.intN(30) == 0 {
			step = 1500 // more actions fall due than one tick may process
		}
		if c.s.rulesVersion() >= tier2RulesVersion && c.intN(150) == 0 {
			step = 2 * minuteMS // insurance is paid by the minute
		}
		return c.tick(now + 1 + c.uint64N(step))
	case 6:
		return c.garbage()
	case 7:
		sender, p = c.anyAccount(), &Transfer{c.anyAccount(), c.amount(), nil}
	case 8:
		name := fmt.Sprint("born", c.intN(40))
		key := Key(modelledScheme.Public(seedOf(name)))
		sender, p = c.pickAccount("registrar", "registrar", "alice"), &AccountOpen{key, SchemeEd25519, uint16(c.intN(1 << 13)), uint32(c.intN(9))}
		co = append(co, Signer{RoleNewKey, 0, seedOf(name)})
	case 9:
		sender, p = c.trader(), &StakeDeposit{c.amount()}
		if c.intN(2) == 0 {
			p = &StakeWithdraw{c.amount()}
		}
	case 10:
		r := uint16(c.intN(4))
		sender = uint64(r) + 1
		epoch := c.s.Clock().Epoch
		reveal := Hash{}
		if sh := c.s.beaconShares.get(r); sh != nil && sh.CommitEpoch == epoch && c.intN(5) > 0 {
			reveal = fill32(byte(epoch) + 1)
		}
		p = &BeaconReveal{epoch, BeaconCommitment(kitChain, epoch+1, r, fill32(byte(epoch)+2)), reveal}
	case 11:
		name := fmt.Sprint("d", c.intN(8))
		sender = c.pickAccount("oem", "oem", "oem2")
		if c.intN(3) == 0 {
			p = &ModelPut{fill16(byte(0x4D + c.intN(2))), Hash{}, 7, 0}
			break
		}
		p = &DeviceRegister{DeviceKey: modelledScheme.Public(seedOf(name)), Model: fill16(0x4D), Attrs: []Attr{{1, uint32(c.intN(9))}}}
		sign(RoleOwner, c.trader())
		co = append(co, Signer{RoleDevice, 0, seedOf(name)})
	case 12:
		d := pick(c, c.s.devices)
		sender = c.ownerOf(d)
		switch c.intN(8) {
		case 0:
			p = &DeviceCheckOut{d}
		case 1:
			to := c.trader()
			head := c.headOf(d)
			if c.intN(6) == 0 {
				head = LinkGenesis(kitChain, d, accountNamed("oem")) // a stale head
			}
			p = &OwnershipTransfer{d, head, to, c.amount(), 0}
			sign(RoleCounterparty, to)
		case 2:
			if c.intN(12) == 0 {
				sender, p = accountNamed("oem"), &DeviceRevoke{d, 1}
				break
			}
			fallthrough
		default:
			p = &DeviceCheckIn{d, 0, c.uint64N(1500), 0, 0, 0}
			if c.s.rulesVersion() > 1 {
				p = &DeviceCheckIn{d, 0, c.uint64N(1500), c.uint64N(5_000_000), c.uint64N(4) * 600, 0}
			}
		}
	case 13:
		d := pick(c, c.s.devices)
		sender = c.ownerOf(d)
		if c.intN(2) == 0 {
			p = &TopicPut{d, fill32(byte(c.intN(3))), TopicKind(c.intN(4)), c.amount(), c.uint64N(1000), uint16(c.intN(3))}
		} else {
			sender, p = c.trader(), &AccessBuy{pick(c, c.s.topics), uint32(c.intN(5)), c.amount() * 3, c.sealedBytes(), 0, 0}
		}
	case 14:
		if c.intN(2) == 0 {
			sender, p = accountNamed("gateway"), &AnchorReadings{Site: 44, Slot: c.uint64N(1 << 30)}
		} else {
			d := pick(c, c.s.devices)
			v, _ := c.s.Device(d)
			sender, p = accountNamed("gateway"), &ReadingAppend{d, v.ReadSeq + uint64(c.intN(3)), now + c.uint64N(6000), 5, 1}
		}
	case 15, 16:
		kind, mode := AuctionKind(1+c.intN(3)), AuctionMode(1+c.intN(2))
		commit := c.timeWithin(300)
		sender = c.trader()
		if c.intN(4) == 0 {
			ids := c.s.devices.sortedKeys()
			p = &AuctionBatchOpen{kind, mode, 1400, 500, 1000, commit, c.roundUpToGrid(commit + 40 + c.uint64N(200)), 100, ids[:c.intN(len(ids)+1)]}
		} else {
			p = &AuctionOpen{pick(c, c.s.devices), kind, mode, 900 + c.uint64N(600), 500, 1000, commit, c.roundUpToGrid(commit + 40 + c.uint64N(200)), 100}
		}
	case 17, 18, 19:
		id := c.liveAuction(PhaseCommit)
		a, _ := c.s.Auction(id)
		sender = c.trader()
		lock := bidOf(id, sender) + c.uint64N(100)
		if a.Mode == Bond {
			lock = 500
		}
		if a.Kind == English {
			p = &BidOpen{id, a.Price + a.Price/50 + c.uint64N(900)}
		} else {
			seal := BidCommitment(kitChain, id, sender, bidOf(id, sender), c.salt(sender))
			if rivals := c.s.index.biddersByAuction[id]; len(rivals) > 0 && c.intN(10) == 0 {
				b, _ := c.s.Bid(id, rivals[0])
				seal = b.Commitment // a copied commitment, which the sender cannot reveal
			}
			p = &BidCommit{id, seal, lock}
		}
	case 20, 21, 22:
		b := pickPreferred(c, c.s.bids, func(b *Bid) bool { return b.State == BidCommitted })
		sender, p = b.party, &BidReveal{b.object, bidOf(b.object, b.party), c.salt(b.party)}
	case 23:
		id := c.liveAuction(PhaseAwarded)
		for _, x := range c.s.auctions.sortedKeys() {
			if a := c.s.auctions.get(x); a.Phase == PhaseCommit && now >= a.biddingEnd() || a.Phase == PhaseAwarded && now >= a.Deadline && c.intN(2) == 0 {
				id = x
			}
		}
		a, _ := c.s.Auction(id)
		switch c.intN(4) {
		case 0:
			sender, p = c.trader(), &AuctionClose{id}
		case 1:
			sender, p = c.trader(), &AwardCancel{id}
		default:
			sender, p = a.Owner, &KeyDeliver{Auction: id, SealedKey: c.sealedBytes()}
		}
	case 24:
		id := c.liveAuction(PhasePay)
		a, _ := c.s.Auction(id)
		sender, p = a.Candidate, &AwardPay{id, bidOf(id, a.Candidate)}
	case 25:
		mech := Mechanism(1 + c.intN(4))
		sender = c.trader()
		p = &ServicePost{
			PriceMax: c.uint64N(200), PanelFee: c.uint64N(50), EpochMS: uint32(c.roundUpToGrid(300 + uint64(c.intN(900)))), Epochs: 1 + uint32(c.intN(4)), Mechanism: mech,
			Trust: uint32(c.intN(20)), SampleK: 10, HystBps: uint16(c.intN(2000)), Budget: 500 + c.amount(), UptimeBps: 9900, QMin: uint16(c.intN(3000)),
		}
		if c.s.rulesVersion() > 1 {
			p.(*ServicePost).DelayMS = uint16(c.intN(2) * 100)
		}
	case 26, 34:
		sender, p = c.pickAccount("p1", "p2", "p3"), &ProviderOffer{pickPreferred(c, c.s.services, func(v *Service) bool { return v.State != ServiceEnded }), c.uint64N(220), c.uint64N(700), uint16(c.intN(10_001)), uint32(c.intN(5)), ID{}}
	case 27, 28, 29:
		e := c.openEpoch()
		switch v, _ := c.s.Service(e.service); v.Mechanism {
		case Voting:
			j, _ := c.s.Judgement(e.service, e.epoch)
			if len(j.Panel) == 0 {
				sender, p = c.trader(), &VerdictFinalize{e.service, e.epoch}
				break
			}
			sender = j.Panel[c.intN(len(j.Panel))]
			verdict := Verdict(1 + (sender+uint64(e.epoch))%7/5)
			switch c.intN(5) {
			case 0, 1:
				p = &VerdictCommit{e.service, e.epoch, VoteSeal(e.service, e.epoch, sender, verdict, 9000, Hash{}, c.salt(sender))}
			case 2, 3:
				p = &VerdictReveal{e.service, e.epoch, verdict, 9000, Hash{}, c.salt(sender), NoCause}
			default:
				p = &VerdictFinalize{e.service, e.epoch}
			}
		case Uptime:
			sender, p = accountNamed("auditor"), &UptimeReport{e.service, e.epoch, uint64(v.EpochMS) - c.uint64N(4), uint64(v.EpochMS), c.delay(), NoCause}
		case TEE:
			last := c.s.enclaveCounters.get(Key(modelledScheme.Public(seedOf("enclave"))))
			a := attestation{AttestedVerdict{e.service, e.epoch, Verdict(1 + c.intN(5)/4), 9000, fill32(1), Key{}, uint64(c.intN(3)), Sig{}, Sig{}, c.delay(), NoCause}, "broker"}
			if last != nil {
				a.p.Counter += *last
			}
			if c.intN(9) == 0 {
				a.broker = "bob"
			}
			if c.intN(9) == 0 {
				a.p.Measurement = fill32(2)
			}
			sender = c.trader()
			p = a.report(modelledScheme, sender)
		default:
			sender, p = accountNamed("auditor"), &SampleReport{e.service, e.epoch, 10 + uint16(c.intN(9)/8), uint16(c.intN(11) / 6), Hash{}, c.delay(), NoCause}
		}
	case 30:
		sender, p = c.trader(), &ChannelOpen{c.anyAccount(), c.amount(), c.roundUpToGrid(50 + c.uint64N(500)), 0}
	case 31, 32:
		id := pickPreferred(c, c.s.channels, func(v *Channel) bool { return v.State != ChannelClosed })
		v, _ := c.s.Channel(id)
		switch c.intN(5) {
		case 0:
			sender, p = v.Payer, &ChannelDeposit{id, c.amount()}
		case 1:
			sender, p = v.Payer, &ChannelStartSettle{id}
		case 2:
			sender, p = c.trader(), &ChannelSettle{id}
		default:
			pr := SignPromise(modelledScheme, c.payerSeed(&v), kitChain+uint32(c.intN(12)/11), id, c.amount())
			if c.intN(12) == 0 {
				pr.Channel = pick(c, c.s.channels) // a promise for another channel
			}
			sender, p = v.Payee, pr.Claim()
		}
	default:
		sender, p = c.pickAccount("admin1", "admin2", "alice"), &ParamSet{settableParams[c.intN(len(settableParams))], c.uint64N(50), c.s.Version() + c.uint64N(40)}
		sign(RoleAdmin, accountNamed("admin3"))
	}
	if c.s.usesRulesV6() && c.intN(20) == 0 {
		sender, p, co = c.draftDeviceKeyTx()
	}
	if c.s.usesRulesV5() { // the random sequence must not change for older versions of the rules
		sender = c.adaptToVersion5(sender, p)
	}
	if c.s.usesRulesV6() {
		if c.intN(4) == 0 {
			sender, p = c.draftServiceTx()
			co = nil
		}
		c.adaptService(sender, p)
	}
	if c.s.rulesVersion() >= federationRulesVersion && c.intN(12) == 0 {
		if op := c.randomRelayedOp(); op != nil && c.intN(3) == 0 {
			return op
		}
		sender, p, co = c.draftFederationTx()
	}
	if c.intN(25) == 0 {
		sender = c.anyAccount() // an unrelated account
	}
	e := Envelope{Chain: kitChain, Sender: sender, ValidUntil: Forever, Fee: uint32(c.intN(3))}
	a, _ := c.s.Account(sender)
	e.Nonce = a.Nonce + 1
	co = append(co, Signer{senderRole(p), sender, c.privateSeed(sender)})
	switch c.intN(60) { // occasionally inject a single defect
	case 0:
		e.Nonce += 1 - uint64(c.intN(3))
	case 1:
		e.Chain++
	case 2:
		e.ValidUntil = now
	case 3:
		e.Sender = c.anyAccount()
	case 4:
		co = co[:len(co)-1]
	case 5:
		co[0].Seed = seedOf("nobody")
	case 6:
		co[0].Role = Role(c.intN(6))
	}
	op, err := Sign(modelledScheme, e, p, co...)
	require.NoError(c.t, err)
	if c.intN(40) == 0 {
		op[c.intN(len(op))] ^= byte(1 + c.intN(255))
	}
	return op
}

// spareKeyCount is the size of the pool of keys for key changes.
const spareKeyCount = 30

// privateSeed returns the private seed of an account's current key.
func (c *txGenerator) privateSeed(acc uint64) [32]byte {
	a, _ := c.s.Account(acc)
	if seed, changed := c.keys[a.Key]; changed {
		return seed
	}
	return c.seed[acc]
}

// payerSeed returns the private seed that signs a channel's promises.
func (c *txGenerator) payerSeed(v *Channel) [32]byte {
	if seed, changed := c.keys[v.PayerKey]; changed {
		return seed
	}
	return c.seed[v.Payer]
}

// delay returns a random DelayMS, or 0 under version 1 of the rules, which lacks the field.
func (c *txGenerator) delay() uint16 {
	if c.s.rulesVersion() == 1 {
		return 0
	}
	return []uint16{0, 50, 100, 100, 100, 101}[c.intN(6)]
}

// draftVersion2Tx drafts a transaction that exercises a feature of version 2 of the rules.
func (c *txGenerator) draftVersion2Tx() (sender uint64, p Payload, co []Signer) {
	switch c.intN(6) {
	case 0:
		d := pick(c, c.s.devices)
		return c.ownerOf(d), &DeviceDescribe{Device: d, TDHash: fill32(byte(c.intN(9))), Lat: int32(c.intN(9)), Attrs: []Attr{{1, uint32(c.intN(9))}}}, nil
	case 1, 2:
		seed := seedOf(fmt.Sprint("spare", c.intN(spareKeyCount)))
		acc := c.anyAccount()
		if c.intN(6) == 0 {
			acc = 1 // a replica's account
		}
		sender = acc
		if c.intN(2) == 0 {
			sender = c.pickAccount("registrar", "registrar", "registrar", "alice")
		}
		return sender, &AccountRekey{acc, modelledScheme.Public(seed), SchemeEd25519}, []Signer{{RoleNewKey, 0, seed}}
	case 3:
		acc := pickPreferred(c, c.s.accounts, func(a *Account) bool { return a.Keys != nil && a.Keys.At != 0 })
		a, _ := c.s.Account(acc)
		if a.Keys == nil {
			return acc, &RekeyObject{}, nil
		}
		return acc, &RekeyObject{a.Keys.Next}, nil
	}
	d := pick(c, c.s.devices)
	v, _ := c.s.Device(d)
	return accountNamed("gateway"), &ReadingAppend{d, v.ReadSeq + 1, c.s.Now() + c.uint64N(6000), 5, 1}, nil
}

// sealedBytes returns sealed bytes, usually of the required length. Version 1 of the rules ignores them.
func (c *txGenerator) sealedBytes() []byte {
	if c.s.rulesVersion() == 1 {
		return nil
	}
	return make([]byte, []int{SealedSize, SealedSize, SealedSize, 0, SealedSize + 1}[c.intN(5)])
}

// typesOf returns the transaction types that exist in a version of the rules.
func typesOf(version uint64) []Type {
	return slices.DeleteFunc(Types(), func(t Type) bool { return rules[t].sinceVersion > version })
}

func (c *txGenerator) ownerOf(d ID) uint64 {
	v, _ := c.s.Device(d)
	return v.Owner
}

func (c *txGenerator) headOf(d ID) Hash {
	v, _ := c.s.Device(d)
	return v.Head
}

func (c *txGenerator) openEpoch() epochKey {
	var open []epochKey
	for _, k := range c.s.judgements.sortedKeys() {
		if c.s.judgements.get(k).State == JudgementOpen {
			open = append(open, k)
		}
	}
	if len(open) == 0 {
		return pick(c, c.s.judgements)
	}
	return open[c.intN(len(open))]
}

func (c *txGenerator) garbage() []byte {
	b := make([]byte, c.intN(200))
	for i := range b {
		b[i] = byte(c.intN(256))
	}
	if len(b) > 40 {
		types := typesOf(c.s.rulesVersion())
		copy(b, []byte{1, 0, 0, 0, kitChain, byte(types[c.intN(len(types))])})
		b[34], b[35] = 0, byte(len(b)-EnvelopeSize-1)
	}
	return b
}
