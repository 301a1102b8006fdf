// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

const mechanismChoices = "uptime, sampling, voting or attested (simulated)"

var mechanismNames = map[market.Mechanism]string{
	market.Uptime: "uptime", market.Sampling: "sampling", market.Voting: "voting", market.TEE: "attested",
}

// mechanismFlag is a verification mechanism as a flag's value.
type mechanismFlag market.Mechanism

func (m *mechanismFlag) String() string { return mechanismNames[market.Mechanism(*m)] }

func (*mechanismFlag) Type() string { return "string" }

func (m *mechanismFlag) Set(text string) error {
	for mechanism, name := range mechanismNames {
		if name == text {
			*m = mechanismFlag(mechanism)
			return nil
		}
	}
	return fmt.Errorf("choose %s", mechanismChoices)
}

func verifyCommand(c *command.Env) *cobra.Command {
	var v portal.Verifier
	cmd := &cobra.Command{
		Use: "verify [DEVICE]", Short: "verify the resolution, delay and uptime of camera services",
		Args: cobra.MaximumNArgs(1),
		Long: `Finds camera services, inspects their frames and reports after each epoch, earning the service's fee.
With DEVICE, it verifies only the services that the owner posts for that camera.

An auditor reports uptime, samples and attested results. A voter enrols and votes. A seat and each vote lock voter_stake
tokens of free stake, which a silent voter can lose. Before rules version 7, an outvoted voter can lose stake too.
Runs until interrupted, then gives up its seats, and resumes after a restart.

Attestation is simulated: ordinary keys stand in for the enclave and its broker.`,
		Example: "  edgebft portal verify --key auditor.key --method sampling",
	}
	f := cmd.Flags()
	f.Var((*mechanismFlag)(&v.Mechanism), "method", "verify only by "+mechanismChoices)
	f.StringVar(&v.State, "state", "edgebft-verify.json", "file that stores the measurements of unsettled epochs")
	f.Uint64Var(&v.MaxStake, "max-stake", 0, "limit on the stake of bonds and votes (default: enough for five services)")
	f.Uint64Var(&v.MinFee, "min-fee", 0, "decline services with a lower fee per epoch")
	f.DurationVar(&v.MinDelay, "min-delay", defaultMinPeriod, "do not vote on services that require a shorter delay")
	f.BoolVar(&v.KeepSeats, "stay", false, "stay enrolled after an interruption, for a quick restart")
	broker := f.String("tee-broker", "", "private key file that certifies the simulated enclave (default: --key)")
	v.OnReport = func(r portal.Verification) {
		method := mechanismNames[r.Mechanism]
		out := command.JSONFields{
			"service": fmt.Sprintf("%x", r.Service), "epoch": r.Epoch, "provider": fmt.Sprint(r.Provider),
			"method": method, "good": r.Good, "missing": r.Missing, "lowResolution": r.LowResolution, "late": r.Late,
			"delayMs": r.DelayMS,
		}
		if r.Mechanism == market.TEE {
			out["attestation"], method = "simulated", method+" (simulated)"
		}
		_ = c.PrintResult(out, "epoch %d of service %x, provider %d, %s: %d good, %d missing, %d low resolution, %d late\n",
			r.Epoch, r.Service, r.Provider, method, r.Good, r.Missing, r.LowResolution, r.Late)
	}
	return withServicePartyFlags(c, cmd, &v.Portal, &v.Key, &v.Device, func(cmd *cobra.Command) error {
		if err := checkPositiveFlags(f, "max-stake", "min-delay"); err != nil {
			return err
		}
		if *broker != "" {
			key, err := ReadSeed(*broker)
			if err != nil {
				return err
			}
			v.TEEBroker = &key
		}
		v.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		return v.Run(cmd.Context())
	})
}
