// SPDX-License-Identifier: Apache-2.0

package golden

import (
	"encoding/json"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// startProcess runs a process until stop is called or the test ends. The process must then exit cleanly.
func startProcess(t *testing.T, cmd *exec.Cmd) (stop func()) {
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	var once sync.Once
	stop = func() {
		once.Do(func() {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
			require.NoError(t, cmd.Wait(), "%v", cmd.Args)
		})
	}
	t.Cleanup(stop)
	return stop
}

// startServer starts a portal or a gateway on a free port.
func startServer(t *testing.T, program string, args ...string) (url string, stop func()) {
	cmd := exec.Command(program, append(args, "--listen", "127.0.0.1:0", "--quiet", "--json")...)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	stop = startProcess(t, cmd)
	var printed struct{ URL string }
	require.NoError(t, json.NewDecoder(out).Decode(&printed), "%v printed no URL", args)
	return printed.URL, stop
}
