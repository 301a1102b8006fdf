// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestDescriptions(t *testing.T) {
	at := brokerInfo{"mqtts://plug.example:8883", [32]byte{1, 2, 3}}
	device := market.ID{0xAB}
	b, err := describe(7, device, label{title: "Kitchen <plug>", source: sourceRelayed}, at)
	require.NoError(t, err)
	back, err := parseBroker(b, device)
	require.NoError(t, err)
	require.Equal(t, at, back)
	again, err := describe(7, device, label{title: "Kitchen <plug>", source: sourceRelayed}, at)
	require.NoError(t, err)
	require.Equal(t, b, again, "the output must be deterministic, because the ledger stores its hash")

	_, err = parseBroker(b, market.ID{1})
	require.ErrorContains(t, err, "no broker")
	_, err = parseBroker([]byte(strings.ReplaceAll(string(b), "edge:brokerKey", "key")), device)
	require.ErrorContains(t, err, "no broker key")
	_, err = parseBroker([]byte(strings.ReplaceAll(string(b), `brokerKey":"`, `brokerKey":"x`)), device)
	require.ErrorContains(t, err, "invalid broker key")
}
