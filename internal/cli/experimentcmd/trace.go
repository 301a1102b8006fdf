// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func traceCommand(c *command.Env) *cobra.Command {
	var o lab.TraceOptions
	cmd := &cobra.Command{
		Use: "trace [CELL|SCENARIO [CELL|SCENARIO]]", Short: "run a cell or scenario and record every message", Args: cobra.MaximumNArgs(2),
		Long: `Runs a recorded cell or a scenario (as in edgebft sim) and records every message. Prints a transcript,
or writes the files given by --out in the format of their extension:
  .svg                message diagram of a short window, for papers and documents
  .html               space-time diagram for the browser
  .jsonl, .jsonl.zst  JSON Lines
  .json               Perfetto and chrome://tracing
  .shiviz             ShiViz
Two runs are drawn side by side, around the point where they diverge.

An SVG diagram shows the messages that are both sent and received between --from and --to, at most 400.
Select fewer with --nodes, --messages, --events and --hide.`,
		Example: "  edgebft trace --protocol pbft --clients 1 --duration 10ms --limit 40\n" +
			"  edgebft trace --protocol pbft --clients 1 --topology lan-1ms --duration 20ms --to 6ms --out pbft.svg\n" +
			"  edgebft trace results/quickstart/cells/3f9c0a12b4de --around committed:20 --out cell.html\n" +
			"  edgebft trace --protocol pbft --clients 4 --duration 20ms --compare options.batch_max=1 --out both.html",
	}
	set := command.AddScenarioFlags(cmd)
	f := cmd.Flags()
	f.StringSliceVarP(&o.Files, "out", "o", nil, "files to write")
	f.StringArrayVar(&o.Beside, "compare", nil, "compare with a second run that overrides this key: path=value (repeatable)")
	command.AddFlagAlias(f, "compare", "beside")
	f.StringVar(&o.Around, "around", "", "record a window around the first violation, fault or named event (such as committed:17 or view-change); replaces --from and --to")
	f.DurationVar(&o.From, "from", 0, "start of the recorded window, in virtual time")
	f.DurationVar(&o.To, "to", 0, "end of the recorded window; 0 means the end of the run")
	f.StringSliceVar(&o.Nodes, "nodes", nil, "SVG: draw only these nodes, in this order, for example c0,0,1")
	f.StringSliceVar(&o.Messages, "messages", nil, "SVG: draw only these message types, for example PREPARE,COMMIT")
	f.StringSliceVar(&o.Events, "events", nil, "SVG: draw only these events, for example executed,new-view, or none")
	f.StringSliceVar(&o.Hide, "hide", nil, "SVG: omit these message types and events, for example STATUS,executed")
	f.BoolVar(&o.Check, "check", false, "run the scenario as edgebft check does, to replay one of its schedules")
	f.BoolVar(&o.BlackBox, "black-box", false, "run the scenario as edgebft check --black-box does")
	f.IntVar(&o.Limit, "limit", 200, "maximum number of transcript lines")
	f.Int64Var(&o.Bytes, "cap", 100<<20, "maximum size of each file in bytes, before compression")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Cells, o.Set = args, set()
		return lab.Trace(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
