// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The documents link to ../../python, so packages must install the Python client next to the docs directory.
func TestPackagesShipThePythonClient(t *testing.T) {
	for file, want := range map[string]string{
		"build.sh":  `git ls-files .* docs .*\bpython `,
		"nfpm.yaml": `src: python, dst: /usr/share/doc/edgebft/python,`,
	} {
		text, err := os.ReadFile("../../../deploy/package/" + file)
		require.NoError(t, err)
		require.Regexp(t, want, string(text))
	}
}
