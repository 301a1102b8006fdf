// SPDX-License-Identifier: Apache-2.0

package stories

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// addVotingStory adds story AC7: a panel votes that a service failed, and the provider loses stake and reputation.
func (b *builder) addVotingStory() {
	client := b.addAccount("client", 3900, withOrg(1)) // another 1,100 are locked in the service's budget
	provider := b.addAccount("provider", 1000, withRoles(market.Provider), withOrg(2), func(a *market.GenesisAccount) { a.Rep = 9000 })
	service := repeatedByteID(0x77)
	scores := []uint32{0, 0, 12, 30, 30}
	votes := []market.Verdict{market.Fail, market.Pass, market.Fail, market.Fail, market.Fail}
	voters := make([]*market.Wallet, len(scores))
	panel := market.GenesisPanel{Service: service}
	for i, score := range scores {
		voters[i] = b.addAccount(fmt.Sprintf("v%d", i+1), 50, withRoles(market.Voter), withOrg(uint32(10+i)), func(a *market.GenesisAccount) {
			a.FreeStake, a.Score = 50, score
		})
		panel.Voters = append(panel.Voters, voters[i].Account)
	}
	b.genesis.Panels = append(b.genesis.Panels, panel)
	b.genesis.Services = append(b.genesis.Services, market.GenesisService{
		ID: service, Client: client.Account, Provider: provider.Account, Price: 1000, Stake: 1000, Q: 9000,
		Post: market.ServicePost{PriceMax: 1000, PanelFee: 100, EpochMS: 1000, Epochs: 1, Mechanism: market.Voting, Trust: 100},
	})

	const bucket = 12
	evidence := hashOf("evidence")
	b.nowMS = 1000 // the first epoch ends
	for i, v := range voters {
		seal := market.VoteSeal(service, 0, v.Account, votes[i], bucket, evidence, salt(v))
		b.addTx(fmt.Sprintf("v%d commits", i+1), v, &market.VerdictCommit{Service: service, Seal: seal}, market.OK)
	}
	b.addTx("a stranger commits", client, &market.VerdictCommit{Service: service}, market.ErrNotInPanel)
	b.nowMS = 1700
	for i, v := range voters {
		b.addTx(fmt.Sprintf("v%d reveals %s", i+1, votes[i]), v,
			&market.VerdictReveal{Service: service, Verdict: votes[i], QBucket: bucket, Evidence: evidence, Salt: salt(v)}, market.OK)
	}
	b.nowMS = 1750
	b.addTx("finalize", client, &market.VerdictFinalize{Service: service}, market.OK)
	b.addTx("finalize again", client, &market.VerdictFinalize{Service: service}, market.ErrNotDue)

	b.expectBalances(client, 4900, provider, 1000)
	b.expectedTreasury += 202
	b.checkAtEnd(func(s *market.State) error {
		j, _ := s.Judgement(service, 0)
		o, _ := s.Offer(service, provider.Account)
		p, _ := s.Account(provider.Account)
		errs := []error{checkEqual("verdict", j.Verdict, market.Fail), checkEqual("provider's stake", o.Stake, 800), checkEqual("provider's reputation", p.Rep, 6000)}
		for i, v := range voters {
			a, _ := s.Account(v.Account)
			errs = append(errs,
				checkEqual(fmt.Sprintf("wallet and stake of v%d", i+1), a.Balance+a.FreeStake, []uint64{118, 50, 118, 156, 156}[i]),
				checkEqual(fmt.Sprintf("score of v%d", i+1), a.Score, []uint32{1, 0, 13, 31, 31}[i]))
		}
		return errors.Join(errs...)
	})
}

// Parameters of the sampling story.
const (
	sampleEpochs         = 1000
	dataUnitsPerEpoch    = 120
	sampleSize           = 30
	expectedFailedEpochs = 817 // out of sampleEpochs, given badUnits
	cleanEpochs          = 50  // number of epochs of a second service, which has no bad units
)

var badUnits = map[uint32]bool{3: true, 17: true, 40: true, 66: true, 91: true, 118: true}

// sampleBeacon returns the random value that seeds an epoch's sample in this story.
func sampleBeacon(epoch uint32) market.Hash {
	return sha256.Sum256(binary.BigEndian.AppendUint32(nil, epoch))
}

// countSampledBadUnits counts the bad units in an epoch's sample.
func countSampledBadUnits(service market.ID, epoch uint32, bad map[uint32]bool) (fails uint16) {
	for _, unit := range market.Sample(service, epoch, sampleBeacon(epoch), dataUnitsPerEpoch, sampleSize) {
		if bad[unit] {
			fails++
		}
	}
	return fails
}

// buildSamplingStory builds story AC8: an auditor reports on 1,000 epochs.
func buildSamplingStory(b *builder) {
	client := b.addAccount("client", 0, withOrg(1))
	provider := b.addAccount("provider", 0, withRoles(market.Provider), withOrg(2))
	auditor := b.addAccount("auditor", 0, withRoles(market.Auditor), withOrg(3))
	service := repeatedByteID(0x11)
	b.genesis.Services = append(b.genesis.Services, market.GenesisService{
		ID: service, Client: client.Account, Provider: provider.Account, Price: 10, Q: 9000,
		Post: market.ServicePost{PriceMax: 12, PanelFee: 1, EpochMS: 1000, Epochs: sampleEpochs, Mechanism: market.Sampling, SampleK: sampleSize},
	})
	// A second service has no bad units.
	honest := b.addAccount("honest client", 0, withOrg(1))
	good := b.addAccount("honest provider", 0, withRoles(market.Provider), withOrg(4))
	clean := repeatedByteID(0x12)
	b.genesis.Services = append(b.genesis.Services, market.GenesisService{
		ID: clean, Client: honest.Account, Provider: good.Account, Price: 10, Q: 9000,
		Post: market.ServicePost{PriceMax: 12, PanelFee: 1, EpochMS: 1000, Epochs: cleanEpochs, Mechanism: market.Sampling, SampleK: sampleSize},
	})
	for e := range uint32(sampleEpochs) {
		b.nowMS = 1000 * (uint64(e) + 1)
		if e < cleanEpochs {
			b.addTx(fmt.Sprintf("report on clean epoch %d", e), auditor,
				&market.SampleReport{Service: clean, Epoch: e, K: sampleSize, Fails: countSampledBadUnits(clean, e, nil)}, market.OK)
		}
		if e == 0 {
			b.addTx("one unit short", auditor, &market.SampleReport{Service: service, Epoch: e, K: sampleSize - 1}, market.ErrSampleSize)
			b.addTx("not due", auditor, &market.SampleReport{Service: service, Epoch: 1, K: sampleSize}, market.ErrNotDue)
			b.addTx("no auditor", client, &market.SampleReport{Service: service, Epoch: e, K: sampleSize}, market.ErrRole)
		}
		b.addTx(fmt.Sprintf("report on epoch %d", e), auditor,
			&market.SampleReport{Service: service, Epoch: e, K: sampleSize, Fails: countSampledBadUnits(service, e, badUnits)}, market.OK)
	}
	const passed = sampleEpochs - expectedFailedEpochs
	b.expectBalances(client, 12*expectedFailedEpochs+2*passed, provider, 10*passed, auditor, sampleEpochs+cleanEpochs, honest, 2*cleanEpochs, good, 10*cleanEpochs)
	b.checkAtEnd(func(s *market.State) error {
		count := func(service market.ID, verdict market.Verdict) (n int) {
			for e := range uint32(sampleEpochs) {
				if j, ok := s.Judgement(service, e); ok && j.Verdict == verdict {
					n++
				}
			}
			return n
		}
		return errors.Join(checkEqual("FAIL verdicts", count(service, market.Fail), expectedFailedEpochs),
			checkEqual("FAIL verdicts without a bad unit", count(clean, market.Fail), 0),
			checkEqual("PASS verdicts without a bad unit", count(clean, market.Pass), cleanEpochs))
	})
}

// buildAttestationStory builds story AC9: a simulated enclave (TEE) gives the verdicts.
func buildAttestationStory(b *builder) {
	client := b.addAccount("client", 0, withOrg(1))
	provider := b.addAccount("provider", 0, withRoles(market.Provider), withOrg(2))
	reporter := b.addAccount("reporter", 0, withOrg(3))
	broker := b.addAccount("broker", 0, withRoles(market.TEEBroker), withOrg(4))
	service, m1, m2 := repeatedByteID(0x33), hashOf("m1"), hashOf("m2")
	const epochs = 6
	b.genesis.Services = append(b.genesis.Services, market.GenesisService{
		ID: service, Client: client.Account, Provider: provider.Account, Price: 1000, Q: 9000,
		Post: market.ServicePost{PriceMax: 1000, PanelFee: 5, EpochMS: 100, Epochs: epochs, Mechanism: market.TEE},
	})
	b.genesis.Brokers = append(b.genesis.Brokers, market.GenesisBroker{Account: broker.Account, Until: 500})
	b.genesis.Measurements = append(b.genesis.Measurements, market.GenesisMeasurement{Service: service, Measurement: m1})

	enclave, forger := seed("enclave"), seed("forger")
	report := func(epoch uint32, counter uint64, measurement market.Hash, brokerSeed [32]byte) *market.AttestedVerdict {
		key := market.Key(b.scheme.Public(enclave))
		return &market.AttestedVerdict{
			Service: service, Epoch: epoch, Verdict: market.Pass, QBucket: 9000, Measurement: measurement, Enclave: key, Counter: counter,
			BrokerSig:  market.Sig(b.scheme.Sign(brokerSeed, market.BrokerMessage(reporter.Account, service, key))),
			EnclaveSig: market.Sig(b.scheme.Sign(enclave, market.EnclaveMessage(service, epoch, counter, market.Pass, 9000, measurement))),
		}
	}
	paid := func(amount uint64) {
		b.checkNow(func(s *market.State) error { return checkBalance(s, provider, amount) })
	}
	b.nowMS = 100
	b.addTx("counter 1", reporter, report(0, 1, m1, broker.Seed), market.OK)
	paid(1000)
	b.addTx("the same report under a new nonce", reporter, report(0, 1, m1, broker.Seed), market.ErrCounterReplay)
	b.nowMS = 200
	b.addTx("another build", reporter, report(1, 2, m2, broker.Seed), market.ErrMeasurement)
	b.addTx("enclave not signed by the broker", reporter, report(1, 2, m1, forger), market.ErrAttestation)
	tampered := report(1, 2, m1, broker.Seed)
	tampered.Counter = 3
	b.addTx("counter changed after signing", reporter, tampered, market.ErrAttestation)
	b.nowMS = 499 // epoch 3 has awaited its verdict since time 400
	b.addTx("broker still valid", reporter, report(3, 2, m1, broker.Seed), market.OK)
	paid(2000)
	b.nowMS = 500
	b.addTx("broker revoked", reporter, report(4, 3, m1, broker.Seed), market.ErrAttestation)
	b.nowMS = 700 // epochs without an attested verdict are settled as None
	b.expectBalances(client, 4*1005, provider, 2000, reporter, 10)
	b.checkNow(func(s *market.State) error {
		v, _ := s.Service(service)
		return checkEqual("service state", v.State, market.ServiceEnded)
	})
}

// buildUptimeStory builds story AC10: a third party measures whether a service has 99 % uptime.
func buildUptimeStory(b *builder) {
	client := b.addAccount("client", 0, withOrg(1))
	provider := b.addAccount("provider", 0, withRoles(market.Provider), withOrg(2))
	auditor := b.addAccount("auditor", 0, withRoles(market.Auditor), withOrg(3))
	friend := b.addAccount("friend", 0, withRoles(market.Auditor), withOrg(2))
	service := repeatedByteID(0x55)
	const total = 86_400_000
	b.genesis.Services = append(b.genesis.Services, market.GenesisService{
		ID: service, Client: client.Account, Provider: provider.Account, Price: 1000, Q: 9900,
		Post: market.ServicePost{PriceMax: 1000, UptimeBps: 9900, EpochMS: total, Epochs: 4, Mechanism: market.Uptime},
	})
	ups := []uint64{85_536_000, 85_535_999, 85_540_000, 85_000_000}
	verdicts := []market.Verdict{market.Pass, market.Fail, market.Pass, market.Fail}
	for e, up := range ups {
		report := &market.UptimeReport{Service: service, Epoch: uint32(e), UpMS: up, TotalMS: total}
		b.nowMS = total * (uint64(e) + 1)
		b.addTx("report of the provider's organisation", friend, report, market.ErrRole)
		if e > 0 {
			overlap := &market.UptimeReport{Service: service, Epoch: uint32(e) - 1, UpMS: total, TotalMS: total}
			b.addTx("report overlapping the previous window", auditor, overlap, market.ErrReportGap)
		}
		b.addTx(fmt.Sprintf("%d of %d ms", up, total), auditor, report, market.OK)
	}
	b.expectBalances(client, 2000, provider, 2000)
	b.checkAtEnd(func(s *market.State) error {
		var errs []error
		for e, v := range verdicts {
			j, _ := s.Judgement(service, uint32(e))
			errs = append(errs, checkEqual(fmt.Sprintf("verdict on epoch %d", e), j.Verdict, v))
		}
		return errors.Join(errs...)
	})
}

// buildProvidersStory covers competition for a service. The first provider fails and is replaced at once, and the
// second provider loses the service to a cheaper offer. The ledger makes both changes automatically.
func buildProvidersStory(b *builder) {
	client := b.addAccount("client", 5000, withOrg(1))
	auditor := b.addAccount("auditor", 0, withRoles(market.Auditor), withOrg(9))
	p := make([]*market.Wallet, 3)
	for i := range p {
		p[i] = b.addAccount(fmt.Sprintf("p%d", i+1), 0, withRoles(market.Provider), withOrg(uint32(2+i)), func(a *market.GenesisAccount) { a.FreeStake = 1000 })
	}
	b.addTx("service", client, &market.ServicePost{
		PriceMax: 1000, EpochMS: 1000, Epochs: 4, Mechanism: market.Sampling, SampleK: 10, HystBps: 1000, Budget: 4000,
	}, market.OK)
	service := market.ServiceID(chainID, client.Account, client.Nonce)
	offer := func(i int, price uint64) {
		b.addTx(fmt.Sprintf("p%d offers it for %d", i+1, price), p[i], &market.ProviderOffer{Service: service, Price: price, Stake: 1000, Q: 9000, TTLEpochs: 9}, market.OK)
	}
	report := func(epoch uint32, fails uint16) {
		b.addTx(fmt.Sprintf("%d bad units in epoch %d", fails, epoch), auditor, &market.SampleReport{Service: service, Epoch: epoch, K: 10, Fails: fails}, market.OK)
	}
	serves := func(i int) {
		b.checkNow(func(s *market.State) error {
			v, _ := s.Service(service)
			return checkEqual("provider", v.Active, p[i].Account)
		})
	}
	offer(0, 500)
	offer(1, 600)
	b.nowMS = 1000
	serves(0)
	b.nowMS = 2000
	report(0, 3)
	serves(1)
	b.nowMS = 3000
	report(1, 0)
	offer(2, 300)
	serves(1)
	b.nowMS = 4000
	report(2, 0)
	serves(2)
	b.nowMS = 5000
	report(3, 0)
	// The treasury receives the 200 slashed from p1, and pays a tenth of its balance for each passed epoch.
	b.expectBalances(client, 3500, p[0], 0, p[1], 600+20+600+18, p[2], 300+16)
	b.expectedTreasury += 200 - 20 - 18 - 16
	b.checkAtEnd(func(s *market.State) error {
		v, _ := s.Service(service)
		o, _ := s.Offer(service, p[0].Account)
		a, _ := s.Account(p[0].Account)
		return errors.Join(checkEqual("service state", v.State, market.ServiceEnded), checkEqual("stake of p1", o.Stake, 800), checkEqual("reputation of p1", a.Rep, 3333))
	})
}
