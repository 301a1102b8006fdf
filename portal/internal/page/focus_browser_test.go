// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// focusScript defines press, which uses a control as the keyboard does, and focused, which names the focused element.
const focusScript = `
	const press = async selector => { const e = await usable(selector); e.focus(); e.click(); return e; };
	const focused = () => document.activeElement.id || document.activeElement.localName;
	const frame = () => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)));
`

func TestActionsKeepTheFocusInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	tab := f.openTab(f.newPortalHandler(), buyer)
	require.Equal(t, "true", tab.Look("/devices/"+hex.EncodeToString(f.devices[0][:]), 1280, focusScript+`
		const button = await press('form.buy button');
		await until(() => !button.disabled);
		await frame();
		return document.activeElement === button`), "a button that was disabled during its action")
	require.Equal(t, "main seed main", tab.Look("/wallet", 1280, focusScript+`
		const seen = [];
		for (const [button, next] of [['#remove', '#make'], ['#make', '#kept'], ['#kept', '#remove']]) {
			await press(button);
			await usable(next);
			await frame();
			seen.push(focused());
		}
		return seen.join(' ')`), "buttons that their action hides")
}

// The controls that load a page name themselves in its URL's fragment, which the browser focuses.
func TestControlsThatLoadAPageKeepTheFocusInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f, _ := newSiteFixture(t)
	tab := f.openTab(f.newPortalHandler(), buyer)
	sorted := tab.Look("/", 1280, `
		const select = document.getElementById('sort');
		select.form.addEventListener('submit', e => e.preventDefault());
		select.dispatchEvent(new Event('change'));
		return select.form.getAttribute('action')`)
	w := httptest.NewRecorder()
	f.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://localhost/federation/uplink/cut", nil))
	for id, path := range map[string]string{"sort": sorted, "cut-uplink": w.Header().Get("Location")} {
		require.Equal(t, id, tab.Look(path, 1280, focusScript+`await frame(); return focused()`))
	}
}

func TestRefreshThatRemovesTheFocusedElementInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.populate()
	tab := f.openTab(f.newPortalHandler(), buyer)
	card := "d" + hex.EncodeToString(f.devices[0][:])
	refresh := focusScript + `
		await htmx.ajax('GET', '/', { target: '#live', select: '#live', swap: 'outerMorph' });
		await frame();
		return focused()`
	tab.Look("/", 1280, `(await usable('#`+card+` .bid input')).focus()`)
	f.do(owner, &market.DeviceCheckOut{Device: f.devices[0]})
	for range 2 {
		require.Equal(t, card, tab.Eval(refresh))
	}
	tab.Eval(`document.activeElement.blur(); await new Promise(done => setTimeout(done))`)
	f.do(owner, &market.DeviceCheckIn{Device: f.devices[0], MinPrice: 5})
	require.Equal(t, "body", tab.Eval(refresh), "the user gave up the focus")
}
