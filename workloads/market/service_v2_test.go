// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A provider's second offer changes the offer's lifetime and, at the next epoch boundary, its price.
func TestProviderChangesItsPrice(t *testing.T) {
	d := postService(testWithRules{t, 2}, ServicePost{SampleK: 10, Epochs: 9, MinStake: 100})
	state := func(name string) Offer {
		var o Offer
		queryWithProof(d.kit, &o, QueryOffer, d.id, accountNamed(name))
		return o
	}
	d.offer(OK, "p1", 500, 1000, 9000)
	d.offer(OK, "p1", 400, 1000, 9000) // the price can also change before the first epoch
	require.Equal(t, uint64(500), state("p1").Price)
	d.advanceTo(1000)
	require.Equal(t, uint64(400), state("p1").Price)
	require.Equal(t, uint32(1), d.account("p1").Open)

	d.offer(ErrStake, "p1", 600, 999, 9000) // the stake cannot decrease
	d.offer(ErrStake, "p1", 600, 5001, 9000)
	d.offer(OK, "p1", 600, 5000, 10_000)
	require.Zero(t, d.account("p1").FreeStake)
	require.Equal(t, Offer{
		Price: 400, Stake: 5000, State: OfferActive, LastTill: 101, Qs: 1, Q: [maxQualitySamples]uint16{9000}, Repriced: true, NextPrice: 600,
	}, state("p1"))
	d.advanceTo(2000)
	d.reportSample(OK, 0, 0)
	require.Equal(t, uint64(kitBalance+400), d.balance("p1"), "the epoch was agreed on for 400")
	require.Equal(t, uint64(600), state("p1").Price)
	d.offer(OK, "p1", 700, 5000, 9000)
	d.offer(OK, "p1", 600, 5000, 9000) // cancels the price change
	require.False(t, state("p1").Repriced)

	// A provider that becomes too expensive loses the service when its new price takes effect.
	d.offer(OK, "p2", 600, 5000, 9000)
	d.offer(OK, "p1", 1000, 5000, 9000)
	d.offer(ErrPrice, "p1", 1001, 5000, 9000)
	d.advanceTo(3000)
	require.Equal(t, accountNamed("p2"), d.activeProvider())
	d.offer(ErrStake, "p1", 100, 5000, 9000) // p1's ended offer still locks its stake
	d.reportSample(OK, 1, 0)
	require.Equal(t, uint64(kitBalance+1000), d.balance("p1"))

	// A provider leaves by offering for zero epochs.
	d.mustSend("p2", &ProviderOffer{d.id, 600, 5000, 9000, 0, ID{}})
	d.advanceTo(4000)
	require.Zero(t, d.activeProvider())
	d.checkReplay()
}

// A slashed provider can top up its stake, and must do so to change its offer.
func TestSlashedStakeCanBeToppedUp(t *testing.T) {
	d := postService(testWithRules{t, 2}, ServicePost{SampleK: 10, Epochs: 9, MinStake: 1000})
	d.offer(OK, "p1", 500, 1000, 9000)
	d.advanceTo(1000)
	d.advanceTo(2000)
	d.reportSample(OK, 0, 10)
	d.offer(ErrStake, "p1", 400, 800, 9000)
	d.offer(OK, "p1", 400, 1000, 9000)
	require.Equal(t, uint64(4000-200), d.account("p1").FreeStake)
	require.Equal(t, uint64(1000), d.s.Pot(PotOffers))
	d.checkReplay()
}

// withOrgs puts accounts into organisations.
func withOrgs(orgs map[string]string) func(*Genesis) {
	return func(g *Genesis) {
		of := make(map[uint64]uint32)
		for _, a := range g.Accounts {
			of[a.ID] = a.Org
		}
		for i := range g.Accounts {
			for name, other := range orgs {
				if g.Accounts[i].ID == accountNamed(name) {
					g.Accounts[i].Org = of[accountNamed(other)]
				}
			}
		}
	}
}

// A verifier cannot judge a service that its own organisation provides or buys.
func TestPartiesDoNotJudge(t *testing.T) {
	for _, party := range []string{"alice", "p1"} {
		for rules, want := range map[uint8]Code{1: OK, 2: ErrRole} {
			d := postService(testWithRules{t, rules}, ServicePost{SampleK: 10},
				withOrgs(map[string]string{"auditor": party}))
			d.offer(OK, "p1", 1000, 100, 9000)
			d.advanceTo(1000)
			d.advanceTo(2000)
			d.reportSample(want, 0, 0)
			d.checkReplay()

			a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, QBucket: 9000, Measurement: fill32(1), Counter: 1}, "broker"}
			k := newKit(testWithRules{t, rules}, withTEE, withOrgs(map[string]string{"carol": party}))
			k.advanceTo(100)
			require.Equal(t, want, k.do("carol", a.report(k.scheme, accountNamed("carol"))))

			if want != OK { // the same applies to TEE brokers
				want = ErrAttestation
			}
			k = newKit(testWithRules{t, rules}, withTEE, withOrgs(map[string]string{"broker": party}))
			k.advanceTo(100)
			require.Equal(t, want, k.do("carol", a.report(k.scheme, accountNamed("carol"))))
		}

		// The rule also applies to panels that were fixed before the provider was known.
		planned := func(g *Genesis) {
			g.Services = append(g.Services, GenesisService{
				ID: fill16(1), Client: accountNamed("alice"), Provider: accountNamed("p1"), Price: 1,
				Post: ServicePost{PriceMax: 1, EpochMS: 100, Epochs: 9, Mechanism: Voting},
			})
			g.Panels = append(g.Panels, GenesisPanel{fill16(1), 0, []uint64{accountNamed("v1"), accountNamed("v2")}},
				GenesisPanel{fill16(1), 1, []uint64{accountNamed("v1")}})
		}
		k := newV2Kit(t, planned, withOrgs(map[string]string{"v1": party}))
		k.advanceTo(100)
		j, _ := k.s.Judgement(fill16(1), 0)
		require.Equal(t, []uint64{accountNamed("v2")}, j.Panel)
		k.advanceTo(200)
		j, _ = k.s.Judgement(fill16(1), 1)
		require.NotEmpty(t, j.Panel, "others are drawn")
		require.NotContains(t, j.Panel, accountNamed("v1"))
		k.checkReplay()
	}
}

// A client's bound on the delay decides the verdict under every mechanism whose reports carry a delay.
func TestDelay(t *testing.T) {
	for delay, want := range map[uint16]Verdict{1: Pass, 200: Pass, 201: Fail} {
		d := postService(testWithRules{t, 2}, ServicePost{SampleK: 10, DelayMS: 200})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.advanceTo(1000)
		d.advanceTo(2000)
		d.reportSample(ErrQoS, 0, 0) // the report has no delay
		d.mustSend("auditor", &SampleReport{Service: d.id, K: 10, DelayMS: delay})
		require.Equal(t, want, d.judgement(0).Verdict)
		d.checkReplay()

		d = postService(testWithRules{t, 2}, ServicePost{Mechanism: Uptime, DelayMS: 200})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.advanceTo(1000)
		d.advanceTo(2000)
		d.mustReject(ErrQoS, "auditor", &UptimeReport{Service: d.id, UpMS: 1000, TotalMS: 1000})
		d.mustSend("auditor", &UptimeReport{Service: d.id, UpMS: 1000, TotalMS: 1000, DelayMS: delay})
		require.Equal(t, want, d.judgement(0).Verdict)

		k := newV2Kit(t, withTEE, func(g *Genesis) { g.Services[0].Post.DelayMS = 200 })
		k.advanceTo(100)
		a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, QBucket: 9000, Measurement: fill32(1), Counter: 1}, "broker"}
		k.mustReject(ErrQoS, "carol", a.report(k.scheme, accountNamed("carol")))
		a.p.DelayMS = delay
		forged := a.report(k.scheme, accountNamed("carol"))
		forged.DelayMS++
		k.mustReject(ErrAttestation, "carol", forged) // the enclave's signature covers the delay
		k.mustSend("carol", a.report(k.scheme, accountNamed("carol")))
		j, _ := k.s.Judgement(fill16(0x33), 0)
		require.Equal(t, want, j.Verdict)
	}
}

// An absent delay has a single encoding, and version 1 of the rules rejects the field.
func TestDelayHasOneEncoding(t *testing.T) {
	for _, p := range []Payload{&SampleReport{DelayMS: 7}, &AttestedVerdict{Verdict: Pass, DelayMS: 7}, &UptimeReport{DelayMS: 7}} {
		b, err := AppendPayload(nil, p)
		require.NoError(t, err)
		got, err := DecodePayload(p.Type(), b)
		require.NoError(t, err)
		require.Equal(t, p, got)
		_, err = DecodePayload(p.Type(), append(b[:len(b)-2], 0, 0))
		require.Error(t, err)
		_, err = DecodePayload(p.Type(), b[:len(b)-1])
		require.Error(t, err)
		require.Equal(t, ErrEncoding, newKit(t).do("auditor", p))
		require.NotEqual(t, ErrEncoding, newV2Kit(t).do("auditor", p))
	}
}

// Records with optional fields have a single canonical encoding.
func TestRecordsHaveOneEncoding(t *testing.T) {
	full := Account{Unbonds: 1, Last: &Receipt{Tx: fill32(1), Code: ErrFunds}, Keys: &KeyChange{First: Key{1}, Next: Key{2}, At: 3}}
	for _, r := range []Record{
		&Account{}, &full, &Account{Last: full.Last}, &Account{Keys: &KeyChange{First: Key{1}}}, &Account{Keys: &KeyChange{At: 1}},
		&Grant{Purchase: true}, &Grant{Sealed: string(make([]byte, SealedSize))}, &Offer{State: OfferActive}, &Offer{State: OfferActive, Repriced: true},
		&Channel{State: ChannelOpened}, &Channel{State: ChannelOpened, PayerKey: Key{1}}, &Readings{}, &Readings{[]Reading{{1, 2, -3, 4}}},
	} {
		c := codec{isEncoding: true}
		r.encodeOrDecode(&c)
		for i := range len(c.b) * 8 { // a flipped bit gives an invalid encoding or another record
			b := append([]byte(nil), c.b...)
			b[i/8] ^= 1 << (i % 8)
			d, again := codec{b: b}, codec{isEncoding: true}
			if r.encodeOrDecode(&d); d.isFullyDecoded() {
				r.encodeOrDecode(&again)
				require.Equal(t, b, again.b, "%T, bit %d", r, i)
			}
		}
	}
}
