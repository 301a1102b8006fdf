// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// A marketplace created before tier 2 can enable it without downtime: its administrators raise the rules version, and
// then choose the height at which the tier takes effect.
func TestAnOlderMarketplaceGetsTier2(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	edgebft, dir, ctx := binary(t), t.TempDir(), t.Context()
	run := func(code int, line string) string {
		t.Helper()
		cmd := testenv.Command(t, edgebft, strings.Fields(line)...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput() // the exit code is checked below
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", line, out)
		return string(out)
	}
	demo := testenv.Command(t, edgebft, "portal", "demo", "shop", "--rules", "3", "--listen", "127.0.0.1:0")
	demo.Dir = dir
	out, err := demo.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, demo.Start())
	t.Cleanup(func() {
		require.NoError(t, demo.Process.Signal(syscall.SIGINT))
		require.NoError(t, demo.Wait())
	})
	lines := bufio.NewScanner(out)
	require.True(t, lines.Scan(), "no address")
	portal := client.New(lines.Text())
	param := func(code int, change string, from uint64, name string) string {
		t.Helper()
		return run(code, fmt.Sprintf("portal param %s --height %d --key shop/keys/%s.key --portal %s", change, from, name, lines.Text()))
	}
	require.Contains(t, param(exit.Usage, "tier 2", 1<<40, "administrator-0"), fmt.Sprint("cluster upgrade --rules ", market.MaxRules()))

	const upgrade = "cluster upgrade shop/cluster --rules 4"
	run(exit.Usage, upgrade)
	run(0, "cluster admin approve shop/cluster/proposal.yaml --key shop/keys/administrator-0.key")
	run(0, "cluster admin approve shop/cluster/proposal.yaml --key shop/keys/administrator-2.key")
	require.Contains(t, run(0, upgrade), "version 4 of the rules")

	seed, err := portalcmd.ReadSeed(filepath.Join(dir, "shop", "keys", "auditor.key"))
	require.NoError(t, err)
	account, err := portal.Account(ctx, seed)
	require.NoError(t, err)
	_, err = account.Send(ctx, &market.Transfer{To: account.Number}) // ensures that the portal is in the new epoch
	require.NoError(t, err)
	status, err := portal.Status(ctx)
	require.NoError(t, err)
	from := status.Applied + 200
	require.Contains(t, param(exit.Usage, "tier 2", 1, "administrator-0"), "choose a later height")
	require.Contains(t, param(exit.Usage, "tier 1", from, "administrator-0"), "only be set to 2")
	require.Contains(t, param(exit.Usage, "tier 2", from, "alice"), "not an administrator")
	for range 2 {
		require.Regexp(t, `more signatures are needed.*\n.* \d+ operations away`, param(0, "tier 2", from, "administrator-2"))
	}
	require.Contains(t, param(exit.Usage, "tier 2", from+1, "administrator-0"), "the existing signatures are for tier = 2")
	require.Contains(t, param(0, "tier 2", from, "administrator-0"), fmt.Sprintf("tier is 2 from operation %d on\nthe height is", from))
	require.NoFileExists(t, filepath.Join(dir, "param.tx"))

	escrow := &market.ShipmentEscrow{Consignee: account.Number, Deadline: market.Forever}
	_, err = account.Send(ctx, escrow)
	var refusal *client.Problem
	require.ErrorAs(t, err, &refusal)
	require.EqualValues(t, market.ErrEncoding, refusal.Code)
	for applied := uint64(0); applied < from; {
		r, err := account.Send(ctx, &market.Transfer{To: account.Number})
		require.NoError(t, err)
		applied = r.Applied
	}
	_, err = account.Send(ctx, escrow)
	require.NoError(t, err)
}
