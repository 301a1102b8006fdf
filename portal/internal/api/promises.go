// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// readingOffer holds the terms on which a device sells single sensor readings.
type readingOffer struct {
	Payee    uint64 `doc:"The device's own account."`
	Price    uint64 `doc:"Tokens per reading."`
	SettleMS uint64 `doc:"Recommended settlement period of a channel."`
	Owner    uint64 `json:"owner,omitempty" doc:"The account that a new channel pays, from rules version 6."`
}

// promise is a payer's signed promise to pay a cumulative amount through a payment channel.
type promise struct {
	Cum       uint64     `doc:"Total amount promised on this channel."`
	Signature market.Sig `doc:"The payer's signature of BFTMKT/promise/v1, chain u32, channel and cum u64."`
}

type promiseRequest struct {
	Channel object `path:"channel"`
	Body    promise
}

// readingSale is a device's answer to a promise. It includes the last sensor reading that the device sold.
type readingSale struct {
	Cum       uint64     `doc:"The largest promise that the device holds."`
	Signature market.Sig `doc:"Your signature of that promise. Verify it before you promise more."`
	Device    market.ID
	Price     uint64 `doc:"Amount that the next promise must add."`
	Count     uint64 `doc:"Readings sold on this channel."`
	Value     string `doc:"The last reading sold, as a decimal number."`
	Time      uint64 `doc:"Unix time of that reading in ms, by the device's clock."`
}

func (s *server) addPromiseRoutes() {
	s.options.Relay = cmp.Or(s.options.Relay, new(devicerelay.Relay))
	s.mux.HandleFunc("GET /v1/devices/{device}/seller", s.serveSellerConnection)
	registerGet(s, "readingOffer", "/v1/devices/{device}/offer", "Get a device's price for single readings", func(in *struct {
		Device object `path:"device"`
	},
	) (readingOffer, error) {
		return s.readingOffer(market.ID(in.Device))
	})
	post := func(name, path, summary, description string) {
		registerTrusted(s, huma.Operation{
			OperationID: name, Method: http.MethodPost, Path: "/v1/channels/{channel}/" + path, Summary: summary,
			Description: description, MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow,
			RejectUnknownQueryParameters: true,
		}, func(ctx context.Context, in *promiseRequest) (*bodyResponse[readingSale], error) {
			return s.relayPromise(ctx, in, path == "close")
		})
	}
	post("promise", "promises", "Buy one reading with an off-ledger promise",
		"A promise that adds the price buys a new reading. A repeated or smaller promise, such as 0, costs nothing "+
			"and returns the last sale. After status 429 or 503, resend the same promise.")
	post("closeChannel", "close", "Ask the device to claim a channel now",
		"Send the promise of 0. The device's claim refunds the rest of the deposit.")
}

// deviceAccount returns a device's key and the account with that key.
func (s *server) deviceAccount(id market.ID) (key market.Key, account uint64, p *problem) {
	s.ledger.View(func(v *ledger.View) {
		d, exists := v.Device(id)
		key = d.Key
		account, _ = v.Index.AccountOf(key)
		if !exists || d.Revoked {
			p = &problem{Status: http.StatusNotFound, Detail: fmt.Sprintf(
				"device %x does not exist or was revoked; the page /channels lists devices that sell readings", id)}
		}
	})
	return key, account, p
}

func (s *server) deviceInPath(r *http.Request) (id market.ID, key market.Key, account uint64, p *problem) {
	b, err := hex.DecodeString(r.PathValue("device"))
	if err != nil || len(b) != len(id) {
		return id, key, 0, &problem{Status: http.StatusBadRequest, Detail: "a device ID has 32 hexadecimal digits"}
	}
	key, account, p = s.deviceAccount(market.ID(b))
	return market.ID(b), key, account, p
}

func (s *server) serveSellerConnection(w http.ResponseWriter, r *http.Request) {
	switch id, key, account, p := s.deviceInPath(r); {
	case p != nil:
		writeProblem(w, p)
	case account == 0:
		writeProblem(w, &problem{Status: http.StatusForbidden, Detail: "the device needs an account with its own key"})
	default:
		s.options.Relay.Serve(w, r, id, key, account)
	}
}

// connectedSeller returns the connected device that has the given account as its own account, or nil. If the device
// logged in with a key that has since been replaced, connectedSeller closes the connection and returns nil.
func (s *server) connectedSeller(account uint64) *devicerelay.Seller {
	if seller := s.options.Relay.Seller(account); seller != nil {
		if key, _, _ := s.deviceAccount(seller.Device); seller.Authorize(key) {
			return seller
		}
	}
	return nil
}

// payeeOwner returns the device's owner, who receives the payments of a new channel to the device. Before
// deviceKeyRulesVersion, channels do not pay the owner, and the result is 0.
func (s *server) payeeOwner(device market.ID) (owner uint64) {
	s.ledger.View(func(v *ledger.View) {
		if d, _ := v.Device(device); v.Param(market.RulesVersion) >= deviceKeyRulesVersion {
			owner = d.Owner
		}
	})
	return owner
}

func (s *server) readingOffer(device market.ID) (x readingOffer, err error) {
	_, account, p := s.deviceAccount(device)
	if p != nil {
		return x, p
	}
	seller := s.connectedSeller(account)
	if seller == nil || seller.Price == 0 {
		return x, &problem{Status: http.StatusNotFound, Detail: fmt.Sprintf(
			"device %x sells no single readings at this portal now; it must run with --reading-price", device)}
	}
	x.Payee, x.Price, x.Owner = account, seller.Price, s.payeeOwner(device)
	s.ledger.View(func(v *ledger.View) {
		x.SettleMS = max(v.Param(market.ChannelSettleMS), v.Param(market.SMin), uint64(devicerelay.MinSettle.Milliseconds()))
	})
	return x, nil
}

// payableChannel returns an open payment channel, with PayerKey set to the key that signs the channel's payment
// promises.
func (s *server) payableChannel(id market.ID) (c market.Channel, err error) {
	s.ledger.View(func(v *ledger.View) {
		var ok bool
		if c, ok = v.Channel(id); !ok {
			err = notFound("channel", recordMeta{Applied: v.Version()})
			return
		}
		if c.State != market.ChannelOpened {
			err = &problem{Status: http.StatusConflict, Detail: "the channel is " + plain.Name(c.State) + "; open a new one"}
		}
		payer, _ := v.Account(c.Payer)
		if payer.Keys != nil {
			c.PayerKey = cmp.Or(c.PayerKey, payer.Keys.First)
		}
		c.PayerKey = cmp.Or(c.PayerKey, payer.Key)
	})
	return c, err
}

func (s *server) relayPromise(ctx context.Context, in *promiseRequest, closing bool) (*bodyResponse[readingSale], error) {
	p := market.Promise{Channel: market.ID(in.Channel), Cum: in.Body.Cum, Sig: in.Body.Signature}
	var c market.Channel
	var err error
	if untrusted := s.whenTrusted(ctx, func() { c, err = s.payableChannel(p.Channel) }); untrusted != nil {
		return nil, untrusted
	}
	if err != nil {
		return nil, err
	}
	seller := s.connectedSeller(c.Payee)
	if seller == nil {
		return nil, &problem{
			Status: http.StatusServiceUnavailable, retryAfter: time.Second,
			Detail: "the device is not connected to this portal; retry later, or close the channel",
		}
	}
	if _, _, revoked := s.deviceAccount(seller.Device); revoked != nil && !closing {
		return nil, revoked
	}
	if c.Owner != 0 && c.Owner != s.payeeOwner(seller.Device) && !closing {
		return nil, &problem{
			Status: http.StatusConflict, Detail: "the channel pays a former owner of the device; close it and open a new one",
		}
	}
	r := seller.Call(ctx, &devicerelay.Request{
		Promise: p.Append(nil), PayerKey: c.PayerKey[:], Deposit: c.Deposit, SettleMS: c.SettleMS, Close: closing,
	})
	if x := r.Refusal; x != nil && x.Status >= http.StatusBadRequest && x.Status <= http.StatusServiceUnavailable {
		return nil, &problem{Status: x.Status, Detail: x.Detail}
	}
	best, err := market.DecodePromise(r.Promise)
	if err != nil || best.Cum > c.Deposit {
		return nil, &problem{Status: http.StatusBadGateway, Detail: "the device's reply is invalid; close the channel"}
	}
	now := s.options.Now()
	paid := time.UnixMilli(min(now.UnixMilli(), int64(r.Time)))
	if r.Sold {
		paid = now
		s.readLimits.refund(clientAddress(ctx), now)
	}
	s.options.Relay.Record(p.Channel, devicerelay.Payment{Count: r.Count, Cum: best.Cum, Time: paid})
	return &bodyResponse[readingSale]{readingSale{
		best.Cum, best.Sig, seller.Device, seller.Price, r.Count, strconv.FormatFloat(r.Value, 'f', -1, 64), r.Time,
	}}, nil
}
