// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Spin explores every state of testdata/finality.pml. The weaker rules show that the model can fail.
func TestFinalityModel(t *testing.T) {
	testenv.Needs(t, "Spin and GCC")
	for _, program := range []string{"spin", "gcc"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	model, err := filepath.Abs("testdata/finality.pml")
	require.NoError(t, err)
	for _, c := range []struct {
		name   string
		macros []string
		safe   bool
	}{
		{"t=1", []string{"-DT=1"}, true},
		{"t=2", []string{"-DT=2"}, true},
		{"a passive replica replaces a CONFIRM", []string{"-DT=2", "-DFINAL=STAND_IN"}, false},
		{"an unbarred passive replica replaces a CONFIRM", []string{"-DT=2", "-DFINAL=UNBARRED_STAND_IN"}, false},
		{"any three unbarred replicas confirm", []string{"-DT=2", "-DFINAL=ANY_UNBARRED"}, false},
		{"recovery takes the first quorum", []string{"-DT=2", "-DRECALL_WAITS=false"}, false},
		{"a barred replica is silent", []string{"-DT=2", "-DBARRED_REPORTS=false"}, false},
		// After one disk loss, only a false Last bars a replica from view 3.
		{"silent after a false Last", []string{"-DT=2", "-DBARRED_REPORTS=false", "-DONE_LOSS=true", "-DLATER_VIEW=3"}, false},
		{"silent after true answers", []string{
			"-DT=2", "-DBARRED_REPORTS=false", "-DONE_LOSS=true", "-DLATER_VIEW=3", "-DFALSE_LAST=false",
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			run := func(program string, args ...string) string {
				cmd := exec.Command(program, args...)
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				require.NoError(t, err, "%s", out)
				return string(out)
			}
			run("spin", append(c.macros, "-a", model)...)
			run("gcc", "-O1", "-w", "-DSAFETY", "-o", "pan", "pan.c")
			report := run("./pan", "-w22", "-m1000000")
			t.Log(report)
			if !c.safe {
				require.Contains(t, report, "assertion violated")
				return
			}
			require.Contains(t, report, "errors: 0")
			require.NotRegexp(t, "depth too small|not completed", report)
		})
	}
}
