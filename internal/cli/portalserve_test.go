// SPDX-License-Identifier: Apache-2.0

package cli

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
