// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/nickname"
)

func TestAccountChoosesItsName(t *testing.T) {
	f := newFixture(t)
	portal := f.newPortalHandler()
	require.Contains(t, f.get(http.StatusOK, "/owner?account=5"), "<h1>Account 5</h1>")
	for _, c := range []struct {
		account, signer uint64
		name            string
		revision        uint32
		status          int
	}{
		{rival, buyer, "Rita", 1, http.StatusForbidden},
		{99, 99, "Rita", 1, http.StatusNotFound},
		{rival, rival, "olga (account 3)", 1, http.StatusUnprocessableEntity},
		{rival, rival, "a\u202eb", 1, http.StatusUnprocessableEntity},
		{rival, rival, strings.Repeat("é", 41), 1, http.StatusUnprocessableEntity},
		{rival, rival, "Rita", 1, http.StatusOK},
		{rival, rival, "Rita", 1, http.StatusOK},
		{rival, rival, "<i>Zoë", 2, http.StatusOK},
		{rival, rival, "Rita", 1, http.StatusConflict},
	} {
		signature := f.scheme.Sign(seedOf(c.signer), nickname.Entry{Name: c.name, Revision: c.revision}.Message(7, c.account))
		body := fmt.Sprintf(`{"name": %q, "revision": %d, "signature": "%x"}`, c.name, c.revision, signature)
		w := httptest.NewRecorder()
		portal.ServeHTTP(w, httptest.NewRequest("PUT", fmt.Sprintf("/v1/accounts/%d/name", c.account), strings.NewReader(body)))
		require.Equal(t, c.status, w.Code, "%v: %s", c, w.Body)
	}
	require.Contains(t, f.get(http.StatusOK, "/owner?account=5"), `<bdi>&lt;i&gt;Zoë</bdi> <span class="soft">account 5<`)
	restarted, err := nickname.Open(f.descriptionDir)
	require.NoError(t, err)
	require.Equal(t, nickname.Entry{Name: "<i>Zoë", Revision: 2}, restarted.Get(rival))
}

func TestNameInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	tab := f.openTab(f.newPortalHandler(), rival)
	tab.Go("/wallet")
	for _, step := range [][2]string{{" <i>Zoë ", "You appear as <i>Zoë (account 5)."}, {"", "You appear as account 5."}} {
		tab.Fill("[name=chosen]", step[0])
		tab.Click("#naming button")
		tab.Wait("#told", step[1])
	}
	tab.Screenshot("name")
}
