// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cli/command"
)

func TestMistypedFlagValuesNameTheAcceptedForm(t *testing.T) {
	for flag, want := range map[string]string{
		"--epoch 1y":        "allowed: ns, us, µs, ms, s, m, h, d",
		"--resolution 720p": "whole number",
		"--quorum -1":       "without a sign",
		"--quorum 300":      "out of range",
		"--uptime 99%":      "without a unit",
		"--method vote":     "uptime, sampling, voting or attested (simulated)",
		"--portal http://north.example,south:8080": `"south:8080" is not a valid portal URL`,
	} {
		root := rootCommand(&command.Env{Out: io.Discard, Err: io.Discard})
		root.SetArgs(strings.Fields("portal service post " + flag))
		err := root.ExecuteContext(t.Context())
		require.ErrorContains(t, err, want, flag)
		require.ErrorAs(t, err, new(command.UsageError), flag)
	}
}
