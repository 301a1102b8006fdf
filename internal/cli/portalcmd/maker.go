// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

func makerCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "maker", Short: "add device models and certify devices, as a manufacturer"}
	cmd.AddCommand(makerModelCommand(c), makerCertifyCommand(c))
	return cmd
}

func makerModelCommand(c *command.Env) *cobra.Command {
	var m portal.Maker
	cmd := &cobra.Command{
		Use: "model NAME", Short: "add or change a device model and print its ID", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal maker model P100 --key maker.key --class plug --capability measures_power",
	}
	class := cmd.Flags().String("class", "", "class of its devices: a name in /v1/vocabulary, or a number")
	capabilities := cmd.Flags().StringSlice("capability", nil, "capabilities of its devices: names or bit numbers")
	requireFlags(cmd, "class")
	return withUserFlags(cmd, &m.User, func(ctx context.Context, args []string) error {
		id, err := m.PutModel(ctx, args[0], *class, *capabilities)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"model": fmt.Sprintf("%x", id)}, "%x\n", id)
	})
}

func makerCertifyCommand(c *command.Env) *cobra.Command {
	var m portal.Maker
	cmd := &cobra.Command{
		Use: "certify KEY FILE", Short: "write a device's certificate and print its ID", Args: cobra.ExactArgs(2),
		Long: `Writes a certificate for KEY, the device's public key or key file, to FILE. It contains no secret and costs
no fee. Whoever has both the certificate and the device's private key can register the device, once.`,
		Example: "  edgebft portal maker certify plug.key plug.cert --key maker.key --model P100",
	}
	model := cmd.Flags().String("model", "", "name or ID of the model; optional if you have only one")
	return withUserFlags(cmd, &m.User, func(ctx context.Context, args []string) error {
		key, err := resolvePublicKey(args[0])
		if err != nil {
			return err
		}
		if _, err := readCertificate(args[1]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return command.UsageError{Err: fmt.Errorf("%s exists and is not a certificate: choose another name", args[1])}
		}
		certificate, err := m.Certify(ctx, *model, key)
		if err != nil {
			return err
		}
		text, err := json.Marshal(certificate)
		if err != nil {
			return err
		}
		if err := os.WriteFile(args[1], append(text, '\n'), 0o644); err != nil {
			return err
		}
		id := market.DeviceID(key)
		return c.PrintResult(command.JSONFields{"device": fmt.Sprintf("%x", id), "file": args[1]}, "%x\n", id)
	})
}

// resolvePublicKey returns the public key that an argument specifies. The argument is either the public key in hex or
// the name of a private key file.
func resolvePublicKey(text string) (market.Key, error) {
	if b, err := hex.DecodeString(text); err == nil && len(b) == len(market.Key{}) {
		return market.Key(b), nil
	}
	seed, err := founders.ReadSeed(text)
	return market.Key(seed.Public()), err
}

func readCertificate(file string) (*portal.DeviceCertificate, error) {
	text, err := bounded.ReadFile(file, bounded.Small)
	if err != nil {
		return nil, err
	}
	d := new(portal.DeviceCertificate)
	if json.Unmarshal(text, d) != nil {
		return nil, fmt.Errorf("%s is not a valid device certificate: use the file from portal maker certify", file)
	}
	return d, nil
}
