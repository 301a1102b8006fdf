// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// terminals run the commands of a page as its reader does.
type terminals struct {
	t   *testing.T
	dir string
}

// start runs a command, which is interrupted at the end of the test if it still runs, and returns what it prints.
func (x *terminals) start(args []string) *bufio.Scanner {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, binary(x.t), args...)
	log := new(strings.Builder)
	out, in := io.Pipe()
	cmd.Dir, cmd.Stdout, cmd.Stderr = x.dir, in, log
	cmd.WaitDelay = testenv.Hang
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	require.NoError(x.t, cmd.Start())
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		_ = in.Close()
		close(done)
	}()
	x.t.Cleanup(func() {
		cancel()
		_, _ = io.Copy(io.Discard, out)
		<-done
		if code := cmd.ProcessState.ExitCode(); code != exit.OK {
			x.t.Errorf("%v ended with %d: %s", args, code, log)
		}
	})
	return bufio.NewScanner(out)
}

// until returns the first line that has some text.
func (x *terminals) until(lines *bufio.Scanner, text string) string {
	x.t.Helper()
	for lines.Scan() {
		if x.t.Log(lines.Text()); strings.Contains(lines.Text(), text) {
			return lines.Text()
		}
	}
	require.Fail(x.t, "a command has ended without saying "+text)
	return ""
}

// Every command of the page runs beside the demo, with its times made short, and says what the page promises.
func TestThePageOfMarkets(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("its goroutines are in other processes")
	}
	text, err := os.ReadFile("../../docs/marketplace/markets.md")
	require.NoError(t, err)
	// By the words behind "edgebft portal": what is added, what the first line stands for, and what is printed.
	steps := map[string]struct{ more, names, says string }{
		"demo shop":           {"--listen 127.0.0.1:0", "PORTAL", ""},
		"charger station.key": {"--listen 127.0.0.1:0 --car-wait 0s", "STATION", "/ocpp/station"},
		"charge reserve":      {"", "SESSION", ""},
		"charge pay":          {says: "closed: 41120 Wh in 2h30m0s cost 1178 of the 2000"},
		"charge show":         {says: "cost 1178"},
		"slots --key":         {"--slot 2s --gate 0s", "", "takes orders"},
		"meter roof.key":      {"--slot 2s", "", "offers 1500 Wh at 20"},
		"meter flat.key":      {"--slot 2s", "", "asks for 1200 Wh at 30"},
		"parcel order":        {more: "--json", says: `"payee":"12"`},
		"cover pay":           {more: "--json", says: `"minutePrice":"2"`},
		"cover report":        {more: "--json", says: `{"reading":"1"}`},
		"parcel simulate":     {"--pause 0s", "", "9.4 °C: anchored"},
		"parcel anchor":       {says: "9.4 °C: already anchored"},
		"parcel receive":      {says: "the shipper gets 8500, and 1500 go back"},
		"cover open":          {names: "COVER"},
		"cover close":         {says: "closing"},
		"cover show":          {says: "paidOut: account 12 pays 5000 to account 13"},
	}
	x := &terminals{t, t.TempDir()}
	known, running := make(map[string]string), make(map[string]*bufio.Scanner)
	for _, call := range inBlocks.FindAllString(string(text), -1) {
		var args []string
		for _, word := range words(call)[1:] {
			if strings.Contains(word, "*") {
				files, err := filepath.Glob(filepath.Join(x.dir, word))
				require.NoError(t, err)
				args = append(args, files...)
			} else if value, ok := known[word]; ok {
				args = append(args, value)
			} else {
				args = append(args, word)
			}
		}
		name := args[1] + " " + args[2]
		step := steps[name]
		delete(steps, name)
		if args = append(args, strings.Fields(step.more)...); args[1] != "demo" && args[1] != "key" {
			args = append(args, "--portal", known["PORTAL"])
		}
		t.Log("$", call)
		lines := x.start(args)
		if step.names != "" {
			known[step.names] = x.until(lines, "")
		}
		if step.says != "" {
			x.until(lines, step.says)
		}
		switch args[1] {
		case "demo", "charger", "slots", "meter":
			running[name] = lines
		default:
			for lines.Scan() {
				t.Log(lines.Text())
			}
		}
	}
	require.Empty(t, steps, "the page no longer has these")
	x.until(running["meter roof.key"], "sold 1200 Wh for 30; 1000 Wh metered, charged 8")

	// The station, the parcel and the market for energy of the demo, beside those of the page.
	for path, least := range map[string]int{"/v1/stations": 2, "/v1/parcels": 2, "/v1/markets": 2} {
		testenv.Eventually(t, path+" lists enough items", func() bool {
			a, err := http.Get(known["PORTAL"] + path)
			if err != nil {
				return false
			}
			defer a.Body.Close()
			var list struct{ Items []any }
			return json.NewDecoder(a.Body).Decode(&list) == nil && len(list.Items) >= least
		})
	}
}

// What is wrong with a command or its files is said before any portal is asked.
func TestMarketsRefuseBadInput(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"edgebft.key": strings.Repeat("ab", 32), "short": "\ufeffsecret\r\n", "events.xml": "<epcis/>"} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	none := httptest.NewServer(http.NotFoundHandler())
	defer none.Close()
	id := strings.Repeat("0", 32)
	for call, want := range map[string]string{
		"charger edgebft.key --listen :0":                 "needs a password",
		"charger edgebft.key --password short":            "has 6 characters",
		"charge reserve " + id:                            "--max is missing",
		"charge reserve " + id + " --max 1 --connector 0": "must be at least 1",
		"charge pay 12":                                   "32 hexadecimal digits",
		"account open edgebft.key --role king":            "market_operator or meter",
		"slots --cap 4 --floor 5":                         "above the cap",
		"meter edgebft.key --slot 1500ms":                 "whole seconds",
		"meter edgebft.key --flowed 3":                    "requires --buy or --sell",
		"meter edgebft.key --profile castle":              "home or solar",
		"parcel order box --price 1":                      "not a valid parcel name",
		"parcel order urn:box --price 1 --penalty 5":      "must be used together",
		"parcel simulate urn:box --celsius 4,-300":        "not a valid parcel temperature",
		"parcel anchor events.xml":                        "events.xml: this looks like XML",
		"cover open " + id + " --insured 1 --threshold 1": "--sum is missing",
	} {
		said := new(strings.Builder)
		c := &common{out: said, err: said}
		require.Equal(t, exit.Usage, execute(c, append(strings.Fields("portal "+call), "--portal", none.URL)), "%s: %s", call, said)
		require.Contains(t, said.String(), want)
	}
}
