// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestCommandsOpenPayAndFreeze(t *testing.T) {
	testenv.Campaign(t)
	hub := newLedger(t, loopback, "quorum", nil).startPortal()
	site := newLedger(t, loopback, "xpaxos", hub).startPortal()
	refuses := func(l *ledger, message, format string, args ...any) {
		t.Helper()
		require.Contains(t, l.runAs("administrator-1", exit.Usage, format, args...), message)
	}
	refuses(site, "does not have the fingerprint", "join %s --fingerprint %s", hub.portal.URL(), site.status().Fingerprint)
	refuses(site, "both have the chain id", "join %s --fingerprint %s", site.portal.URL(), site.status().Fingerprint)
	refuses(hub, "only 1000000 left", "join %s --fingerprint %s", site.portal.URL(), site.status().Fingerprint)
	refuses(hub, "has not joined", "open %s --backing 1 --fingerprint %s", site.portal.URL(), site.status().Fingerprint)
	refuses(site, "check the URL", "join %s/v1 --fingerprint %s", hub.portal.URL(), hub.status().Fingerprint)
	require.Contains(t, site.run(exit.Usage, "portal federation export --portal %s", site.portal.URL()), "has not joined")
	open := site.join(hub)
	refuses(hub, "needs 1000000 tokens", "%s --backing 1000", open)
	require.Contains(t, site.pay(exit.Usage, hub, 1), fmt.Sprint("has not opened chain ", site.chain))
	refuses(hub, "pays the backing of 1000000", "%s", open)
	hub.runAsAdministrators("%s", open)
	refuses(hub, "already open at this hub, and cannot be opened twice", "%s", open)

	require.Contains(t, site.pay(exit.Usage, hub, 0), "not a valid amount")
	require.Contains(t, site.pay(exit.Usage, hub, startBalance+1), "has 50000")
	require.Contains(t, site.runAs("alice", exit.Usage, "pay 1 --chain 5 --to %x", hub.key("bob")),
		"has not opened chain 5")
	require.Zero(t, site.readAccount(alice).Nonce)

	hub.pay(exit.OK, site, 40)
	hub.killPortal()
	require.Contains(t, site.pay(exit.OK, hub, 250), "could not check")
	site.runAs("alice", exit.OK, "pay 7 --chain %d --to %x", hub.chain, site.key("bob"))
	site.killPortal()
	require.Regexp(t, `(?s)pending +250 .*\npending +7 `, site.startPortal().runAs("alice", exit.OK, "payments"))
	hub.startPortal().awaitBalance(bob, startBalance+250)
	site.awaitBalance(alice, startBalance-250)
	site.awaitBalance(bob, startBalance+40)
	require.Regexp(t, `(?s)handedOver +250 .*\nreturned +7 .*unknownKey`, site.runAs("alice", exit.OK, "payments"))
	requireMoneyConserved(hub, site)

	hub.runAsAdministrators("freeze %d", site.chain)
	refuses(hub, "restoring a backup", "%s", open)
	require.Contains(t, site.pay(exit.Usage, hub, 1), "frozen")
	refuses(hub, "has 999790 unclaimed", "payout %d --chain %d --to %d", siteSupply, site.chain, bob)
	hub.runAsAdministrators("payout %d --chain %d --to %d", site.totalBalance(), site.chain, bob)
	requireMoneyConserved(hub)
}

func TestPortalsRelayThroughFollowers(t *testing.T) {
	testenv.Long(t)
	hub := newLedger(t, loopback, "pbft", nil)
	site := newLedger(t, loopback, "quorum", hub)
	for _, l := range []*ledger{hub, site} {
		l.start("portal clock c/portal-1 --timeout 1s")
		l.reconfigure("follower add c relay-0")
		l.run(exit.OK, "cluster follower add c leaf-0")
		leaf := freeAddress(t, loopback)
		l.start("--join c/followers/leaf-0.leaf --listen %s", leaf)
		l.serveFlags += " --follow " + leaf
		l.startPortal()
	}
	hub.openSite(site)
	payBothWays(hub, site)
	hub.reconfigure("member replace c 0")
	site.reconfigure("member replace c 0")
	site.killPortal()
	payBothWays(hub, site.startPortal())
}

func TestStandbyTakesOverFromADeadPortalOfTheHub(t *testing.T) {
	testenv.Long(t)
	hub := newLedger(t, loopback, "chain", nil).startPortal()
	site, preferred := newLedger(t, loopback, "rbft", hub), freeAddress(t, loopback)
	kill := hub.start("portal serve c/portal-1 --mqtt= --listen %s", preferred)
	site.serveFlags = "--hub " + preferred + " " + site.serveFlags
	payBothWays(hub, hub.openSite(site.startPortal()))
	kill()
	payBothWays(hub, site)
}

func payBothWays(hub, site *ledger) {
	atHub, atSite := hub.readAccount(bob).Balance, site.readAccount(bob).Balance
	site.pay(exit.OK, hub, 250)
	hub.pay(exit.OK, site, 40)
	hub.awaitBalance(bob, atHub+250)
	site.awaitBalance(bob, atSite+40)
	requireMoneyConserved(hub, site)
}

func TestRestoredLedgersJoinAgain(t *testing.T) {
	testenv.Long(t)
	hub := newLedger(t, loopback, "pbft", nil).startPortal()
	site := hub.openSite(newLedger(t, loopback, "chain", hub).startPortal())
	payBothWays(hub, site)
	for _, pair := range [][2]*ledger{{site, hub}, {hub, site}} {
		restored, other, formerChain, backed := pair[0], pair[1], pair[0].chain, site.chain
		restored.run(exit.OK, "cluster backup c backup")
		restored.kill()
		require.NoError(t, os.Rename(filepath.Join(restored.dir, "c"), filepath.Join(restored.dir, "lost")))
		require.Contains(t, restored.run(exit.OK, "cluster restore backup c --cluster lost --keys keys"),
			"freezes its peers (1 in total)")
		restored.restart()
		require.NotEqual(t, formerChain, restored.chain)
		require.Contains(t, restored.run(exit.OK, "portal federation status --portal %s", restored.portal.URL()),
			"frozen by a restore")
		restored.pay(exit.Usage, other, 1)
		other.runAsAdministrators("freeze %d", formerChain)
		hub.runAsAdministrators("payout %d --chain %d --to %d", site.totalBalance(), backed, hub.account("administrator-0").Number)
		payBothWays(hub, hub.openSite(site))
	}
}
