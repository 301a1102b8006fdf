// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func ninesCommand(c *command.Env) *cobra.Command {
	var o lab.NinesOptions
	cmd := &cobra.Command{
		Use: "nines", Short: "calculate the reliability of CFT, XFT and BFT in nines", Args: cobra.NoArgs,
		Long: `Calculates the exact probability that a system tolerating t faults is consistent and available, given
the reliability of one replica. Probabilities are in nines (3 means 99.9 %). CFT and XFT use 2t+1 replicas and BFT
uses 3t+1; replicas fail independently. A replica is available when it is correct and synchronous, so its
availability is the product of those two probabilities unless --avail is set.

Each parameter is a number or a range such as 3..8. With --json, a single point is printed as
  {"consistency": {"cft": 3, "xft": 5, "bft": 7}, "availability": {"cft": 3, "xft": 4, "bft": 4}}
Ranges produce a list of these objects, which also contain the parameters under their flag names. --digits adds the
key "failure", which holds the same two objects with probabilities as strings.`,
		Example: "  edgebft nines --t 1 --benign 4 --correct 3 --sync 3 --json\n  edgebft nines --t 1..2 --benign 5..8 --avail 4 --digits 4\n  edgebft nines --t 2 --benign 8 --correct 7 --sync 1..10 --plot nines.png",
		RunE:    func(*cobra.Command, []string) error { return lab.Nines(c.LabIO(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.T, "t", "1", "number of faults to tolerate")
	f.StringVar(&o.Benign, "benign", "", "probability, in nines, that a replica is correct or crashed (not Byzantine)")
	f.StringVar(&o.Correct, "correct", "", "probability, in nines, that a replica is correct")
	f.StringVar(&o.Sync, "sync", "", "probability, in nines, that a replica is synchronous")
	f.StringVar(&o.Avail, "avail", "", "probability, in nines, that a replica is correct and synchronous; replaces --correct and --sync")
	f.IntVar(&o.Digits, "digits", 0, "also print failure probabilities with this many digits")
	f.StringVar(&o.Plot, "plot", "", "plot the nines against the parameter given as a range, to a .png, .svg, .pdf or .tex file")
	return cmd
}
