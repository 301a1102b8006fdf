// SPDX-License-Identifier: Apache-2.0

// Package browser lets tests open the project's web pages in a headless Chromium. It is not a general driver: a test
// injects a script into the page and reads its result. Use [Look] for a self-contained page, [Site] for a page that
// loads resources from its server, and [Tab] for a test with several steps or users.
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

// Look opens a page without network access, runs script after the page has rendered, and returns the script's result as
// text. An exception in the page or the script fails the test. The test is skipped if Chromium is not installed.
func Look(t *testing.T, page []byte, script string) string {
	t.Helper()
	chromium := findChromium(t)
	dir := t.TempDir()
	// Record errors from the start of the page. Replace animation frames with timers, which follow virtual time: a busy
	// machine may render no frame before the virtual time runs out.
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
	var out, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, chromium, "--headless", "--no-sandbox", "--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND",
		"--user-data-dir="+filepath.Join(dir, "profile"), "--window-size=1300,850", "--virtual-time-budget=3000", "--dump-dom", "file://"+file)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	require.NoError(t, cmd.Run(), stderr.String())
	dom := out.String()
	thrown, ran := elementText(dom, "thrown")
	require.True(t, ran, "the script did not run")
	require.Empty(t, thrown, "the page threw")
	result, _ := elementText(dom, "result")
	return result
}

// findChromium returns the path of the Chromium executable, or skips the test.
func findChromium(t *testing.T) string {
	t.Helper()
	testenv.Needs(t, "Chromium")
	// Prefer Debian's headless shell, whose startup takes a fifth of Chromium's CPU time. Use the full path, because the
	// wrapper in PATH does not forward signals.
	const headlessShell = "/usr/lib/chromium/chromium-headless-shell"
	for _, name := range []string{headlessShell, "chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("Chromium is not installed: apt-get install chromium")
	return ""
}

// elementText returns the text of an element that the function [Look] has added to the page.
func elementText(dom, id string) (string, bool) {
	_, rest, found := strings.Cut(dom, `<pre id="`+id+`">`)
	inner, _, _ := strings.Cut(rest, "</pre>")
	return html.UnescapeString(inner), found
}
