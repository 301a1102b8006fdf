// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFollowerURL(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:9200": "http://127.0.0.1:9200", "http://[::1]:9200/": "http://[::1]:9200/",
		"https://localhost/leaf": "https://localhost/leaf",
	} {
		u, err := parseFollowerURL(address)
		require.NoError(t, err)
		require.Equal(t, want, u.String())
	}
	for _, address := range []string{
		"", "9200", ":9200", "relay-0", "followers/leaf-a.leaf", "htp://localhost:1", "http:/localhost:1", "localhost:92000",
	} {
		_, err := parseFollowerURL(address)
		require.ErrorContains(t, err, "is not a valid address", address)
	}
}

// A password in the URL is rejected, because all local users could see it. It belongs in a file.
func TestParseMosquittoURL(t *testing.T) {
	u, err := parseMosquittoURL("mqtts://admin@broker.example:8883")
	require.NoError(t, err)
	require.Equal(t, "broker.example:8883", u.Host)
	for _, wrong := range []string{"mqtt://admin:secret@127.0.0.1:1884", "127.0.0.1:1884", "mqtt://127.0.0.1:1884", "mqtt://admin@127.0.0.1", "http://admin@127.0.0.1:1884", "mqtt://admin@127.0.0.1:1884/x"} {
		_, err := parseMosquittoURL(wrong)
		require.Error(t, err, wrong)
		require.NotContains(t, err.Error(), "secret")
	}
}
