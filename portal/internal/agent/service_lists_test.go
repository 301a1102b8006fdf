// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestHostilePortalCannotFalsifyAPartysLists(t *testing.T) {
	s := newCameraFixture(t, 7, market.Uptime)
	s.tick(20_000)
	read := func(t *testing.T, portals string) ([]service, map[id]offer) {
		p, err := newParty(t.Context(), portals, seedOf(3), market.ID{}, "", loggerOrDiscard(nil))
		require.NoError(t, err)
		list, _, err := p.fetchServices(t.Context())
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
			portals := s.behindHostilePortal(func(r *http.Request, answer *httptest.ResponseRecorder) {
				if r.URL.Query().Has("limit") {
					answer.Body = bytes.NewBufferString(strings.NewReplacer(edits...).Replace(answer.Body.String()))
				}
			})
			gotServices, gotOffers := read(t, portals)
			require.Equal(t, services, gotServices)
			require.Equal(t, offers, gotOffers)
		})
	}
}

// behindHostilePortal returns the URLs of two portals. The first is a proxy that tampers with the responses of the
// second.
func (s *cameraFixture) behindHostilePortal(edit func(*http.Request, *httptest.ResponseRecorder)) string {
	target, err := url.Parse(s.url)
	require.NoError(s, err)
	hostile := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(answer, r)
		edit(r, answer)
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	}))
	s.Cleanup(hostile.Close)
	return hostile.URL + "," + s.url
}

func TestHostilePortalCannotHoldUpAVoter(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newCameraFixture(t, 7, market.Voting)
	s.tick(20_000)
	s.request(func(x *Service) { x.Mechanism, x.Key, x.Device = market.Voting, seedOf(3), s.cameras[3] })
	correct, now := s.url, uint64(20_000)
	for i, status := range []int{http.StatusBadRequest, http.StatusServiceUnavailable} {
		s.url = s.behindHostilePortal(func(r *http.Request, answer *httptest.ResponseRecorder) {
			if strings.HasSuffix(r.URL.Path, "/camera") || strings.HasSuffix(r.URL.Path, "/offers") {
				answer.Code = status
			}
		})
		w := s.startScriptedVerifier(uint64(5+i), &now)
		require.NoError(t, errors.Join(w.step(t.Context()), w.observations.close()))
		s.url = correct
		require.Equal(t, i+1, s.state().Voters)
	}
}
