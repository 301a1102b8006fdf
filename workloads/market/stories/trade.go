// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// buildRegistrationStory builds story AC1: devices are registered, offered by their owners, and found by filters.
func buildRegistrationStory(b *builder) {
	oem1 := b.addAccount("oem-1", 0, withRoles(market.OEM))
	oem2 := b.addAccount("oem-2", 0, withRoles(market.OEM))
	model := repeatedByteID(0x4D)
	b.addTx("model M of class 7", oem1, &market.ModelPut{Model: model, Class: 7}, market.OK)

	prices := []uint64{500, 600, 900, 700, 800, 650}
	owners := make([]*market.Wallet, 6)
	ids := make([]market.ID, 6)
	register := func(comment string, oem, owner *market.Wallet, name string, attr uint32, want market.Code, withKey bool) market.ID {
		key := market.Key(b.scheme.Public(seed(name)))
		co := []market.Signer{owner.Signer(market.RoleOwner)}
		if withKey {
			co = append(co, market.Signer{Role: market.RoleDevice, Seed: seed(name)})
		}
		b.addTx(comment, oem, &market.DeviceRegister{DeviceKey: key, Model: model, Attrs: []market.Attr{{Key: 1, Value: attr}}}, want, co...)
		return market.DeviceID(key)
	}
	for i := range owners {
		owners[i] = b.addAccount(fmt.Sprintf("o%d", i+1), 0)
		ids[i] = register(fmt.Sprintf("d%d", i+1), oem1, owners[i], fmt.Sprintf("d%d", i+1), uint32(10*(i+1)), market.OK, true)
	}
	for i := range 5 {
		b.addTx(fmt.Sprintf("d%d checks in", i+1), owners[i], &market.DeviceCheckIn{Device: ids[i], MinPrice: prices[i]}, market.OK)
	}
	register("d7 signed by another OEM", oem2, owners[0], "d7", 70, market.ErrOEMMismatch, true)
	register("d7 without the device's signature", oem1, owners[0], "d7", 70, market.ErrCoSignature, false)
	register("d1 again", oem1, owners[0], "d1", 10, market.ErrDeviceExists, true)

	filter := &market.DeviceFilter{Class: 7, Attrs: []market.AttrRange{{Key: 1, Min: 20, Max: 60}}, MaxPrice: 800, CheckedIn: true}
	sees := func(expected ...market.ID) {
		b.addRead("query", market.NewQuery(market.QueryDevices, filter), deviceListChecker(expected...))
	}
	sees(ids[1], ids[3], ids[4])
	b.addTx("auction on d6, which is not checked in", owners[0],
		&market.AuctionOpen{Device: ids[5], Kind: market.FirstPrice, Mode: market.Full, Reserve: 650, CommitUntil: 100, RevealUntil: 200}, market.ErrNotCheckedIn)
	b.addTx("d2 checks out", owners[1], &market.DeviceCheckOut{Device: ids[1]}, market.OK)
	sees(ids[3], ids[4])
	b.checkAtEnd(func(s *market.State) error {
		chain := s.OwnerChain(ids[0])
		_, owner, err := chain.Verify()
		return errors.Join(err, checkEqual("owner of d1 by its chain", owner, owners[0].Account))
	})
}

// deviceListChecker returns a checker that requires a device query to return exactly the expected IDs.
func deviceListChecker(expected ...market.ID) func([]byte) error {
	slices.SortFunc(expected, func(a, b market.ID) int { return bytes.Compare(a[:], b[:]) })
	return func(answer []byte) error {
		a, err := market.DecodeAnswer(answer)
		if err != nil {
			return err
		}
		ids, _, err := market.DecodeDevices(a.Body)
		if err == nil && !slices.Equal(ids, expected) {
			err = fmt.Errorf("query gives %x, want %x", ids, expected)
		}
		return err
	}
}

// addDevice adds a checked-in device to the genesis and returns its ID.
func (b *builder) addDevice(name string, owner *market.Wallet) market.ID {
	oem := b.addAccount(name+"-oem", 0, withRoles(market.OEM))
	model := market.DeviceID(seed(name + "-model"))
	b.genesis.Models = append(b.genesis.Models, market.GenesisModel{ID: model, Model: market.Model{OEM: oem.Account, Class: 1}})
	key := market.Key(b.scheme.Public(seed(name)))
	b.genesis.Devices = append(b.genesis.Devices, market.GenesisDevice{Key: key, Model: model, Owner: owner.Account, CheckedIn: true})
	return market.DeviceID(key)
}

const monthMS = 2_592_000_000

// openAuction opens an auction and returns its id.
func (b *builder) openAuction(owner *market.Wallet, p *market.AuctionOpen) market.ID {
	p.Term = monthMS
	b.addTx("auction opens", owner, p, market.OK)
	return market.AuctionID(chainID, p.Device, owner.Account, owner.Nonce)
}

func salt(w *market.Wallet) market.Hash { return hashOf(fmt.Sprintf("salt-%d", w.Account)) }

func (b *builder) commitBid(a market.ID, w *market.Wallet, amount, lock uint64, want market.Code) {
	b.addTx(fmt.Sprintf("%d commits", w.Account), w,
		&market.BidCommit{Auction: a, Commitment: market.BidCommitment(chainID, a, w.Account, amount, salt(w)), Lock: lock}, want)
}

func (b *builder) revealBid(a market.ID, w *market.Wallet, amount uint64, want market.Code) {
	b.addTx(fmt.Sprintf("%d reveals %d", w.Account, amount), w, &market.BidReveal{Auction: a, Amount: amount, Salt: salt(w)}, want)
}

// phaseChecker returns a check that auction a is in phase p.
func phaseChecker(a market.ID, p market.Phase) func(*market.State) error {
	return func(s *market.State) error { return checkEqual("phase", s.PhaseOf(a), p) }
}

// addFirstPriceStory adds story AC2: a first-price sealed-bid auction in which bidders lock their full bids.
func (b *builder) addFirstPriceStory() {
	own := b.addAccount("ac2-own", 0)
	c1, c2 := b.addAccount("ac2-c1", 10_000), b.addAccount("ac2-c2", 10_000)
	c3, c4 := b.addAccount("ac2-c3", 10_000), b.addAccount("ac2-c4", 10_000)
	dev := b.addDevice("ac2-device", own)

	b.nowMS = 0
	a := b.openAuction(own, &market.AuctionOpen{Device: dev, Kind: market.FirstPrice, Mode: market.Full, Reserve: 2000, CommitUntil: 100, RevealUntil: 200})
	b.commitBid(a, c1, 4000, 6000, market.OK)
	b.commitBid(a, c2, 5500, 6000, market.OK)
	b.commitBid(a, c3, 5000, 5000, market.OK)
	b.commitBid(a, c4, 2500, 3000, market.OK)
	b.commitBid(a, c1, 4100, 5000, market.ErrDuplicateBid)
	b.nowMS = 100
	b.commitBid(a, own, 4000, 6000, market.ErrPhase)
	b.revealBid(a, c1, 4000, market.OK)
	b.revealBid(a, c2, 5500, market.OK)
	b.revealBid(a, c3, 5001, market.ErrEscrow)
	b.revealBid(a, c3, 5000, market.OK)
	b.nowMS = 200
	b.checkNow(func(s *market.State) error {
		v, _ := s.Auction(a)
		return errors.Join(checkEqual("winner", v.Winner, c2.Account), checkEqual("price", v.Price, 5500), checkEqual("award escrow", v.Escrow, 5500),
			checkBalance(s, c1, 10_000), checkBalance(s, c2, 4500), checkBalance(s, c3, 10_000), checkBalance(s, c4,
				9700))
	})
	b.addTx("second close; the tick was the first", c1, &market.AuctionClose{Auction: a}, market.ErrPhase)
	b.nowMS = 210
	b.addTx("key", own, &market.KeyDeliver{Auction: a, SealedKey: make([]byte, 80), KeyHash: hashOf("key")}, market.OK)
	b.expectBalances(own, 5500, c1, 10_000, c2, 4500, c3, 10_000, c4, 9700)
	b.expectedTreasury += 300
	b.checkAtEnd(func(s *market.State) error {
		g, _ := s.Grant(dev, c2.Account)
		return errors.Join(checkEqual("grant start", g.Start, 210), checkEqual("grant end", g.End, 2_592_000_210), phaseChecker(a, market.PhaseDelivered)(s))
	})
}

// buildSecondPriceStory builds story AC3: a second-price auction with a fee of 2 %. The fee is paid out to the
// validators at the end of the beacon epoch.
func buildSecondPriceStory(b *builder) {
	b.setParam(market.MarketFeeBps, 200)
	own := b.addAccount("own", 0)
	c1, c2, c3 := b.addAccount("c1", 10_000), b.addAccount("c2", 10_000), b.addAccount("c3", 10_000)
	dev := b.addDevice("device", own)
	a := b.openAuction(own, &market.AuctionOpen{Device: dev, Kind: market.SecondPrice, Mode: market.Full, Reserve: 2000, CommitUntil: 100, RevealUntil: 200})
	b.commitBid(a, c1, 4000, 6000, market.OK)
	b.commitBid(a, c2, 5500, 6000, market.OK)
	b.commitBid(a, c3, 5000, 5000, market.OK)
	b.nowMS = 100
	b.revealBid(a, c1, 4000, market.OK)
	b.revealBid(a, c2, 5500, market.OK)
	b.revealBid(a, c3, 5000, market.OK)
	b.nowMS = 200
	b.checkNow(func(s *market.State) error {
		v, _ := s.Auction(a)
		return errors.Join(checkEqual("winner", v.Winner, c2.Account), checkEqual("price", v.Price, 5000))
	})
	b.nowMS = 210
	b.addTx("key", own, &market.KeyDeliver{Auction: a, SealedKey: make([]byte, 80), KeyHash: hashOf("key")}, market.OK)
	b.checkNow(func(s *market.State) error { return checkEqual("FEES", s.Pot(market.Fees), 100) })
	b.nowMS = 60_000
	b.checkNow(func(s *market.State) error { return checkEqual("FEES after the epoch", s.Pot(market.Fees), 0) })
	b.expectBalances(own, 4900, c1, 10_000, c2, 5000, c3, 10_000)
	b.checkAtEnd(func(s *market.State) error {
		for r := range uint64(replicaCount) {
			if err := checkBalance(s, &market.Wallet{Account: r + 1}, 25); err != nil {
				return err
			}
		}
		return nil
	})
}

// buildKeyWithheldStory builds story AC4: a seller withholds the access key.
func buildKeyWithheldStory(b *builder) {
	b.setParam(market.KeyMS, 1000)
	own, c1 := b.addAccount("own", 0), b.addAccount("c1", 10_000)
	dev := b.addDevice("device", own)
	a := b.openAuction(own, &market.AuctionOpen{Device: dev, Kind: market.FirstPrice, Mode: market.Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200})
	b.commitBid(a, c1, 4000, 4000, market.OK)
	b.nowMS = 100
	b.revealBid(a, c1, 4000, market.OK)
	b.nowMS = 200
	b.checkNow(phaseChecker(a, market.PhaseAwarded))
	b.nowMS = 1200
	b.checkNow(phaseChecker(a, market.PhaseCancelled))
	b.addTx("key after the refund", own, &market.KeyDeliver{Auction: a, SealedKey: make([]byte, 80), KeyHash: hashOf("key")}, market.ErrPhase)
	b.expectBalances(own, 0, c1, 10_000)
	b.checkAtEnd(func(s *market.State) error {
		v, _ := s.Account(own.Account)
		_, granted := s.Grant(dev, c1.Account)
		return errors.Join(checkEqual("owner's reputation", v.Rep, 3333), checkEqual("grant", granted, false))
	})
}

// buildTokensPerHourStory builds story AC5: live readings are sold at 500 tokens per hour.
func buildTokensPerHourStory(b *builder) {
	jane, john := b.addAccount("jane", 0), b.addAccount("john", 1200)
	dev := b.addDevice("device", jane)
	const hourMS = 3_600_000
	public, live := hashOf("minute average"), hashOf("live")
	b.addTx("public topic", jane, &market.TopicPut{Device: dev, Topic: public, Kind: market.Public}, market.OK)
	b.addTx("live topic", jane, &market.TopicPut{Device: dev, Topic: live, Kind: market.Live, UnitPrice: 500, UnitMS: hourMS, MinUnits: 1}, market.OK)
	topic := market.TopicID(chainID, dev, live)
	buy := func(want market.Code) {
		b.addTx("john buys an hour", john, &market.AccessBuy{Topic: topic, Units: 1, MaxTotal: 500, Cred: make([]byte, 80)}, want)
	}
	end := func(expected uint64) {
		b.checkNow(func(s *market.State) error {
			g, _ := s.Grant(topic, john.Account)
			return checkEqual("grant end", g.End, expected)
		})
	}
	b.nowMS = 1_000_000
	buy(market.OK)
	end(4_600_000)
	b.nowMS = 2_800_000
	buy(market.OK)
	end(8_200_000)
	buy(market.ErrFunds)
	b.expectBalances(jane, 1000, john, 200)
	b.checkAtEnd(func(s *market.State) error {
		return errors.Join(
			checkEqual("anonymous access to the public topic", s.AccessCheck(market.TopicID(chainID, dev, public), 0, 0), true),
			checkEqual("anonymous access to the live topic", s.AccessCheck(topic, 0, 3_000_000), false),
			checkEqual("access before the end", s.AccessCheck(topic, john.Account, 8_199_999), true),
			checkEqual("access at the end", s.AccessCheck(topic, john.Account, 8_200_000), false))
	})
}

// Payments is the number of off-ledger payments in the channel story, AC6.
const Payments = 7200

// Owed returns the total that the payer owes after the i-th payment, counted from 1: ⌊500·i/7200⌋.
func Owed(i int) uint64 { return uint64(500 * i / Payments) }

// channelParties returns the payer's seed and the channel ID of AC6 for the given account handles.
func channelParties(payer, payee uint64) ([32]byte, market.ID) {
	return seed("john"), market.ChannelID(chainID, payer, payee, 1)
}

// addChannelStory adds story AC6: a payment channel settles 7,200 payments with two ledger transactions. The payments
// themselves are off the ledger; see Stream.
func (b *builder) addChannelStory() {
	john, jane := b.addAccount("john", 1000), b.addAccount("jane", 0)
	secret, id := channelParties(john.Account, jane.Account)
	b.nowMS = 10
	b.addTx("john opens", john, &market.ChannelOpen{Payee: jane.Account, Deposit: 600, SettleMS: 172_800_000}, market.OK)
	b.nowMS = 3600
	last := market.SignPromise(b.scheme, secret, chainID, id, Owed(Payments))
	claim := b.addTx("jane claims 500", jane, last.Claim(), market.OK)
	b.addTx("the same claim under a new nonce", jane, last.Claim(), market.ErrChannelState)
	b.addRawTx("the old envelope again", claim, market.ErrNonceReplay)
	b.expectBalances(john, 500, jane, 500)
	b.checkAtEnd(func(s *market.State) error {
		v, _ := s.Channel(id)
		return errors.Join(checkEqual("channel state", v.State, market.ChannelClosed), checkEqual("paid", v.Paid, 500))
	})
}

// Stream signs all payment promises of story AC6, one per half second of the story, and has a market.Receiver validate
// each. It returns the last promise.
func Stream(scheme protocols.AppScheme) (market.Promise, error) {
	secret, id := channelParties(1001, 1002)
	r := market.Receiver{Chain: chainID, Channel: id, PayerKey: scheme.Public(secret), Deposit: 600, Settle: 172_800_000, MinSettle: 3_600_000}
	for i := 1; i <= Payments; i++ {
		if err := r.Accept(market.SignPromise(scheme, secret, chainID, id, Owed(i)), Owed(i), scheme); err != nil {
			return r.Best, fmt.Errorf("promise %d: %w", i, err)
		}
	}
	return r.Best, nil
}

// addBondStory adds a bond-mode auction whose highest bidder does not pay.
func (b *builder) addBondStory() {
	own := b.addAccount("bond-own", 0)
	c1, c2, c3 := b.addAccount("bond-c1", 5000), b.addAccount("bond-c2", 5000), b.addAccount("bond-c3", 5000)
	dev := b.addDevice("bond-device", own)
	b.nowMS = 0
	a := b.openAuction(own, &market.AuctionOpen{Device: dev, Kind: market.FirstPrice, Mode: market.Bond, Reserve: 2000, Bond: 501, CommitUntil: 150, RevealUntil: 300, PayMS: 500})
	b.commitBid(a, c1, 4000, 501, market.OK)
	b.commitBid(a, c2, 3000, 501, market.OK)
	b.commitBid(a, c3, 2500, 500, market.ErrEscrow)
	b.commitBid(a, c3, 2500, 501, market.OK)
	b.nowMS = 150
	b.revealBid(a, c1, 4000, market.OK)
	b.revealBid(a, c2, 3000, market.OK)
	b.revealBid(a, c3, 2500, market.OK)
	b.nowMS = 300
	b.checkNow(phaseChecker(a, market.PhasePay))
	b.addTx("out of turn", c2, &market.AwardPay{Auction: a, Amount: 3000}, market.ErrNotWinner)
	b.nowMS = 800
	b.checkNow(func(s *market.State) error {
		v, _ := s.Auction(a)
		return errors.Join(checkEqual("candidate", v.Candidate, c2.Account), checkEqual("pay deadline", v.Deadline, 1300), checkBalance(s, own, 250), checkBalance(s, c1, 4499))
	})
	b.addTx("too late", c1, &market.AwardPay{Auction: a, Amount: 4000}, market.ErrNotWinner)
	b.nowMS = 850
	b.addTx("wrong amount", c2, &market.AwardPay{Auction: a, Amount: 2999}, market.ErrEscrow)
	b.addTx("c2 pays", c2, &market.AwardPay{Auction: a, Amount: 3000}, market.OK)
	b.addTx("c3 pays as well", c3, &market.AwardPay{Auction: a, Amount: 2500}, market.ErrAlreadyAwarded)
	b.nowMS = 900
	b.addTx("key", own, &market.KeyDeliver{Auction: a, SealedKey: make([]byte, 80), KeyHash: hashOf("key")}, market.OK)
	b.expectBalances(own, 3250, c1, 4499, c2, 2000, c3, 5000)
	b.expectedTreasury += 251
	b.checkAtEnd(phaseChecker(a, market.PhaseDelivered))
}

// buildBatchStory builds a story in which a buyer requests auctions on three devices, one of which is too expensive.
// The request opens English auctions, and late bids extend one of these auctions.
func buildBatchStory(b *builder) {
	own := b.addAccount("own", 0)
	c1, c2 := b.addAccount("c1", 10_000), b.addAccount("c2", 10_000)
	wanted := make([]market.ID, 3)
	for i, floor := range []uint64{1000, 1200, 1501} {
		wanted[i] = b.addDevice(fmt.Sprintf("device %d", i+1), own)
		b.addTx(fmt.Sprintf("device %d for %d at least", i+1, floor), own, &market.DeviceCheckIn{Device: wanted[i], MinPrice: floor}, market.OK)
	}
	sorted := slices.Clone(wanted)
	slices.SortFunc(sorted, func(a, b market.ID) int { return bytes.Compare(a[:], b[:]) })
	b.addTx("c1 asks for all of them, for 1,500 at most", c1, &market.AuctionBatchOpen{
		Kind: market.English, Mode: market.Full, MaxPrice: 1500, Term: monthMS, CommitUntil: 100_000, RevealUntil: 125_000, Devices: sorted,
	}, market.OK)
	var auctions [3]market.ID
	for i := range auctions {
		auctions[i] = market.AuctionID(chainID, wanted[i], c1.Account, c1.Nonce)
	}
	b.checkNow(func(s *market.State) error {
		return errors.Join(phaseChecker(auctions[0], market.PhaseCommit)(s), phaseChecker(auctions[1], market.PhaseCommit)(s), phaseChecker(auctions[2], 0)(s))
	})
	bid := func(w *market.Wallet, amount uint64, want market.Code) {
		b.addTx(fmt.Sprintf("%d bids %d", w.Account, amount), w, &market.BidOpen{Auction: auctions[0], Amount: amount}, want)
	}
	ends := func(expected uint64) {
		b.checkNow(func(s *market.State) error {
			a, _ := s.Auction(auctions[0])
			return checkEqual("end of the auction", a.CommitUntil, expected)
		})
	}
	b.nowMS = 50_000
	bid(own, 1000, market.ErrSelfBid)
	bid(c1, 1000, market.OK)
	bid(c2, 1009, market.ErrReserve)
	ends(100_000)
	b.nowMS = 95_000
	bid(c2, 1010, market.OK)
	ends(110_000)
	b.nowMS = 109_999
	bid(c1, 2000, market.OK)
	ends(120_000)
	b.nowMS = 119_000
	bid(c2, 3000, market.OK)
	ends(125_000)
	b.nowMS = 124_999
	bid(c1, 4000, market.OK)
	ends(125_000)
	b.nowMS = 125_000
	bid(c2, 5000, market.ErrPhase)
	b.addTx("key", own, &market.KeyDeliver{Auction: auctions[0], SealedKey: make([]byte, 80), KeyHash: hashOf("key")}, market.OK)
	b.expectBalances(own, 4000, c1, 6000, c2, 10_000)
	b.checkAtEnd(func(s *market.State) error {
		return errors.Join(phaseChecker(auctions[0], market.PhaseDelivered)(s),
			phaseChecker(auctions[1], market.PhaseFailed)(s))
	})
}

// buildInterleavedStory builds story AC13, which interleaves AC2, AC6, AC7 and a bond-mode auction by time. Each part
// has its own accounts.
func buildInterleavedStory(b *builder) {
	b.addFirstPriceStory()
	b.addChannelStory()
	b.addVotingStory()
	b.addBondStory()
}
