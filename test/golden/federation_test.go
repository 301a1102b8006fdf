// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestFederation restarts a release's hub and site while payments between them are under way. One payment of each
// ledger was not delivered. The hub has credited another, which the site has no acknowledgement for. Every payment must
// be credited exactly once, also after a second restart.
func TestFederation(t *testing.T) {
	testenv.Campaign(t)
	forEachGoldenFile(t, "portal/federation.tar.zst", func(t *testing.T, archive string) {
		t.Parallel()
		var recorded struct{ Hub, Site map[string]any } // the released portals' responses, by path
		readJSON(t, strings.TrimSuffix(archive, ".tar.zst")+".json", &recorded)
		dir := filepath.Join(unpack(t, archive), "federation")
		hub := openFederatedLedger(t, filepath.Join(dir, "hub"), "bob", 13)
		site := openFederatedLedger(t, filepath.Join(dir, "site"), "alice", 12)

		// The validators are down, so these responses come from the portals' own files.
		hub.startPortal()
		site.startPortal()
		hub.requireResponses(recorded.Hub)
		site.requireResponses(recorded.Site)
		require.Equal(t, []string{"handedOver", "pending", "pending"}, paymentStates(site.payments()))
		require.Equal(t, []string{"received", "received", "pending"}, paymentStates(hub.payments()))
		hubBalance, siteBalance := hub.balanceWithoutPayments(), site.balanceWithoutPayments()
		supply := hub.federation().Supply

		requireSettled := func(toHub, toSite []uint64) {
			hub.awaitAcknowledgements()
			site.awaitAcknowledgements()
			hub.requirePayments(toSite, toHub)
			site.requirePayments(toHub, toSite)
			require.Equal(t, hubBalance, hub.balanceWithoutPayments())
			require.Equal(t, siteBalance, site.balanceWithoutPayments())
			require.Equal(t, supply, hub.federation().Supply)
			require.Equal(t, site.federation().Supply, hub.federation().Peers[0].Backing)
		}
		connect := func() {
			hub.restart()
			site.restart("--hub", hub.url)
		}
		connect()
		requireSettled([]uint64{100, 20, 3}, []uint64{50})

		// A stream is delivered in order, so a duplicate would arrive before these payments.
		site.stopPortal()
		connect()
		site.pay(7, hub)
		hub.pay(9, site)
		requireSettled([]uint64{100, 20, 3, 7}, []uint64{50, 9})
	})
}

// federatedLedger is a hub or a site, with the user who sends and receives its payments.
type federatedLedger struct {
	demoPortal
	cluster    *deploy.Cluster
	user       string
	number     uint64 // the user's account
	stopPortal func()
}

type federationStatus struct {
	Chain  uint32
	Supply uint64 `json:",string"`
	Peers  []struct {
		Frozen             bool
		Backing, Unclaimed uint64 `json:",string"`
	}
}

type remotePayment struct {
	State  string
	Amount uint64 `json:",string"`
}

func paymentStates(payments []remotePayment) (states []string) {
	for _, p := range payments {
		states = append(states, p.State)
	}
	return states
}

func openFederatedLedger(t *testing.T, dir, user string, number uint64) *federatedLedger {
	return &federatedLedger{
		demoPortal: demoPortal{t: t, dir: dir}, cluster: openMarketplace(t, dir), user: user, number: number,
	}
}

func (l *federatedLedger) startPortal(flags ...string) {
	l.url, l.stopPortal = startPortal(l.t, l.cluster, flags...)
}

// restart restarts the validators and the portal, and waits until the ledger advances.
func (l *federatedLedger) restart(portalFlags ...string) {
	l.stopPortal()
	stopReplicas(l.t, l.cluster)
	startReplicas(l.t, l.cluster, testenv.Program(l.t, node.DaemonName))
	l.startPortal(portalFlags...)
	l.awaitCurrentTime()
}

func (l *federatedLedger) federation() (s federationStatus) {
	l.get("/v1/federation", &s)
	require.Len(l.t, s.Peers, 1)
	require.False(l.t, s.Peers[0].Frozen)
	require.Zero(l.t, s.Peers[0].Unclaimed)
	return s
}

func (l *federatedLedger) paymentsPath() string {
	return fmt.Sprintf("/v1/accounts/%d/payments", l.number)
}

func (l *federatedLedger) payments() []remotePayment {
	var list struct{ Items []remotePayment }
	l.get(l.paymentsPath(), &list)
	return list.Items
}

// balanceWithoutPayments returns the balance that the user would have without the listed payments. It is constant as
// long as each of them changes the balance exactly once.
func (l *federatedLedger) balanceWithoutPayments() uint64 {
	balance := l.balance(l.number)
	for _, p := range l.payments() {
		if p.State == "received" {
			balance -= p.Amount
		} else {
			balance += p.Amount
		}
	}
	return balance
}

// pay sends a payment to the user of another ledger.
func (l *federatedLedger) pay(amount uint64, to *federatedLedger) {
	var recipient struct{ Key string }
	to.get(fmt.Sprint("/v1/accounts/", to.number), &recipient)
	runEdgebft(l.t, l.dir, "portal", "federation", "pay", fmt.Sprint(amount), "--chain", fmt.Sprint(to.federation().Chain),
		"--to", recipient.Key, "--key", "keys/"+l.user+".key", "--portal", l.url)
}

func (l *federatedLedger) awaitAcknowledgements() {
	var list struct{ Items []remotePayment }
	l.await(l.paymentsPath(), &list, func() bool { return !slices.Contains(paymentStates(list.Items), "pending") })
}

// requirePayments checks the amounts of the user's payments, in order.
func (l *federatedLedger) requirePayments(sent, received []uint64) {
	amounts := map[string][]uint64{}
	for _, p := range l.payments() {
		amounts[p.State] = append(amounts[p.State], p.Amount)
	}
	require.Equal(l.t, map[string][]uint64{"handedOver": sent, "received": received}, amounts)
	requireRecoveredFromLog(l.t, l.cluster)
}
