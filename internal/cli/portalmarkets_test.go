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
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// terminals runs the commands of a manual page concurrently, as a user with several terminals would.
type terminals struct {
	t   *testing.T
	dir string
}

// start starts a command and returns a scanner of its standard output. If the command is still running at the end of
// the test, it is interrupted.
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
			x.t.Errorf("%v exited with code %d: %s", args, code, log)
		}
	})
	return bufio.NewScanner(out)
}

// awaitLine returns the next line that contains text.
func (x *terminals) awaitLine(lines *bufio.Scanner, text string) string {
	x.t.Helper()
	for lines.Scan() {
		if x.t.Log(lines.Text()); strings.Contains(lines.Text(), text) {
			return lines.Text()
		}
	}
	require.Fail(x.t, "the command exited without printing "+text)
	return ""
}

// Every command in markets.md runs against the demo, with shortened durations, and prints the documented output.
func TestMarketsManual(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("runs other processes, which the race detector does not see; run without -short")
	}
	text, err := os.ReadFile("../../docs/marketplace/markets.md")
	require.NoError(t, err)
	// steps is keyed by the two words after "edgebft portal". The field flags is appended to the command, and prints is
	// the expected output. In later commands, the placeholder is replaced with this command's first output line.
	steps := map[string]struct{ flags, placeholder, prints string }{
		"demo shop":           {"--listen 127.0.0.1:0", "PORTAL", ""},
		"charger station.key": {"--listen 127.0.0.1:0 --car-wait 0s", "STATION", "/ocpp/station"},
		"charge reserve":      {"", "SESSION", ""},
		"charge pay":          {prints: "closed: 41120 Wh in 2h30m0s cost 1178 of the 2000"},
		"charge show":         {prints: "cost 1178"},
		"slots --key":         {"--slot 2s --gate 0s", "", "takes orders"},
		"meter roof.key":      {"--slot 2s", "", "offers 1500 Wh at 20"},
		"meter flat.key":      {"--slot 2s", "", "asks for 1200 Wh at 30"},
		"parcel order":        {flags: "--json", prints: `"payee":"12"`},
		"cover pay":           {flags: "--json", prints: `"minutePrice":"2"`},
		"cover report":        {flags: "--json", prints: `{"reading":"1"}`},
		"parcel simulate":     {"--pause 0s", "", "9.4 °C: anchored"},
		"parcel anchor":       {prints: "9.4 °C: already anchored"},
		"parcel receive":      {prints: "the shipper gets 8500, and 1500 go back"},
		"cover open":          {placeholder: "COVER"},
		"cover close":         {prints: "closing"},
		"cover show":          {prints: "paidOut: account 12 pays 5000 to account 13"},
	}
	x := &terminals{t, t.TempDir()}
	known, running := make(map[string]string), make(map[string]*bufio.Scanner)
	for _, call := range commandLine.FindAllString(string(text), -1) {
		var args []string
		for _, word := range splitShellWords(call)[1:] {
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
		if args = append(args, strings.Fields(step.flags)...); args[1] != "demo" && args[1] != "key" {
			args = append(args, "--portal", known["PORTAL"])
		}
		t.Log("$", call)
		lines := x.start(args)
		if step.placeholder != "" {
			known[step.placeholder] = x.awaitLine(lines, "")
		}
		if step.prints != "" {
			x.awaitLine(lines, step.prints)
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
	require.Empty(t, steps, "the page no longer has these commands")
	x.awaitLine(running["meter roof.key"], "sold 1200 Wh for 30; 1000 Wh metered, charged 8")

	// The portal lists a station, a parcel and an energy market from both the demo and the manual's commands.
	for path, minItems := range map[string]int{"/v1/stations": 2, "/v1/parcels": 2, "/v1/markets": 2} {
		testenv.Eventually(t, path+" lists enough items", func() bool {
			a, err := http.Get(known["PORTAL"] + path)
			if err != nil {
				return false
			}
			defer a.Body.Close()
			var list struct{ Items []any }
			return json.NewDecoder(a.Body).Decode(&list) == nil && len(list.Items) >= minItems
		})
	}
}

// Invalid flags and files are reported before the command contacts a portal.
func TestMarketsRefuseBadInput(t *testing.T) {
	testenv.Unix(t, "the cluster and portal commands")
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"edgebft.key": strings.Repeat("ab", 32), "short": "\ufeffsecret\r\n", "events.xml": "<epcis/>"} {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	notFound := httptest.NewServer(http.NotFoundHandler())
	defer notFound.Close()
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
		output := new(strings.Builder)
		c := &command.Env{Out: output, Err: output}
		require.Equal(t, exit.Usage, execute(c, append(strings.Fields("portal "+call), "--portal", notFound.URL)), "%s: %s", call, output)
		require.Contains(t, output.String(), want)
	}
}
