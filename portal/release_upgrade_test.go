// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// runReleased runs a command of an earlier release's edgebft in dir. The parameter programs is the directory of that
// release's binaries.
func runReleased(t testing.TB, programs, dir string, args ...string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(programs, "edgebft"), args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", cmd, out)
}

// startReleasedMarket creates and starts a marketplace with the binaries of an earlier release. The function change
// edits the genesis, and initFlags are added to "cluster init".
func startReleasedMarket(
	t *testing.T, programs, protocol string, validators int, change func(*founding.File), initFlags ...string,
) *testMarket {
	dir := t.TempDir()
	runReleased(t, programs, dir, "portal", "genesis", "new", "shop", fmt.Sprint("--validators=", validators))
	file, err := founding.Read(dir + "/shop/genesis.yaml")
	require.NoError(t, err)
	change(file)
	data, err := file.Encode()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/shop/genesis.yaml", data, 0o600))
	runReleased(t, programs, dir, append([]string{
		"cluster", "init", "cluster", "--genesis=shop/genesis.yaml", "--keys=shop/keys", "--portals=3", "--protocol", protocol,
	}, initFlags...)...)
	w := &testMarket{
		t: t, genesisFile: file, seeds: make(map[string]founders.Seed), daemonPath: filepath.Join(programs, "edgebftd"),
	}
	for _, name := range []string{"administrator-0", "administrator-2"} {
		w.seeds[name], err = founders.ReadSeed(dir + "/shop/keys/" + name + ".key")
		require.NoError(t, err)
	}
	w.startValidators(dir + "/cluster")
	return w
}

// outdatedProcess is a follower or portal that keeps running an earlier release while the cluster is upgraded.
type outdatedProcess struct {
	testPortal
	exited atomic.Bool
	height atomic.Uint64 // the highest ledger height from which a read was served
}

// startOutdatedProcess starts a program, and polls the given HTTP path until the program exits.
func startOutdatedProcess(t *testing.T, path, program string, args ...string) *outdatedProcess {
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprint("127.0.0.1:", free[0])
	o := &outdatedProcess{testPortal: testPortal{t: t, url: "http://" + address, http: &http.Client{Timeout: waitTimeout}}}
	o.cmd = exec.CommandContext(t.Context(), program, append(args, "--listen", address)...)
	o.cmd.Stderr = &o.log
	require.NoError(t, o.cmd.Start())
	var running sync.WaitGroup
	running.Go(func() {
		err := o.cmd.Wait()
		t.Logf("%s: %v\n%s", program, err, &o.log)
		o.exited.Store(true)
	})
	running.Go(func() {
		for poll := time.Tick(50 * time.Millisecond); !o.exited.Load(); <-poll {
			if status, x, _ := o.do(http.MethodGet, path, nil); status == http.StatusOK {
				height, _ := strconv.ParseUint(fmt.Sprint(x["applied"]), 10, 64)
				o.height.Store(max(o.height.Load(), height))
			}
		}
	})
	t.Cleanup(running.Wait)
	return o
}

// requireStop checks that the process exits with the given code and message, and that it served no state above the
// given height.
func (o *outdatedProcess) requireStop(height uint64, code int, message string) {
	testenv.Eventually(o.t, "the outdated program exits", o.exited.Load)
	assert.Equal(o.t, code, o.cmd.ProcessState.ExitCode())
	assert.Contains(o.t, o.log.String(), message)
	assert.LessOrEqual(o.t, o.height.Load(), height)
}

// startOutdatedLeafAndPortal starts a leaf follower and a portal of the earlier release. Call the returned function
// after raising the rules version: it checks that both processes have stopped.
func (w *testMarket) startOutdatedLeafAndPortal(t *testing.T, programs string) (check func()) {
	require.NoError(t, w.AddLeaves([]string{"leaf-outdated"}, time.Now()))
	query := fmt.Sprintf("/v1/query?wait=0s&q=%x", market.NewQuery(market.QueryRoot))
	leaf := startOutdatedProcess(t, query, filepath.Join(programs, "edgebftd"),
		"--join", w.Path("followers/leaf-outdated.leaf"))
	portal := startOutdatedProcess(t, fmt.Sprint("/v1/accounts/", sinkAccount, "?wait=0s"), filepath.Join(programs, "edgebft"),
		"portal", "serve", w.Path(deploy.PortalName(2)), "--mqtt=")
	testenv.Eventually(t, "the outdated programs serve reads", func() bool {
		return leaf.height.Load() > 0 && portal.height.Load() > 0
	})
	return func() {
		data, err := os.ReadFile(w.Path(node.EpochsFile))
		require.NoError(t, err)
		links, err := epoch.Saved(data)
		require.NoError(t, err)
		raisedAt := links[len(links)-1].Applied
		leaf.requireStop(raisedAt, 78, "check that this node has the validators' release")
		portal.requireStop(raisedAt, 1, "by another release than theirs")
	}
}

// The devices use two portals. One connects directly to the validators, and the other through a leaf follower and a
// relay.
func TestReleasedMarketplaceBundlesAfterAnUpgradeUnderLoad(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	programs := testenv.ReleasedPrograms(t, "d313ee95") // release 0.4, the last without bundles
	forEachProtocol(t, func(t *testing.T, protocol string, validators int) {
		f := &fleet{t: t}
		w := startReleasedMarket(t, programs, protocol, validators, func(file *founding.File) { f.enrol(file, 100) })
		plan, err := w.PlanRelays([]string{"relay-0"}, deploy.RelayOptions{}, false, time.Now())
		require.NoError(t, err)
		w.reconfigure(plan)
		require.NoError(t, w.AddLeaves([]string{"leaf-site"}, time.Now()))
		free, err := ports.Free("127.0.0.1", 3)
		require.NoError(t, err)
		address := func(i int) string { return fmt.Sprint("127.0.0.1:", free[i]) }
		followers := [][]string{
			{"--config", w.Path("relay-0/node.yaml")}, {"--join", w.Path("followers/leaf-site.leaf"), "--listen", address(2)},
		}
		upstreams := []string{"", "http://" + address(2)}
		var killFollower, killPortal [2]func()
		for i, upstream := range upstreams {
			killFollower[i] = w.startDaemon(followers[i]...)
			args := []string{
				"portal", "serve", w.Path(deploy.PortalName(i)), "--listen", address(i), "--mqtt=", "--reads=1e6", "--writes=1e6",
			}
			if upstream != "" {
				args = append(args, "--follow", upstream)
			}
			killPortal[i] = (&testMarket{t: t, daemonPath: filepath.Join(programs, "edgebft")}).startDaemon(args...)
			f.urls[i].Store("http://" + address(i))
		}
		f.start(1)
		f.awaitProgress("by the release")

		w.daemonPath = testenv.Program(t, "edgebftd")
		for i := range validators {
			require.NoError(t, w.Again(t.Context(), i, w.daemonPath))
			f.awaitProgress(fmt.Sprint("after the upgrade of replica ", i))
		}
		var portals []*testPortal
		for i, upstream := range upstreams {
			killFollower[i]()
			w.startDaemon(followers[i]...)
			killPortal[i]()
			portals = append(portals, w.startPortal(i, envPortalFollow+"="+upstream))
			f.urls[i].Store(portals[i].url)
			portals[i].awaitResponse("/readyz", http.StatusOK, "ok")
			f.awaitProgress(fmt.Sprint("after the upgrade of portal ", i))
		}
		require.Zero(t, portals[0].opsSavedByBundles())
		var checkOutdated func()
		if protocol == "xpaxos" {
			checkOutdated = w.startOutdatedLeafAndPortal(t, programs)
		}

		plan, _, err = w.Step(nil, nil, -1)
		require.NoError(t, err)
		plan.Version = epoch.MaxVersion()
		plan.Settings = []epoch.Setting{{Name: epoch.AppSetting(node.RulesSetting), Value: int64(market.MaxRules())}}
		w.reconfigure(plan)
		for _, g := range portals { // each portal must start to bundle transactions, without a restart
			f.urls[0].Store(g.url)
			f.urls[1].Store(g.url)
			f.awaitProgress("under the new rules")
			before := g.opsSavedByBundles()
			testenv.Eventually(t, "the portal bundles", func() bool { return g.opsSavedByBundles() > before+len(f.wallets) })
		}
		f.finish(portals...)
		if checkOutdated != nil {
			checkOutdated()
			f.finish(w.startPortal(2)) // the outdated portal's directory is still usable
		}
	})
}
