// SPDX-License-Identifier: Apache-2.0

package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// screenshotDirVariable is the environment variable that enables Tab.Screenshot.
const screenshotDirVariable = "EDGEBFT_SCREENSHOTS"

// elementHelperScript defines the JavaScript helper usable(), which waits for a visible, enabled element. It also
// accepts all confirmation dialogs.
const elementHelperScript = `window.usable = selector => until(() =>
  [...document.querySelectorAll(selector)].find(e => e.checkVisibility() && !e.disabled));
window.confirm = () => true;
`

// Tab is a browser with its own profile that stays open between the steps of a test. Uncaught errors, resources that
// fail to load and violations of the Content Security Policy fail the test.
type Tab struct {
	t      *testing.T
	origin string
	tools  *devtools
}

// NewTab opens an empty browser, 1280 px wide, for a server on 127.0.0.1.
func NewTab(t *testing.T, origin string) *Tab {
	t.Helper()
	if testing.Short() {
		t.Skip("browsers take long")
	}
	b := &Tab{t: t, origin: origin, tools: launch(t)}
	b.call("Page.enable", object{}, nil)
	b.call("Page.addScriptToEvaluateOnNewDocument", object{"source": errorRecorderScript + elementHelperScript}, nil)
	b.resize(1280)
	return b
}

func (b *Tab) call(method string, params object, result any) {
	b.t.Helper()
	require.NoError(b.t, b.tools.call(method, params, result))
}

func (b *Tab) resize(width int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": 850, "deviceScaleFactor": 1, "mobile": false}, nil)
}

// Go loads a page. Use Go instead of clicking a link: [Tab.Click] runs a script in the page, and the navigation would
// abort that script.
func (b *Tab) Go(path string) {
	b.t.Helper()
	var result struct{ ErrorText, LoaderID string }
	b.call("Page.navigate", object{"url": b.origin + path}, &result)
	require.Empty(b.t, result.ErrorText, path)
	if result.LoaderID == "" { // only the fragment changed, which does not load the page
		b.call("Page.navigate", object{"url": "about:blank"}, nil)
		b.call("Page.navigate", object{"url": b.origin + path}, nil)
	}
	b.Eval(`await until(() => document.readyState === 'complete')`)
}

// Eval runs the body of an async function in the page and returns its result as text.
func (b *Tab) Eval(script string) string {
	b.t.Helper()
	var x struct {
		Result           struct{ Value report }
		ExceptionDetails any
	}
	b.call("Runtime.evaluate", object{
		"expression": withReport(script), "awaitPromise": true, "returnByValue": true, "userGesture": true,
	}, &x)
	require.Nil(b.t, x.ExceptionDetails, script)
	require.Empty(b.t, x.Result.Value.Faults, script)
	return x.Result.Value.Result
}

// Look is like Site.Look, but the page stays open.
func (b *Tab) Look(path string, width int, script string) string {
	b.t.Helper()
	b.resize(width)
	b.Go(path)
	return b.Eval(script)
}

// Click waits for a visible, enabled element and clicks it.
func (b *Tab) Click(selector string) {
	b.t.Helper()
	b.Eval(fmt.Sprintf(`(await usable(%q)).click()`, selector))
}

// Fill waits for a visible, enabled field and sets its value.
func (b *Tab) Fill(selector string, value any) {
	b.t.Helper()
	b.Eval(fmt.Sprintf(`const field = await usable(%q), value = %q;
		field.value = value;
		if (field.value !== value) throw new Error('the field does not accept this value');
		for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, { bubbles: true }))`,
		selector, fmt.Sprint(value)))
}

// Wait waits for a visible element that contains a text, and returns the element's whole text, with each run of white
// space reduced to one space.
func (b *Tab) Wait(selector, text string) string {
	b.t.Helper()
	return b.Eval(fmt.Sprintf(`const text = e => e.innerText.replace(/\s+/g, ' ').trim();
		return text(await until(() =>
			[...document.querySelectorAll(%q)].find(e => e.checkVisibility() && text(e).includes(%q))))`,
		selector, text))
}

// Screenshot saves images of the page at two widths and in both colour schemes, if $EDGEBFT_SCREENSHOTS names a
// directory.
func (b *Tab) Screenshot(name string) {
	b.t.Helper()
	dir := os.Getenv(screenshotDirVariable)
	if dir == "" {
		return
	}
	require.NoError(b.t, os.MkdirAll(dir, 0o755))
	for _, width := range []int{390, 1280} {
		b.resize(width)
		for _, scheme := range []string{"dark", "light"} {
			features := []object{{"name": "prefers-color-scheme", "value": scheme}}
			b.call("Emulation.setEmulatedMedia", object{"features": features}, nil)
			b.Eval(`for (let i = 0; i < 4; i++) await new Promise(requestAnimationFrame)`) // let the charts redraw
			var image struct{ Data []byte }
			b.call("Page.captureScreenshot", object{"captureBeyondViewport": true}, &image)
			file := filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, width, scheme))
			require.NoError(b.t, os.WriteFile(file, image.Data, 0o644))
		}
	}
}
