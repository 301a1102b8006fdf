// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func echoRequest(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if strings.HasSuffix(r.URL.Path, "/missing") {
		w.WriteHeader(http.StatusNotFound)
	}
	if strings.HasSuffix(r.URL.Path, "/moved") {
		w.Header().Set("Location", "/status")
		w.WriteHeader(http.StatusFound)
	}
	fmt.Fprintf(w, "%s %s%s%s", r.Method, r.URL, r.Header.Get("Note"), body)
}

func TestPaidCallsManual(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	upstream := httptest.NewServer(http.HandlerFunc(echoRequest))
	t.Cleanup(upstream.Close)
	text, err := os.ReadFile("../../docs/marketplace/paid-calls.md")
	require.NoError(t, err)
	local := strings.NewReplacer("\\\n", "", ":8443", "127.0.0.1:0", "http://127.0.0.1:8000", upstream.URL)
	calls := commandLine.FindAllString(local.Replace(string(text)), -1)
	require.Len(t, calls, 9)
	buy, terms, limit, list, end := calls[4], calls[5], calls[6], calls[7], calls[8]
	x := &terminals{t, t.TempDir()}
	url, id := x.awaitLine(x.start(splitShellWords(calls[0] + " --listen 127.0.0.1:0")[1:]), "http"), ""
	run := func(code int, call, want string) {
		if call != calls[1] && !strings.Contains(call, " spending ") {
			call += " --portal " + url
		}
		cmd := testenv.Command(t, binary(t), splitShellWords(strings.ReplaceAll(call, "DEVICE", id))[1:]...)
		cmd.Dir, cmd.Stdin = x.dir, strings.NewReader("\xff")
		out, _ := cmd.CombinedOutput()
		assert.Equal(t, code, cmd.ProcessState.ExitCode(), "%s\n%s", call, out)
		assert.Regexp(t, want, string(out), call)
	}
	at := func(target string) string { return strings.Replace(buy, "DEVICE/forecast", target, 1) }
	run(exit.OK, calls[1], "")
	run(exit.OK, calls[2], "")
	id = x.awaitLine(x.start(splitShellWords(calls[3] + " --portal " + url)[1:]), "")

	run(exit.OK, buy, `^Price 2, via 127.* owner is account 12.*\nGET /forecast$`)
	run(exit.OK, terms, `"path":"/forecast","price":"2"`)
	run(exit.OK, limit, `per call: 5\nper day:  200 `)
	run(exit.OK, buy+" -q -X DELETE -o out", "^$")
	run(exit.OK, buy+" -qi -X put -H 'Note: ,' -d @out -o -", `(?s)^HTTP/1.1 200 OK.*\nPUT /forecast,DELETE /forecast$`)
	run(exit.OK, buy+" -d @- --json -H 'Idempotency-Key: k'", `(?s)"bodyBase64".*"price": ?"2"`)
	run(exit.OK, buy+" -d @- -H 'Idempotency-Key: k'", "Price 0")
	run(exit.OK, at("edgebft://DEVICE/valve")+" -d =1 --key shop/keys/alice.key", `Price 0.*\nPOST /valve=1`)
	for call, want := range map[string]string{
		at("DEVICE/valve -X POST"):            "status 403: .*owner",
		at("DEVICE/forcast"):                  "status 404: .*lists its routes",
		at("DEVICE/forcast -X HEAD"):          "status 404: no_route",
		at("DEVICE/forecast/../valve"):        "status 400",
		buy + " -d 'GET /valve'":              "status 400: .*request line",
		at("DEVICE/status/moved -o none"):     "none was not written, because .* status 302",
		at("DEVICE/forecast/missing -o none"): "status 404; nothing was charged",
		at(strings.Repeat("1", 32)):           "does not exist",
		buy + " -H 'Idempotency-Key: k'":      "status 422",
	} {
		run(exit.Infrastructure, call, want)
	}
	require.NoFileExists(t, filepath.Join(x.dir, "none"))
	for call, want := range map[string]string{
		at("DEVICE0/forecast"):        "32 hexadecimal digits",
		at(upstream.URL):              "expected edgebft://",
		buy + " -H Note":              "lacks a colon",
		buy + " -H 'a b: c'":          "not a valid header",
		buy + " -d @none":             "none",
		buy + " -o none/out":          "none/out",
		buy + " -o shop/keys/bob.key": "private key",
		buy + " --key bbo.key":        "bbo.key",
		limit + " --key bbo.key":      "bbo.key",
		limit + " --per-day -1":       "per-day",
		list + " --days 0":            "at least 1",

		"edgebft portal spending lsit": "lsit",
	} {
		run(exit.Usage, call, want)
	}
	run(exit.Liveness, buy+" --max-price 0", "would cost 2, and its maximum price is 0")
	run(exit.OK, limit+" --per-call 1 --json", `"perCall": ?"1"`)
	run(exit.Liveness, buy, "the limit per call is 1")
	run(exit.OK, list, id+` +/forecast .*\ntotal +8\n`)
	run(exit.OK, list+" --json", `^(\{.*"amount":"2".*\n){4}$`)
	run(exit.OK, end, "8 paid, 12 refunded")
}
