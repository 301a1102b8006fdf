// SPDX-License-Identifier: Apache-2.0

package browser

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Site serves pages to a browser that can reach no other host. The browser keeps its profile between pages.
type Site struct {
	t               *testing.T
	chromiumPath    string
	profileDir      string
	server          *httptest.Server
	pages           http.Handler
	allowedFailures []string

	mu             sync.Mutex
	failedRequests []string // status and path of each failed request
	script         string
	reports        chan report
}

type report struct {
	Result string
	Faults []string
}

// withReport turns the body of an async function into an expression that resolves to a report.
func withReport(script string) string {
	return `(async () => {` + script + `})().catch(e => { faults.push(String(e)); })
		.then(x => ({result: String(x ?? ''), faults}))`
}

// testURLPrefix is the URL prefix of the resources that tests inject. The site itself serves these resources, so that
// the page's Content Security Policy allows them.
const testURLPrefix = "/browser-test/"

// errorRecorderScript runs first in a page. It records errors in window.faults, and defines until(), which waits for a
// condition.
const errorRecorderScript = `window.faults = [];
addEventListener('error', e => faults.push(e.message || 'not loaded: ' + (e.target.src || e.target.href)), true);
addEventListener('unhandledrejection', e => faults.push(String(e.reason)));
document.addEventListener('securitypolicyviolation', e => faults.push('against the policy: ' + e.violatedDirective + ' ' + e.blockedURI));
window.until = async condition => {
  for (const end = Date.now() + 150000; Date.now() < end;) {
    const x = await condition();
    if (x) return x;
    await new Promise(r => setTimeout(r, 20));
  }
  throw new Error('waited in vain: ' + condition + '; the page says: ' + [...document.querySelectorAll('[role=status]')].map(e => e.textContent).join(' / '));
};
`

// Open starts a site. A failed request fails the test, unless the request is one of the expected failures in the last
// argument, written in the form "404 /v1/accounts".
func Open(t *testing.T, pages http.Handler, refused ...string) *Site {
	t.Helper()
	if testing.Short() {
		t.Skip("browsers take long")
	}
	s := &Site{
		t: t, chromiumPath: findChromium(t), profileDir: t.TempDir(),
		pages: pages, allowedFailures: refused, reports: make(chan report, 1),
	}
	s.server = httptest.NewServer(s)
	t.Cleanup(s.server.Close)
	return s
}

// ServeHTTP implements http.Handler.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch name, ours := strings.CutPrefix(r.URL.Path, testURLPrefix); {
	case ours && name == "report":
		var x report
		if err := json.NewDecoder(r.Body).Decode(&x); err != nil {
			x.Faults = []string{err.Error()}
		}
		select {
		case s.reports <- x:
		default:
		}
	case ours && name == "frame":
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<!DOCTYPE html><link rel="icon" href="data:,"><iframe width="%s" height="800" src="%s"></iframe>`, html.EscapeString(r.FormValue("width")), html.EscapeString(r.FormValue("page")))
	case ours:
		w.Header().Set("Content-Type", "text/javascript")
		s.mu.Lock()
		defer s.mu.Unlock()
		fmt.Fprint(w, map[string]string{"watch.js": errorRecorderScript, "run.js": s.script}[name])
	default:
		s.serve(w, r)
	}
}

// serve forwards a request to the page handler, and injects the scripts into HTML responses.
func (s *Site) serve(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Accept") == "text/event-stream" { // an endless stream cannot be buffered
		s.pages.ServeHTTP(w, r)
		return
	}
	a := httptest.NewRecorder()
	s.pages.ServeHTTP(a, r)
	if r.Context().Err() != nil { // Site.Look closed the browser mid-request; a proxy reports that as 502
		return
	}
	if what := fmt.Sprintf("%d %s", a.Code, r.URL.Path); a.Code >= 400 && !slices.Contains(s.allowedFailures, what) {
		s.mu.Lock()
		s.failedRequests = append(s.failedRequests, what)
		s.mu.Unlock()
	}
	body := a.Body.Bytes()
	if strings.HasPrefix(a.Header().Get("Content-Type"), "text/html") {
		body = bytes.Replace(body, []byte("<head>"), []byte(`<head><script src="`+testURLPrefix+`watch.js"></script>`), 1)
		body = bytes.Replace(body, []byte("</body>"), []byte(`<script type="module" src="`+testURLPrefix+`run.js"></script></body>`), 1)
	}
	for name, values := range a.Header() {
		w.Header()[name] = values
	}
	if policy := w.Header().Get("Content-Security-Policy"); policy != "" {
		// Allow the page to be embedded in a frame, because Site.Look shows narrow pages in a frame.
		w.Header().Set("Content-Security-Policy", strings.Replace(policy, "frame-ancestors 'none'", "frame-ancestors 'self'", 1))
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(a.Code)
	_, _ = w.Write(body)
}

// minWindowWidth is the minimum width of a Chromium window, in pixels. A narrower page is shown in a frame.
const minWindowWidth = 500

// Look opens a page at the given width, runs script as the body of an async function, and returns its result. Uncaught
// errors, resources that fail to load and violations of the Content Security Policy fail the test.
func (s *Site) Look(path string, width int, script string) string {
	s.t.Helper()
	s.mu.Lock()
	s.script = withReport(script) + `.then(x => fetch('` + testURLPrefix + `report', {method: 'POST', body: JSON.stringify(x)}))`
	s.mu.Unlock()
	if width < minWindowWidth {
		path = testURLPrefix + "frame?" + url.Values{"width": {strconv.Itoa(width)}, "page": {path}}.Encode()
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := chromiumCommand(ctx, s.chromiumPath, s.profileDir,
		fmt.Sprintf("--window-size=%d,850", max(width, minWindowWidth)), "--remote-debugging-port=0", s.server.URL+path)
	cmd.Stderr = &stderr
	require.NoError(s.t, cmd.Start())
	var x report
	select {
	case x = <-s.reports:
	case <-ctx.Done():
		x.Faults = []string{"the script did not finish: " + stderr.String()}
	}
	cancel()
	_ = cmd.Wait()
	require.Empty(s.t, x.Faults, path)
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Empty(s.t, s.failedRequests, "failed requests")
	return x.Result
}
