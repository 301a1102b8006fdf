// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestReadingsAreAppendedOnlyToTables(t *testing.T) {
	for content, accepted := range map[string]bool{
		"": true, "\ufefftime,device,value\r\n": true, strings.Repeat("ab", 32) + "\n": false, `{"a":1,"b":2,"c":3}`: false,
	} {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		table, err := openReadingsCSV(path)
		if require.Equal(t, accepted, err == nil, content); accepted {
			require.NoError(t, table.close())
		}
	}
}

func TestPurchaseThatAddsNoTimeIsRefused(t *testing.T) {
	won := market.ID{1}
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		end := 0
		if strings.Contains(r.URL.Path, fmt.Sprintf("%x", won)) {
			end = 3 * msPerHour
		}
		fmt.Fprintf(w, `{"time":"%d","end":"%d"}`, msPerHour, end)
	}))
	defer portal.Close()
	s := buyerSession{
		Buyer: &Buyer{Logger: loggerOrDiscard(nil)}, client: client.New(portal.URL), account: new(client.Account),
	}
	require.ErrorContains(t, s.checkPurchaseAddsAccess(t.Context(), market.ID{}, won, 2*msPerHour), "already covers")
	require.NoError(t, s.checkPurchaseAddsAccess(t.Context(), market.ID{}, won, 3*msPerHour))
	require.NoError(t, s.checkPurchaseAddsAccess(t.Context(), won, market.ID{}, msPerHour))
}

func TestAuctionWarnsWhenNoBidsArePending(t *testing.T) {
	s := newDeviceFixture(t, 5)
	a := Auction{Bids: filepath.Join(t.TempDir(), "bids.json")}
	a.Portal, a.Key, a.Logger = s.url, seedOf(5), s.log.logger()
	require.NoError(t, a.Run(t.Context()))
	require.True(t, s.log.has("no pending bids"))
}
