// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// federationPage shows a ledger's peers, and one account's payments to and from other ledgers.
type federationPage struct {
	*sectorPageContext
	*fedapi.Federation
	Name     string            // the ledger's name, if it has one
	Names    map[uint32]string // the names of the peers
	Key      string            // the account's public key
	Payments tablePage[remotePayment]
	// HubUplink returns the status of the connection to the hub. It is a function so that the template can call it after
	// the ledger has been unlocked.
	HubUplink func() *healthFinding
	// CanCut is true if visitors may cut the connection to the hub, as in the demo. IsCut is true while it is cut.
	CanCut, IsCut bool
}

// remotePayment is a payment with the name of its other party.
type remotePayment struct {
	fedapi.RemotePayment
	Party string
}

func (s *server) remotePaymentOf(v *ledger.View, payment *ledger.Payment) remotePayment {
	switch p := payment.Describe(); {
	case payment.State != ledger.Received:
		return remotePayment{p, "to " + s.recipientName(v, p.Chain, p.Key)}
	case p.Reason != "":
		return remotePayment{p, "from " + s.ledgerName(v, p.Chain)}
	default:
		return remotePayment{p, "from " + s.senderName(v, p.Chain, p.Sender)}
	}
}

// returnReasons maps each result of ledger.Payment.Reason to an explanation for users.
var returnReasons = map[string]string{
	"unknownKey":      "no account there has this key",
	"unknownSite":     "the hub has no such site",
	"frozen":          "the hub has frozen that site",
	"backlog":         "too many payments are waiting for that site",
	"unmatchedReturn": "a return that matches no payment known to this portal",
}

// Explain returns the text for a payment's reason.
func (*federationPage) Explain(reason string) string { return returnReasons[reason] }

func (s *server) addFederationRoutes() {
	s.mux.Handle("GET /federation", s.sectorHandler(sectorPage{"federation", "Sites", ledger.FederationEvents, (*server).fillFederationPage}))
	s.mux.HandleFunc("GET /federation/recipient", s.serveRecipientName)
	if s.options.UplinkCut != nil {
		s.mux.Handle("POST /federation/uplink/cut", protectDemoControl(s.cutUplinkHandler(true)))
		s.mux.Handle("POST /federation/uplink/restore", protectDemoControl(s.cutUplinkHandler(false)))
	}
}

func isFederated(v *ledger.View) bool { return len(v.Federation().Peers()) > 0 }

func (s *server) fillFederationPage(v *ledger.View, in *sectorPageContext) (body any, missing string) {
	if !isFederated(v) {
		return nil, "This marketplace is not part of a federation."
	}
	x := &federationPage{sectorPageContext: in, Federation: new(exchange.Describe(v.Federation())), HubUplink: s.hubUplinkFinding}
	x.Name, _ = s.knownLedger(v.Chain())
	x.Names = make(map[uint32]string)
	for _, peer := range x.Peers {
		x.Names[peer.Chain] = s.ledgerName(v, peer.Chain)
	}
	if cut := s.options.UplinkCut; cut != nil {
		x.CanCut, x.IsCut = true, cut.Load()
	}
	if a, ok := v.Account(in.Account); ok {
		x.Key = fmt.Sprintf("%x", a.Key[:])
		rank := func(p *ledger.Payment) uint64 { return activeFirstRank(p.State == ledger.Pending, p.ID) }
		describe := func(p *ledger.Payment) remotePayment { return s.remotePaymentOf(v, p) }
		x.Payments = paginate(in, "payments", sortedByRank(v.Payments(in.Account), rank), nil, describe)
	}
	return x, ""
}

// hubUplinkFinding returns the health of the connection to the hub, or nil if the ledger is not a site.
func (s *server) hubUplinkFinding() *healthFinding {
	const name = "Uplink to the hub"
	var f fedapi.Federation
	s.ledger.View(func(v *ledger.View) { f = exchange.Describe(v.Federation()) })
	if f.Role != fedapi.RoleSite || s.options.HubUplink == nil {
		return nil
	}
	switch u := s.options.HubUplink(); {
	case f.Hub() == nil:
		return &healthFinding{name, "frozen", "Payments to and from other ledgers have ended. Local trading continues.", false}
	case u.State == fedapi.UplinkUp:
		return &healthFinding{name, "up", "This portal relays payments in both directions.", true}
	case u.State == fedapi.UplinkDown:
		return &healthFinding{name, "down", fmt.Sprintf("No exchange for %s. Payments to and from other ledgers wait, and local "+
			`trading continues. "edgebft portal federation status" shows why.`, formatDuration(milliseconds(u.SilentMS))), false}
	}
	return &healthFinding{name, "not configured", "This portal runs without --hub, so another must relay the payments.", false}
}

func (s *server) cutUplinkHandler(cut bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.options.UplinkCut.Store(cut)
		back := url.URL{Path: "/federation", RawQuery: r.URL.RawQuery, Fragment: "cut-uplink"} // keeps the focus
		http.Redirect(w, r, back.String(), http.StatusSeeOther)
	}
}
