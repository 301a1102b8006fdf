// SPDX-License-Identifier: Apache-2.0

package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// timeout is the maximum duration of one script or DevTools command. It is longer than the timeout of the JavaScript
// helper until(), so that until() fails first, with a better error message.
const timeout = 3 * time.Minute

// chromiumCommand returns the command that starts a headless Chromium, which can reach only 127.0.0.1.
func chromiumCommand(ctx context.Context, program, profile string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, append([]string{
		"--headless", "--no-sandbox", "--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		"--user-data-dir=" + profile, "--hide-scrollbars",
	}, args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets Chromium save its profile
	cmd.Env = append(os.Environ(), "TZ=UTC")                                 // pages show local times
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

type object = map[string]any

// devtools is a synchronous client of the Chrome DevTools Protocol: NUL-terminated JSON messages over two pipes.
type devtools struct {
	requests, responses *os.File
	reader              *bufio.Reader
	sessionID           string
	lastID              int
}

// launch starts Chromium with an empty profile and attaches to a new tab. The browser exits when the test ends.
func launch(t *testing.T) *devtools {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	cmd := chromiumCommand(ctx, findChromium(t), t.TempDir(), "--remote-debugging-pipe", "--no-startup-window")
	input, requests, err := os.Pipe()
	require.NoError(t, err)
	defer input.Close()
	responses, output, err := os.Pipe()
	require.NoError(t, err)
	defer output.Close()
	cmd.ExtraFiles = []*os.File{input, output}
	// With Stderr set, cmd.Wait also waits for Chromium's child processes, which write to the profile directory.
	cmd.Stderr = io.Discard
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		requests.Close()
		responses.Close()
		cancel()
		_ = cmd.Wait()
	})
	d := &devtools{requests: requests, responses: responses, reader: bufio.NewReader(responses)}
	var tab struct{ TargetID, SessionID string }
	require.NoError(t, d.call("Target.createTarget", object{"url": "about:blank"}, &tab))
	require.NoError(t, d.call("Target.attachToTarget", object{"targetId": tab.TargetID, "flatten": true}, &tab))
	d.sessionID = tab.SessionID
	return d
}

// call sends a command and decodes its result, unless result is nil. It skips events.
func (d *devtools) call(method string, params object, result any) error {
	d.lastID++
	request := object{"id": d.lastID, "method": method, "params": params}
	if d.sessionID != "" {
		request["sessionId"] = d.sessionID
	}
	b, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if _, err := d.requests.Write(append(b, 0)); err != nil {
		return err
	}
	if err := d.responses.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	for {
		b, err := d.reader.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		response := struct {
			ID     int
			Result any
			Error  *struct{ Message string }
		}{Result: result}
		switch err := json.Unmarshal(b[:len(b)-1], &response); {
		case err != nil:
			return err
		case response.Error != nil:
			return fmt.Errorf("%s: %s", method, response.Error.Message)
		case response.ID == d.lastID:
			return nil
		}
	}
}
