// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/machine"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/netsim/profile"
)

// CalibrateOptions are the flags of edgebft calibrate.
type CalibrateOptions struct {
	Name, Dir, Out string
	Rounds         int
	Force          bool
	// Real, if set, measures under the conditions of real replicas, which use TLS between processes and AES-CMAC.
	Real bool
}

// calibrateWithReplicas measures this host with real replicas. They store their files in o.Dir, which is also the
// directory in which the cost of a disk sync is measured.
func calibrateWithReplicas(w IO, o profile.Options) (*profile.Profile, error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return machine.Measure(ctx, w.catalog(), o, deploy.RunOptions{Dir: o.Dir, Logger: warningLogger(w.Err)})
}

// chooseSyncDir returns the directory in which syncs are measured. It accepts a RAM disk only with Force.
func (o *CalibrateOptions) chooseSyncDir(w IO) (string, error) {
	dir := o.Dir
	if dir == "" {
		dir = os.TempDir()
	}
	if !disk.InMemory(dir) {
		return dir, nil
	}
	problem := dir + " is a RAM disk (tmpfs or ramfs), where a sync costs nothing"
	for _, other := range []string{"/var/tmp", "."} {
		if o.Dir == "" && !disk.InMemory(other) && canCreateIn(other) {
			if !w.Quiet {
				fmt.Fprintf(w.Err, "%s; measuring in %q instead (see --dir)\n", problem, other)
			}
			return other, nil
		}
	}
	if !o.Force {
		return "", exit.Errorf(exit.Usage, "%s; pass --dir with a directory on the replica's disk, or --force", problem)
	}
	fmt.Fprintf(w.Err, "warning: %s; the profile does not describe a disk\n", problem)
	return dir, nil
}

func canCreateIn(dir string) bool {
	f, err := os.CreateTemp(dir, "edgebft-calibrate-")
	return err == nil && errors.Join(f.Close(), os.Remove(f.Name())) == nil
}

// Calibrate measures this host and writes the results as a cost profile.
func Calibrate(w IO, o CalibrateOptions) error {
	opt := profile.Options{Name: o.Name, Rounds: o.Rounds, Force: o.Force}
	if !w.Quiet {
		opt.Progress = func(round, rounds int) { fmt.Fprintf(w.Err, "round %d of %d\n", round+1, rounds) }
	}
	if err := opt.Check(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	var err error
	if opt.Dir, err = o.chooseSyncDir(w); err != nil {
		return err
	}
	// Create the file first, so that a name conflict is reported before the minute-long measurement.
	var f *os.File
	if o.Out != "" {
		if err := os.MkdirAll(filepath.Dir(o.Out), 0o755); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		if f, err = createNewFile(o.Out); err != nil {
			return err
		}
	}
	var doubts []string
	if disk.InMemory(opt.Dir) {
		doubts = append(doubts, ramDiskCaveat)
	}
	var p *profile.Profile
	if o.Real {
		p, err = calibrateWithReplicas(w, opt)
	} else {
		p, err = doubt.Measure(profile.Measure, opt)
	}
	if err == nil {
		// Parse the profile to check that it can be loaded. Measure omits this check, so that the daemon does not have to
		// link the parser.
		p, err = profile.Parse(p.Name, doubt.Mark(p.Encode(), doubts...))
	}
	if err != nil {
		err = exit.Wrap(exit.Invalid, err)
	}
	var text []byte
	if err == nil {
		text = p.Encode()
	}
	if f != nil {
		err = writeAndCloseFile(f, text, err)
	}
	switch {
	case err != nil:
		return err
	case w.JSON:
		return w.printJSON(struct {
			Name string `json:"name"`
			File string `json:"file,omitempty"`
			Hash string `json:"hash"`
			Text string `json:"text"`
		}{p.Name, o.Out, p.Hash, string(text)})
	case f == nil:
		_, err = w.Out.Write(text)
	default:
		_, err = fmt.Fprintln(w.Out, o.Out)
	}
	return err
}
