// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"strings"

	"github.com/anacrolix/chansync"
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/choose"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func chooseCommand(c *command.Env) *cobra.Command {
	var o lab.ChooseOptions
	cmd := &cobra.Command{
		Use: "choose [FILE|NAME]", Short: "recommend a protocol for a cluster by simulating all candidates", Args: cobra.MaximumNArgs(1),
		Long: `Simulates every protocol that tolerates the required faults on the cluster's machines and links: at the
expected load, up to the highest load within the latency limit, and with a leader crash. Recommends the cheapest
protocol that beats every requirement by a factor of two or, failing that, the protocol with the largest margin.
Writes a scenario for "edgebft cluster up". If no protocol qualifies, the output shows which requirements to relax.
Each protocol is first tuned for the expected load, and the scenario carries the tuned options.

With --devices, the devices use portals, and each protocol must pass the rule of "edgebft capacity". Twice as many
devices replace the search for the highest load, and tuning needs --set tune=true.

Built-in examples: ` + strings.Join(choose.Examples(), ", ") + ". For the file format, run \"edgebft schema choose\".",
		Example: "  edgebft choose factory\n  edgebft choose --topology site-5ghz --devices 3000 --radios 64 --interval 30s\n" +
			"  edgebft choose --nodes 4 --topology 5g --rate 50/s --latency 500ms --faults byzantine",
	}
	f := cmd.Flags()
	var set []string
	for _, k := range []struct{ key, doc string }{
		{"nodes", "number of machines that can run a replica"},
		{"topology", "topology name or file"},
		{"sites", command.SitesUsage},
		{"costs", "CPU profile of the machines"},
		{"workload", "application"},
		{"devices", "number of devices, which use portals; replaces --rate"},
		{"radios", "number of radios that the devices share; if omitted, one per device, up to 2000"},
		{"portals", "number of portals; if omitted, one more than --survive"},
		{"interval", "mean time between two transactions of one device; if omitted, 10s"},
		{"rate", "expected request rate, for example 200/s"},
		{"faults", "fault model: crash, cross-fault or byzantine"},
		{"survive", "number of simultaneous faults to tolerate"},
		{"latency", "maximum 99th percentile latency"},
		{"pause", "maximum outage after a leader crash"},
		{"budget", "maximum cost in US dollars per million transactions"},
	} {
		f.Func(k.key, k.doc, func(v string) error { set = append(set, k.key+"="+v); return nil })
		command.MarkShorthand(f, k.key, k.key)
	}
	more := f.StringArray("set", nil, "override a key of the requirements file: path=value (repeatable)")
	f.StringVarP(&o.Out, "out", "o", "", "scenario file to write for edgebft cluster up (default: DIR/NAME/cluster.yaml)")
	f.StringVar(&o.Sweep.Results, "results", "results", "results directory")
	f.IntVar(&o.Sweep.Jobs, "jobs", 0, "number of parallel simulations; 0 means one per core")
	noTune := f.Bool("no-tune", false, "measure the protocols with their default options, which is several times faster")
	f.BoolVar(&o.DryRun, "dry-run", false, "print the suite without running it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			o.File = args[0]
		}
		o.Set = append(set, *more...)
		if *noTune {
			o.Set = append(o.Set, "tune=false")
		}
		o.Sweep.Stop = new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Sweep.Stop)
		defer release()
		return lab.Choose(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
