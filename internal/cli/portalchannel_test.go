// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
)

// The manual's commands run against the demo. The device is killed, and claims its payments automatically after its
// restart.
func TestChannelManual(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	text, err := os.ReadFile("../../docs/marketplace/channels.md")
	require.NoError(t, err)
	calls := commandLine.FindAllString(string(text), -1)
	require.Len(t, calls, 8)
	demo, key, account, sell := calls[0], calls[1], calls[2], calls[3]
	open, pay, end, claim := calls[4], calls[5], calls[6], calls[7]
	x := &terminals{t, t.TempDir()}
	url, id := x.awaitLine(x.start(splitShellWords(demo + " --listen 127.0.0.1:0")[1:]), "http"), ""
	api := client.New(url)
	command := func(call string) *exec.Cmd {
		if call != key {
			call += " --portal " + url
		}
		cmd := testenv.Command(t, binary(t), splitShellWords(strings.ReplaceAll(call, "DEVICE", id))[1:]...)
		cmd.Dir = x.dir
		return cmd
	}
	run := func(call string) string {
		out, err := command(call).CombinedOutput()
		require.NoError(t, err, "%s\n%s", call, out)
		return string(out)
	}
	refused := func(call, want string) {
		out, err := command(call).CombinedOutput()
		require.Error(t, err, call)
		require.Contains(t, string(out), want)
	}
	startDevice := func(call string) (kill func()) {
		cmd := command(call)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
		t.Cleanup(kill)
		id = x.awaitLine(bufio.NewScanner(out), "")
		return kill
	}
	run(key)
	refused(sell, "portal account open")
	run(account)
	kill := startDevice(sell)
	testenv.Eventually(t, "the device makes its offer", func() bool {
		return api.Get(t.Context(), "/v1/devices/"+id+"/offer", new(any)) == nil
	})
	refused(pay, "has no open channel")
	refused(open+" --deposit 1", "buys no reading")
	channel := strings.TrimSpace(run(open + " --quiet"))
	require.Contains(t, run(open), "Nothing more was locked.\n"+channel)
	refused(pay+" --max-price 1", "above the limit")
	require.Regexp(t, `^time,device,value\n(\S+Z,`+id+`,[\d.]+\n){2}$`, run(pay))
	require.Contains(t, run(strings.Replace(pay, "DEVICE", channel, 1)+" --count 1 --json"), `{"count":"3","cum":"6",`)

	// A payer can still use channels after its account key changes, whether by "account rekey" or by other means.
	run(open + " --key shop/keys/provider.key")
	require.Contains(t, run("edgebft portal account rekey second.key --key shop/keys/provider.key"), "up to 100 tokens")
	require.Contains(t, run(open+" --key second.key"), "Locked 100")
	second, errSecond := portalcmd.ReadSeed(filepath.Join(x.dir, "second.key"))
	third, errThird := founders.DurableSeed(filepath.Join(x.dir, "third.key"))
	holder := portal.AccountHolder{User: portal.User{Portal: url, Key: second}}
	_, errRekey := holder.Rekey(t.Context(), third)
	require.NoError(t, errors.Join(errSecond, errThird, errRekey))
	require.Contains(t, run(open+" --key third.key"), "Locked 100")
	run(pay + " --key third.key --count 1")
	run(end + " --key third.key")

	kill()
	require.Contains(t, run(end), "is settling")
	startDevice(sell + " --reading-price 0")
	testenv.Eventually(t, "the device claims every promise", func() bool {
		var r client.ChannelRecord
		return api.Get(t.Context(), "/v1/channels/"+channel, &r) == nil && r.Paid == 6
	})
	require.Contains(t, run(strings.Replace(end, "DEVICE", channel, 1)), "6 paid, 94 refunded")
	require.Contains(t, run(claim), "nothing to claim")
	plug, err := portalcmd.ReadSeed(filepath.Join(x.dir, "plug.key"))
	require.NoError(t, err)
	payer, err := api.Account(t.Context(), plug)
	require.NoError(t, err)
	_, err = payer.OpenChannel(t.Context(), client.ReadingOffer{Payee: 13, SettleMS: 3_600_000}, 7)
	require.NoError(t, err)
	require.Regexp(t, `(?s)has the key in.*is settling.*up to 7 tokens from it to account 13 until`,
		run("edgebft portal key replace DEVICE plug-2.key --key shop/keys/alice.key"))
	refused(sell, "has replaced the key")

	testenv.Eventually(t, "the demo's battery pays its meter", func() bool {
		seed, err := portalcmd.ReadSeed(filepath.Join(x.dir, "shop", "keys", "battery.key"))
		if err != nil {
			return false
		}
		battery, err := api.Account(t.Context(), seed)
		if err != nil {
			return false
		}
		list, _ := battery.Channels(t.Context())
		if len(list) != 1 {
			return false
		}
		last, _ := list[0].Last(t.Context())
		return last.Count >= 2
	})
}
