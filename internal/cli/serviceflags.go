// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"fmt"
	"log/slog"
	"net"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cli/clustercmd"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
)

// checkServiceFlags returns an error if a deployed portal or gateway would reject its flags. It opens no file.
func checkServiceFlags(service string, args []string) error {
	cmd := clustercmd.GatewayCommand(new(command.Env))
	if service == "portal" {
		cmd = portalcmd.ServeCommand(new(command.Env))
	}
	f := cmd.Flags()
	f.Bool("json", false, "")
	f.BoolP("quiet", "q", false, "")
	if err := cmp.Or(cmd.ParseFlags(args), cmd.ValidateFlagGroups()); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("%q is not a flag", f.Arg(0))
	}
	value := func(name string) string { return f.Lookup(name).Value.String() }
	if err := new(slog.Level).UnmarshalText([]byte(value("log"))); err != nil {
		return fmt.Errorf("--log: %w", err)
	}
	switch host, _, err := net.SplitHostPort(value("listen")); {
	case err != nil:
		return fmt.Errorf("--listen: %w", err)
	case service == "portal":
		return cmd.PreRunE(cmd, nil)
	case !httpserver.IsLoopback(host) && value("tls-certificate") == "":
		return fmt.Errorf("--listen %s needs --tls-certificate and --tls-key", value("listen"))
	}
	return nil
}
