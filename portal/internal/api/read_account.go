// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// incomes lists an account's income by day.
type incomes struct {
	Items []ledger.Income `doc:"Days of ledger time with an income. Amounts are before the marketplace's fee."`
	Since uint64          `doc:"Ledger time in ms since which the list is complete."`
}

func (s *server) addAccountRoutes() {
	registerGet(s, "accountOfKey", "/v1/accounts", "Find an account by its public key", func(in *struct {
		Key digest `query:"key" required:"true" doc:"Ed25519 public key."`
	},
	) (x account, err error) {
		ok := false
		s.ledger.View(func(v *ledger.View) {
			if x.Account, ok = v.Index.AccountOf(market.Key(in.Key)); ok {
				x.AccountRecord, _ = v.Account(x.Account)
			}
			x.Applied = v.Version()
		})
		if !ok {
			err = notFound("key", x.recordMeta)
		}
		return x, err
	})
	registerGet(s, "account", "/v1/accounts/{account}", "An account", func(in *struct {
		Account number `path:"account"`
		About
	},
	) (x account, err error) {
		x.Account = in.Account.Value
		x.AccountRecord, x.recordMeta, err = readRecord(s, "account", in.About, recordQuery[market.Account]{
			market.QueryAccount,
			[]any{x.Account},
			func(v *ledger.View) (market.Account, bool) { return v.Account(x.Account) },
		})
		return x, err
	})
	registerGet(s, "grantsOfAccount", "/v1/accounts/{account}/grants", "List an account's current and past access grants", func(in *OfAccount) (x page[grant], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.Held[in.Account.Value], in.Objects, func(id market.ID) (g grant, ok bool) {
				g.Object, g.Account = id, in.Account.Value
				g.GrantRecord, ok = v.Grant(id, g.Account)
				return g, ok
			})
		})
		return x, nil
	})
	registerGet(s, "devicesOfAccount", "/v1/accounts/{account}/devices", "List an account's devices", func(in *OfAccount) (x page[device], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.Owned[in.Account.Value], in.Objects, deviceReader(v)) })
		return x, nil
	})
	registerGet(s, "incomeOfAccount", "/v1/accounts/{account}/income", "List an account's income by day and source", func(in *struct {
		Account number `path:"account"`
	},
	) (x incomes, err error) {
		x.Items, x.Since = s.ledger.Income(in.Account.Value)
		return x, nil
	})
	registerGet(s, "channelsOfAccount", "/v1/accounts/{account}/channels", "List an account's payment channels, as payer or payee", func(in *OfAccount) (x page[channel], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.Channels[in.Account.Value], in.Objects, func(id market.ID) (c channel, ok bool) {
				c.Channel = id
				c.ChannelRecord, ok = v.Channel(id)
				return c, ok
			})
		})
		return x, nil
	})
	registerGet(s, "channel", "/v1/channels/{channel}", "Get a payment channel", func(in *struct {
		Channel object `path:"channel"`
		About
	},
	) (x channel, err error) {
		x.Channel = market.ID(in.Channel)
		x.ChannelRecord, x.recordMeta, err = readRecord(s, "channel", in.About, recordQuery[market.Channel]{
			market.QueryChannel,
			[]any{x.Channel},
			func(v *ledger.View) (market.Channel, bool) { return v.Channel(x.Channel) },
		})
		return x, err
	})
	registerGet(s, "grant", "/v1/grants/{object}/{account}", "Get an account's access grant for a topic or device", func(in *struct {
		Object  object `path:"object"`
		Account number `path:"account"`
		About
	},
	) (x grant, err error) {
		x.Object, x.Account = market.ID(in.Object), in.Account.Value
		x.GrantRecord, x.recordMeta, err = readRecord(s, "grant", in.About, recordQuery[market.Grant]{
			market.QueryGrant,
			[]any{x.Object, x.Account},
			func(v *ledger.View) (market.Grant, bool) { return v.Grant(x.Object, x.Account) },
		})
		return x, err
	})
}
