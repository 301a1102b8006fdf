// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChooseAddress(t *testing.T) {
	// Each machine is: the expected address, ssh's target, the connection's client and server, and its interfaces.
	const plain = "10.0.0.2 10.0.0.2 10.0.0.1 10.0.0.2 10.0.0.2 172.17.0.1"
	for name, machines := range map[string][]string{
		"NAT":                     {plain, "192.0.2.3 192.0.2.3 192.0.2.1 10.1.0.3 10.1.0.3"},
		"own name":                {plain, "10.0.0.1 127.0.1.1 127.0.0.1 127.0.1.1 10.0.0.3 10.0.0.1"},
		"own name on other link":  {plain, "10.0.0.1 10.9.0.1 10.9.0.1 10.9.0.1 10.9.0.1 10.0.0.1"},
		"name behind a jump host": {plain, "10.0.0.3 - 10.0.0.9 10.0.0.3"},
		"local forward":           {plain, "10.0.0.3 127.0.0.1 10.0.0.9 10.0.0.3"},
		"reverse tunnel":          {plain, "10.0.0.3 127.0.0.1 ::1 ::1 172.17.0.1 10.9.0.3 10.0.0.3"},
		"link-local login":        {plain, "10.0.0.3 - fe80::1%eth0 fe80::3%eth0 10.0.0.3"},
		"zone":                    {plain, "fe80::3%lan fe80::3%lan fe80::1%eth0 fe80::3%eth0"},
		"no network":              {plain, "- 127.0.1.1 127.0.0.1 127.0.1.1 127.0.0.1"},
		"ports of one router":     {"10.0.0.2 192.0.2.1 - 10.0.0.2", "10.0.0.3 192.0.2.1 - 10.0.0.3"},
		"aliases of one machine":  {"10.0.0.2 - - 10.0.0.2 10.0.0.3", "10.0.0.3 - - 10.0.0.3 10.0.0.2"},
		"isolated guests":         {"- 127.0.0.1 10.0.2.2 10.0.2.15", "- 127.0.0.1 10.0.2.2 10.0.2.15"},
		"only this machine":       {"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1"},
	} {
		var all []*addressFacts
		for _, text := range machines {
			words := strings.Fields(text)
			f := &addressFacts{sshTarget: parseIP(words[1])}
			f.parseConnection(words[2] + " 50000 " + words[3] + " 22")
			f.parseInterfaces(strings.Join(words[4:], " "))
			all = append(all, f)
		}
		for i, f := range all {
			want := parseIP(strings.Fields(machines[i])[0])
			require.Equal(t, want.String(), f.chooseAddress(slices.Concat(all[:i], all[i+1:])).String(), name)
		}
	}
	forwarded := addressFacts{sshTarget: parseIP("192.0.2.1"), sshServerAddr: parseIP("10.0.0.3"), canBypassProxy: true}
	require.Equal(t, forwarded.sshServerAddr, forwarded.chooseAddress(nil))
}
