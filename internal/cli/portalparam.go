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
		Use: "param NAME VALUE", Short: "change a parameter of the ledger, together with other administrators", Args: cobra.ExactArgs(2),
		Long: `Signs the change of a parameter, from an operation on. /v1/params has the names, and /v1/status how many operations there have been.
As long as too few have signed, the change waits in a file: the next administrator runs the same command with that file and the own key, within a week.
The first one sends no other transaction meanwhile.`,
		Example: "  edgebft portal param tier 2 --height 500000 --key shop/keys/administrator-0.key",
	}
	var url string
	f := cmd.Flags()
	portalURL(f, &url)
	key := f.String("key", keyFile, "file with the key of an administrator's account")
	from := f.Uint64("height", 0, "number of the first operation for which the value holds; it must not have come when the last one signs")
	file := f.String("file", "param.tx", "where the change waits for more signatures")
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
			return usageError{fmt.Errorf("%s: %w; remove the file to begin anew", *file, err)}
		} else if err != nil {
			return err
		}
		_, err = portal.Post(ctx, op)
		if p := new(client.Problem); errors.As(err, &p) && market.Code(p.Code) == market.ErrCoSignature {
			fmt.Fprintf(c.out, "account %d has signed, and more have to: give %s to another administrator, who runs the same command\n", admin.Number, *file)
			return os.WriteFile(*file, op, 0o644)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(c.out, "%s is %d from operation %d on\n", change.Key, change.Value, change.EffectiveAt)
		if signed != nil {
			return os.Remove(*file)
		}
		return nil
	}
	return cmd
}

func paramChange(name, value string, from uint64) (p market.ParamSet, err error) {
	p.EffectiveAt = from
	if p.Key, err = market.ParamNamed(name); err != nil {
		return p, err
	}
	if p.Value, err = strconv.ParseUint(value, 10, 64); err != nil {
		return p, fmt.Errorf("%s: %q is no whole number", name, value)
	}
	switch {
	case p.Key == market.RulesVersion:
		return p, errors.New("the version of the rules is raised with edgebft cluster upgrade --rules")
	case p.Key == market.Tier && p.Value < 2:
		return p, errors.New("tier can only be set to 2: money may be locked in its markets")
	}
	return p, p.Key.Check(p.Value)
}

// mayAdminister finds out before anybody has signed what the ledger would say after all have.
func mayAdminister(cmd *cobra.Command, portal *client.Client, account uint64, change market.ParamSet) error {
	var (
		self  struct{ Roles []string }
		known struct{ Params map[string]string }
	)
	status, err := portal.Status(cmd.Context())
	if err = errors.Join(err, portal.Get(cmd.Context(), fmt.Sprint("/v1/accounts/", account), &self), portal.Get(cmd.Context(), "/v1/params", &known)); err != nil {
		return err
	}
	rules, _ := strconv.ParseUint(known.Params[market.RulesVersion.String()], 10, 64)
	switch {
	case !slices.Contains(self.Roles, "admin"):
		return usageError{fmt.Errorf("--key: account %d is no administrator", account)}
	case rules < change.Key.Since():
		return usageError{fmt.Errorf("the rules of this ledger have no %s yet: raise them with edgebft cluster upgrade --rules %d", change.Key, market.LatestRules)}
	case change.EffectiveAt <= status.Applied+1:
		return usageError{fmt.Errorf("--height: there have been %d operations; name a later one, that does not come before all have signed", status.Applied)}
	}
	return nil
}
