// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestHostilePortalCannotFalsifyAPartysLists(t *testing.T) {
	s := openCameraShop(t, 7, market.Uptime)
	s.tick(20_000)
	target, err := url.Parse(s.url)
	require.NoError(t, err)
	read := func(t *testing.T, portals string) ([]service, map[id]offer) {
		p, err := newParty(t.Context(), portals, seedOf(3), market.ID{}, "", orSilent(nil))
		require.NoError(t, err)
		list, _, err := p.services(t.Context())
		require.NoError(t, err)
		offers, err := newProvider(new(Provider), p).ownOffers(t.Context(), list)
		require.NoError(t, err)
		return list, offers
	}
	services, offers := read(t, s.url)
	require.Len(t, services, 1)
	require.Len(t, offers, 1)
	var invented strings.Builder
	for i := range 100 {
		fmt.Fprintf(&invented, `{"service":"%032x","state":"active"},`, i)
	}
	for name, edits := range map[string][]string{
		"hides":     {`"items"`, `"other"`},
		"falsifies": {`"active":"3"`, `"active":"4"`, `"stake":"100"`, `"stake":"0"`},
		"invents":   {`"items":[{`, `"items":[` + invented.String() + "{"},
		"garbles":   {`{`, `<`},
	} {
		t.Run(name, func(t *testing.T) {
			hostile := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				answer := httptest.NewRecorder()
				r.Header.Del("Accept-Encoding")
				httputil.NewSingleHostReverseProxy(target).ServeHTTP(answer, r)
				body := answer.Body.String()
				if r.URL.Query().Has("limit") {
					body = strings.NewReplacer(edits...).Replace(body)
				}
				w.WriteHeader(answer.Code)
				fmt.Fprint(w, body)
			}))
			defer hostile.Close()
			gotServices, gotOffers := read(t, hostile.URL+","+s.url)
			require.Equal(t, services, gotServices)
			require.Equal(t, offers, gotOffers)
		})
	}
}
