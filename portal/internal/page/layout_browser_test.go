// SPDX-License-Identifier: Apache-2.0

package page

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestBidPanelLeavesTheFieldVisibleInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.fillFrontPage(6)
	tab := f.openTab(f.newPortalHandler(), buyer)
	require.Equal(t, "true,true", tab.Look("/", 390, `
		const input = await until(() => document.querySelectorAll('.bidding .bid input')[2]);
		scrollBy(0, input.getBoundingClientRect().bottom - innerHeight);
		input.value = 750;
		input.dispatchEvent(new Event('input', { bubbles: true }));
		const panel = document.getElementById('batch').getBoundingClientRect();
		return [panel.height < 100, input.getBoundingClientRect().bottom < panel.top].join()`))
	tab.Click("#batch summary")
	tab.Screenshot("bids")
}

func TestChartLabelsCoverNothingInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	require.Equal(t, "switch 52 true,switch 51 true", f.openTab(f.newPortalHandler(), buyer).Eval(`
		const element = document.querySelector('main').appendChild(document.createElement('div'));
		const plot = (await import('/static/chart.js')).chart(element, { series: ['a'], marked: true });
		const labels = new Map();
		element.querySelector('canvas').getContext('2d').fillText = (text, x, y) => {
			const top = parseFloat(element.querySelector('.u-over').style.top);
			if (text.startsWith('switch')) labels.set(text, y > 12 && y < top);
		};
		plot.set([0, 100], [1, 2]);
		for (const time of [50, 51, 52]) plot.mark(time, 'switch ' + time);
		await until(() => labels.size);
		return [...labels].map(l => l.join(' ')).join()`))
}

func TestPriceWarningAndSampleDeviceInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f := newFixture(t)
	f.addDevice("Kitchen plug", 0, 0, 1, 500)
	f.Handler.(*server).options.SampleDevice = func() ([]byte, [32]byte) { return []byte("{}"), [32]byte{0xab} }
	tab := f.openTab(f.newPortalHandler(), owner)
	tab.Go("/owner?account=3")
	tab.Fill("[name=rate]", 500)
	tab.Wait(".underpriced", "A bid of 500 tokens can win access that costs 360,000 tokens by the hour.")
	tab.Click("#register summary")
	tab.Click("#sample")
	require.Contains(t, tab.Eval(`return (await until(() => document.querySelector('[name=deviceKey]').files[0])).text()`), "ab00")
	tab.Screenshot("underpriced")
	tab.Fill("[name=least]", 36_000)
	require.Empty(t, tab.Eval(`return document.querySelector('.underpriced').textContent`))
}
