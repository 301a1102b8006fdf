// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"
)

func portalCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{
		Use: "portal", Short: "set up, serve and trade on the marketplace",
		Long: `Sets up a marketplace, serves it over HTTP, and runs its clients and devices. See
docs/marketplace/setup.md.`,
		Example: "  edgebft portal genesis new shop\n  edgebft cluster up --genesis shop/genesis.yaml --keys shop/keys",
	}
	cmd.AddCommand(portalKeyCommand(c), portalGenesisCommand(c), portalServeCommand(c), portalDeviceCommand(c), portalBuyCommand(c),
		portalInviteCommand(c), portalEnrolCommand(c), portalServiceCommand(c), portalProvideCommand(c), portalAuditCommand(c),
		portalVerifyCommand(c), portalStakeCommand(c), portalMakerCommand(c),
		portalAccountCommand(c), portalChargerCommand(c), portalChargeCommand(c), portalSlotsCommand(c), portalMeterCommand(c), portalParcelCommand(c), portalCoverCommand(c),
		portalChannelCommand(c), portalParamCommand(c), portalClockCommand(c), portalCompareCommand(c), portalDemoCommand(c))
	return cmd
}
