// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

func calibrateCommand(c *common) *cobra.Command {
	var o lab.CalibrateOptions
	cmd := &cobra.Command{
		Use: "calibrate", Short: "measure this host and write a CPU profile for the simulator", Args: cobra.NoArgs,
		Example: "  edgebft calibrate -o profiles/pi4.yaml",
		RunE:    func(*cobra.Command, []string) error { return lab.Calibrate(c.io(), o) },
	}
	f := cmd.Flags()
	f.StringVarP(&o.Out, "out", "o", "", "output file (default: stdout)")
	f.StringVar(&o.Name, "name", "calibrated", "name of the profile")
	f.StringVar(&o.Dir, "dir", "", "directory on the disk that will hold the replica's log")
	f.BoolVar(&o.Real, "real", false, "measure under the conditions of real replicas: TLS, process wake-ups, AES-CMAC")
	f.IntVar(&o.Rounds, "rounds", 7, "number of measurement rounds")
	f.BoolVar(&o.Force, "force", false, "accept measurements that spread by more than 25 %, and a RAM disk")
	return cmd
}
