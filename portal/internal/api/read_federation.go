// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"context"
	"math"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// OfChain selects another ledger.
type OfChain struct {
	Chain number `path:"chain" doc:"Chain ID."`
}

type paymentsQuery struct {
	Account number `path:"account"`
	State   string `query:"state" enum:"pending,handedOver,returned,frozen,received"`
	Numbers
}

type backlogQuery struct {
	OfChain
	Numbers
}

func (s *server) addFederationRoutes() {
	registerGet(s, "payments", "/v1/accounts/{account}/payments", "List an account's payments to and from other ledgers",
		s.listPayments)
	if s.options.Federation == nil {
		return
	}
	s.addExchangeRoutes()
	registerGet(s, "federation", "/v1/federation", "Get the ledger's hub or sites, and the state of the uplink",
		func(*struct{}) (fedapi.Federation, error) { return s.options.Federation.Federation(), nil })
	registerGet(s, "identity", "/v1/federation/identity",
		"Get the proof of the ledger's validators and of a site's terms",
		s.getIdentity)
	registerGet(s, "backlog", "/v1/federation/backlog/{chain}", "List the packets that a peer has not acknowledged",
		s.listBacklog)
	huma.Register(s.api, huma.Operation{
		OperationID: "destination", Method: http.MethodGet, Path: "/v1/federation/destinations/{chain}",
		Summary: "Check whether a payment can reach another ledger", RejectUnknownQueryParameters: true,
	}, func(ctx context.Context, in *OfChain) (*bodyResponse[fedapi.Destination], error) {
		chain, err := in.chainID()
		if err != nil {
			return nil, err
		}
		return &bodyResponse[fedapi.Destination]{s.options.Federation.Destination(ctx, chain)}, nil
	})
}

func (in *OfChain) chainID() (uint32, error) {
	if in.Chain.Value == 0 || in.Chain.Value > math.MaxUint32 {
		return 0, invalidRequest("%d is not a valid chain ID; the range is 1 to %d", in.Chain.Value, uint32(math.MaxUint32))
	}
	return uint32(in.Chain.Value), nil
}

func (s *server) getIdentity(*struct{}) (x fedapi.LedgerIdentity, err error) {
	if s.options.CanFederate != nil {
		if err := s.options.CanFederate(); err != nil {
			return x, &problem{Status: http.StatusConflict, Detail: err.Error()}
		}
	}
	if x, err = s.options.Federation.Identity(); err != nil {
		return x, &problem{Status: http.StatusServiceUnavailable, retryAfter: pollInterval, Detail: err.Error()}
	}
	return x, nil
}

func (s *server) listPayments(in *paymentsQuery) (x page[fedapi.RemotePayment], err error) {
	byID := func(a, b *ledger.Payment) int { return cmp.Compare(a.ID, b.ID) }
	row := func(p *ledger.Payment) (fedapi.RemotePayment, bool) {
		if in.State != "" && in.State != p.State.String() {
			return fedapi.RemotePayment{}, false
		}
		return p.Describe(), true
	}
	s.ledger.View(func(v *ledger.View) {
		items, last, more := paginate(v.Payments(in.Account.Value), &ledger.Payment{ID: in.After.Value}, true, in.Limit, byID,
			row)
		if x.Items, x.Applied = items, v.Version(); more {
			x.Next = formatDecimal(last.ID)
		}
	})
	return x, nil
}

// listBacklog lists the packets that a peer ledger has not acknowledged.
//
// This ledger may have registered the peer under several of its own chain IDs. Each registration has its own packet
// stream, and the list concatenates the streams. The pagination cursor is an offset into that concatenation, counting
// acknowledged packets too.
func (s *server) listBacklog(in *backlogQuery) (x page[fedapi.Packet], err error) {
	chain, err := in.chainID()
	s.ledger.View(func(v *ledger.View) {
		f, offset := v.Federation(), uint64(0)
		x.Applied = v.Version()
		for _, k := range f.Peers() {
			if k.Remote != chain {
				continue
			}
			peer := f.Peer(k)
			for n := max(offset+peer.Acked, in.After.Value) - offset; n < peer.Out.Count; n++ {
				if len(x.Items) == in.Limit {
					x.Next = formatDecimal(offset + n)
					return
				}
				p := f.Row(federation.RowKey{Pair: k, Number: n + 1})
				x.Items = append(x.Items, fedapi.Packet{
					Number: n + 1, From: p.From, Sender: p.Account, To: p.To, Key: hexOf(p.Key[:]), Amount: p.Amount,
					Reason: ledger.ReturnReason(p.Kind),
				})
			}
			offset += peer.Out.Count
		}
	})
	return x, err
}
