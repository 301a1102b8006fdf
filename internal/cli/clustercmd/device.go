// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/deviceadmin"
	"github.com/edgebft/edgebft/internal/cluster/registry"
)

func deviceCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "device", Short: "enrol, list or revoke the devices of your own application"}
	key := &cobra.Command{
		Use: "key FILE", Short: "generate a device's private key and print the public key", Args: cobra.ExactArgs(1),
		Long: `Writes an Ed25519 key in PEM format, like "openssl genpkey -algorithm ed25519". If FILE exists, the command
only prints its public key; the file may then also be a public key. FILE - reads the standard input.`,
		Example: "  edgebft cluster device key meter-1.pem",
		RunE: func(cmd *cobra.Command, args []string) error {
			key, generated, err := deviceadmin.PublicKey(args[0], cmd.InOrStdin())
			if err != nil {
				return exit.Wrap(exit.Usage, err)
			}
			if generated && !c.LabIO().Quiet {
				fmt.Fprintf(c.Err, "generated a private key in %s\n", args[0])
			}
			return c.PrintResult(command.JSONFields{"key": hex.EncodeToString(key), "generated": generated}, "%x\n", key)
		},
	}
	list := &cobra.Command{
		Use: "list [DIR]", Short: "list the devices, and the cluster id that they sign", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withDeviceAdmin(c, cmd, args, func(a *deviceadmin.Admin) error { return printDevices(c, a) })
		},
	}
	enrol := deviceChangeCommand(c, true, &cobra.Command{
		Use: "enrol [DIR]", Aliases: []string{"enroll"}, Short: "enrol devices' public keys",
		Long: `Lets devices send signed requests through any gateway. The application sees a device's name as
Store.Caller. Give --name and --key, or a CSV file with the columns name and key. If any row is invalid, no device is
enrolled. Devices that are already enrolled are skipped, so the command can be repeated.`,
		Example: "  edgebft cluster device enrol edge --name meter-1 --key $(edgebft cluster device key meter-1.pem)\n" +
			"  edgebft cluster device enrol edge --file meters.csv",
	})
	revoke := deviceChangeCommand(c, false, &cobra.Command{
		Use: "revoke [DIR]", Short: "revoke devices' keys permanently",
		Long: `Takes --name, --key, or a CSV file with a column name or key. A revoked key cannot be enrolled again, but its
name can get a new key.`,
		Example: "  edgebft cluster device revoke edge --name meter-1",
	})
	cmd.AddCommand(key, list, enrol, revoke, deviceApproveCommand(c))
	return cmd
}

func withDeviceAdmin(c *command.Env, cmd *cobra.Command, args []string, use func(*deviceadmin.Admin) error) error {
	logger := slog.New(slog.NewTextHandler(c.Err, &slog.HandlerOptions{Level: slog.LevelError}))
	a, err := deviceadmin.Open(cmd.Context(), append(args, command.DefaultClusterDir)[0], (*registry.Own)(c.Extensions), logger)
	if err != nil {
		return err
	}
	return errors.Join(use(a), a.Close())
}

func printDevices(c *command.Env, a *deviceadmin.Admin) error {
	var lines strings.Builder
	for _, d := range a.Roster.Devices {
		state := "enrolled"
		if d.Revoked {
			state = "revoked"
		}
		fmt.Fprintf(&lines, "%s  %-8s  %s\n", d.Key, state, d.Name)
	}
	id, devices := fmt.Sprint(a.Authority.Cluster), append([]*deviceadmin.Device{}, a.Roster.Devices...)
	return c.PrintResult(command.JSONFields{"cluster": id, "devices": devices}, "cluster %s\n%s", id, &lines)
}

func deviceChangeCommand(c *command.Env, enrol bool, cmd *cobra.Command) *cobra.Command {
	var (
		row    deviceadmin.Row
		file   string
		dryRun bool
	)
	cmd.Flags().StringVar(&row.Name, "name", "", "name of one device")
	cmd.Flags().StringVar(&row.Key, "key", "", "public key of one device, in hexadecimal")
	cmd.Flags().StringVar(&file, "file", "", "CSV file with one device per row")
	command.AddDryRunFlag(cmd.Flags(), &dryRun)
	verb, flags, entriesOf := "revoked", "--name or --key", (*deviceadmin.Roster).Revocations
	if enrol {
		verb, flags, entriesOf = "enrolled", "--name and --key", (*deviceadmin.Roster).Enrolments
	}
	cmd.Args = cobra.ArbitraryArgs // RunE has a clearer error for a device name passed as an argument
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		rows := []deviceadmin.Row{row}
		if len(args) > 1 || (file == "") == (row.Name+row.Key == "") || enrol && (row.Name == "") != (row.Key == "") {
			return exit.Errorf(exit.Usage, "give the cluster's directory and either %s, or --file", flags)
		} else if file != "" {
			if rows, err = deviceadmin.ReadTable(file, enrol); err != nil {
				return exit.Wrap(exit.Usage, err)
			}
		}
		return withDeviceAdmin(c, cmd, args, func(a *deviceadmin.Admin) error {
			entries, err := entriesOf(&a.Roster, rows)
			if err != nil {
				return exit.Errorf(exit.Usage, "%w; nothing was changed", err)
			}
			changed, outcome := a.Roster.CountNew(entries), verb
			if dryRun {
				outcome = "would be " + verb
			} else if err := a.Submit(cmd.Context(), entries); err != nil {
				return err
			}
			id, unchanged := fmt.Sprint(a.Authority.Cluster), len(entries)-changed
			return c.PrintResult(command.JSONFields{"cluster": id, verb: changed, "unchanged": unchanged, "dry_run": dryRun},
				"cluster %s: %d %s, %d unchanged\n", id, changed, outcome, unchanged)
		})
	}
	return cmd
}

func deviceApproveCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "approve PROPOSAL", Short: "review and sign a proposed enrolment or revocation", Args: cobra.ExactArgs(1),
		Long: `Signs a proposal offline, if the cluster's directory lacks the administrators' private keys. Run it without
--key first to review the change.`,
		Example: "  edgebft cluster device approve edge/" + deviceadmin.ProposalFile + " --key mine.key",
	}
	keyFile := cmd.Flags().String("key", "", "private key file of the approving administrator")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		p, err := deviceadmin.ReadProposal(args[0])
		if err != nil {
			return err
		}
		if *keyFile != "" {
			private, err := deploy.ReadSecret(*keyFile)
			if err != nil {
				return err
			}
			if !p.Sign(private) {
				return exit.Errorf(exit.Usage, "%s is not the private key of an administrator", *keyFile)
			}
			if err := p.Write(args[0]); err != nil {
				return err
			}
		}
		var lines strings.Builder
		for _, e := range p.Entries() {
			if e.Name == "" {
				fmt.Fprintf(&lines, "  revoke %x\n", e.Key)
			} else {
				fmt.Fprintf(&lines, "  enrol %x as %s\n", e.Key, e.Name)
			}
		}
		for _, key := range p.Signers() {
			fmt.Fprintf(&lines, "approved by %x\n", key)
		}
		id, next := fmt.Sprint(p.Cluster), "the proposal has enough approvals: copy it back to "+deviceadmin.ProposalFile+
			" in the cluster directory and rerun the command that created it"
		return c.PrintResult(command.JSONFields{"cluster": id, "devices": p.Devices, "approved_by": p.Signers(), "lacks": p.Missing()},
			"cluster %s:\n%s%s\n", id, &lines, cmp.Or(p.Missing(), next))
	}
	return cmd
}
