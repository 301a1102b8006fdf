// SPDX-License-Identifier: Apache-2.0

// Package python runs scripts of the project, for tests, with the third-party modules that they need. It
// installs nothing.
package python

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Run runs a script and returns its standard output. An error in the script fails the test. The test is skipped if no
// Python installation has the modules.
func Run(t *testing.T, modules []string, script string, args ...string) string {
	t.Helper()
	testenv.Needs(t, "Python with "+strings.Join(modules, " and "))
	for _, name := range []string{"python3", "/usr/bin/python3"} { // the latter has the system's packages
		path, err := exec.LookPath(name)
		if err != nil || exec.Command(path, "-c", "import "+strings.Join(modules, ", ")).Run() != nil {
			continue
		}
		cmd := exec.Command(path, append([]string{"-c", script}, args...)...)
		cmd.Env = append(cmd.Environ(), "MPLBACKEND=Agg")
		var errors strings.Builder
		cmd.Stderr = &errors
		out, err := cmd.Output()
		require.NoError(t, err, errors.String())
		return string(out)
	}
	packages := make([]string, len(modules))
	for i, m := range modules {
		packages[i] = "python3-" + m
	}
	t.Skip("no Python installation has " + strings.Join(modules, " and ") + ": apt-get install " + strings.Join(packages, " "))
	return ""
}
