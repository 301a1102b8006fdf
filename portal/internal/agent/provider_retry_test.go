// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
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

func TestOfferIsRetriedIfTheLedgerHadNoRoom(t *testing.T) {
	s := newDeviceFixture(t, market.MaxRules(), market.GenesisParam{Key: market.StateBudget, Value: 64 << 10})
	buyer, err := client.New(s.url).Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	posted, err := buyer.Send(t.Context(), &market.ServicePost{EpochMS: 20_000, Epochs: 3, Mechanism: market.Uptime})
	require.NoError(t, err)
	seller, err := client.New(s.url).Account(t.Context(), seedOf(3))
	require.NoError(t, err)
	for err == nil {
		_, err = seller.Send(t.Context(), &market.ChannelOpen{Payee: 1, SettleMS: msPerHour})
	}
	require.True(t, rejectedWith(err, market.ErrShareFull), err)

	w := newProvider(&Provider{}, &party{brokerClient: brokerClient{log: loggerOrDiscard(nil)}, account: seller})
	serviceID, err := ParseID(posted.Result["service"].(string))
	require.NoError(t, err)
	service := &service{Service: id(serviceID), Epochs: 3}
	w.offerSentOrEnded[service.Service] = true
	require.NoError(t, w.sendOffer(t.Context(), service, &market.ProviderOffer{Service: market.ID(service.Service)}, 0))
	require.True(t, w.wantsOffer(service, &offer{}))
}
