// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func benchCommand(c *command.Env) *cobra.Command {
	var o lab.BenchOptions
	quick := false
	cmd := &cobra.Command{
		Use: "bench [BENCHMARK...]", Short: "benchmark the protocols against baselines on this machine",
		Long: `Runs the named benchmarks, or the default set. A benchmark alternates between two configurations, usually on
real processes with TLS on loopback. The output shows both medians, the median ratio within a pair of runs, the
target ratio, and the replicas' CPU time per operation. The results are recorded.

A missed target does not fail the command. Use an idle machine; the default set takes about twelve minutes.
It omits keys-* and devices-*, which build states of a million entries, and release-*, which need --baseline.`,
		Example: "  edgebft bench --list\n  edgebft bench pbft-raft chain-pbft --profile",
	}
	f := cmd.Flags()
	f.BoolVar(&o.List, "list", false, "list the benchmarks without running them")
	f.BoolVar(&quick, "quick", false, "run 2 pairs of 500ms measurements, unless --pairs or --duration is set")
	f.IntVar(&o.Pairs, "pairs", 6, "number of measurement pairs; a confidence interval needs at least 6")
	f.DurationVar(&o.Duration, "duration", 2*time.Second, "length of one measurement")
	f.BoolVar(&o.Profile, "profile", false, "run both configurations once more and print the leader's CPU profile")
	f.StringVar(&o.Results, "results", "results", "results directory")
	f.StringVar(&o.Baseline, "baseline", "", "edgebft binary of an earlier release, for the release-* benchmarks")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if quick && !f.Changed("pairs") {
			o.Pairs = 2
		}
		if quick && !f.Changed("duration") {
			o.Duration = 500 * time.Millisecond
		}
		o.Names = args
		return lab.Bench(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
