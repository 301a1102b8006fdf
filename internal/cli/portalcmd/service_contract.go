// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/workloads/market"
)

// ExampleServiceID stands for a service's ID in the help and the manual.
const ExampleServiceID = "ffeeddccbbaa99887766554433221100"

func verdictFields(v portal.ServiceVerdict) command.JSONFields {
	return command.JSONFields{
		"epoch": v.Epoch, "verdict": v.Verdict.String(), "provider": fmt.Sprint(v.Provider),
		"paid": fmt.Sprint(v.Paid), "slashed": fmt.Sprint(v.Slashed), "reason": v.Reason,
	}
}

func verdictLine(v portal.ServiceVerdict) string {
	outcome := "has no verdict, and cost nothing"
	switch v.Verdict {
	case market.Pass:
		outcome = fmt.Sprintf("passed, provider %d earned %d", v.Provider, v.Paid)
	case market.Fail:
		outcome = fmt.Sprintf("failed, provider %d lost %d", v.Provider, v.Slashed)
	default:
		if v.Slashed != 0 {
			outcome += fmt.Sprintf("; provider %d was fined %d", v.Provider, v.Slashed)
		}
	}
	return fmt.Sprintf("epoch %d %s: %s\n", v.Epoch, outcome, v.Reason)
}

func serviceText(s *portal.ServiceStatus) string {
	var b strings.Builder
	fmt.Fprintf(&b, "state     %s, %d of %d epochs over", s.State, s.Epoch, s.Epochs)
	if s.Notice {
		b.WriteString("; the client gave notice")
	}
	fmt.Fprintf(&b, "\nclient    account %d\nbudget    %d\noffers    %d\n", s.Client, s.Budget, s.Offers)
	if s.Quorum != 0 {
		fmt.Fprintf(&b, "voters    %d; at least %d are required\n", s.Voters, s.Quorum)
	}
	if s.Provider != 0 {
		fmt.Fprintf(&b, "provider  account %d\n", s.Provider)
	}
	if s.Camera != (market.ID{}) {
		fmt.Fprintf(&b, "camera    %x\n", s.Camera)
	} else if s.Device != (market.ID{}) {
		fmt.Fprintf(&b, "device    %x\n", s.Device)
	}
	for _, v := range s.Verdicts {
		b.WriteString(verdictLine(v))
	}
	return b.String()
}

func serviceShowCommand(c *command.Env) *cobra.Command {
	var x portal.ServiceContract
	cmd := &cobra.Command{
		Use: "show SERVICE", Short: "show a service's state, and its verdicts with their reasons", Args: cobra.ExactArgs(1),
		Example: "  edgebft portal service show " + ExampleServiceID,
	}
	addPortalFlags(cmd.Flags(), &x.Portal)
	return withInterruptibleAction(cmd, withIDArg(func(ctx context.Context, id market.ID) error {
		x.Service = id
		s, err := x.Status(ctx)
		if err != nil {
			return err
		}
		verdicts := []command.JSONFields{}
		for _, v := range s.Verdicts {
			verdicts = append(verdicts, verdictFields(v))
		}
		return c.PrintResult(command.JSONFields{
			"state": s.State, "client": fmt.Sprint(s.Client), "provider": fmt.Sprint(s.Provider),
			"camera": fmt.Sprintf("%x", s.Camera), "budget": fmt.Sprint(s.Budget), "epoch": s.Epoch, "epochs": s.Epochs,
			"offers": s.Offers, "voters": s.Voters, "quorum": s.Quorum, "notice": s.Notice, "verdicts": verdicts,
			"device": fmt.Sprintf("%x", s.Device),
		}, "%s", serviceText(&s))
	}))
}

// frameSaver writes frames to a directory, at most one per period.
type frameSaver struct {
	dir         string
	period      time.Duration
	lastSavedAt time.Time
}

// prepare creates the directory and checks that it is writable. Otherwise an error would appear only with the first
// video frame, which may arrive a whole epoch later.
func (s *frameSaver) prepare() error {
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(s.dir, "*.part")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// save writes a frame and returns the file's path. It returns "" if no directory is set or the period has not elapsed.
// The file becomes visible only once it is completely written.
func (s *frameSaver) save(f *portal.ServiceFrame) (string, error) {
	if s.dir == "" || f.Arrived.Sub(s.lastSavedAt) < s.period {
		return "", nil
	}
	s.lastSavedAt = f.Arrived
	arrived := f.Arrived.UTC().Format("20060102T150405.000Z")
	path := filepath.Join(s.dir, fmt.Sprintf("%s-%x.%s", arrived, f.Camera[:4], f.Format))
	if err := os.WriteFile(path+".part", f.Image, 0o644); err != nil {
		_ = os.Remove(path + ".part")
		return "", fmt.Errorf("--save: %w", err)
	}
	return path, os.Rename(path+".part", path)
}

func serviceWatchCommand(c *command.Env) *cobra.Command {
	var x portal.ServiceContract
	var saver frameSaver
	cmd := &cobra.Command{
		Use: "watch SERVICE", Short: "follow your service's data and verdicts, and save the data",
		Long: `Prints each frame's resolution and delay, and each epoch's verdict with its reason. Follows the service from
provider to provider until it ends. Saved images are named after their arrival time (UTC) and their camera.

For another owner's sensor, it prints the readings and a login for other MQTT clients. It warns if an epoch was paid
although nothing arrived.`,
		Example: "  edgebft portal service watch " + ExampleServiceID + " --key bob.key --save frames",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&saver.dir, "save", "", "directory to save the images or readings.csv in")
	cmd.Flags().DurationVar(&saver.period, "every", 200*time.Millisecond, "minimum time between two saved images")
	count := cmd.Flags().Uint("count", 0, "exit after this many frames or readings; with --save, saved ones")
	errEnough := errors.New("received the requested frames")
	var received uint
	counted := func(err error) error {
		if received++; err == nil && received == *count {
			return errEnough
		}
		return err
	}
	x.OnVerdict = func(v portal.ServiceVerdict) error { return c.PrintResult(verdictFields(v), "%s", verdictLine(v)) }
	x.OnFrame = func(f portal.ServiceFrame) error {
		file, err := saver.save(&f)
		if err != nil || file == "" && saver.dir != "" {
			return err
		}
		err = c.PrintResult(command.JSONFields{
			"camera": fmt.Sprintf("%x", f.Camera), "arrived": f.Arrived, "resolution": f.Resolution,
			"delayMs": f.Delay.Milliseconds(), "file": file,
		}, "%s: %dp, delay %v\n", cmp.Or(file, fmt.Sprintf("frame from %x", f.Camera)), f.Resolution, f.Delay)
		return counted(err)
	}
	x.OnReading = func(r portal.ServiceReading) error {
		return counted(c.PrintResult(command.JSONFields{"device": fmt.Sprintf("%x", r.Device), "arrived": r.Arrived, "value": r.Value},
			"reading %q\n", r.Value))
	}
	x.OnAccess = func(b portal.Bought) error {
		return c.PrintResult(command.JSONFields{
			"event": "access", "broker": b.Broker, "topic": b.Topic, "user": b.User, "password": b.Password,
		}, "%x: %s\n  topic %s, user %s, password %s\n", b.Device, b.Broker, b.Topic, b.User, b.Password)
	}
	return withUserFlags(cmd, &x.User, withIDArg(func(ctx context.Context, id market.ID) error {
		if saver.dir != "" {
			if err := saver.prepare(); err != nil {
				return command.UsageError{Err: fmt.Errorf("--save: %w", err)}
			}
			x.ReadingsFile = filepath.Join(saver.dir, "readings.csv")
		}
		x.Service, x.Logger = id, slog.New(slog.NewTextHandler(c.Err, nil))
		if err := x.Watch(ctx); !errors.Is(err, errEnough) {
			return err
		}
		return nil
	}))
}

func serviceEndCommand(c *command.Env) *cobra.Command {
	return contractNoticeCommand(c, &cobra.Command{
		Use: "end SERVICE", Short: "give notice as a service's client",
		Long: `Ends the service after the running epoch, which is verified and paid as usual, or at once if it has not begun.
The rest of the budget returns to your balance after the last verdict.`,
		Example: "  edgebft portal service end " + ExampleServiceID + " --key bob.key",
	}, (*portal.ServiceContract).End, "the service has ended", "the service ends with the running epoch, in ")
}

func serviceLeaveCommand(c *command.Env) *cobra.Command {
	return contractNoticeCommand(c, &cobra.Command{
		Use: "leave SERVICE", Short: "give notice as a service's provider or voter",
		Long: `Withdraws your offer, or gives up your seat as a voter. The active provider is still verified and paid until
the running epoch ends. Stop "portal verify" first, or it enrols again.`,
		Example: "  edgebft portal service leave " + ExampleServiceID + " --key provider.key",
	}, (*portal.ServiceContract).Leave, `left the service; "portal stake show" lists when the stake unlocks`,
		`notice given; keep "portal provide" running until the epoch ends, in `)
}

// contractNoticeCommand sets up cmd as a command that gives notice to terminate a service contract. The command prints
// the text in the parameter "atOnce" if the notice takes effect immediately. Otherwise it prints the text in the
// parameter "later", followed by the remaining time.
func contractNoticeCommand(
	c *command.Env, cmd *cobra.Command, give func(*portal.ServiceContract, context.Context) (time.Duration, error),
	atOnce, later string,
) *cobra.Command {
	var x portal.ServiceContract
	cmd.Args = cobra.ExactArgs(1)
	return withUserFlags(cmd, &x.User, withIDArg(func(ctx context.Context, id market.ID) error {
		x.Service = id
		remaining, err := give(&x, ctx)
		if err != nil {
			return err
		}
		text := atOnce
		if remaining > 0 {
			text = later + (remaining.Truncate(time.Second) + time.Second).String()
		}
		return c.PrintResult(command.JSONFields{"service": fmt.Sprintf("%x", id), "remainingMs": remaining.Milliseconds()}, "%s\n", text)
	}))
}
