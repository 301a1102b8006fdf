// SPDX-License-Identifier: Apache-2.0

// Package browser opens pages that the project writes in a headless Chromium, for tests. It is not a general driver: a
// test adds a script of its own to the page and reads what it returns. Look is for a self-contained page, Site for one
// that loads resources from its server, and Tab for a story with several steps or users.
package browser

import (
	"bytes"
	"context"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Look opens a page without a network, runs script in it once it has been drawn, and returns
// the text that it returns. A page or script that throws fails the test. The test is skipped
// where there is no Chromium.
func Look(t *testing.T, page []byte, script string) string {
	t.Helper()
	chromium := chromium(t)
	dir := t.TempDir()
	// Errors are noted from the first line of the page on. Pages draw by timers here: a busy machine may show no frame before the virtual time
	// is over, and timers go by that time.
	const watch = `<script>window.thrown=[];window.onerror=function(m){window.thrown.push(m)};
		window.requestAnimationFrame=function(f){return setTimeout(function(){f(performance.now())},16)};</script>`
	run := `<script>setTimeout(function(){var out="";try{out=String((function(){` + script + `})())}catch(e){window.thrown.push(String(e))}
		var p=document.createElement("pre");p.id="thrown";p.textContent=window.thrown.join("\n");document.body.appendChild(p);
		p=document.createElement("pre");p.id="result";p.textContent=out;document.body.appendChild(p)},500)</script>`
	page = bytes.Replace(page, []byte("<head>"), []byte("<head>"+watch), 1)
	page = bytes.Replace(page, []byte("</body>"), []byte(run+"</body>"), 1)
	file := filepath.Join(dir, "page.html")
	require.NoError(t, os.WriteFile(file, page, 0o644))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out, problems bytes.Buffer
	cmd := exec.CommandContext(ctx, chromium, "--headless", "--no-sandbox", "--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND",
		"--user-data-dir="+filepath.Join(dir, "profile"), "--window-size=1300,850", "--virtual-time-budget=3000", "--dump-dom", "file://"+file)
	cmd.Stdout, cmd.Stderr = &out, &problems
	require.NoError(t, cmd.Run(), problems.String())
	dom := out.String()
	thrown, ran := text(dom, "thrown")
	require.True(t, ran, "the script did not run")
	require.Empty(t, thrown, "the page threw")
	result, _ := text(dom, "result")
	return result
}

// chromium returns the program, or skips the test.
func chromium(t *testing.T) string {
	t.Helper()
	testenv.Needs(t, "Chromium")
	// Debian's headless shell starts with a fifth of the CPU time. Its wrapper in PATH does not forward signals.
	const headlessShell = "/usr/lib/chromium/chromium-headless-shell"
	for _, name := range []string{headlessShell, "chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("no Chromium here: apt-get install chromium")
	return ""
}

// text returns the text of an element that Look added.
func text(dom, id string) (string, bool) {
	_, rest, found := strings.Cut(dom, `<pre id="`+id+`">`)
	inner, _, _ := strings.Cut(rest, "</pre>")
	return html.UnescapeString(inner), found
}
