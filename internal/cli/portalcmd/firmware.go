// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/software"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
)

func firmwareCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "firmware", Short: "publish firmware, and fetch and verify it on devices",
		Long: "Distributes firmware images whose hashes are in the ledger. See docs/marketplace/firmware.md.",
	}
	cmd.AddCommand(firmwarePublishCommand(c), firmwareFetchCommand(c), firmwareConfirmCommand(c), firmwareShowCommand(c))
	return cmd
}

// lookUpDevice looks up a device by its ID, public key or key file.
func lookUpDevice(ctx context.Context, url, text string) (*software.Device, error) {
	if id, err := portal.ParseID(text); err == nil {
		return software.DeviceByID(ctx, client.New(url), id)
	}
	key, err := resolvePublicKey(text)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%q is neither a device ID of 32 hexadecimal digits nor a key file", text)
	}
	if err != nil {
		return nil, command.UsageError{Err: err}
	}
	return software.DeviceByKey(ctx, client.New(url), key)
}

// withRegisteredDevice makes cmd look up the device that its first argument identifies, and call the given function
// with that device.
func withRegisteredDevice(cmd *cobra.Command, run func(context.Context, *software.Device, []string) error,
) *cobra.Command {
	var url string
	addPortalFlags(cmd.Flags(), &url)
	return withInterruptibleAction(cmd, failIfInterrupted(func(ctx context.Context, args []string) error {
		d, err := lookUpDevice(ctx, url, args[0])
		if err != nil {
			return err
		}
		return run(ctx, d, args)
	}))
}

// checkImageName rejects a firmware image path that points to a private key or a non-regular file, so that a mistyped
// command cannot publish or overwrite such a file.
func checkImageName(file string) error {
	const maxKeyFileBytes = 4096
	info, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) && file != "":
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return command.UsageError{Err: fmt.Errorf("%s is not a regular file: name the image's file", file)}
	case info.Size() <= maxKeyFileBytes:
		text, _ := bounded.ReadFile(file, maxKeyFileBytes) // not ReadSeed, which would miss a key file that other users can read
		if new(strict.Key).ParseScalar(strings.TrimSpace(string(text))) == nil {
			return command.UsageError{Err: fmt.Errorf("%s is a private key: name the image's file", file)}
		}
	}
	return nil
}

func firmwarePublishCommand(c *command.Env) *cobra.Command {
	var m portal.Maker
	var p software.Publication
	cmd := &cobra.Command{
		Use: "publish IMAGE DIR", Short: "release an image for a model, as its maker", Args: cobra.ExactArgs(2),
		Long: `Copies IMAGE into the directory DIR, and records its version, size and hash in the ledger. Serve DIR with
any web server. The release replaces all earlier releases for the model. Rerunning the command is safe.`,
		Example: "  edgebft portal firmware publish p100.bin releases --model P100 --version 2 --key maker.key",
	}
	model := cmd.Flags().String("model", "", "name or ID of the model")
	cmd.Flags().Uint32Var(&p.Version, "version", 0, "number of the release, above all earlier numbers")
	requireFlags(cmd, "model", "version")
	return withUserFlags(cmd, &m.User, failIfInterrupted(func(ctx context.Context, args []string) (err error) {
		p.File, p.Dir = args[0], args[1]
		if err := checkImageName(p.File); err != nil {
			return err
		}
		// Require an explicit model. A default would have to come from a list of models that this client cannot verify.
		if *model == "" {
			return command.UsageError{Err: errors.New("--model is empty: give the name or ID of the model")}
		}
		if p.Model, err = m.Model(ctx, *model); err != nil {
			return err
		}
		r, err := p.Publish(ctx, client.New(m.Portal), m.Key)
		if err != nil {
			return err
		}
		file := filepath.Join(p.Dir, r.Name())
		return c.PrintResult(command.JSONFields{"latest": r, "file": file}, "version %d is published as %s\n", r.Version, file)
	}))
}

func firmwareFetchCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "fetch DEVICE FILE", Short: "download and verify an update and print its version", Args: cobra.ExactArgs(2),
		Long: `Downloads the latest release for the model of DEVICE, an ID or a key file. FILE is written only if the
image's size and hash match the ledger. Exits with code 0 if FILE is ready to install, and with code 4 if the device
needs no update.`,
		Example: "  edgebft portal firmware fetch plug.key update.bin --from https://maker.example/releases",
	}
	source := cmd.Flags().String("from", "", "URL or path of the maker's directory of releases, or of a mirror")
	installed := cmd.Flags().Uint32("installed", 0, "version that the device runs; if omitted, the last confirmed one")
	requireFlags(cmd, "from")
	return withRegisteredDevice(cmd, func(ctx context.Context, d *software.Device, args []string) error {
		if err := checkImageName(args[1]); err != nil {
			return err
		}
		if !cmd.Flags().Changed("installed") {
			confirmed, err := d.Installed(ctx)
			if err != nil {
				return err
			}
			*installed = confirmed.Version
		}
		r, err := d.Fetch(ctx, *source, args[1], *installed)
		out := command.JSONFields{"latest": r, "update": r.Version > *installed}
		switch {
		case err != nil:
			return err
		case r.Version == 0:
			return reportNegativeResult(c, out, "no update: model %x has no release", d.Model)
		case r.Version <= *installed:
			return reportNegativeResult(c, out, "no update: version %d is installed, and the latest is %d", *installed, r.Version)
		}
		return c.PrintResult(out, "%d\n", r.Version)
	})
}

// reportNegativeResult reports the answer "no" for a command that checks a yes-or-no question. It prints v if --json is
// set, and returns an error with the code exit.Liveness, so that scripts can distinguish this answer from a failure.
func reportNegativeResult(c *command.Env, v any, format string, args ...any) error {
	return cmp.Or(c.PrintResult(v, ""), exit.Errorf(exit.Liveness, format, args...))
}

func firmwareConfirmCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "confirm KEY FILE", Short: "record that a device runs the latest release", Args: cobra.ExactArgs(2),
		Long: `Records in the ledger that a device runs the image in FILE. Pass the running version as --installed: the
command refuses any other release. KEY is the device's private key file. The device needs an account, which
"portal register" opens. Rerunning the command is safe.`,
		Example: "  edgebft portal firmware confirm plug.key update.bin --installed 2",
	}
	installed := cmd.Flags().Uint32("installed", 0,
		`version that the device runs; if omitted, the number in the file "version" in FILE's directory`)
	return withRegisteredDevice(cmd, func(ctx context.Context, d *software.Device, args []string) error {
		key, err := ReadSeed(args[0])
		if err != nil {
			return fmt.Errorf("confirming needs the device's private key file: %w", err)
		}
		running := installed
		if !cmd.Flags().Changed("installed") {
			if running, err = readVersionFile(args[1]); err != nil {
				return err
			}
		}
		r, err := d.Confirm(ctx, key, args[1], running)
		if err != nil {
			return err
		}
		if running == nil {
			fmt.Fprintf(c.Err, "warning: nothing shows that version %d runs; pass --installed\n", r.Version)
		}
		return c.PrintResult(command.JSONFields{"installed": r}, "version %d is confirmed\n", r.Version)
	})
}

// readVersionFile returns the number in the file "version" in the image's directory, or nil if there is no such file.
// The update script of release 0.5 stores the running version there, and calls "confirm" without it even after a failed
// install.
func readVersionFile(image string) (*uint32, error) {
	const maxBytes = 64
	path := filepath.Join(filepath.Dir(image), "version")
	text, err := bounded.ReadFile(path, maxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, command.UsageError{Err: fmt.Errorf("cannot read the running version: %w; pass it as --installed", err)}
	}
	version, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil {
		return nil, command.UsageError{
			Err: fmt.Errorf("%s holds no version number: pass the running version as --installed", path),
		}
	}
	return new(uint32(version)), nil
}

func firmwareShowCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "show DEVICE", Short: "print a device's installed and latest release", Args: cobra.ExactArgs(1),
		Long:    "Prints the release that DEVICE, an ID or a key file, last confirmed, and the latest for its model.",
		Example: "  edgebft portal firmware show plug.key",
	}
	return withRegisteredDevice(cmd, func(ctx context.Context, d *software.Device, _ []string) error {
		installed, err := d.Installed(ctx)
		if err != nil {
			return err
		}
		latest, err := d.Latest(ctx)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"model": d.Model, "installed": installed, "latest": latest},
			"model      %x\ninstalled  %s\nlatest     %s\n", d.Model, firmwareText(installed), firmwareText(latest))
	})
}

func firmwareText(r software.Release) string {
	if r.Version == 0 {
		return "none recorded"
	}
	return fmt.Sprintf("version %d, %d bytes, SHA-256 %x", r.Version, r.Size, r.Hash)
}
