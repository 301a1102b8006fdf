// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func calibrateCommand(c *command.Env) *cobra.Command {
	var o lab.CalibrateOptions
	var machines lab.MachineOptions
	cmd := &cobra.Command{
		Use: "calibrate", Short: "measure this host, or your boards and their network, for the simulator", Args: cobra.NoArgs,
		Long: `Measure this host's CPU and disk, and write a profile for the simulator.

With --machines or --cluster, measure those machines over SSH instead: CPU, disk, delay, bandwidth, and whether they
share a channel. This saturates their network for about a minute, and writes profile.yaml and topology.yaml into a
directory. The directory, the profile and the topology are named "boards" by default.`,
		Example: "  edgebft calibrate -o profiles/pi4.yaml\n  edgebft calibrate --machines pi1,pi2,pi3,pi4 --user pi",
		RunE: func(cmd *cobra.Command, _ []string) error {
			given := cmd.Flags().Changed
			if !slices.ContainsFunc([]string{"machines", "cluster", "user", "ssh-config", "program"}, given) {
				return lab.Calibrate(c.LabIO(), o)
			}
			if !given("name") {
				o.Name = ""
			}
			return lab.CalibrateMachines(cmd.Context(), c.LabIO(), o, machines)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.Out, "out", "o", "", "output file, or with --machines a directory (default: stdout)")
	f.StringVar(&o.Name, "name", "calibrated", "name of the profile")
	f.StringVar(&o.Dir, "dir", "", "directory on the disk that will hold the replica's log")
	f.BoolVar(&o.Real, "real", false, "measure under the conditions of real replicas: TLS, process wake-ups, AES-CMAC")
	f.IntVar(&o.Rounds, "rounds", 7, "number of measurement rounds")
	f.BoolVar(&o.Force, "force", false, "accept measurements that spread by more than 25 %, and a RAM disk")
	c.AddMachineFlags(f, &machines)
	f.Lookup("cluster").Usage = "cluster directory whose hosts are measured"
	return cmd
}
