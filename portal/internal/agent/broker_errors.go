// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// logConnectFailures logs why connection attempts fail, including refused logins. It omits repetitions.
func logConnectFailures(ctx context.Context, log *slog.Logger, message string) paho.ConnectionNotificationHandler {
	var last atomic.Value
	return func(_ paho.Client, n paho.ConnectionNotification) {
		switch n := n.(type) {
		case paho.ConnectionNotificationConnected:
			last.Store("")
		case paho.ConnectionNotificationFailed:
			if reason := n.Reason.Error(); ctx.Err() == nil && last.Swap(reason) != reason {
				log.Warn(message, "error", reason)
			}
		}
	}
}

// awaitSubscribeResult waits for the result of a subscription. The MQTT library does not treat a refusal as an error.
func awaitSubscribeResult(t paho.Token) error {
	t.Wait()
	if s, ok := t.(*paho.SubscribeToken); ok {
		for _, code := range s.Result() {
			if code >= 0x80 {
				return errors.New("the broker refused the subscription")
			}
		}
	}
	return t.Error()
}
