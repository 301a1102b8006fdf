// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cli

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSiteServesPredictionsAndASensor(t *testing.T) {
	o := newOperator(t)
	o.run(0, "up edge --protocol chain --fsync never --workload registrations --set devices=80 --set radios=80 "+
		"--set portals=2 --set interval=2s --set window.warmup=0s --set workload.timeout=2m", "for tests only")
	command := func(args ...string) *exec.Cmd {
		cmd := testenv.Command(t, binary(t), args...)
		cmd.Dir = o.dir
		return cmd
	}
	_, status := o.try("status edge")
	url := regexp.MustCompile(`http://\S+`).FindString(status)
	refusal, _ := command("portal", "register", "sensor.key", "--key", "edge/installer.key", "--portal", url,
		"--model", "P100").CombinedOutput()
	require.Contains(t, string(refusal), `this maker has no model "P100"`)
	for range 2 {
		register := command("portal", "register", "sensor.key", "--key", "edge/installer.key", "--portal", url)
		out, err := register.CombinedOutput()
		require.NoError(t, err, "%s", out)

		predict := command("cluster", "predict", "edge", "--duration", "1s", "--json")
		out, _ = predict.Output() // the verdict depends on this machine
		var p struct {
			Verdict  string
			Measured struct {
				Rejected int
				Counters struct{ Completed int }
			}
		}
		require.NoError(t, json.Unmarshal(out, &p))
		require.Equal(t, p.Verdict == "holds", predict.ProcessState.Success())
		require.Positive(t, p.Measured.Counters.Completed)
		require.Zero(t, p.Measured.Rejected)
	}
	o.run(0, "fault kill g1 edge", "")
	o.run(exit.Infrastructure, "predict edge", "portal g1 is down")
	require.Contains(t, python.Run(t, []string{"cryptography"}, `
import io, runpy, sys
sys.path.insert(0, "../../python")
sys.stdin = io.StringIO("230")
runpy.run_path("../../python/sensor.py")
`, filepath.Join(o.dir, "sensor.key"), url), "reading 1: 230 W")
}
