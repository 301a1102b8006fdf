// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/measure/survey"
	"github.com/edgebft/edgebft/netsim/profile"
)

const (
	// Files of a calibration. The topology is written last, so its presence marks the calibration as complete.
	profileFile, topologyFile = "profile.yaml", "topology.yaml"

	defaultCalibrationName   = "boards"
	defaultCalibrationRounds = 7
)

// calibration summarizes the measurements of remote machines and their network.
type calibration struct {
	Profile  string              `json:"profile"`
	Topology string              `json:"topology"`
	Sharing  survey.Sharing      `json:"sharing"`
	Network  string              `json:"network"`
	Machines []calibratedMachine `json:"machines"`
	Probes   []survey.Comparison `json:"probes"`
	Warnings []string            `json:"warnings,omitempty"`
}

type calibratedMachine struct {
	Name     string  `json:"name"`
	CPU      string  `json:"cpu"`
	Cores    int     `json:"cores"`
	VerifyMS float64 `json:"verify_ms"`
	SyncMS   float64 `json:"sync_ms"`
	UpMbps   float64 `json:"up_mbps"`
	DownMbps float64 `json:"down_mbps"`
	// WiFiMbps is the physical bit rate that the system reports, if any.
	WiFiMbps float64 `json:"wifi_mbps,omitempty"`
	// Round-trip times from the controller: the median on an active link, and the median and maximum on an idle link.
	RTTMS        float64 `json:"rtt_ms"`
	IdleRTTMS    float64 `json:"idle_rtt_ms"`
	MaxIdleRTTMS float64 `json:"max_idle_rtt_ms"`
}

// CalibrateMachines measures remote machines and their network. It writes a profile and a topology into the directory
// o.Out, whose default is o.Name.
func CalibrateMachines(ctx context.Context, w IO, o CalibrateOptions, machines MachineOptions) (err error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer func() {
		if err != nil && ctx.Err() != nil {
			err = exit.Errorf(exit.Interrupted, "interrupted; no calibration was written")
		}
	}()
	o.Out = cmp.Or(o.Out, o.Name, defaultCalibrationName)
	if err := o.validateForRemoteMachines(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	cluster, err := machines.openCluster(ctx, w)
	if err != nil {
		return err
	}
	count := len(machines.Machines)
	if cluster != nil {
		count = len(cluster.Present())
	}
	if err := checkMachineCount(count); err != nil {
		return err
	}
	b, err := remote.OpenBench(ctx, cluster, count, w.completeSSHOptions(machines.Options))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	var c *calibration
	if err := b.Guard(ctx, func(ctx context.Context) (err error) {
		_, err = observeCalibration(ctx, w, b, o.Out, func() (err error) {
			c, err = o.measureBench(ctx, w, b)
			return err
		})
		return err
	}); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(c)
	}
	if err := c.print(w.Out); err != nil {
		return err
	}
	_, err = fmt.Fprintf(w.Out, "\nSimulate these machines:\n"+
		"  edgebft sim --protocol chain %[1]s --set placement=controller\n"+
		"  edgebft capacity --protocol chain %[1]s --set placement=controller --p99 1s\n"+
		"  edgebft choose --nodes %[2]d %[1]s\n", "--topology "+c.Topology+" --costs "+c.Profile, count)
	return err
}

func (o *CalibrateOptions) validateForRemoteMachines() error {
	if o.Dir != "" {
		return errors.New("--dir applies only to this host; remote machines are measured " +
			"where experiments keep their data")
	}
	for _, name := range []string{profileFile, topologyFile} {
		file := filepath.Join(o.Out, name)
		if _, err := os.Lstat(file); err == nil {
			return fmt.Errorf("%s exists and will not be overwritten; remove it or pass another directory to -o", file)
		}
	}
	return (&profile.Options{Name: o.Name, Rounds: o.Rounds}).Check()
}

func checkMachineCount(n int) error {
	if n < survey.MinBoards || n > survey.MaxBoards {
		return exit.Errorf(exit.Usage, "calibration needs %d to %d machines, not %d; list them with --machines, "+
			"or run edgebft calibrate --real on a single machine", survey.MinBoards, survey.MaxBoards, n)
	}
	return nil
}

// calibrateBench measures the machines of b and writes profileFile and topologyFile into dir. It prints its summary to
// w.Err unless w is quiet. A RAM disk gets only a warning, because the runs that follow use the same disk.
func calibrateBench(ctx context.Context, w IO, b *remote.Bench, dir string) error {
	c, err := (&CalibrateOptions{Out: dir, Force: true}).measureBench(ctx, w, b)
	if err != nil || w.Quiet {
		return err
	}
	return c.print(w.Err)
}

func (o *CalibrateOptions) measureBench(ctx context.Context, w IO, b *remote.Bench) (c *calibration, err error) {
	err = b.WithProbes(ctx, func(machines []survey.Machine) (err error) {
		c, err = o.measureMachines(ctx, w, machines)
		return err
	})
	if err == nil {
		for _, warning := range b.Warnings() {
			// Print the warning only in quiet mode. In other modes, it was already printed while the machines were checked.
			if c.Warnings = append(c.Warnings, warning); w.Quiet {
				fmt.Fprintln(w.Err, "warning:", warning)
			}
		}
	}
	return c, cmp.Or(ctx.Err(), err)
}

// checkDisks returns an error if a machine's working directory is on a RAM disk. With o.Force it returns a warning
// instead.
func (o *CalibrateOptions) checkDisks(ctx context.Context, machines []survey.Machine) (warnings []string, _ error) {
	names, err := survey.RAMDisks(ctx, machines)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	dir := path.Dir(machines[0].Dir)
	problem := fmt.Sprintf("%s on %s is a RAM disk (tmpfs or ramfs), where a sync costs nothing", dir,
		strings.Join(names, ", "))
	if o.Force {
		return []string{problem}, nil
	}
	return nil, exit.Errorf(exit.Usage, "%s; remove it from /etc/fstab and reboot, or mount a directory of the data "+
		"disk there: sudo mount --bind DIR %s", problem, dir)
}

func (o *CalibrateOptions) measureMachines(ctx context.Context, w IO, machines []survey.Machine) (*calibration, error) {
	if err := checkMachineCount(len(machines)); err != nil {
		return nil, err
	}
	diskWarnings, err := o.checkDisks(ctx, machines)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.Out, 0o755); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	progress := func(subject string) {
		if !w.Quiet {
			fmt.Fprintln(w.Err, "calibrating:", subject)
		}
	}
	progress("CPUs and disks")
	boards, err := survey.MeasureCosts(ctx, machines, cmp.Or(o.Rounds, defaultCalibrationRounds))
	if err != nil {
		return nil, err
	}
	measured, err := survey.MeasureNetwork(ctx, machines, progress)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(o.Name, defaultCalibrationName)
	costs, costWarnings := survey.Slowest(boards, name)
	model, err := survey.Infer(ctx, measured, costs)
	if err != nil {
		return nil, err
	}
	compared, err := model.Compare(ctx)
	if err != nil {
		return nil, err
	}
	c := &calibration{
		Profile: filepath.Join(o.Out, profileFile), Topology: filepath.Join(o.Out, topologyFile),
		Sharing: model.Sharing, Network: model.String(), Probes: compared,
		Warnings: slices.Concat(diskWarnings, costWarnings, model.Warnings(compared)),
	}
	for i, b := range boards {
		up, down := measured.Goodput(i)
		active, idle, maxIdle := measured.RoundTrips(i)
		c.Machines = append(c.Machines, calibratedMachine{
			Name: b.Name, CPU: b.Profile.Host.CPU, Cores: b.Profile.Cores,
			VerifyMS: 1e3 * b.Verify().Seconds(), SyncMS: 1e3 * b.Sync().Seconds(),
			UpMbps: up / 1e6, DownMbps: down / 1e6, WiFiMbps: measured.BitRate(i) / 1e6,
			RTTMS: 1e3 * active.Seconds(), IdleRTTMS: 1e3 * idle.Seconds(), MaxIdleRTTMS: 1e3 * maxIdle.Seconds(),
		})
	}
	for _, warning := range c.Warnings {
		fmt.Fprintln(w.Err, "warning:", warning)
	}
	doubts := survey.Doubts(boards, compared)
	if len(diskWarnings) > 0 {
		doubts = append(doubts, ramDiskCaveat)
	}
	if err := disk.ReplacePublic(c.Profile, doubt.Mark(costs.Encode(), doubts...)); err != nil {
		return nil, err
	}
	return c, disk.ReplacePublic(c.Topology, doubt.Mark(model.Encode(name), doubts...))
}

func (c *calibration) print(out io.Writer) error {
	var machines, probes [][]string
	number := func(x float64) string { return fmt.Sprintf("%.2f", x) }
	for _, m := range c.Machines {
		machines = append(machines, []string{
			m.Name, fmt.Sprint(m.Cores), fmt.Sprintf("%.3f", m.VerifyMS), number(m.SyncMS), number(m.UpMbps),
			number(m.DownMbps), number(m.RTTMS), number(m.IdleRTTMS), number(m.MaxIdleRTTMS),
		})
	}
	for _, p := range c.Probes {
		probes = append(probes, []string{p.Probe + ", " + p.Unit, number(p.Measured), number(p.Simulated)})
	}
	header := []string{
		"machine", "cores", "verify, ms", "sync, ms", "up, Mbit/s", "down, Mbit/s", "RTT, ms", "idle RTT", "idle max",
	}
	if slices.ContainsFunc(c.Machines, func(m calibratedMachine) bool { return m.WiFiMbps > 0 }) {
		header = append(header, "Wi-Fi, Mbit/s")
		for i, m := range c.Machines {
			rate := "-"
			if m.WiFiMbps > 0 {
				rate = fmt.Sprintf("%.1f", m.WiFiMbps)
			}
			machines[i] = append(machines[i], rate)
		}
	}
	if err := sweep.WriteTable(out, header, machines); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nNetwork: %s\n\n", c.Network)
	return sweep.WriteTable(out, []string{"probe", "measured", "simulated"}, probes)
}
