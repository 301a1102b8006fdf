// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// sample lists the units of a provider's data that were drawn for an auditor to check.
type sample struct {
	Units   []uint32 `doc:"Indexes of the units among those that the provider anchored, in the order in which they were drawn."`
	Applied uint64
}

func (s *server) addServiceRoutes() {
	s.addServiceFrameRoutes()
	registerGet(s, "services", "/v1/services", "List services by state or client", func(in *struct {
		State  string `query:"state" enum:"open,active,ended"`
		Client number `query:"client"`
		Objects
	},
	) (x page[service], err error) {
		s.ledger.View(func(v *ledger.View) {
			ids := v.Services
			if in.Client.Given {
				ids = v.Posted[in.Client.Value]
			}
			row := serviceReader(v)
			x = pageByID(v, ids, in.Objects, func(id market.ID) (service, bool) {
				a, ok := row(id)
				return a, ok && (in.State == "" || in.State == plain.Name(a.State))
			})
		})
		return x, nil
	})
	registerGet(s, "service", "/v1/services/{service}", "A service", func(in *struct {
		Service object `path:"service"`
		About
	},
	) (x service, err error) {
		x.Service = market.ID(in.Service)
		x.ServiceRecord, x.recordMeta, err = readRecord(s, "service", in.About, recordQuery[market.Service]{
			market.QueryService,
			[]any{x.Service},
			func(v *ledger.View) (market.Service, bool) { return v.Service(x.Service) },
		})
		return x, err
	})
	registerGet(s, "offers", "/v1/services/{service}/offers", "List the offers for a service", func(in *struct {
		Service object `path:"service"`
		Numbers
	},
	) (x page[offer], err error) {
		id := market.ID(in.Service)
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Providers[id], in.Numbers, func(provider uint64) (o offer, ok bool) {
				o.Service, o.Provider = id, provider
				o.OfferRecord, ok = v.Offer(id, provider)
				return o, ok
			})
		})
		return x, nil
	})
	registerGet(s, "offer", "/v1/services/{service}/offers/{provider}", "Get a provider's offer for a service", func(in *struct {
		Service  object `path:"service"`
		Provider number `path:"provider"`
		About
	},
	) (x offer, err error) {
		x.Service, x.Provider = market.ID(in.Service), in.Provider.Value
		x.OfferRecord, x.recordMeta, err = readRecord(s, "offer", in.About, recordQuery[market.Offer]{
			market.QueryOffer,
			[]any{x.Service, x.Provider},
			func(v *ledger.View) (market.Offer, bool) { return v.Offer(x.Service, x.Provider) },
		})
		return x, err
	})
	registerGet(s, "accountOffers", "/v1/accounts/{account}/offers", "List a provider's offers", func(in *OfAccount,
	) (x page[offer], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.Services, in.Objects, func(id market.ID) (o offer, ok bool) {
				o.Service, o.Provider = id, in.Account.Value
				o.OfferRecord, ok = v.Offer(id, o.Provider)
				return o, ok
			})
		})
		return x, nil
	})
	type InEpoch struct {
		Service object `path:"service"`
		Epoch   uint32 `path:"epoch"`
	}
	registerGet(s, "verdict", "/v1/services/{service}/verdicts/{epoch}", "Get the verdict on an epoch of a service", func(in *struct {
		InEpoch
		About
	},
	) (x judgement, err error) {
		x.Service, x.Epoch = market.ID(in.Service), in.Epoch
		x.JudgementRecord, x.recordMeta, err = readRecord(s, "verdict", in.About, recordQuery[market.Judgement]{
			market.QueryVerdict,
			[]any{x.Service, x.Epoch},
			func(v *ledger.View) (market.Judgement, bool) { return v.Judgement(x.Service, x.Epoch) },
		})
		return x, err
	})
	registerGet(s, "sample", "/v1/services/{service}/samples/{epoch}", "Get the audit sample of an epoch", func(in *InEpoch) (x sample, err error) {
		ok := false
		s.ledger.View(func(v *ledger.View) {
			x.Units, ok = v.SampleOf(market.ID(in.Service), in.Epoch)
			x.Applied = v.Version()
		})
		if !ok {
			err = &problem{
				Status: http.StatusNotFound, Applied: x.Applied,
				Detail: "no sample has been drawn for this epoch yet: it requires the provider's anchor and a later beacon",
			}
		}
		return x, err
	})
}
