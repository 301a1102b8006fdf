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

// reconfigure approves a reconfiguration plan with the two required administrators, and executes it.
func (w *testMarket) reconfigure(plan *epoch.Plan) {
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

// replaceValidator replaces a validator with a new one, whose fees go to the given account.
func (w *testMarket) replaceValidator(id int, account uint64) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
	defer cancel()
	join, err := w.Enrol([]string{""}, time.Now())
	require.NoError(w.t, err)
	_, err = w.Start(join[0], w.daemonPath)
	require.NoError(w.t, err)
	require.NoError(w.t, w.Begun(ctx, join[0]))
	plan, _, err := w.Step(join, []int{id}, -1)
	require.NoError(w.t, err)
	deploy.Pay(plan, join[0], int64(account))
	w.reconfigure(plan)
	require.NoError(w.t, w.Retire(ctx, id))
}

// rotateKeys gives a validator new keys.
func (w *testMarket) rotateKeys(id int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
	defer cancel()
	m, err := w.NewKey(id, time.Now())
	require.NoError(w.t, err)
	plan, _, err := w.Step(nil, nil, -1)
	require.NoError(w.t, err)
	plan.Add = append(slices.DeleteFunc(plan.Add, func(x epoch.Member) bool { return x.ID == m.ID }), m)
	w.Reseat(plan)
	w.reconfigure(plan)
	require.NoError(w.t, w.Turned(ctx, id))
	require.NoError(w.t, w.CaughtUp(ctx, id))
}

// getNumber fetches a path and returns a numeric field of the response.
func (g *testPortal) getNumber(path, field string) uint64 {
	g.t.Helper()
	n, err := strconv.ParseUint(g.get(path)[field].(string), 10, 64)
	require.NoError(g.t, err)
	return n
}

// awaitLedgerTime waits until ledger time has advanced by ms milliseconds.
func (g *testPortal) awaitLedgerTime(ms uint64) {
	g.t.Helper()
	until := g.getNumber("/v1/status", "time") + ms
	testenv.Eventually(g.t, "ledger time advances", func() bool { return g.getNumber("/v1/status", "time") >= until })
}

func withFastTicks(f *founding.File) {
	f.Rules, f.Params = 2, founding.Params{"tick_period_ms": 50, "beacon_epoch_ms": 200, "minimum_fee": 4}
}

// startPayments makes alice pay bob one token at a time. stopPayments ends the loop and returns the number of tokens
// paid.
func (w *testMarket) startPayments(g *testPortal) (stopPayments func() uint64) {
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

// During a stream of payments, a genesis validator rotates its keys, all genesis validators are replaced, and the rules
// version is raised. Every payment executes once, ledger time advances, and fees go to the new validators. A portal
// that was down, and clients that trust only the genesis validators, see the same result.
func TestPortalFollowsValidatorReplacement(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	for _, protocol := range []string{"pbft", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			w := newTestMarket(t, withFastTicks, "protocol="+protocol)
			here, away := w.startPortal(0), w.startPortal(1, envPortalNoClock+"=yes")
			away.Kill()
			k := w.checker()
			device, _ := w.register(here, founders.Seed{31: 1}, 0, 0)
			bob, feeAccount := w.wallet("bob").Account, w.wallet("auditor").Account
			var stale []byte
			if protocol != "xpaxos" {
				stale, _ = json.Marshal(here.get(fmt.Sprintf("/v1/accounts/%d?proof=1", bob))["proof"])
			}

			require.Equal(t, []int{0, 1, 1, 2}, []int{w.Most(3), w.Most(4), w.Most(6), w.Most(7)}, "the ledger's time needs 2f+1 clocks, whatever the protocol needs")
			stopPayments := w.startPayments(here)
			w.rotateKeys(3)
			for id := range 4 {
				w.replaceValidator(id, feeAccount)
				here.awaitLedgerTime(100)
			}
			plan, _, err := w.Step(nil, nil, -1)
			require.NoError(t, err)
			plan.Version, plan.Settings = epoch.MaxVersion(), []epoch.Setting{{Name: epoch.AppSetting(node.RulesSetting), Value: 5}}
			w.reconfigure(plan)
			here.awaitLedgerTime(400)
			balance := 50_000 + stopPayments()

			account := fmt.Sprintf("/v1/accounts/%d", bob)
			require.Equal(t, balance, here.getNumber(account, "balance"))
			require.Positive(t, here.getNumber(fmt.Sprintf("/v1/accounts/%d", feeAccount), "balance"))
			require.Equal(t, "5", here.get("/v1/params")["params"].(map[string]any)["rules_version"])
			require.Equal(t, map[string]any{"up": 4.0, "all": 4.0}, here.get("/v1/status")["validators"])
			w.requireBalancesByName(here, nil)
			away.Start()
			testenv.Eventually(t, "the restarted portal catches up", func() bool {
				return away.getNumber(account, "balance") == balance
			})

			if protocol != "xpaxos" {
				w.checkProofs(here, k, balance, stale)
			}
			if protocol == "pbft" {
				t.Run("python", func(t *testing.T) { w.checkProofsInPython(t, here, balance, stale) })
				t.Run("browser", func(t *testing.T) { require.Contains(t, verificationBadgeText(t, here, device), "✓ Verified") })
				t.Run("restored", func(t *testing.T) { w.checkRestoreAfterChanges(t, here, device, feeAccount) })
			}

			// The portal stores the current validator set itself, because the cluster files on its machine may never have
			// been updated.
			here.Kill()
			require.NotContains(t, here.log.String(), "caught up by state transfer", "a running portal misses no block")
			require.NoError(t, os.Rename(w.Path(node.EpochsFile), w.Path("elsewhere")))
			here.Start()
			here.awaitLedgerTime(100)
			require.NoError(t, os.Rename(w.Path("elsewhere"), w.Path(node.EpochsFile)))
		})
	}
}

// checkProofs verifies bob's balance starting from the genesis validators' keys. It also checks that forged
// reconfigurations and certificates of former validators are rejected.
func (w *testMarket) checkProofs(g *testPortal, k *client.Checker, balance uint64, stale []byte) {
	t, bob := w.t, w.wallet("bob").Account
	forgedEpochs := g.tamperingClient(func(path string, x map[string]any) {
		if path == "/v1/epochs" {
			l := x["links"].([]any)[0].(map[string]any)
			l["record"] = l["record"].(string) + "00"
		}
	})
	_, _, err := k.Account(t.Context(), forgedEpochs, bob)
	require.ErrorContains(t, err, "0 of the validators of epoch 0 signed")

	a, _, err := k.Account(t.Context(), client.New(g.url), bob)
	require.NoError(t, err)
	require.Equal(t, balance, a.Balance)

	_, _, err = k.Account(t.Context(), g.tamperingClient(func(_ string, x map[string]any) { x["proof"] = json.RawMessage(stale) }), bob)
	require.ErrorIs(t, err, client.ErrRetired)
}

func (w *testMarket) checkProofsInPython(t *testing.T, g *testPortal, balance uint64, stale []byte) {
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

// verificationBadgeText returns the text of a device's verification badge in a fresh browser.
func verificationBadgeText(t *testing.T, g *testPortal, device market.ID) string {
	return browser.Open(t, g.recordRequests()).Look(fmt.Sprintf("/devices/%x", device), 1280, `
		const badge = await until(() => document.querySelector('#badge.fine, #badge.problem'));
		badge.querySelector('summary').click();
		return badge.innerText`)
}

// checkRestoreAfterChanges restores a marketplace without the private key of any genesis validator.
func (w *testMarket) checkRestoreAfterChanges(t *testing.T, g *testPortal, device market.ID, feeAccount uint64) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err := w.Backup(ctx, file, deploy.BackupOptions{})
	require.NoError(t, err)
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{Anchor: w.Anchor(), Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next := *w
	next.t = t
	next.startValidators(dir)
	there, account := next.startPortal(0), fmt.Sprintf("/v1/accounts/%d", feeAccount)
	there.awaitLedgerTime(400)
	before := there.getNumber(account, "balance")
	alice, err := client.New(there.url).Account(ctx, w.seeds["alice"])
	require.NoError(t, err)
	_, err = alice.Send(ctx, &market.Transfer{To: w.wallet("bob").Account, Amount: 1})
	require.NoError(t, err)
	there.awaitLedgerTime(400)
	require.Equal(t, before+4, there.getNumber(account, "balance"), "the fee goes to the account of the last validators")
	require.Equal(t, 5, next.Rules())

	next.replaceValidator(0, 0)
	there.awaitLedgerTime(100)
	there.awaitResponse("/readyz", http.StatusOK, "ok")
	fingerprint, badge := next.Fingerprint(), verificationBadgeText(t, there, device)
	require.Contains(t, badge, "✓ Verified")
	require.Contains(t, badge, fmt.Sprintf("%x %x", fingerprint[:2], fingerprint[2:4]))
}

// Validators that still use their genesis keys keep them in a restored cluster, so the operator who restores it cannot
// vote in their place.
func TestRestoredWithSomeFounders(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	w := newTestMarket(t, withFastTicks)
	g, feeAccount := w.startPortal(0), w.wallet("auditor").Account
	w.replaceValidator(1, feeAccount)
	g.awaitLedgerTime(100)
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	_, err := w.Backup(t.Context(), file, deploy.BackupOptions{})
	require.NoError(t, err)
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()})
	require.NoError(t, err)
	next, err := deploy.Open(dir, node.Catalog())
	require.NoError(t, err)
	for i, v := range w.genesisFile.Validators {
		_, err := os.Stat(filepath.Join(next.Path(deploy.ReplicaName(i)), node.SeedFile))
		require.Equal(t, i == 1, err == nil, "the private key of replica %d", i)
		require.Equal(t, i == 1, next.Replicas[i].Verify != v.Verify)
		if i == 1 {
			v.Account = int64(feeAccount)
		}
		require.Equal(t, v.Account, next.Restored.Accounts[i])
	}
}

// The administrator list in a backup's files is not signed. Tampering with it must not give control of the restored
// marketplace.
func TestRestoreTakesProvenAdministrators(t *testing.T) {
	skipIfShort(t)
	w := newTestMarket(t, withFastTicks)
	w.startPortal(0).awaitLedgerTime(100)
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
