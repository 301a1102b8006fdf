// SPDX-License-Identifier: Apache-2.0

//go:build unix

package remote

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWrappersGetOnlyAWarning(t *testing.T) {
	for script, accepted := range map[string]bool{"echo edgebftd 1": true, "exit 127": true, "echo ls 9": false, "exit 2": false} {
		m, warned := &machine{localProgramPath: filepath.Join(t.TempDir(), "program")}, false
		require.NoError(t, os.WriteFile(m.localProgramPath, []byte("#!/bin/sh\n"+script), 0o755))
		problems := m.programProblems(t.Context(), nil, &Options{Say: func(string, ...any) { warned = true }})
		require.Equal(t, accepted, problems == nil, script)
		require.Equal(t, accepted, warned, script)
	}
}
