// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// The strictest terms that providers accept by default.
const (
	defaultUptimePercent = 99.0
	defaultMinPeriod     = 500 * time.Millisecond
)

// withServicePartyFlags sets up a command for a service's client, provider or verifier. It adds the shared flags, the
// DEVICE argument and signal handling. The command fills in url, key and device before it calls the function "run".
func withServicePartyFlags(
	c *command.Env, cmd *cobra.Command, url *string, key *[32]byte, device *market.ID, run func(cmd *cobra.Command) error,
) *cobra.Command {
	if cmd.Args == nil {
		cmd.Args = cobra.ExactArgs(1)
	}
	addPortalFlags(cmd.Flags(), url)
	file := cmd.Flags().String("key", defaultKeyFile, "private key file of your account")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) > 0 {
			if *device, err = portal.ParseID(args[0]); err != nil {
				return command.UsageError{Err: err}
			}
		}
		if *key, err = ReadSeed(*file); err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		cmd.SetContext(ctx)
		return ExitError(run(cmd))
	}
	return cmd
}

func serviceCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "service", Short: "hire cameras, sensors or providers, and watch or end such services"}
	var s portal.Service
	uptime := defaultUptimePercent
	post := &cobra.Command{
		Use: "post [DEVICE]", Short: "request camera frames, or a device's readings at a verified uptime",
		Args: cobra.MaximumNArgs(1),
		Long: `Posts your requirements, locks the payment for all epochs, and prints the service id. The ledger selects the
best offer and pays for each epoch that verifiers accept. After a failed epoch, it slashes part of the provider's stake
and selects the next offer.

Without DEVICE, providers offer their own cameras: set --resolution, and optionally --district and --delay. Receive the
images with "portal service watch". With your own DEVICE, providers publish its readings, or with --resolution its
frames. With another owner's DEVICE, that owner accepts with "portal provide". You receive the data while it serves,
and pay only for epochs that meet --uptime.`,
		Example: "  edgebft portal service post --key bob.key --price 12 --resolution 720 --district 52.51,13.39,52.53,13.42\n" +
			"  edgebft portal service post 00112233445566778899aabbccddeeff --key alice.key --price 1000 --fee 50 --epoch 1h --epochs 24",
	}
	f := post.Flags()
	f.Uint64Var(&s.Price, "price", 0, "maximum provider price per epoch")
	f.Uint64Var(&s.Fee, "fee", 0, "auditor's fee per epoch")
	f.Uint64Var(&s.Stake, "stake", 0, "minimum provider stake")
	f.Float64Var(&uptime, "uptime", uptime, "required availability of readings, in percent")
	f.DurationVar(&s.Epoch, "epoch", time.Hour, "duration of an epoch, the period of auditing and payment")
	f.Uint32Var(&s.Epochs, "epochs", 24, "number of epochs")
	f.Uint64Var(&s.Auditor, "auditor", 0, "account of the auditor (default: the oldest outside your organisation)")
	f.DurationVar(&s.Interval, "interval", smartPlugInterval,
		"time between two readings; if omitted, 2s for frames, and a twelfth of an epoch below 10m")
	f.Uint16Var(&s.Resolution, "resolution", 0, "request camera frames of at least this height, such as 720")
	f.DurationVar(&s.Delay, "delay", 0, "maximum time from the capture of a frame to its arrival (default: any)")
	s.Mechanism = market.Uptime
	f.Var((*mechanismFlag)(&s.Mechanism), "method", "verify frames by "+mechanismChoices)
	f.Var((*districtFlag)(&s.District), "district", "area of a hired camera: south,west,north,east in degrees")
	f.Uint8Var(&s.Quorum, "quorum", 0,
		"minimum number of equal votes for a verdict, within the ledger's bounds "+
			"(default: a majority of the voting organisations, counting at most panel_size)")
	cmd.AddCommand(serviceShowCommand(c), serviceWatchCommand(c), serviceEndCommand(c), serviceLeaveCommand(c))
	cmd.AddCommand(withServicePartyFlags(c, post, &s.Portal, &s.Key, &s.Device, func(cmd *cobra.Command) error {
		if !(uptime >= 0 && uptime <= 100) {
			return command.UsageError{Err: fmt.Errorf("--uptime: %v %% is not a valid uptime", uptime)}
		}
		if s.Price == 0 {
			return command.UsageError{Err: errors.New("--price is missing: the maximum price per epoch")}
		}
		if f.NArg() == 0 && s.Resolution == 0 {
			return command.UsageError{Err: errors.New("add --resolution to hire a camera, or name a DEVICE")}
		}
		s.Uptime = uint16(math.Round(100 * uptime))
		s.IntervalOptional = !f.Changed("interval")
		if s.Resolution != 0 && s.IntervalOptional {
			s.Interval = 2 * time.Second
		} else if s.IntervalOptional {
			s.Interval = defaultReadingInterval(s.Epoch)
		}
		if err := s.Check(); err != nil {
			return command.UsageError{Err: err}
		}
		if s.Mechanism == market.Sampling && f.Changed("uptime") {
			return command.UsageError{Err: errors.New("sampling fails an epoch by its bad samples: omit --uptime or change --method")}
		}
		x, err := s.Open(cmd.Context())
		if err != nil {
			return err
		}
		auditor := "any independent auditor"
		if x.Auditor != 0 {
			auditor = fmt.Sprintf("account %d", x.Auditor)
		}
		switch s.Mechanism {
		case market.Voting:
			auditor = "a panel of voters"
		case market.TEE:
			auditor += " with simulated attestation"
		}
		if x.Interval > s.Epoch {
			fmt.Fprintf(c.Err, "warning: the interval of %v exceeds the epoch of %v, so an outage can go unnoticed and "+
				"epochs may be unpaid; set --interval to the device's reporting period, or raise --epoch\n", x.Interval, s.Epoch)
		}
		if uptime > 0 && uptime <= 1 {
			fmt.Fprintf(c.Err, "warning: --uptime is in percent, so a provider is paid for an uptime of only %v %%; "+
				"\"portal service end\" cancels the service\n", uptime)
		}
		short := func(d time.Duration) bool { return d != 0 && d < defaultMinPeriod }
		if uptime > defaultUptimePercent || short(s.Delay) || short(x.Interval) {
			fmt.Fprintf(c.Err, "warning: by default, providers decline an uptime above %v %% and a delay or interval "+
				"below %v\n", defaultUptimePercent, defaultMinPeriod)
		}
		unit, interval := "reading", x.Interval.String()
		if s.Resolution != 0 {
			unit, interval = "frame", s.Interval.String()
		} else if x.Interval == 0 {
			interval = `500ms, unless the auditor sets "portal audit --interval"`
		}
		fmt.Fprintf(c.Err, "locked %d tokens; audited by %s; a %s is due every %s\n", x.Budget, auditor, unit, interval)
		if x.Deposit != 0 {
			fmt.Fprintf(c.Err, "locked %d more for the hold cost of %d per started hour; the unused part is refunded\n",
				x.Deposit, x.HoldRate)
		}
		if x.Owner != 0 {
			fmt.Fprint(c.Err, serviceNextSteps(&s, x.Owner))
		}
		return c.PrintResult(command.JSONFields{
			"service": fmt.Sprintf("%x", x.ID), "auditor": fmt.Sprint(x.Auditor), "budget": fmt.Sprint(x.Budget),
			"intervalMs": fmt.Sprint(x.Interval.Milliseconds()),
		}, "%x\n", x.ID)
	}))
	return cmd
}

// serviceNextSteps lists the commands that other parties must run after a client posts a service for a device that it
// does not own.
func serviceNextSteps(s *portal.Service, owner uint64) string {
	text := fmt.Sprintf(`the owner, account %d, accepts with "portal provide %x`, owner, s.Device)
	if s.Resolution != 0 {
		return fmt.Sprintf("%s --resolution %d\"\n", text, s.Resolution)
	}
	return fmt.Sprintf("%s\"\nthe auditor must run \"portal audit %x\"\n", text, s.Device)
}

func provideCommand(c *command.Env) *cobra.Command {
	var p portal.Provider
	cmd := &cobra.Command{
		Use: "provide DEVICE", Short: "publish a device's readings or camera frames as a paid provider",
		Long: `Answers a device owner's "portal service post" request with a price and a stake. While this account is
the selected provider, the command publishes the readings and anchors them in the ledger. It prints each epoch's
earnings or losses with the reason. Runs until interrupted and resumes after a restart. The account needs the
provider role. An offer accepts the service's auditor and interval, which are logged. A real device needs --from.

With --resolution, it answers requests for camera frames instead; a real camera needs --frames. If you own DEVICE, it
is also offered to every client that hires a camera in its district.

The owner of DEVICE also accepts buyers' requests that name it, and needs no role for these. For a sensor, keep the
device running and omit --from: the command measures its readings, and declines an interval that they do not keep.

It declines terms beyond its limits and logs why. Before you stop it for good, run "portal service leave". The stake
stays locked until the offer's epochs are settled, and longer after a failure: see "portal stake show".`,
		Example: "  edgebft portal provide 00112233445566778899aabbccddeeff --key provider.key --price 1000 --stake 1000 --from mqtt://192.168.1.5:1883/tele/plug",
	}
	f := cmd.Flags()
	f.Var(priceFlag{&p.Price, &p.PricePer}, "price",
		"price per time, such as 10/20s; a bare number buys an epoch, but at most an hour of a hired device")
	f.Uint64Var(&p.Stake, "stake", 0, "stake per service; 0 means the stake that the client requires, up to ten times the price")
	f.StringVar(&p.From, "from", "", sourceFlagUsage)
	f.Uint64Var(&p.Auditor, "auditor", 0, "offer only for services that name this auditor account")
	f.StringVar(&p.Save, "save", "", "CSV file to append the published readings to; the ledger stores only their hashes")
	f.Uint16Var(&p.Resolution, "resolution", 0, "provide camera frames of this height, such as 720")
	f.Uint64Var(&p.MaxStake, "max-stake", 0,
		"limit on your locked stake and the last day's losses (default: five services' stake)")
	f.DurationVar(&p.MinDelay, "min-delay", defaultMinPeriod, "decline services that require a shorter delay")
	f.DurationVar(&p.MinInterval, "min-interval", defaultMinPeriod, "decline services that require a shorter interval")
	uptime := f.Float64("max-uptime", defaultUptimePercent, "decline services that require a higher uptime, in percent")
	frames := f.String("frames", "", "JPEG or PNG file that the camera replaces with each frame (default: simulated)")
	return withServicePartyFlags(c, cmd, &p.Portal, &p.Key, &p.Device, func(cmd *cobra.Command) error {
		if p.Price == 0 {
			return command.UsageError{Err: errors.New("--price is missing: your price per epoch")}
		}
		if err := checkPositiveFlags(f, "max-stake", "min-delay", "min-interval"); err != nil {
			return err
		}
		if !(*uptime >= 0.01 && *uptime <= 100) {
			return command.UsageError{Err: fmt.Errorf("--max-uptime: %v %% is not a valid uptime", *uptime)}
		}
		p.MaxUptime = uint16(math.Round(100 * *uptime))
		if *frames != "" {
			if p.Resolution == 0 {
				return command.UsageError{Err: errors.New("--resolution is missing: the height of the frames")}
			}
			p.Camera = portal.FileCamera(*frames)
			if err := p.CheckCamera(cmd.Context()); err != nil {
				return fmt.Errorf("--frames: %w", err)
			}
		}
		p.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		p.Judged = func(e portal.Epoch) {
			_ = c.PrintResult(command.JSONFields{
				"service": fmt.Sprintf("%x", e.Service), "epoch": e.Epoch, "verdict": e.Verdict.String(),
				"auditor": fmt.Sprint(e.Auditor), "uptimeBps": e.Uptime, "requiredBps": e.Wanted,
				"earned": fmt.Sprint(e.Earned), "slashed": fmt.Sprint(e.Lost), "balance": fmt.Sprint(e.Balance),
				"reputation": e.Reputation,
			}, "%v\n", e)
		}
		return p.Run(cmd.Context())
	})
}

func auditCommand(c *command.Env) *cobra.Command {
	var a portal.Auditor
	cmd := &cobra.Command{
		Use: "audit DEVICE", Short: "audit the availability of a device's readings",
		Long: `Subscribes to the readings, checks them against the service's interval, and reports the
uptime after each epoch. The ledger pays or penalises the provider accordingly. Runs until interrupted and resumes
after a restart. The account needs the auditor role and must not belong to the owner's or the provider's
organisation. Services that name another auditor are ignored. For camera services, use "portal verify".`,
		Example: "  edgebft portal audit 00112233445566778899aabbccddeeff --key auditor.key",
	}
	cmd.Flags().StringVar(&a.Counts, "counts", "edgebft-audit.json", "file that stores the counts of unfinished epochs")
	cmd.Flags().DurationVar(&a.Slot, "interval", 500*time.Millisecond,
		"time between two readings, for services that name no interval")
	a.OnReport = func(r market.UptimeReport, provider uint64) {
		_ = c.PrintResult(command.JSONFields{
			"service": fmt.Sprintf("%x", r.Service), "epoch": r.Epoch, "provider": fmt.Sprint(provider),
			"upMs": fmt.Sprint(r.UpMS), "totalMs": fmt.Sprint(r.TotalMS),
		}, "")
	}
	return withServicePartyFlags(c, cmd, &a.Portal, &a.Key, &a.Device, func(cmd *cobra.Command) error {
		a.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		return a.Run(cmd.Context())
	})
}
