// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/stretchr/testify/require"
)

func TestBrokerFailuresAreNotLoggedDuringShutdown(t *testing.T) {
	var out strings.Builder
	ctx, cancel := context.WithCancel(t.Context())
	notify := logConnectFailures(ctx, slog.New(slog.NewTextHandler(&out, nil)), "retrying")
	notify(nil, paho.ConnectionNotificationFailed{Reason: io.EOF})
	cancel()
	notify(nil, paho.ConnectionNotificationFailed{Reason: io.ErrClosedPipe})
	require.Equal(t, 1, strings.Count(out.String(), "retrying"))
}
