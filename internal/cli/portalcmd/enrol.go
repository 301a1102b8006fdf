// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
)

// LegacyInvitationsFile is the file in which earlier releases recorded redeemed invitations. It is in the working
// directory.
const LegacyInvitationsFile = "edgebft-guests.json"

// RedeemedInvitationsFile returns the path of the file that records a registrar's redeemed invitations. The file is
// next to the key file, so that it is found from any working directory; with a different file, invitations could be
// redeemed again. An existing legacy file stays in place, and a symbolic link next to the key points to it.
func RedeemedInvitationsFile(key, legacy string) (string, error) {
	key, err := realPath(key)
	if err != nil {
		return "", err
	}
	path := strings.TrimSuffix(key, founders.KeySuffix) + "-guests.json"
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		legacy, err := realPath(legacy)
		if errors.Is(err, fs.ErrNotExist) {
			return path, nil
		}
		if err != nil {
			return "", err
		}
		link, err := filepath.Rel(filepath.Dir(path), legacy)
		if err == nil {
			err = os.Symlink(link, path)
		}
		if err != nil { // the key's directory is not writable
			return legacy, nil
		}
	}
	// Resolve the symbolic link. Each update replaces the whole file, so it would otherwise replace the link itself.
	target, err := realPath(path)
	if err != nil {
		return "", fmt.Errorf("%s points to the file of used invitations, which is missing; restore it or pass its path with --guests: %w", path, err)
	}
	return target, nil
}

// realPath returns the absolute path of a file, with symbolic links resolved.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

func inviteCommand(c *command.Env) *cobra.Command {
	var r portal.Registrar
	cmd := &cobra.Command{
		Use: "invite", Short: "create an invitation link for a new user", Args: cobra.NoArgs,
		Long: `Prints a single-use link. The recipient generates a key in the browser and gets an account funded by the
registrar, provided that "edgebft portal enrol" is running. Send the link privately: anyone who has it can redeem
it.`,
		Example: "  edgebft portal invite --key shop/keys/registrar.key --tokens 1200 --for 168h",
	}
	f := cmd.Flags()
	addPortalFlags(f, &r.Portal)
	key := f.String("key", defaultKeyFile, "private key file of a registrar's account")
	tokens := f.Uint64("tokens", 0, "initial balance, paid from the registrar's account")
	validity := f.Duration("for", 7*24*time.Hour, "validity period of the invitation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if *validity <= 0 {
			return command.UsageError{Err: fmt.Errorf("--for: an invitation valid for %v would already have expired", *validity)}
		}
		if r.Key, err = ReadSeed(*key); err != nil {
			return err
		}
		api := client.New(r.Portal)
		if _, err := api.Status(cmd.Context()); err != nil {
			return err
		}
		r.Portal = api.URL() // the link must name a portal that responds
		code, err := r.Invitation(cmd.Context(), *validity, *tokens)
		if err == nil {
			link := InvitationLink(r.Portal, code)
			err = c.PrintResult(command.JSONFields{"link": link, "invitation": code, "tokens": fmt.Sprint(*tokens)}, "%s\n", link)
		}
		return err
	}
	return cmd
}

// InvitationLink puts the invitation code in the URL's fragment, which browsers do not send to servers.
func InvitationLink(url, code string) string {
	return strings.TrimSuffix(url, "/") + "/wallet#invitation=" + code
}

func enrolCommand(c *command.Env) *cobra.Command {
	var r portal.Registrar
	cmd := &cobra.Command{
		Use: "enrol", Short: "open accounts for invited users", Args: cobra.NoArgs,
		Long: `Opens and funds an account for each user who redeems one of this registrar's invitations. The portal
never sees the registrar's key. Run one instance per registrar, against a portal that you trust. The command resumes
after a restart.`,
		Example: "  edgebft portal enrol --key shop/keys/registrar.key",
	}
	f := cmd.Flags()
	addPortalFlags(f, &r.Portal)
	key := f.String("key", defaultKeyFile, "private key file of a registrar's account")
	f.StringVar(&r.Guests, "guests", "", "file that records this registrar's redeemed invitations; if it is lost, they can be redeemed again (default: next to the key file)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if r.Key, err = ReadSeed(*key); err != nil {
			return err
		}
		if r.Guests == "" {
			if r.Guests, err = RedeemedInvitationsFile(*key, LegacyInvitationsFile); err != nil {
				return err
			}
		}
		r.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		r.Ready = func() {
			r.Logger.Info("accepting invitations", "portal", r.Portal)
			_ = c.PrintResult(command.JSONFields{"portal": r.Portal, "guests": r.Guests}, "")
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return ExitError(r.Run(ctx))
	}
	return cmd
}
