// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
)

func TestBestChannelIsTheOneWithAPrice(t *testing.T) {
	const channel = `{"channel":"%032x","state":"open","payer":"1","payee":"2","price":"%d"}`
	for _, prices := range [][2]int{{0, 2}, {2, 0}} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"account":"1","items":[`+channel+","+channel+"]}", 1, prices[0], 2, prices[1])
		}))
		t.Cleanup(server.Close)
		payer, err := client.New(server.URL).Account(t.Context(), [32]byte{})
		require.NoError(t, err)
		ch, err := BestChannelTo(t.Context(), payer, 2, 0)
		require.NoError(t, err)
		require.EqualValues(t, 2, ch.MaxPrice, prices)
	}
}
