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
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/system/ports"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// releasedWorld creates and starts a marketplace with the released binaries in the directory programs. Its genesis
// includes the fleet's accounts.
func releasedWorld(t *testing.T, programs, protocol string, validators int, f *fleet) *testMarket {
	dir := t.TempDir()
	run := func(args ...string) {
		cmd := exec.Command(filepath.Join(programs, "edgebft"), args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	run("portal", "genesis", "new", "shop", fmt.Sprint("--validators=", validators))
	file, err := founding.Read(dir + "/shop/genesis.yaml")
	require.NoError(t, err)
	f.enrol(file, 100)
	data, err := file.Encode()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/shop/genesis.yaml", data, 0o600))
	run("cluster", "init", "cluster", "--genesis=shop/genesis.yaml", "--keys=shop/keys", "--portals=3",
		"--protocol", protocol)
	w := &testMarket{t: t, file: file, seeds: make(map[string]founders.Seed), program: filepath.Join(programs, "edgebftd")}
	for _, name := range []string{"administrator-0", "administrator-2"} {
		w.seeds[name], err = founders.ReadSeed(dir + "/shop/keys/" + name + ".key")
		require.NoError(t, err)
	}
	w.up(dir + "/cluster")
	return w
}

// outdated is a released follower or portal that is not upgraded.
type outdated struct {
	testPortal
	exited atomic.Bool
	height atomic.Uint64 // the highest ledger height from which a read was served
}

// startOutdated runs a program, and reads a path from it until it exits.
func startOutdated(t *testing.T, path, program string, args ...string) *outdated {
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprint("127.0.0.1:", free[0])
	o := &outdated{testPortal: testPortal{t: t, url: "http://" + address, http: &http.Client{Timeout: waitTimeout}}}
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

// requireStop requires an exit with a code and a message, and that no state above a height was served.
func (o *outdated) requireStop(height uint64, code int, message string) {
	testenv.Eventually(o.t, "the outdated program exits", o.exited.Load)
	assert.Equal(o.t, code, o.cmd.ProcessState.ExitCode())
	assert.Contains(o.t, o.log.String(), message)
	assert.LessOrEqual(o.t, o.height.Load(), height)
}

// leaveOutdated starts a leaf and a portal of the release. It returns their check, for use after the rules are raised.
func (w *testMarket) leaveOutdated(t *testing.T, programs string) (check func()) {
	require.NoError(t, w.AddLeaves([]string{"leaf-outdated"}, time.Now()))
	query := fmt.Sprintf("/v1/query?wait=0s&q=%x", market.NewQuery(market.QueryRoot))
	leaf := startOutdated(t, query, filepath.Join(programs, "edgebftd"),
		"--join", w.Path("followers/leaf-outdated.leaf"))
	portal := startOutdated(t, fmt.Sprint("/v1/accounts/", sink, "?wait=0s"), filepath.Join(programs, "edgebft"),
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

// Devices use a portal beside the validators, and another behind a leaf and a relay.
func TestReleasedMarketplaceBundlesAfterAnUpgradeUnderLoad(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	programs := testenv.ReleasedPrograms(t, "d313ee95") // release 0.4, the last without bundles
	eachProtocol(t, func(t *testing.T, protocol string, validators int) {
		f := &fleet{t: t}
		w := releasedWorld(t, programs, protocol, validators, f)
		plan, err := w.PlanRelays([]string{"relay-0"}, deploy.RelayOptions{}, false, time.Now())
		require.NoError(t, err)
		w.change(plan)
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
			killFollower[i] = w.daemon(followers[i]...)
			args := []string{
				"portal", "serve", w.Path(deploy.PortalName(i)), "--listen", address(i), "--mqtt=", "--reads=1e6", "--writes=1e6",
			}
			if upstream != "" {
				args = append(args, "--follow", upstream)
			}
			killPortal[i] = (&testMarket{t: t, program: filepath.Join(programs, "edgebft")}).daemon(args...)
			f.urls[i].Store("http://" + address(i))
		}
		f.start(1)
		f.advance("by the release")

		w.program = testenv.Program(t, "edgebftd")
		for i := range validators {
			require.NoError(t, w.Again(t.Context(), i, w.program))
			f.advance(fmt.Sprint("after the upgrade of replica ", i))
		}
		var portals []*testPortal
		for i, upstream := range upstreams {
			killFollower[i]()
			w.daemon(followers[i]...)
			killPortal[i]()
			portals = append(portals, w.portal(i, portalFollow+"="+upstream))
			f.urls[i].Store(portals[i].url)
			portals[i].eventually("/readyz", http.StatusOK, "ok")
			f.advance(fmt.Sprint("after the upgrade of portal ", i))
		}
		require.Zero(t, portals[0].bundled())
		var checkOutdated func()
		if protocol == "xpaxos" {
			checkOutdated = w.leaveOutdated(t, programs)
		}

		plan, _, err = w.Step(nil, nil, -1)
		require.NoError(t, err)
		plan.Version = epoch.MaxVersion()
		plan.Settings = []epoch.Setting{{Name: epoch.AppSetting(node.RulesSetting), Value: int64(market.MaxRules())}}
		w.change(plan)
		for _, g := range portals { // each portal must bundle on its own, without a restart
			f.urls[0].Store(g.url)
			f.urls[1].Store(g.url)
			f.advance("under the new rules")
			before := g.bundled()
			testenv.Eventually(t, "the portal bundles", func() bool { return g.bundled() > before+len(f.wallets) })
		}
		f.finish(portals...)
		if checkOutdated != nil {
			checkOutdated()
			f.finish(w.portal(2)) // its directory is still usable
		}
	})
}
