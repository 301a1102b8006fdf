// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// registrarFixture is a marketplace with two registrars (accounts 1 and 3) and an ordinary user (account 2).
type registrarFixture struct {
	*testing.T
	*portaltest.Cluster
	client      *client.Client
	url         string
	inviteeFile string
	// interceptPost, if set, intercepts the transactions that are sent to the portal.
	interceptPost atomic.Pointer[func(portal http.Handler, r *http.Request)]
}

func seedOf(account uint64) [32]byte { return [32]byte{byte(account), 0xC1} }

func newRegistrarFixture(t *testing.T) *registrarFixture {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{11, 12, 13, 14}, FirstAccount: 100}
	for _, id := range []uint64{1, 2, 3, 11, 12, 13, 14} {
		a := market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 3000}
		if id == 1 || id == 3 {
			a.Roles = market.Registrar
		}
		g.Accounts = append(g.Accounts, a)
	}
	c := portaltest.New(t, g, scheme)
	h, err := api.New(c.Ledger, c, api.Options{Log: slog.New(slog.DiscardHandler), Reads: 1e6, Writes: 1e6, Wait: 100 * time.Millisecond})
	require.NoError(t, err)
	o := &registrarFixture{T: t, Cluster: c, inviteeFile: filepath.Join(t.TempDir(), "guests.json")}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if post := o.interceptPost.Load(); post != nil && r.Method == http.MethodPost && r.URL.Path == "/v1/transactions" {
			(*post)(h, r)
			panic(http.ErrAbortHandler)
		}
		h.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	o.client, o.url = client.New(s.URL), s.URL
	return o
}

// startRegistrar runs the registrar with account 1 until stop is called.
func (o *registrarFixture) startRegistrar() (stop func()) {
	return o.startRegistrarAs(1, o.inviteeFile)
}

func (o *registrarFixture) startRegistrarAs(registrar uint64, guests string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	r := &Registrar{Portal: o.url, Key: seedOf(registrar), Guests: guests, signingTimeout: 100 * time.Millisecond}
	go func() { done <- r.Run(ctx) }()
	return func() {
		cancel()
		require.NoError(o, <-done)
	}
}

func (o *registrarFixture) invitation() string {
	o.Helper()
	r := Registrar{Portal: o.url, Key: seedOf(1)}
	code, err := r.Invitation(context.Background(), time.Hour, 1200)
	require.NoError(o, err)
	return code
}

// send makes an HTTP request to the portal and returns the status code.
func (o *registrarFixture) send(method, path, contentType, body string, into any) int {
	o.Helper()
	r, err := http.NewRequest(method, o.url+path, strings.NewReader(body))
	require.NoError(o, err)
	r.Header.Set("Content-Type", contentType)
	a, err := http.DefaultClient.Do(r)
	require.NoError(o, err)
	defer a.Body.Close()
	require.NoError(o, json.NewDecoder(a.Body).Decode(into))
	return a.StatusCode
}

// requestEnrolment asks for an account until a registrar answers with a draft or a refusal.
func (o *registrarFixture) requestEnrolment(code string, seed [32]byte) (draft, refusal string) {
	o.Helper()
	key := auth.RealApp().Public(seed)
	shown, err := invite.Show(code, 7, key)
	require.NoError(o, err)
	for {
		var x struct{ Draft, Detail string }
		status := o.send(http.MethodPost, "/v1/enrolments", "application/json", fmt.Sprintf(`{"key": "%x", "invitation": %q}`, key, shown), &x)
		if status != http.StatusAccepted {
			return x.Draft, x.Detail
		}
	}
}

// submitDraft signs a draft with the new key and submits it. It returns the ledger's result code.
func (o *registrarFixture) submitDraft(draft string, seed [32]byte) market.Code {
	o.Helper()
	var d struct {
		Sender, Nonce, ValidUntil uint64 `json:",string"`
	}
	require.NoError(o, o.client.Get(context.Background(), "/v1/drafts/"+draft, &d))
	scheme := auth.RealApp()
	e := market.Envelope{Chain: 7, Sender: d.Sender, Nonce: d.Nonce, ValidUntil: d.ValidUntil}
	op, err := market.Sign(scheme, e, &market.AccountOpen{Key: scheme.Public(seed), Scheme: market.SchemeEd25519},
		market.Signer{Role: market.RoleSender, Account: 1, Seed: seedOf(1)}, market.Signer{Role: market.RoleNewKey, Seed: seed})
	require.NoError(o, err)
	x, _, err := market.DecodeTx(op)
	require.NoError(o, err)
	id := x.ID()
	require.Equal(o, draft, fmt.Sprintf("%x", id))
	results, err := o.Order(op)
	require.NoError(o, err)
	return market.CodeOf(results[0])
}

// awaitBalance waits until an account has the given balance.
func (o *registrarFixture) awaitBalance(seed [32]byte, tokens uint64) {
	o.Helper()
	for {
		changed := o.Ledger.Changed()
		var a market.Account
		o.Ledger.View(func(v *ledger.View) {
			n, _ := v.Index.AccountOf(auth.RealApp().Public(seed))
			a, _ = v.Account(n)
		})
		if a.Balance == tokens {
			return
		}
		require.Less(o, a.Balance, tokens)
		select {
		case <-changed:
		case <-time.After(time.Minute):
			require.Fail(o, "the account was not funded")
		}
	}
}

// An invitation opens exactly one account with the promised tokens, even if several users present it or the registrar
// restarts.
func TestInvitationOpensOnlyOneAccount(t *testing.T) {
	o := newRegistrarFixture(t)
	stop := o.startRegistrar()
	code := o.invitation()
	lost, ann, ben := [32]byte{1}, [32]byte{2}, [32]byte{3}

	// this draft is not signed in time, because the user has lost the key
	first, refusal := o.requestEnrolment(code, lost)
	require.Empty(t, refusal)
	second, refusal := o.requestEnrolment(code, ann)
	require.Empty(t, refusal, "the invitation is not lost with the key")
	require.Equal(t, market.OK, o.submitDraft(second, ann))
	o.awaitBalance(ann, 1200)
	require.Equal(t, market.ErrNonceReplay, o.submitDraft(first, lost), "only one of the drafts opens an account")
	_, refusal = o.requestEnrolment(code, ben)
	require.Contains(t, refusal, "used already")
	stop()

	stop = o.startRegistrar()
	_, refusal = o.requestEnrolment(code, ben)
	require.Contains(t, refusal, "used already", "after a restart, too")
	draft, refusal := o.requestEnrolment(o.invitation(), ben)
	require.Empty(t, refusal)
	require.Equal(t, market.OK, o.submitDraft(draft, ben))
	o.awaitBalance(ben, 1200)
	o.awaitBalance(ann, 1200)

	_, err := (&Registrar{Portal: o.url, Key: seedOf(1)}).Invitation(t.Context(), time.Hour, 1200)
	require.ErrorContains(t, err, "has 600 tokens, and cannot promise 1200")
	_, err = (&Registrar{Portal: o.url, Key: seedOf(2)}).Invitation(t.Context(), time.Hour, 1)
	require.ErrorContains(t, err, "account 2 is not a registrar")
	stop()
}

// A newcomer who signs after the registrar has stopped gets an account, and is paid exactly once after the restart.
func TestRegistrarPaysAfterARestart(t *testing.T) {
	o := newRegistrarFixture(t)
	stop := o.startRegistrar()
	ann := [32]byte{2}
	draft, refusal := o.requestEnrolment(o.invitation(), ann)
	require.Empty(t, refusal)
	stop()
	require.Equal(t, market.OK, o.submitDraft(draft, ann))
	for range 2 {
		stop = o.startRegistrar()
		o.awaitBalance(ann, 1200)
		stop()
	}
	o.awaitBalance(ann, 1200)
}

// The registrar stops during a payment, which may or may not have executed, and the newcomer sends a transaction before
// the restart. The newcomer is paid exactly once.
func TestInterruptedPaymentExecutesOnce(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		o := newRegistrarFixture(t)
		stop := o.startRegistrar()
		ann, ben := [32]byte{2}, [32]byte{3}
		draft, refusal := o.requestEnrolment(o.invitation(), ann)
		require.Empty(t, refusal)
		sent := make(chan bool, 1)
		intercept := func(portal http.Handler, r *http.Request) {
			if arrives {
				portal.ServeHTTP(httptest.NewRecorder(), r)
			}
			select {
			case sent <- true:
			default:
			}
		}
		o.interceptPost.Store(&intercept)
		require.Equal(t, market.OK, o.submitDraft(draft, ann))
		<-sent
		stop()
		o.interceptPost.Store(nil)

		guest, err := o.client.Account(t.Context(), ann)
		require.NoError(t, err)
		_, err = guest.Send(t.Context(), &market.Transfer{To: 2, Amount: 1200})
		require.Equal(t, !arrives, rejectedWith(err, market.ErrFunds), "%v", err)
		stop = o.startRegistrar()
		// the registrar responds only after making its outstanding payments
		_, refusal = o.requestEnrolment(o.invitation(), ben)
		require.Empty(t, refusal)
		stop()
		registrar, err := fetchBalance(t.Context(), o.client, 1)
		require.NoError(t, err)
		require.EqualValues(t, 3000-1200, registrar, "arrives: %v", arrives)
	}
}

// A registrar that owes tokens sends nothing until it has them: a refused payment would cost a fee each time.
func TestUnfundedRegistrarSendsNoPayment(t *testing.T) {
	o := newRegistrarFixture(t)
	registrar, err := o.client.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	guests, err := openInvitees(filepath.Join(t.TempDir(), "guests"))
	require.NoError(t, err)
	d := &registrarRunner{
		Registrar: &Registrar{Logger: slog.New(slog.DiscardHandler)}, client: o.client, ownAccount: registrar, invitees: guests,
	}
	g := &invitee{Tokens: 3001}
	for range 3 {
		arrived, err := d.transfer(t.Context(), g, &accountState{Account: 2})
		require.NoError(t, err)
		require.False(t, arrived)
	}
	require.True(t, g.Owed)
	var own accountState
	require.NoError(t, getWithRetry(t.Context(), o.client, "/v1/accounts/1", &own))
	require.Zero(t, own.Nonce)
	g.Tokens = 3000
	arrived, err := d.transfer(t.Context(), g, &accountState{Account: 2})
	require.NoError(t, err)
	require.True(t, arrived)
	require.NoError(t, guests.close())
}

// A write that failed, as on a full disk, is repeated before the registrar acts on the data.
func TestInviteeStoreRetriesAFailedWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "guests")
	b, err := openInvitees(path)
	require.NoError(t, err)
	g := &invitee{Invitation: "one"}
	b.path = filepath.Join(path, "nowhere")
	require.Error(t, b.recordKey(g, market.Key{1}))
	require.Error(t, b.recordKey(g, market.Key{1}))
	b.path = path
	require.NoError(t, b.recordKey(g, market.Key{1}))
	require.NoError(t, b.close())
	b, err = openInvitees(path)
	require.NoError(t, err)
	require.Len(t, b.list, 1)
	require.Len(t, b.list[0].Keys, 1)
	require.NoError(t, b.close())
}

// The outcome of a payment whose nonce is used can be determined without a receipt, as long as the registrar has sent
// no later transaction.
func TestMissedPaymentIsDetectedWithoutAReceipt(t *testing.T) {
	o := newRegistrarFixture(t)
	registrar, err := o.client.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	d := &registrarRunner{
		Registrar: &Registrar{Logger: slog.New(slog.DiscardHandler)}, client: o.client, ownAccount: registrar,
	}
	payment, err := registrar.Sign(t.Context(), &market.Transfer{To: 2, Amount: 5})
	require.NoError(t, err)
	g := &invitee{Tokens: 5, Payment: payment}
	spent, fresh := &accountState{Account: 2, Nonce: 1}, &accountState{Account: 2}
	for _, want := range []bool{true, false} { // the ledger stores only the account's last transaction
		_, err = registrar.Send(t.Context(), &market.Transfer{To: 3, Amount: 1})
		require.NoError(t, err)
		missed, err := d.isPaymentKnownUnexecuted(t.Context(), g, spent)
		require.NoError(t, err)
		require.Equal(t, want, missed)
		missed, err = d.isPaymentKnownUnexecuted(t.Context(), g, fresh)
		require.NoError(t, err)
		require.True(t, missed)
	}
}

// Only a registrar can respond to enrolment requests.
func TestOnlyRegistrarsAnswer(t *testing.T) {
	o := newRegistrarFixture(t)
	key := auth.RealApp().Public([32]byte{2})
	var x struct{ Detail string }
	require.Equal(t, http.StatusAccepted, o.send(http.MethodPost, "/v1/enrolments", "application/json", fmt.Sprintf(`{"key": "%x", "invitation": "hello"}`, key), &x))
	other, err := o.client.Account(t.Context(), seedOf(2))
	require.NoError(t, err)
	require.ErrorContains(t, other.Refuse(t.Context(), key, "go away"), "must be signed by a registrar")
	list, err := other.Newcomers(t.Context())
	require.NoError(t, err)
	require.Equal(t, []client.Newcomer{{Key: fmt.Sprintf("%x", key), Invitation: "hello"}}, list, "the request is still pending")
	stop := o.startRegistrar()
	defer stop()
	for x.Detail = ""; x.Detail == ""; {
		o.send(http.MethodPost, "/v1/enrolments", "application/json", fmt.Sprintf(`{"key": "%x", "invitation": "hello"}`, key), &x)
	}
	require.Contains(t, x.Detail, "invalid invitation")
}

// A classroom of users enrols in sequence from one address within minutes.
func TestManyNewcomers(t *testing.T) {
	testenv.Slow(t)
	o := newRegistrarFixture(t)
	stop := o.startRegistrar()
	defer stop()
	r := Registrar{Portal: o.url, Key: seedOf(1)}
	for i := range byte(40) {
		code, err := r.Invitation(t.Context(), time.Hour, 7)
		require.NoError(t, err)
		seed := [32]byte{i, 9}
		draft, refusal := o.requestEnrolment(code, seed)
		require.Empty(t, refusal, "newcomer %d", i)
		require.Equal(t, market.OK, o.submitDraft(draft, seed))
		o.awaitBalance(seed, 7)
	}
}

// Two registrars at one portal ignore each other's invitees.
func TestTwoRegistrars(t *testing.T) {
	o := newRegistrarFixture(t)
	defer o.startRegistrarAs(3, o.inviteeFile+"3")()
	defer o.startRegistrar()()
	for i := range byte(2) {
		seed := [32]byte{i, 8}
		draft, refusal := o.requestEnrolment(o.invitation(), seed)
		require.Empty(t, refusal)
		require.Equal(t, market.OK, o.submitDraft(draft, seed))
		o.awaitBalance(seed, 1200)
	}
	code, err := invite.New(seedOf(2), 2, 7, time.Now().Add(time.Hour), 1)
	require.NoError(t, err)
	_, refusal := o.requestEnrolment(code, [32]byte{7})
	require.Contains(t, refusal, "account 2, which is not a registrar")
}
