// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckServiceFlags(t *testing.T) {
	check := func(line string) error {
		words := strings.Fields(line)
		return checkServiceFlags(words[0], words[1:])
	}
	require.NoError(t, check("portal -q --reserve --mosquitto mqtt://admin@127.0.0.1:1884 --mosquitto-password absent"))
	require.NoError(t, check("gateway --listen :8470 --tls-certificate absent --tls-key absent"))
	for line, want := range map[string]string{
		"portal --tls-key a": "tls-certificate", "portal --peer ftp://a": "--peer", "portal a": "not a flag",
		"portal --listen 8080": "--listen", "gateway --listen :8470": "--tls-key", "gateway --log loud": "--log",
	} {
		require.ErrorContains(t, check(line), want, line)
	}
}
