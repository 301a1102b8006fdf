// SPDX-License-Identifier: Apache-2.0

// Package portalcmd defines the flags, help and output of the subcommands of "portal", except "demo". Package portal
// implements most of them.
package portalcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// Command returns the command "portal". The caller supplies the subcommand "demo", whose package imports this one.
func Command(c *command.Env, demo *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: "portal", Short: "set up, serve and trade on the marketplace",
		Long: `Sets up a marketplace, serves it over HTTP, and runs its clients and devices. See
docs/marketplace/setup.md.`,
		Example: "  edgebft portal genesis new shop\n  edgebft cluster up --genesis shop/genesis.yaml --keys shop/keys",
	}
	command.AddGroup(cmd, "Operator", demo, genesisCommand(c), ServeCommand(c),
		clockCommand(c), inviteCommand(c), enrolCommand(c), paramCommand(c),
		compareCommand(c), federationCommand(c))
	command.AddGroup(cmd, "Account", keyCommand(c), accountCommand(c), stakeCommand(c))
	command.AddGroup(cmd, "Sensor Data", deviceCommand(c), registerCommand(c),
		makerCommand(c), buyCommand(c),
		channelCommand(c))
	command.AddGroup(cmd, "Paid Call", callCommand(c), spendingCommand(c))
	command.AddGroup(cmd, "Verified Service", serviceCommand(c), provideCommand(c), auditCommand(c),
		verifyCommand(c))
	command.AddGroup(cmd, "Charging, Energy, Shipment and Insurance", chargerCommand(c), chargeCommand(c),
		slotsCommand(c), meterCommand(c), parcelCommand(c), insuranceCommand(c))
	command.AddGroup(cmd, "Firmware and Feature", firmwareCommand(c), featureCommand(c))
	return cmd
}
