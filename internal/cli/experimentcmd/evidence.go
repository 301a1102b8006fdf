// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func evidenceCommand(c *command.Env) *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use: "evidence FILE|DIR...", Short: "verify proofs of misbehaviour by gossip nodes", Args: cobra.MinimumNArgs(1),
		Long: `Verifies the verdict files stored with the results of a private and accountable gossip (PAG) run. Only
public data is needed: the nodes' keys, and each epoch's members and seed. Get this data from a trusted source,
because forged keys can prove any verdict.`,
		Example: "  edgebft evidence results/pag/cells/3f9c0a12b4de/gossip\n  edgebft evidence --group gossip/group.yaml gossip/2-unbalanced-3.verdict",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.Evidence(c.LabIO(), args, group) },
	}
	cmd.Flags().StringVar(&group, "group", "", "file with the nodes' public data (default: group.yaml in each verdict's directory)")
	return cmd
}
