// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestAccountAndMakerManual(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	text, err := os.ReadFile("../../docs/marketplace/setup.md")
	require.NoError(t, err)
	calls := commandLine.FindAllString(regexp.MustCompile(`(?s)## Manage accounts.*?## Change`).FindString(string(text)), -1)
	require.Len(t, calls, 9)
	x := &terminals{t, t.TempDir()}
	url := x.awaitLine(x.start(splitShellWords("portal demo shop --listen 127.0.0.1:0")), "http")
	arguments := func(call string) []string {
		if !strings.Contains(call, "key new") {
			call += " --portal " + url
		}
		return splitShellWords("portal " + strings.TrimPrefix(call, "edgebft portal "))
	}
	run := func(call string, succeeds bool) string {
		cmd := testenv.Command(t, binary(t), arguments(call)...)
		cmd.Dir = x.dir
		out, err := cmd.CombinedOutput()
		require.Equal(t, succeeds, err == nil, "%s\n%s", call, out)
		return strings.TrimSpace(string(out))
	}
	var device string
	for _, call := range calls[:8] {
		device = run(call, true)
	}
	require.Equal(t, device, x.awaitLine(x.start(arguments(calls[8])), ""))
	run(calls[3], true) // rekey can be repeated

	const plug = "device named.key --maker acme-2.key --owner shop/keys/bob.key --model "
	run("key new named.key", true)
	require.Regexp(t, "^[0-9a-f]{32}$", x.awaitLine(x.start(arguments(plug+"P100")), ""))

	run("key new all.key", true)
	const open, acme = "account open all.key --key shop/keys/registrar.key ", " --key acme-2.key"
	for call, want := range map[string]string{
		open + "--role administrator":              "cannot grant",
		open + "--role auditor":                    "needs --organisation",
		open + "--tokens 9999999":                  "cannot pay",
		"account open all.key" + acme:              "lacks the role registrar",
		plug + "P10":                               `has no model "P10"`,
		"account show --key acme.key":              "no account has the key",
		"account transfer 301 --to 13" + acme:      "has 300",
		"account transfer 1 --to 9999" + acme:      "does not exist",
		"account transfer 1.5 --to 13" + acme:      "not a valid amount",
		"account rekey shop/keys/bob.key" + acme:   "already belongs",
		"account rekey p100.key" + acme:            "identifies a device",
		"account rekey missing/new.key" + acme:     "no such file",
		"maker model P200 --class plgu" + acme:     "not a valid class",
		"maker certify p100.key acme-2.key" + acme: "is not a certificate",
	} {
		require.Contains(t, run(call, false), want)
	}
	require.Contains(t, run(calls[4]+" --json", true), `"roles":["maker","provider"],"organisation":70,"balance":"300"`)
	const roles = "registrar,maker,gateway,provider,auditor,tee_broker,charge_point_operator,market_operator,meter," +
		"device,voter"
	number := run(open+"--organisation 71 --role "+roles, true)
	require.Contains(t, run("account show "+number, true), strings.ReplaceAll(roles, ",", ", "))
}
