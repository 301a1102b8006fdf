// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// change has two of the administrators of the marketplace approve a plan, as it takes, and the validators carry it out.
func (w *world) change(plan *epoch.Plan) {
	w.t.Helper()
	ctx, quiet := w.t.Context(), slog.New(slog.DiscardHandler)
	for _, name := range []string{"administrator-0", "administrator-2"} {
		require.ErrorContains(w.t, w.Change(ctx, plan, quiet, nil), "of 2 required administrator approvals")
		p, err := w.Waiting()
		require.NoError(w.t, err)
		require.False(w.t, p.Sign(node.Key(w.seeds["validator-0"])))
		require.True(w.t, p.Sign(node.Key(w.seeds[name])))
		require.NoError(w.t, p.Write(w.Path(deploy.ProposalFile)))
	}
	require.NoError(w.t, w.Change(ctx, plan, quiet, nil))
}

// replace puts a new validator in the place of one, with an account for its fees.
func (w *world) replace(id int, account uint64) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	join, err := w.Enrol([]string{""}, time.Now())
	require.NoError(w.t, err)
	_, err = w.Start(join[0], w.program)
	require.NoError(w.t, err)
	require.NoError(w.t, w.Begun(ctx, join[0]))
	plan, _, err := w.Step(join, []int{id}, -1)
	require.NoError(w.t, err)
	deploy.Pay(plan, join[0], int64(account))
	w.change(plan)
	require.NoError(w.t, w.Retire(ctx, id))
}

// rotate gives a validator new keys.
func (w *world) rotate(id int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	m, err := w.NewKey(id, time.Now())
	require.NoError(w.t, err)
	plan, _, err := w.Step(nil, nil, -1)
	require.NoError(w.t, err)
	plan.Add = append(slices.DeleteFunc(plan.Add, func(x epoch.Member) bool { return x.ID == m.ID }), m)
	w.Reseat(plan)
	w.change(plan)
	require.NoError(w.t, w.Turned(ctx, id))
	require.NoError(w.t, w.CaughtUp(ctx, id))
}

// number reads one of an answer.
func (g *gate) number(path, field string) uint64 {
	g.t.Helper()
	n, err := strconv.ParseUint(g.get(path)[field].(string), 10, 64)
	require.NoError(g.t, err)
	return n
}

// timePasses waits until the ledger's time has gone on by some ms.
func (g *gate) timePasses(ms uint64) {
	g.t.Helper()
	until := g.number("/v1/status", "time") + ms
	testenv.Eventually(g.t, "ledger time advances", func() bool { return g.number("/v1/status", "time") >= until })
}

func hasty(f *founding.File) {
	f.Rules, f.Params = 2, founding.Params{"tick_period_ms": 50, "beacon_epoch_ms": 200, "minimum_fee": 4}
}

// pays has alice pay bob a token at a time, until the function is called that it returns. That one says how many she paid.
func (w *world) pays(g *gate) (enough func() uint64) {
	alice, err := client.New(g.url).Account(w.t.Context(), w.seeds["alice"])
	require.NoError(w.t, err)
	paid, to := uint64(0), w.wallet("bob").Account
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
			if _, err := alice.Send(w.t.Context(), &market.Transfer{To: to, Amount: 1}); err != nil {
				done <- err
				return
			}
			paid++
		}
	}()
	return func() uint64 {
		close(stop)
		require.NoError(w.t, <-done)
		return paid
	}
}

// While people pay, a founder gets new keys, all founders are replaced, and the rules are raised. Every payment counts once, time goes on, and the
// fees go to the new validators. So it is for a portal that was away, and for people who trust the founders only.
func TestValidatorsComeAndGo(t *testing.T) {
	testenv.Campaign(t)
	long(t)
	for _, protocol := range []string{"pbft", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			w := newWorld(t, hasty, "protocol="+protocol)
			here, away := w.portal(0), w.portal(1, portalReserve+"=yes")
			away.Kill()
			k := w.checker()
			device, _ := w.register(here, founders.Seed{31: 1}, 0, 0)
			bob, heir := w.wallet("bob").Account, w.wallet("auditor").Account
			var stale []byte
			if protocol != "xpaxos" {
				stale, _ = json.Marshal(here.get(fmt.Sprintf("/v1/accounts/%d?proof=1", bob))["proof"])
			}

			require.Equal(t, []int{0, 1, 1, 2}, []int{w.Most(3), w.Most(4), w.Most(6), w.Most(7)}, "the ledger's time needs 2f+1 clocks, whatever the protocol needs")
			enough := w.pays(here)
			w.rotate(3)
			for id := range 4 {
				w.replace(id, heir)
				here.timePasses(100)
			}
			plan, _, err := w.Step(nil, nil, -1)
			require.NoError(t, err)
			plan.Version, plan.Settings = epoch.MaxVersion(), []epoch.Setting{{Name: epoch.AppSetting(node.RulesSetting), Value: 5}}
			w.change(plan)
			here.timePasses(400)
			balance := 50_000 + enough()

			account := fmt.Sprintf("/v1/accounts/%d", bob)
			require.Equal(t, balance, here.number(account, "balance"))
			require.Positive(t, here.number(fmt.Sprintf("/v1/accounts/%d", heir), "balance"))
			require.Equal(t, "5", here.get("/v1/params")["params"].(map[string]any)["rules_version"])
			require.Equal(t, map[string]any{"up": 4.0, "all": 4.0}, here.get("/v1/status")["validators"])
			w.balances(here, nil)
			away.Start()
			testenv.Eventually(t, "the restarted portal catches up", func() bool { return away.number(account, "balance") == balance })

			if protocol != "xpaxos" {
				w.proves(here, k, balance, stale)
			}
			if protocol == "pbft" {
				t.Run("python", func(t *testing.T) { w.provesInPython(t, here, balance, stale) })
				t.Run("browser", func(t *testing.T) { require.Contains(t, badgeOf(t, here, device), "✓ Verified") })
				t.Run("restored", func(t *testing.T) { w.restoredAfterChanges(t, here, device, heir) })
			}

			// The portal knows who the validators are by itself: the files of the cluster on its machine may be those of the first day.
			here.Kill()
			require.NotContains(t, here.log.String(), "caught up by state transfer", "a portal that is there misses no block")
			require.NoError(t, os.Rename(w.Path(node.EpochsFile), w.Path("elsewhere")))
			here.Start()
			here.timePasses(100)
			require.NoError(t, os.Rename(w.Path("elsewhere"), w.Path(node.EpochsFile)))
		})
	}
}

// proves checks bob's balance from the keys of the founders on, and that neither made-up successors nor former validators are believed.
func (w *world) proves(g *gate, k *client.Checker, balance uint64, stale []byte) {
	t, bob := w.t, w.wallet("bob").Account
	usurpers := g.before(func(path string, x map[string]any) {
		if path == "/v1/epochs" {
			l := x["links"].([]any)[0].(map[string]any)
			l["record"] = l["record"].(string) + "00"
		}
	})
	_, _, err := k.Account(t.Context(), usurpers, bob)
	require.ErrorContains(t, err, "0 of the validators of epoch 0 signed")

	a, _, err := k.Account(t.Context(), client.New(g.url), bob)
	require.NoError(t, err)
	require.Equal(t, balance, a.Balance)

	_, _, err = k.Account(t.Context(), g.before(func(_ string, x map[string]any) { x["proof"] = json.RawMessage(stale) }), bob)
	require.ErrorIs(t, err, client.ErrRetired)
}

func (w *world) provesInPython(t *testing.T, g *gate, balance uint64, stale []byte) {
	out := python.Run(t, []string{"cryptography"}, `
import json, sys
sys.path.insert(0, "../python")
from marketplace import Portal, u64, validators
url, cluster, account, stale = sys.argv[1:]
def balance(portal):
    try:
        return int.from_bytes(portal.proven("/v1/accounts/" + account, 1, u64(account), validators(cluster))[32:40], "big")
    except ValueError:
        return "refused"
class Usurper(Portal):
    def ask(self, path):
        answer = super().ask(path)
        if "links" in answer:
            answer["links"][-1]["record"] += "00"
        return answer
portal = Portal(url)
print(len(validators(cluster)[0]), balance(Usurper(url)), balance(portal))
portal.ask = lambda path: {"proof": json.loads(stale)}
print(balance(portal))
`, g.url, w.Path(node.ClusterFile), fmt.Sprint(w.wallet("bob").Account), string(stale))
	require.Equal(t, []string{"4", "refused", fmt.Sprint(balance), "refused"}, strings.Fields(out))
}

// badgeOf returns what a browser that comes for the first time says of a device.
func badgeOf(t *testing.T, g *gate, device market.ID) string {
	return browser.Open(t, g.hear()).Look(fmt.Sprintf("/devices/%x", device), 1280, `
		const badge = await until(() => document.querySelector('#badge.fine, #badge.problem'));
		badge.querySelector('summary').click();
		return badge.innerText`)
}

// restoredAfterChanges restores a marketplace of whose founders nobody has a secret any more.
func (w *world) restoredAfterChanges(t *testing.T, g *gate, device market.ID, heir uint64) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err := w.Backup(ctx, file, deploy.BackupOptions{})
	require.NoError(t, err)
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{Anchor: w.Anchor(), Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next := *w
	next.t = t
	next.up(dir)
	there, account := next.portal(0), fmt.Sprintf("/v1/accounts/%d", heir)
	there.timePasses(400)
	before := there.number(account, "balance")
	alice, err := client.New(there.url).Account(ctx, w.seeds["alice"])
	require.NoError(t, err)
	_, err = alice.Send(ctx, &market.Transfer{To: w.wallet("bob").Account, Amount: 1})
	require.NoError(t, err)
	there.timePasses(400)
	require.Equal(t, before+4, there.number(account, "balance"), "the fee goes to the account of the last validators")
	require.Equal(t, 5, next.Rules())

	next.replace(0, 0)
	there.timePasses(100)
	there.eventually("/readyz", http.StatusOK, "ok")
	fingerprint, badge := next.Fingerprint(), badgeOf(t, there, device)
	require.Contains(t, badge, "✓ Verified")
	require.Contains(t, badge, fmt.Sprintf("%x %x", fingerprint[:2], fingerprint[2:4]))
}

// Validators who still have the keys of the genesis keep them in a restored cluster: whoever restores it does not get their votes.
func TestRestoredWithSomeFounders(t *testing.T) {
	testenv.Campaign(t)
	long(t)
	w := newWorld(t, hasty)
	g, heir := w.portal(0), w.wallet("auditor").Account
	w.replace(1, heir)
	g.timePasses(100)
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err := w.Backup(t.Context(), file, deploy.BackupOptions{})
	require.NoError(t, err)
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next, err := deploy.Open(dir, node.Catalog())
	require.NoError(t, err)
	for i, v := range w.file.Validators {
		_, err := os.Stat(filepath.Join(next.Path(deploy.ReplicaName(i)), node.SeedFile))
		require.Equal(t, i == 1, err == nil, "the secret of replica %d", i)
		require.Equal(t, i == 1, next.Replicas[i].Verify != v.Verify)
		if i == 1 {
			v.Account = int64(heir)
		}
		require.Equal(t, v.Account, next.Restored.Accounts[i])
	}
}

// Nobody has signed who the files in a backup say the administrators are. Whoever changes them gets no power over the restored marketplace.
func TestRestoreTakesProvenAdministrators(t *testing.T) {
	long(t)
	w := newWorld(t, hasty)
	w.portal(0).timePasses(100)
	path, stranger := w.Path(node.ClusterFile), node.Key{1}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(text), w.Administrators[0].String(), stranger.String())), 0o600))
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err = w.Backup(t.Context(), file, deploy.BackupOptions{})
	require.NoError(t, err)
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{Anchor: w.Anchor(), Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next, err := deploy.Open(dir, node.Catalog())
	require.NoError(t, err)
	require.Equal(t, w.Administrators, next.Administrators)
}
