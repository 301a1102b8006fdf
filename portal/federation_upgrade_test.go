// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// releasedLedger is a hub or a site that an earlier release has created, with a relay, a leaf and two portals. Portal 0
// connects to the validators and carries the federation link. Portal 1 follows the leaf, which follows the relay.
type releasedLedger struct {
	*testMarket
	programs string
	fleet    *fleet
	leaf     *outdatedProcess
	portals  [2]*outdatedProcess
}

func genesisAccount(file *founding.File, name string) *founding.Account {
	return &file.Accounts[slices.IndexFunc(file.Accounts, func(a founding.Account) bool { return a.Name == name })]
}

// startReleasedLedger starts a site of the given hub or, if hub is nil, a hub.
func startReleasedLedger(t *testing.T, programs, protocol string, validators int, hub *releasedLedger) *releasedLedger {
	l := &releasedLedger{programs: programs, fleet: &fleet{t: t}}
	l.testMarket = startReleasedMarket(t, programs, protocol, validators, func(file *founding.File) {
		l.fleet.enrol(file, 20)
		if hub == nil {
			genesisAccount(file, "administrator-0").Balance = 1 << 36 // pays the site's backing
		}
	}, "--relays=1", "--log=debug") // only the debug log counts messages by type
	l.run("cluster follower add cluster leaf-0")
	l.leaf = startOutdatedProcess(t, fmt.Sprintf("/v1/query?wait=0s&q=%x", market.NewQuery(market.QueryRoot)),
		l.daemonPath, "--join", l.Path("followers/leaf-0.leaf"))
	for i := range l.portals {
		args := []string{"portal", "serve", l.Path(deploy.PortalName(i)), "--mqtt=", "--reads=1e6", "--writes=1e6"}
		if i == 1 {
			args = append(args, "--follow", l.leaf.url)
		} else if hub != nil {
			args = append(args, "--hub", hub.portals[0].url)
		}
		g := startOutdatedProcess(t, fmt.Sprint("/v1/accounts/", sinkAccount, "?wait=0s"),
			filepath.Join(programs, "edgebft"), args...)
		testenv.Eventually(t, "the portal serves reads", func() bool { return g.height.Load() > 0 })
		l.portals[i] = g
		l.fleet.urls[i].Store(g.url)
	}
	l.portals[0].awaitResponse("/v1/federation/identity", http.StatusOK, "founding")
	return l
}

// run runs a command of the earlier release in the directory that holds the cluster and the keys.
func (l *releasedLedger) run(format string, args ...any) {
	l.t.Helper()
	runReleased(l.t, l.programs, filepath.Dir(l.Dir), strings.Fields(fmt.Sprintf(format, args...))...)
}

// runFederationCommand runs a "portal federation" command once for each signer.
func (l *releasedLedger) runFederationCommand(command string, signers ...string) {
	l.t.Helper()
	for _, name := range signers {
		l.run("portal federation %s --portal %s --key shop/keys/%s.key", command, l.portals[0].url, name)
	}
}

func (l *releasedLedger) federation() *fedapi.Federation {
	status, err := fedclient.Status(l.t.Context(), client.New(l.portals[0].url))
	require.NoError(l.t, err)
	return status
}

// join opens the federation link from this site to a hub.
func (l *releasedLedger) join(hub *releasedLedger) {
	l.runFederationCommand(fmt.Sprintf("join %s --fingerprint %s", hub.portals[0].url, hub.federation().Fingerprint),
		"administrator-0", "administrator-2")
	site := l.federation()
	hub.runFederationCommand(
		fmt.Sprintf("open %s --fingerprint %s --backing %d", l.portals[0].url, site.Fingerprint, site.Supply),
		"administrator-0", "administrator-2")
	testenv.Eventually(l.t, "the uplink is up", func() bool { return l.federation().Uplink.State == "up" })
}

// payBothWays makes the alice of each ledger pay the bob of the other ledger, and waits for both credits.
func payBothWays(a, b *releasedLedger) {
	for _, pair := range [][2]*releasedLedger{{a, b}, {b, a}} {
		from, to := pair[0], pair[1]
		bob := genesisAccount(to.genesisFile, "bob")
		balance := func() uint64 { return to.portals[0].getNumber(fmt.Sprint("/v1/accounts/", bob.Account), "balance") }
		want := balance() + 40
		from.runFederationCommand(fmt.Sprintf("pay 40 --chain %d --to %x", to.genesisFile.Chain, bob.Key[:]), "alice")
		testenv.Eventually(to.t, "the payment is credited", func() bool { return balance() == want })
	}
}

// loadThrough sends the whole fleet through one portal, and waits for its acknowledgements.
func (l *releasedLedger) loadThrough(portal int, when string) {
	for i := range l.fleet.urls {
		l.fleet.urls[i].Store(l.portals[portal].url)
	}
	l.fleet.awaitProgress(fmt.Sprint("by portal ", portal, " ", when))
}

// awaitService waits until each portal has served the whole fleet on its own, and until the portals, the relay and the
// leaf have applied those transactions. The fleet then uses both portals.
func (l *releasedLedger) awaitService(when string) {
	l.loadThrough(0, when)
	l.loadThrough(1, when)
	l.fleet.urls[0].Store(l.portals[0].url)
	height := l.portals[1].getNumber("/v1/status", "applied")
	testenv.Eventually(l.t, "the portals and the followers advance "+when, func() bool {
		return min(l.portals[0].height.Load(), l.portals[1].height.Load(), l.leaf.height.Load(),
			l.RelayStatus(l.t.Context())[0].Height) > height
	})
}

// upgrade restarts the replicas on the current binary, raises the cluster version and then sets the given options. It
// does not use "cluster upgrade", which would also restart the relay.
func (l *releasedLedger) upgrade(options []string) {
	l.daemonPath = testenv.Program(l.t, "edgebftd")
	for _, id := range l.Present() {
		require.NoError(l.t, l.Again(l.t.Context(), id, l.daemonPath))
		l.fleet.awaitProgress(fmt.Sprint("after the upgrade of replica ", id))
	}
	plan, _, err := l.Step(nil, nil, -1)
	require.NoError(l.t, err)
	plan.Version = certroute.ClusterVersion
	l.reconfigure(plan)
	l.awaitService("under the new cluster version")
	if len(options) == 0 {
		return
	}
	// Two busy portals would contend, and Quorum would switch to its Backup, which sends no CONFIRMs.
	l.loadThrough(0, "alone")
	plan, _, err = l.Step(nil, nil, -1)
	require.NoError(l.t, err)
	plan.Settings, err = cluster.OptionSettings(l.Cluster.Cluster, options)
	require.NoError(l.t, err)
	l.reconfigure(plan)
	l.awaitService("with the new options")
}

// stopAndCountMessages stops the replicas, which then log how many messages of each type they have sent.
func (l *releasedLedger) stopAndCountMessages() map[string]uint64 {
	require.NoError(l.t, l.Down(l.t.Context(), false))
	sent := make(map[string]uint64)
	for _, id := range l.Present() {
		log, err := os.ReadFile(filepath.Join(l.Path(deploy.ReplicaName(id)), "log"))
		require.NoError(l.t, err)
		for line := range strings.Lines(string(log)) {
			if !strings.Contains(line, `"messages sent"`) {
				continue
			}
			var entry struct{ Types map[string]uint64 }
			require.NoError(l.t, json.Unmarshal([]byte(line), &entry))
			for name, count := range entry.Types {
				sent[name] += count
			}
		}
	}
	return sent
}

// Only the replicas are upgraded. All portals, relays and leaves run release 0.5 throughout, without a restart.
func TestReleasedPortalsAndFollowersFollowAFederationUpgradedUnderLoad(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	programs := testenv.ReleasedPrograms(t, "c9d28e04") // release 0.5, the last without package certroute
	forEachProtocol(t, func(t *testing.T, protocol string, validators int) {
		var options []string
		newMessages := []string{"WANT-VOTES", "CERTIFICATE"}
		if protocol != "rbft" { // RBFT is not speculative, so it has no CONFIRM
			options = []string{"options.forwarder_from=2"}
			newMessages = append(newMessages, "CONFIRM-VECTOR", "FORWARDED-CONFIRMS")
		}
		hub := startReleasedLedger(t, programs, protocol, validators, nil)
		site := startReleasedLedger(t, programs, protocol, validators, hub)
		site.join(hub)
		ledgers := []*releasedLedger{hub, site}
		if protocol == "chain" || protocol == "xpaxos" { // cover both orders of the upgrade
			ledgers = []*releasedLedger{site, hub}
		}
		for _, l := range ledgers {
			l.fleet.start(5)
			l.awaitService("before the upgrade")
		}
		payBothWays(hub, site)
		for _, l := range ledgers {
			l.upgrade(options)
			payBothWays(hub, site)
		}
		for _, l := range ledgers {
			l.fleet.finish(&l.portals[0].testPortal, &l.portals[1].testPortal)
			require.EqualValues(t, certroute.ClusterVersion, l.Record().Version)
			require.Equal(t, 7, l.Rules())
			sent := l.stopAndCountMessages()
			for _, name := range newMessages {
				t.Log(name, sent[name])
				require.Positive(t, sent[name], name)
			}
		}
	})
}
