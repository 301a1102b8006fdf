// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Two processes that shared the file could admit two users with the same invitation.
func TestInviteeFileIsLocked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "guests.json")
	first, err := openInvitees(path)
	require.NoError(t, err)
	_, err = openInvitees(path)
	require.ErrorContains(t, err, "another process")
	require.NoError(t, first.close())
	second, err := openInvitees(path)
	require.NoError(t, err)
	require.NoError(t, second.close())
}

func TestPruneKeepsInviteesWithPendingPayments(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	b := &inviteeStore{&persistentList[*invitee]{path: filepath.Join(t.TempDir(), "guests.json")}}
	old := now.Add(-2 * time.Hour)
	b.list = []*invitee{{Invitation: "paid", End: old, Paying: 5, Paid: true}, {Invitation: "paying", End: old, Paying: 5}, {Invitation: "owed", End: old, Owed: true}, {Invitation: "nobody", End: old}}
	require.NoError(t, b.prune(now))
	require.Len(t, b.list, 2)
	require.Equal(t, "paying", b.list[0].Invitation)
	require.Equal(t, "owed", b.list[1].Invitation)
}

// A registrar with too few tokens records a debt and pays it later, even if the newcomer has already tried to spend
// them.
func TestRegistrarPaysItsDebtOnceFunded(t *testing.T) {
	o := newRegistrarFixture(t)
	ann := [32]byte{2}
	stop := o.startRegistrar()
	draft, refusal := o.requestEnrolment(o.invitation(), ann)
	require.Empty(t, refusal)
	stop()
	require.Equal(t, market.OK, o.submitDraft(draft, ann))

	account := func(seed [32]byte) *client.Account {
		a, err := o.client.Account(t.Context(), seed)
		require.NoError(t, err)
		return a
	}
	registrar, friend, guest := account(seedOf(1)), account(seedOf(2)), account(ann)
	_, err := registrar.Send(t.Context(), &market.Transfer{To: 2, Amount: 2000})
	require.NoError(t, err)
	_, err = guest.Send(t.Context(), &market.Transfer{To: 2, Amount: 1})
	require.True(t, rejectedWith(err, market.ErrFunds), "%v", err)

	list, err := openInvitees(o.inviteeFile)
	require.NoError(t, err)
	defer list.close()
	d := &registrarRunner{
		Registrar: &Registrar{Logger: slog.New(slog.DiscardHandler)}, client: o.client, ownAccount: registrar, invitees: list,
	}
	require.NoError(t, d.payPendingInvitees(t.Context()), "a debt must not block other newcomers")
	require.True(t, list.list[0].Owed)
	_, err = friend.Send(t.Context(), &market.Transfer{To: 1, Amount: 2000})
	require.NoError(t, err)
	require.NoError(t, d.payPendingInvitees(t.Context()))
	o.Ledger.View(func(v *ledger.View) {
		n, _ := v.Index.AccountOf(auth.RealApp().Public(ann))
		a, _ := v.Account(n)
		require.EqualValues(t, 1200, a.Balance)
	})
}

// After a portal error, the event stream resumes at the same position, so that a provider cannot miss the event that
// makes it the active provider.
func TestServiceEventsResumeAfterAnError(t *testing.T) {
	testenv.Slow(t)
	asked := make(chan string, 16)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Header.Get("Last-Event-ID")
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer s.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := &party{brokerClient: brokerClient{client: client.New(s.URL), log: slog.New(slog.DiscardHandler)}}
	events := p.serviceEvents(ctx, 42)
	for range 2 {
		require.Equal(t, "42", <-asked)
		require.Equal(t, client.Resync, (<-events).Type)
	}
}
