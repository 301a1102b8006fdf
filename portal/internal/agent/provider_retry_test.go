// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"log/slog"
	"strings"
	"testing"
)

func TestADeclinedRetryIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	w := newProvider(&Provider{Price: 10}, &party{brokerClient: brokerClient{log: slog.New(slog.NewTextHandler(&log, nil))}})
	s := &service{Epochs: 3 * initialRetryDelayEpochs, EpochMS: 20_000, HoldRate: 1, PriceMax: 9}
	offers := map[id]offer{s.Service: {State: "leaving", Unpaid: 7}}
	for ; s.Epoch < s.Epochs; s.Epoch++ {
		if sent, err := w.makeOffer(t.Context(), s, nil, offers); sent || err != nil {
			t.Fatalf("epoch %d: sent %v, error %v", s.Epoch, sent, err)
		}
	}
	if n := strings.Count(log.String(), "no offer: "); n != 1 {
		t.Errorf("got %d reasons, want 1:\n%s", n, &log)
	}
}
