// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProviderDetectsItsSelectionWithoutEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := scriptedOpponents(t)
		id, offered := g.request(honestAuditorAccount, 9)
		require.True(t, offered)
		var ticking sync.Mutex // orders the ledger's tick before the provider's next request
		stopped := make(chan struct{})
		g.onRequest = func(path string) {
			if strings.HasPrefix(path, "/v1/events") {
				<-stopped
			}
			ticking.Lock()
			defer ticking.Unlock()
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go func() {
			defer close(stopped)
			_ = g.provider.followServices(ctx)
		}()
		synctest.Wait()
		require.Empty(t, g.provider.providedServices)

		ticking.Lock()
		g.tick(20_000)
		ticking.Unlock()
		<-time.After(handoverGraceMS * time.Millisecond) // virtual time
		synctest.Wait()
		require.Contains(t, g.provider.providedServices, id)
	})
}
