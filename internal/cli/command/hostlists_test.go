// SPDX-License-Identifier: Apache-2.0

package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHostListsAcceptCommonForms(t *testing.T) {
	for _, text := range []string{"a,b,c", "a, b , c,", " a b\tc", "a\r\nb\r\nc\r\n", "a; b;c", `"a","b",c`} {
		var list []string
		require.NoError(t, NewAddressesFlag(&list).Set(text))
		require.Equal(t, []string{"a", "b", "c"}, list)
	}
	require.NoError(t, NewAddressesFlag(new([]string)).Set("pi_1.local.:7000 fe80::1%eth0 [fe80::1%eth0.5]:7000 [::1] 1.lan"))
	flag := NewDestinationsFlag(new([]string))
	require.NoError(t, flag.Set("pi@[fe80::1%eth0], 1"))
	require.NoError(t, flag.Set("ssh://pi@a:22"))
	require.Equal(t, "pi@fe80::1%eth0,1,ssh://pi@a:22", flag.String())
	for typed, want := range map[string]string{
		"--hosts a, b, c edge":       "--hosts a,b,c edge",
		"--machines=a, b, --user pi": "--machines=a,b, --user pi",
		"--hosts a,b, edge":          "--hosts a,b, edge",
		"--name a, b":                "--name a, b",
	} {
		require.Equal(t, strings.Fields(want), JoinHostLists(strings.Fields(typed)))
	}
}

func TestHostListsRejectTypos(t *testing.T) {
	addresses, destinations := NewAddressesFlag(new([]string)), NewDestinationsFlag(new([]string))
	for text, cause := range map[string]string{
		"a,192.0.2.314": `"314" is not a number from 0 to 255`,
		"192.0.2.1o":    `"1o" is not a number`,
		"192.0.2,11":    "4 parts, not 3",
		"192.0.2.011":   "leading zeros",
		"fe80::1":       "needs its interface",
		"2001:db8:::1":  "neither an IPv6 address",
		"a,,b":          "entry 2 is empty",
		"--user":        "begins with a hyphen",
	} {
		require.ErrorContains(t, addresses.Set(text), cause)
		require.ErrorContains(t, destinations.Set(text), cause)
	}
	for text, cause := range map[string]string{"pi@a": "--user", "a:0": "1 to 65534", "http://a": "scheme", "pi*": "'*'"} {
		require.ErrorContains(t, addresses.Set(text), cause)
	}
	require.ErrorContains(t, destinations.Set("pi@a:22"), "set Port")
	require.ErrorContains(t, destinations.Set("pi@"), "USER@HOST")
}
