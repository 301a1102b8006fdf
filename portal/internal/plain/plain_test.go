// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"encoding/json"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/quick"

	"github.com/danielgtaylor/huma/v2"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

// requireMatchesSchema requires a JSON value to match the schema of its type.
func requireMatchesSchema(t *testing.T, s *Schemas, v any, text []byte) {
	t.Helper()
	var parsed any
	require.NoError(t, json.Unmarshal(text, &parsed), "%s", text)
	var res huma.ValidateResult
	huma.Validate(s, s.Schema(reflect.TypeOf(v), true, ""), huma.NewPathBuffer(nil, 0), huma.ModeWriteToServer, parsed, &res)
	require.Empty(t, res.Errors, "%s", text)
}

// The payloads and records of every story survive a round trip through JSON.
func TestStoriesRoundTrip(t *testing.T) {
	scheme := auth.ModelledApp(1)
	all, err := stories.All(scheme)
	require.NoError(t, err)
	s := NewSchemas()
	seen := map[market.Type]bool{}
	roundTrip := func(v, again any) {
		text := Append(nil, v)
		requireMatchesSchema(t, s, v, text)
		require.NoError(t, Unmarshal(text, again), "%s", text)
		require.Equal(t, string(text), string(Append(nil, again)))
	}
	for _, st := range all {
		state, err := market.New(st.Genesis)
		require.NoError(t, err)
		for i, step := range st.Steps {
			state.Apply(step.Tx, func(c protocols.SigCheck) bool { return scheme.Verify(c.Key, c.Message, c.Signature) })
			x, p, err := market.DecodeTx(step.Tx)
			if err != nil || i > 200 && seen[x.Type] {
				continue
			}
			seen[x.Type] = true
			text := Append(nil, p)
			requireMatchesSchema(t, s, p, text)
			again, err := Payload(x.Type, text)
			require.NoError(t, err, "%s", text)
			body, err := market.AppendPayload(nil, again)
			require.NoError(t, err)
			require.Equal(t, x.Payload, body, "%s", text)
			roundTrip(x.Envelope, new(market.Envelope))
		}
		state.Rows(&market.Watcher{
			Account:   func(_ uint64, _, r *market.Account) { roundTrip(r, new(market.Account)) },
			Model:     func(_ market.ID, _, r *market.Model) { roundTrip(r, new(market.Model)) },
			Device:    func(_ market.ID, _, r *market.Device) { roundTrip(r, new(market.Device)) },
			Auction:   func(_ market.ID, _, r *market.Auction) { roundTrip(r, new(market.Auction)) },
			Bid:       func(_ market.ID, _ uint64, _, r *market.Bid) { roundTrip(r, new(market.Bid)) },
			Grant:     func(_ market.ID, _ uint64, _, r *market.Grant) { roundTrip(r, new(market.Grant)) },
			Topic:     func(_ market.ID, _, r *market.Topic) { roundTrip(r, new(market.Topic)) },
			Service:   func(_ market.ID, _, r *market.Service) { roundTrip(r, new(market.Service)) },
			Offer:     func(_ market.ID, _ uint64, _, r *market.Offer) { roundTrip(r, new(market.Offer)) },
			Judgement: func(_ market.ID, _ uint32, _, r *market.Judgement) { roundTrip(r, new(market.Judgement)) },
			Channel:   func(_ market.ID, _, r *market.Channel) { roundTrip(r, new(market.Channel)) },
		})
		totals := state.Totals()
		roundTrip(totals, new(market.Totals))
	}
	require.Greater(t, len(seen), 20)
}

// The JSON of a random payload loses no information.
func TestRandomPayloadsRoundTrip(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for _, kind := range market.Types() {
		for range 20 {
			v, ok := quick.Value(reflect.TypeOf(market.NewPayload(kind)).Elem(), r)
			require.True(t, ok)
			p := reflect.New(v.Type())
			p.Elem().Set(v)
			if open, is := p.Interface().(*market.AccountOpen); is {
				open.Roles &= 1<<len(accountRoles) - 1 // other bits cannot be encoded
			}
			again, err := Payload(kind, Append(nil, p.Interface()))
			require.NoError(t, err)
			require.Equal(t, string(Append(nil, p.Interface())), string(Append(nil, again)))
			if want, err := market.AppendPayload(nil, p.Interface().(market.Payload)); err == nil {
				got, err := market.AppendPayload(nil, again)
				require.NoError(t, err)
				require.Equal(t, want, got, kind)
			}
		}
	}
}

// The names of fields are part of the interface: clients in other languages are written against them.
func TestFieldNames(t *testing.T) {
	names := func(kind market.Type) string {
		var list []string
		for _, f := range shapeOf(reflect.TypeOf(market.NewPayload(kind)).Elem()).fields {
			list = append(list, f.name)
		}
		return strings.Join(list, " ")
	}
	want := `accountOpen: key scheme roles org; accountRekey: account key scheme; rekeyObject: key; deviceDescribe: device tdHash lat lon caps attrs; transfer: to amount memo; clockTick: reports idleMs; beaconReveal: epoch commitNext reveal; paramSet: key value effectiveAt; modelPut: model tdSchema class caps; deviceRegister: deviceKey model tdHash lat lon caps attrs; deviceCheckIn: device flags minPrice hourPrice term windowMs; gatewaySet: device gateway; deviceRekey: device key; deviceCheckOut: device; ownershipTransfer: device prevLink to price grantsUntil; deviceRevoke: device reason; anchorReadings: site slot slotMs count root sum min max; readingAppend: device seq time value unit; auctionOpen: device kind mode reserve bond term commitUntil revealUntil payMs; auctionBatchOpen: kind mode maxPrice bond term commitUntil revealUntil payMs devices; bidCommit: auction commitment lock; bidReveal: auction amount salt; bidOpen: auction amount; auctionClose: auction; awardPay: auction amount; keyDeliver: auction sealedKey keyHash; awardCancel: auction; topicPut: device topic kind unitPrice unitMs minUnits; accessBuy: topic units maxTotal cred unitMs payee; servicePost: specHash qMin delayMs uptimeBps priceMax epochMs epochs mechanism trust sampleK minStake hystBps panelFee budget auditor intervalMs hire resolution district quorum device; providerOffer: service price stake q ttlEpochs device; verdictCommit: service epoch seal; verdictReveal: service epoch verdict qBucket evidence salt cause; sampleReport: service epoch k fails evidenceRoot delayMs cause; attestedVerdict: service epoch verdict qBucket measurement enclave counter brokerSig enclaveSig delayMs cause; verdictFinalize: service epoch; uptimeReport: service epoch upMs totalMs delayMs cause; stakeDeposit: amount; stakeWithdraw: amount; channelOpen: payee deposit settleMs price; channelDeposit: channel amount; channelClaim: channel cum payerSig; channelStartSettle: channel; channelSettle: channel`
	for _, line := range strings.Split(want, "; ") {
		name, fields, _ := strings.Cut(line, ": ")
		kind, err := Named[market.Type](name)
		require.NoError(t, err)
		require.Equal(t, fields, names(kind), name)
	}
}

func TestDecodingErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		`{"to":"2","amout":"5"}`:            `there is no field "amout"; did you mean "amount"?`,
		`{"to":"2","amount":-5}`:            `amount: -5 is not a decimal number`,
		`{"amount":9007199254740993}`:       `amount: 9007199254740993 exceeds 2^53`,
		`{"amount":1.5}`:                    `amount: 1.5 is not a decimal number`,
		`{"amount":null}`:                   `amount: null is not a decimal number`,
		`[]`:                                `expected a JSON object`,
		`{"to":`:                            `this is not JSON`,
		`{"memo":"base64url:!"}`:            `memo: "!" is not base64url`,
		`{"amount":"99999999999999999999"}`: `not a decimal number`,
	} {
		_, err := Payload(market.TypeTransfer, []byte(text))
		require.ErrorContains(t, err, want, text)
	}
	_, err := Payload(market.TypeAuctionOpen, []byte(`{"kind":"first"}`))
	require.ErrorContains(t, err, `kind: "first" is not one of firstPrice, secondPrice, english`)
	_, err = Payload(market.TypeAuctionOpen, []byte(`{"device":"00"}`))
	require.ErrorContains(t, err, `device: "00" is not 16 bytes in hex`)
	_, err = Payload(market.TypeAccountOpen, []byte(`{"roles":["owner"]}`))
	require.ErrorContains(t, err, `roles: "owner" is not one of registrar, oem`)
}

// A memo is untrusted text: its JSON contains no markup, and decodes to the same bytes.
func TestMemo(t *testing.T) {
	for _, memo := range []string{"rent", `</script><b>"`, "\xff\x00", "base64url:cmVudA", ""} {
		text := Append(nil, &market.Transfer{To: 1, Memo: []byte(memo)})
		require.NotContains(t, string(text), "<")
		p, err := Payload(market.TypeTransfer, text)
		require.NoError(t, err)
		require.Equal(t, memo, string(p.(*market.Transfer).Memo))
	}
	p, err := Payload(market.TypeTransfer, []byte(`{"to":2,"amount":"18446744073709551615","memo":"rent"}`))
	require.NoError(t, err)
	require.Equal(t, &market.Transfer{To: 2, Amount: 1<<64 - 1, Memo: []byte("rent")}, p)
}

// Sealed bytes are encoded as binary data, although the ledger stores them in a string.
func TestSealedBytes(t *testing.T) {
	g := market.Grant{Sealed: "\xff\x00<"}
	text := Append(nil, g)
	require.Contains(t, string(text), `"sealed":"_wA8"`)
	var back market.Grant
	require.NoError(t, Unmarshal(text, &back))
	require.Equal(t, g, back)
}
