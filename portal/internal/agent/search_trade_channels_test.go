// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/workloads/market"
)

// tradePayment is the opponents' view of a channel to an honest device.
type tradePayment struct {
	key                     [32]byte
	promisedTotal, readings uint64
}

// playChannelSeller sells readings to opponents. Each reading must be paid for, unless the channel's total is below the
// fee for claiming it. The test bypasses the WebSocket relay, which would need a network.
func playChannelSeller(r *tradeRound) {
	const funds, price = 10_000, 3
	key, owner := r.newKey(), r.newAccount(r.newKey(), funds)
	r.newDevice(key, owner)
	payee := r.newAccount(key, funds)
	d := &Device{Portal: r.urls, Key: key, ReadingPrice: price, Promises: filepath.Join(r.t.TempDir(), "promises")}
	if r.IntN(2) == 0 {
		d.Owner = new(r.keys[owner])
	}
	payments, requests := map[market.ID]*tradePayment{}, make(chan *devicerelay.Request, 16)
	open := func() {
		payer := r.drawOpponent()
		p := &market.ChannelOpen{
			Payee: r.oneOf(payee, payee, payee, r.drawOpponent()), Deposit: r.drawNumber(0, 7, 100, 100),
			SettleMS: r.oneOf(msPerHour, msPerHour, msPerHour, msPerHour, msPerHour, 2*dayMS, 1<<62, r.drawNumber(msPerHour)),
		}
		if r.send(payer, p) {
			id := r.account(payer).Last.Made
			r.channels, payments[id] = append(r.channels, id), &tradePayment{key: r.keys[payer]}
		}
	}
	onChannel := func(move func(market.ID, market.Channel)) func() {
		return func() {
			if n := len(r.channels); n > 0 {
				id := r.channels[n-1-r.IntN(min(n, 4))]
				c, _ := r.state().Channel(id)
				move(id, c)
			}
		}
	}
	promise := onChannel(func(id market.ID, c market.Channel) {
		x := payments[id]
		signer := x.key
		payer, _ := r.state().Account(c.Payer)
		if payer.Keys != nil {
			c.PayerKey = cmp.Or(c.PayerKey, payer.Keys.First)
		}
		c.PayerKey = cmp.Or(c.PayerKey, payer.Key)
		switch {
		case len(r.faults) > 0 && r.IntN(3) == 0:
			r.coverage["portal: false channel terms"]++
			if c.Deposit, c.SettleMS = r.oneOf(c.Deposit, 1000), msPerHour; r.IntN(2) == 0 {
				signer = r.newKey()
				c.PayerKey = r.scheme.Public(signer)
			}
		case c.State != market.ChannelOpened || c.Payee != payee:
			return
		}
		p := market.SignPromise(r.scheme.AppScheme, signer, tradeChain, id,
			r.drawNumber(0, x.promisedTotal+price, x.promisedTotal+price))
		select {
		case requests <- &devicerelay.Request{
			Promise: p.Append(nil), PayerKey: c.PayerKey[:], Deposit: c.Deposit, SettleMS: c.SettleMS, Close: r.IntN(12) == 0,
		}:
		default:
		}
	})
	tracked, claimAll := 0, false
	serve := func(ctx context.Context, s *seller) {
		defer s.file.close()
		for claims := time.Tick(claimInterval); ctx.Err() == nil; {
			var sale devicerelay.Reply
			select {
			case q := <-requests:
				s.offerReading(1)
				sale = s.handleRelayRequest(ctx, q)
			case now := <-claims:
				r.mu.Lock()
				if claimAll {
					now = now.Add(25 * time.Hour)
				}
				r.mu.Unlock()
				_ = s.claimDueChannels(ctx, now)
			case <-ctx.Done():
			}
			r.mu.Lock()
			if tracked = len(s.channels); sale.Sold {
				p, _ := market.DecodePromise(sale.Promise)
				payments[p.Channel].promisedTotal = p.Cum
				payments[p.Channel].readings++
				r.coverage["reading sold"]++
				r.changedAt = time.Now()
			}
			r.mu.Unlock()
		}
	}
	r.start("seller", func(ctx context.Context) error {
		s, err := newSeller(ctx, d)
		if err == nil {
			go serve(ctx, s)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.moves = append(r.moves, open, promise, promise)
			r.allowMoves(open, r.rekey, onChannel(func(id market.ID, c market.Channel) {
				r.send(c.Payer, &market.ChannelStartSettle{Channel: id})
			}), onChannel(func(id market.ID, c market.Channel) {
				r.send(c.Payer, &market.ChannelDeposit{Channel: id, Amount: r.drawNumber(3)})
			}))
		}
		return err
	})
	r.finish(70 * time.Second)
	r.movesLeft, claimAll = 0, true // claim all channels, as the seller does after a day without a purchase
	r.finish(70 * time.Second)
	paying := 0
	for id, x := range payments {
		c, _ := r.state().Channel(id)
		if x.readings > 0 {
			paying++
			r.check(c.Payee == payee && (c.Paid >= x.readings*price || x.promisedTotal < r.fee), "%d readings for %+v",
				x.readings, c)
		}
	}
	r.check(tracked <= paying, "the device tracks %d channels, of which %d paid", tracked, paying)
	r.check(r.account(owner).Balance+r.account(payee).Balance >= 2*funds, "claims cost more than they earned")
}

// playChannelPayer buys readings from a hostile device. Each requested reading must cost at most the price at which the
// channel was opened. The refund must take at most the ledger's settlement period.
func playChannelPayer(r *tradeRound) {
	const funds, deposit, price = 1000, 600, 3
	key, owner := r.newKey(), r.drawOpponent()
	device, payee, payer := r.newDevice(key, owner), r.newAccount(key, funds), r.newAccount(r.newKey(), funds)
	var held []market.Promise
	var best market.Promise
	asked, honesty, payerKey := uint64(0), int(r.oneOf(1, 2, 10)), r.keys[payer]
	// A hostile portal can block the payer, because readings arrive only through the portal in use.
	r.mayHang = len(r.faults) > 0
	r.device = func(w http.ResponseWriter, q *http.Request) {
		if q.Method == http.MethodGet {
			fmt.Fprintf(w, `{"payee":"%d","price":"%d","settleMs":"%d","owner":"%d"}`, payee, price, 2*dayMS, owner)
			return
		}
		var in struct {
			Cum       uint64 `json:",string"`
			Signature string
		}
		_ = json.NewDecoder(q.Body).Decode(&in)
		signature, _ := hex.DecodeString(in.Signature)
		id, _ := ParseID(strings.Split(q.URL.Path, "/")[3])
		p := market.Promise{Channel: id, Cum: in.Cum, Sig: market.Sig(signature)}
		if held = append(held, p); p.Cum >= best.Cum {
			best = p
		}
		p, quote := best, uint64(price)
		switch {
		case r.IntN(honesty) != 0:
		case in.Cum > 0 && r.IntN(3) > 0:
			r.coverage["device keeps a promise and refuses"]++
			w.WriteHeader(int(r.oneOf(http.StatusPaymentRequired, http.StatusServiceUnavailable)))
		case r.IntN(2) == 0:
			p = held[r.IntN(len(held))]
		default:
			p.Cum, quote = r.drawNumber(p.Cum, p.Cum, p.Cum+100), r.drawNumber(1, price, 100)
		}
		fmt.Fprintf(w, `{"cum":"%d","signature":"%x","price":"%d"}`, p.Cum, p.Sig, quote)
	}
	r.movesLeft = min(r.movesLeft, 20)
	r.allowMoves(func() { r.send(r.oneOf(payee, owner), best.Claim()) })
	r.start("channel", func(ctx context.Context) error {
		c := client.New(r.urls)
		a, err := c.Account(ctx, payerKey)
		if err != nil {
			return err
		}
		offer, err := c.ReadingOffer(ctx, device)
		if err != nil {
			return err
		}
		channel, err := a.OpenChannel(ctx, offer, deposit)
		if err != nil {
			return err
		}
		if list, _ := a.Channels(ctx); len(list) > 0 { // as "channel pay DEVICE" does
			channel = list[0]
		}
		for n := 0; n < 5 && err == nil; n++ {
			r.mu.Lock()
			asked++
			r.mu.Unlock()
			_, err = channel.Pay(ctx)
		}
		return channel.Close(ctx)
	})
	r.finish(0)
	r.check(r.feesCharged <= 2, "one channel took %d transactions", r.feesCharged)
	if len(r.acceptedPayloads) == 0 {
		return
	}
	opened := r.acceptedPayloads[0].(*market.ChannelOpen)
	r.check(opened.Payee == payee && opened.SettleMS <= 2*dayMS, "opened %+v", opened)
	r.check(best.Cum <= asked*opened.Price, "promised %d for %d readings at %d", best.Cum, asked, opened.Price)
	if r.runningPrograms == 0 {
		r.channels = append(r.channels, market.ChannelID(tradeChain, payer, payee, 1))
		r.finish(0)
		r.check(r.account(payer).Balance+best.Cum+r.feesCharged*r.fee >= funds, "the deposit was not refunded")
	}
}
