// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

const approvalHelp = `The change is stored in a file until it has enough signatures. Within a week, each further
administrator runs the same command with that file and their own key. The first signer must not send other
transactions in the meantime.`

// approval collects the signatures of a marketplace's administrators in a file.
type approval struct {
	*command.Env
	pendingTxFile string
	portal        *client.Client
	admin         *client.Account
	// note holds lines that follow the confirmation of each signature.
	note string
	// validateTx, if set, can refuse the signed transaction before it is stored or sent.
	validateTx func(*market.Tx) error
}

// withAdministratorLogin adds the approval flags to cmd, and makes cmd log in as an administrator before running the
// given action.
func withAdministratorLogin(cmd *cobra.Command, a *approval, run action) *cobra.Command {
	var url string
	addPortalFlags(cmd.Flags(), &url)
	key := cmd.Flags().String("key", defaultKeyFile, "private key file of an administrator's account")
	cmd.Flags().StringVar(&a.pendingTxFile, "file", cmd.Name()+".tx", "file that collects the signatures")
	cmd.Long += "\n\n" + approvalHelp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := a.logIn(cmd.Context(), url, *key); err != nil {
			return withTLSRemedy(err)
		}
		return withTLSRemedy(run(cmd.Context(), args))
	}
	return cmd
}

func (a *approval) logIn(ctx context.Context, url, key string) error {
	seed, err := ReadSeed(key)
	if err != nil {
		return err
	}
	a.portal = client.New(url)
	if a.admin, err = a.portal.Account(ctx, seed); err != nil {
		return err
	}
	var self struct{ Roles []string }
	err = a.portal.Get(ctx, fmt.Sprint("/v1/accounts/", a.admin.Number), &self)
	if err == nil && !slices.Contains(self.Roles, "admin") {
		return command.UsageError{Err: fmt.Errorf("--key: account %d is not an administrator", a.admin.Number)}
	}
	return err
}

// submit adds the administrator's signature and sends the transaction. The parameter "done" is the message to print on
// success. If more signatures are needed, submit saves the partly signed transaction in a.pendingTxFile.
func (a *approval) submit(ctx context.Context, change market.Payload, out command.JSONFields, done string) error {
	signed, err := bounded.ReadFile(a.pendingTxFile, bounded.Small)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	op, err := a.sign(ctx, change, signed)
	if err != nil {
		return err
	}
	_, err = a.portal.Post(ctx, op)
	out["account"], out["accepted"] = fmt.Sprint(a.admin.Number), err == nil
	if p := new(client.Problem); errors.As(err, &p) && market.Code(p.Code) == market.ErrCoSignature {
		if err := os.WriteFile(a.pendingTxFile, op, 0o644); err != nil {
			return err
		}
		out["file"] = a.pendingTxFile
		return a.PrintResult(out, "account %d has signed; more signatures are needed: "+
			"send %s to another administrator, who runs the same command\n%s", a.admin.Number, a.pendingTxFile, a.note)
	} else if p.Code != 0 && signed != nil {
		return fmt.Errorf("%w Delete %s to start over", err, a.pendingTxFile)
	}
	if err != nil {
		return err
	}
	if err = a.PrintResult(out, "%s\n%s", done, a.note); signed != nil {
		return errors.Join(err, os.Remove(a.pendingTxFile))
	}
	return err
}

func (a *approval) sign(ctx context.Context, change market.Payload, signed []byte) ([]byte, error) {
	op, err := a.admin.CoSign(ctx, change, signed)
	if err != nil && signed != nil {
		return nil, command.UsageError{Err: fmt.Errorf("%s: %w; delete the file to start over", a.pendingTxFile, err)}
	}
	if err != nil || a.validateTx == nil {
		return op, err
	}
	x, _, err := market.DecodeTx(op)
	if err != nil {
		return nil, err
	}
	return op, a.validateTx(x)
}
