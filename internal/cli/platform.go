// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/base/platform"
)

// requiredFeatures maps each command that some platforms cannot run to the platform feature that the command needs. An
// entry also covers the subcommands.
var requiredFeatures = map[string]platform.Feature{
	"bench": platform.Replicas, "cluster": platform.Replicas, "validate": platform.Replicas,
	"gateway": platform.PrivateKeys, "load": platform.PrivateKeys, "portal": platform.PrivateKeys,
	"cluster deploy": platform.SSH, "cluster uninstall": platform.SSH, "portal demo": platform.Replicas,
	"calibrate": platform.Calibration,
}

// checkPlatform rejects a parsed command that the operating system cannot run. The run mode (--mode) is checked later,
// because a scenario file can also set it.
func checkPlatform(goos string, cmd *cobra.Command) error {
	if cmd.Flags().Changed("machines") {
		return platform.RequireOn(goos, platform.SSH, "--machines")
	}
	if simulated, _ := cmd.Flags().GetBool("network"); simulated && cmd.Name() == "validate" {
		return nil
	}
	for c := cmd; c.HasParent(); c = c.Parent() {
		if feature, ok := requiredFeatures[strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")]; ok {
			return platform.RequireOn(goos, feature, cmd.CommandPath())
		}
	}
	return nil
}
