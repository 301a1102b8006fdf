// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func portalParamCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{
		Use: "param NAME VALUE", Short: "propose or co-sign a change to a ledger parameter", Args: cobra.ExactArgs(2),
		Long: `Signs a parameter change that takes effect at --height. /v1/params lists the parameters, and shows the
current height as "position", which counts transactions.

The change is stored in a file until it has enough signatures. Within a week, each further administrator runs the
same command with that file and their own key. The first signer must not send other transactions in the meantime.`,
		Example: "  edgebft portal param tier 2 --height 500000 --key shop/keys/administrator-0.key",
	}
	var url string
	f := cmd.Flags()
	portalURL(f, &url)
	key := f.String("key", keyFile, "private key file of an administrator's account")
	from := f.Uint64("height", 0, "height (position of a transaction) at which the value takes effect; all signatures must be collected before then")
	file := f.String("file", "param.tx", "file that collects the signatures")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := paramChange(args[0], args[1], *from)
		if err != nil {
			return usageError{err}
		}
		seed, err := seedIn(*key)
		if err != nil {
			return err
		}
		signed, err := os.ReadFile(*file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		ctx, portal := cmd.Context(), client.New(url)
		admin, err := portal.Account(ctx, seed)
		if err != nil {
			return err
		}
		if err := mayAdminister(cmd, portal, admin.Number, change); err != nil {
			return err
		}
		op, err := admin.Approve(ctx, change, signed)
		if err != nil && signed != nil {
			return usageError{fmt.Errorf("%s: %w; delete the file to start over", *file, err)}
		} else if err != nil {
			return err
		}
		_, err = portal.Post(ctx, op)
		out := fields{
			"param": change.Key.String(), "value": fmt.Sprint(change.Value), "height": fmt.Sprint(change.EffectiveAt),
			"account": fmt.Sprint(admin.Number), "accepted": err == nil,
		}
		if p := new(client.Problem); errors.As(err, &p) && market.Code(p.Code) == market.ErrCoSignature {
			if err := os.WriteFile(*file, op, 0o644); err != nil {
				return err
			}
			out["file"] = *file
			return c.result(out, "account %d has signed; more signatures are needed: "+
				"send %s to another administrator, who runs the same command\n", admin.Number, *file)
		}
		if err != nil {
			return err
		}
		err = c.result(out, "%s is %d from operation %d on\n", change.Key, change.Value, change.EffectiveAt)
		if signed != nil {
			return errors.Join(err, os.Remove(*file))
		}
		return err
	}
	return cmd
}

func paramChange(name, value string, from uint64) (p market.ParamSet, err error) {
	p.EffectiveAt = from
	if p.Key, err = market.ParamNamed(name); err != nil {
		return p, err
	}
	if p.Value, err = strconv.ParseUint(value, 10, 64); err != nil {
		return p, fmt.Errorf("%s: %q is not a whole number", name, value)
	}
	switch {
	case p.Key == market.RulesVersion:
		return p, errors.New("to raise the rules version, use edgebft cluster upgrade --rules")
	case p.Key == market.Tier && p.Value < 2:
		return p, errors.New("tier can only be set to 2, because funds may be locked in the tier 2 markets")
	}
	return p, p.Key.Check(p.Value)
}

// mayAdminister finds out before anybody has signed what the ledger would say after all have.
func mayAdminister(cmd *cobra.Command, portal *client.Client, account uint64, change market.ParamSet) error {
	var (
		self  struct{ Roles []string }
		known struct {
			Applied, Position uint64 `json:",string"`
			Params            map[string]string
		}
	)
	if err := errors.Join(portal.Get(cmd.Context(), fmt.Sprint("/v1/accounts/", account), &self), portal.Get(cmd.Context(), "/v1/params", &known)); err != nil {
		return err
	}
	rules, _ := strconv.ParseUint(known.Params[market.RulesVersion.String()], 10, 64)
	position := max(known.Position, known.Applied) // earlier portals report no position
	switch {
	case !slices.Contains(self.Roles, "admin"):
		return usageError{fmt.Errorf("--key: account %d is not an administrator", account)}
	case rules < change.Key.Since():
		return usageError{fmt.Errorf("this ledger's rules do not support %s; raise them with edgebft cluster upgrade --rules %d", change.Key, market.MaxRules())}
	case change.EffectiveAt <= position+1:
		return usageError{fmt.Errorf("--height: the ledger is at position %d; choose a later height that leaves time to collect all signatures", position)}
	}
	return nil
}
