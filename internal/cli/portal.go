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
	addGroup(cmd, "Operator", portalDemoCommand(c), portalGenesisCommand(c), portalServeCommand(c),
		portalClockCommand(c), portalInviteCommand(c), portalEnrolCommand(c), portalParamCommand(c),
		portalCompareCommand(c), portalFederationCommand(c))
	addGroup(cmd, "Account", portalKeyCommand(c), portalAccountCommand(c), portalStakeCommand(c))
	addGroup(cmd, "Sensor Data", portalDeviceCommand(c), portalRegisterCommand(c),
		portalMakerCommand(c), portalBuyCommand(c),
		portalChannelCommand(c))
	addGroup(cmd, "Paid Call", portalCallCommand(c), portalSpendingCommand(c))
	addGroup(cmd, "Verified Service", portalServiceCommand(c), portalProvideCommand(c), portalAuditCommand(c),
		portalVerifyCommand(c))
	addGroup(cmd, "Charging, Energy, Shipment and Insurance", portalChargerCommand(c), portalChargeCommand(c),
		portalSlotsCommand(c), portalMeterCommand(c), portalParcelCommand(c), portalInsuranceCommand(c))
	addGroup(cmd, "Firmware and Feature", portalFirmwareCommand(c), portalFeatureCommand(c))
	return cmd
}
