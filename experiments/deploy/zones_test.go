// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAddressesMayHaveZones(t *testing.T) {
	at, err := parseRelayEndpoint("fe80::1%lo")
	require.NoError(t, err)
	require.Equal(t, endpoint{"[fe80::1%lo]:7100", "[fe80::1%lo]:7101"}, at)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = fetchAt(ctx, nil, at.metricsAddress, "/status", 1)
	require.ErrorIs(t, err, context.Canceled, "the URL must be valid")
}
