// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

const dayMS = 86_400_000

// recordChecker returns a checker for an ordered read. The checker requires that the record exists and passes the
// function check.
func recordChecker[R any, PR interface {
	*R
	market.Record
}](check func(PR) error) func([]byte) error {
	return func(answer []byte) error {
		a, err := market.DecodeAnswer(answer)
		if err != nil {
			return err
		}
		if !a.Found {
			return errors.New("record not found")
		}
		r := PR(new(R))
		return errors.Join(market.DecodeRecord(a.Body, r), check(r))
	}
}

// buildKeysStory covers access keys and account keys. An auction's winner reads the access key that the seller sealed.
// The winner then loses its account key and has it replaced. A payment promise that the winner signed before the
// replacement is still paid.
func buildKeysStory(b *builder) {
	b.genesis.Rules = 2
	registrar := b.addAccount("registrar", 0, withRoles(market.Registrar))
	own, buyer := b.addAccount("own", 0), b.addAccount("buyer", 10_000)
	dev := b.addDevice("device", own)
	a := b.openAuction(own, &market.AuctionOpen{Device: dev, Kind: market.FirstPrice, Mode: market.Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200})
	b.commitBid(a, buyer, 4000, 4000, market.OK)
	b.nowMS = 100
	b.revealBid(a, buyer, 4000, market.OK)
	b.nowMS = 200
	sealed := make([]byte, market.SealedSize)
	sealed[7] = 7
	b.addTx("no key", own, &market.KeyDeliver{Auction: a, KeyHash: hashOf("key")}, market.ErrSealed)
	b.addTx("the key", own, &market.KeyDeliver{Auction: a, SealedKey: sealed, KeyHash: hashOf("key")}, market.OK)
	b.addRead("the winner reads it", market.NewQuery(market.QueryGrant, dev, buyer.Account), recordChecker(func(g *market.Grant) error {
		return checkEqual("sealed key", g.Sealed, string(sealed))
	}))

	b.addTx("a channel to the owner", buyer, &market.ChannelOpen{Payee: own.Account, Deposit: 500, SettleMS: 1000}, market.OK)
	channel := market.ChannelID(chainID, buyer.Account, own.Account, buyer.Nonce)
	promise := market.SignPromise(b.scheme, buyer.Seed, chainID, channel, 300)

	// The buyer's key is lost. Meanwhile, a thief requests a new key for the owner's account.
	rekey := func(comment string, w *market.Wallet, name string) *market.Signer {
		key := market.Signer{Role: market.RoleNewKey, Seed: seed(name)}
		b.addTx(comment, registrar, &market.AccountRekey{Account: w.Account, Key: b.scheme.Public(key.Seed), Scheme: market.SchemeEd25519}, market.OK, key)
		return &key
	}
	next := rekey("the registrar starts a key replacement for the buyer", buyer, "second key")
	thief := rekey("the registrar starts a key replacement for a thief", own, "thief")
	b.nowMS = 3 * dayMS
	b.addTx("the owner objects", own, &market.RekeyObject{Key: b.scheme.Public(thief.Seed)}, market.OK)
	b.nowMS = 7*dayMS + 200
	old := *buyer
	b.addTx("the lost key", &old, &market.Transfer{To: own.Account, Amount: 1}, market.ErrSignature)
	buyer.Seed = next.Seed
	b.addTx("the new key", buyer, &market.Transfer{To: own.Account, Amount: 1}, market.OK)
	b.addTx("the owner redeems the promise", own, promise.Claim(), market.OK)
	b.addRead("and has a receipt", market.NewQuery(market.QueryAccount, own.Account), recordChecker(func(a *market.Account) error {
		return checkEqual("code of the last transaction", a.Last.Code, market.OK)
	}))
	b.expectBalances(own, 4301, buyer, 5699)
}

// buildOwnerStory covers the settings that a device's owner controls: location, maximum term, hourly price and
// availability.
func buildOwnerStory(b *builder) {
	b.genesis.Rules = 2
	own, stranger := b.addAccount("own", 0), b.addAccount("stranger", 10_000)
	dev := b.addDevice("device", own)
	moved := market.DeviceFilter{Class: 1, Box: &market.BBox{MinLat: 45000, MaxLat: 46000, MinLon: 5000, MaxLon: 6000}}
	b.addRead("the device is outside the area", market.NewQuery(market.QueryDevices, &moved), deviceListChecker())
	b.addTx("the device has moved", own, &market.DeviceDescribe{Device: dev, TDHash: hashOf("description"), Lat: 45188, Lon: 5724}, market.OK)
	b.addRead("the device is inside the area", market.NewQuery(market.QueryDevices, &moved), deviceListChecker(dev))
	b.addTx("30 days at most, 10 an hour", own, &market.DeviceCheckIn{Device: dev, MinPrice: 1000, HourPrice: 10, Term: 30 * dayMS}, market.OK)

	open := &market.AuctionOpen{Device: dev, Kind: market.SecondPrice, Mode: market.Full, Reserve: 1000, CommitUntil: dayMS, RevealUntil: 2 * dayMS}
	try := func(comment string, result market.Code, edit func(*market.AuctionOpen)) {
		p := *open
		edit(&p)
		b.addTx(comment, stranger, &p, result)
	}
	try("for 100 years", market.ErrTerm, func(p *market.AuctionOpen) { p.Term = 36_500 * dayMS })
	try("for a month at the price of a day", market.ErrReserve, func(p *market.AuctionOpen) { p.Term = 30 * dayMS })
	try("that ends in a year", market.ErrLateEnd, func(p *market.AuctionOpen) { p.Term, p.RevealUntil = dayMS, 365*dayMS })
	try("for a day", market.OK, func(p *market.AuctionOpen) { p.Term = dayMS })
	first := market.AuctionID(chainID, dev, stranger.Account, stranger.Nonce)
	b.addTx("the owner reclaims the device before any bid", own, &market.DeviceCheckOut{Device: dev}, market.OK)
	b.checkNow(phaseChecker(first, market.PhaseCancelled))
	b.expectBalances(own, 0, stranger, 10_000)
}

// buildPriceChangeStory covers price changes of a service that has a latency bound. It also covers which accounts may
// audit the service.
func buildPriceChangeStory(b *builder) {
	b.genesis.Rules = 2
	client := b.addAccount("client", 4000, withOrg(1))
	p1 := b.addAccount("p1", 0, withRoles(market.Provider), withOrg(2),
		func(a *market.GenesisAccount) { a.FreeStake = 1000 })
	friend := b.addAccount("friend", 0, withRoles(market.Auditor), withOrg(2))
	auditor := b.addAccount("auditor", 0, withRoles(market.Auditor), withOrg(3))
	b.addTx("an answer takes 200 ms at most", client, &market.ServicePost{
		PriceMax: 1000, EpochMS: 1000, Epochs: 4, Mechanism: market.Sampling, SampleK: 10, DelayMS: 200, Budget: 4000,
	}, market.OK)
	service := market.ServiceID(chainID, client.Account, client.Nonce)
	offer := func(price, stake uint64, result market.Code) {
		b.addTx(fmt.Sprintf("for %d, with %d at stake", price, stake), p1, &market.ProviderOffer{Service: service, Price: price, Stake: stake, Q: 9000, TTLEpochs: 9}, result)
	}
	report := func(w *market.Wallet, epoch uint32, delay uint16, result market.Code) {
		b.addTx(fmt.Sprintf("epoch %d: %d ms", epoch, delay), w, &market.SampleReport{Service: service, Epoch: epoch, K: 10, DelayMS: delay}, result)
	}
	offer(500, 500, market.OK)
	b.nowMS = 1000
	offer(600, 500, market.OK)
	b.nowMS = 2000
	report(friend, 0, 150, market.ErrRole)
	report(auditor, 0, 0, market.ErrQoS)
	report(auditor, 0, 150, market.OK) // this epoch's price is 500
	b.nowMS = 3000
	report(auditor, 1, 200, market.OK) // this epoch's price is 600
	b.nowMS = 4000
	report(auditor, 2, 201, market.OK) // too slow: a fifth of the stake is slashed
	offer(600, 499, market.OK)
	offer(600, 399, market.ErrStake)
	b.nowMS = 5000
	report(auditor, 3, 1, market.OK)
	const bonus = 10 // a tenth of the treasury
	b.expectBalances(client, 4000-500-600-600, p1, 500+600+600+bonus)
	b.expectedTreasury += 100 - bonus
	b.checkAtEnd(func(s *market.State) error {
		o, _ := s.Offer(service, p1.Account)
		return checkEqual("stake", o.Stake, 499)
	})
}
