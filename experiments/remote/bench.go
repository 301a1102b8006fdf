// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

//go:embed script/unpack.sh
var unpackScript string

// Bench is a set of machines that run temporary replicas for experiments, alongside any installed services. It needs no
// root access and leaves nothing behind.
type Bench struct {
	machines         []*machine
	sessions         []*session
	usedMachineCount int // number of machines that the current cluster uses
	options          Options
	disconnect       func() error
	// machineLostCtx is cancelled as soon as any machine is lost. Its cause is the reason for the loss.
	machineLostCtx context.Context
	markLost       context.CancelCauseFunc
	// compressedDaemons maps each daemon binary to a function that compresses the binary once and caches the result.
	compressedDaemons sync.Map
}

var _ deploy.Machines = (*Bench)(nil)

// defaultBenchPort is the port that an experiment's replicas use, provided that this port and the next three are free
// on all machines.
const defaultBenchPort = 7100

// These keepalive settings make SSH report a dead machine within 12 s. They still leave enough time for queueing on a
// saturated link, and for the silence during withTrafficPaused.
const benchKeepaliveSeconds, benchKeepaliveCount = 4, 2

// OpenBench connects to the machines of a cluster, or to o.Machines if c is nil, and copies the daemon to them. The
// parameter need is the largest number of replicas in any run; further machines are not used. o.Wait bounds the
// replicas' startup.
func OpenBench(ctx context.Context, c *node.Cluster, need int, o Options) (*Bench, error) {
	b, err := connectAndCheckBench(ctx, c, need, o)
	if err != nil {
		return nil, err
	}
	if err := b.Guard(ctx, func(ctx context.Context) error {
		return forEachMachine(b.machines, func(m *machine) error { return b.ensureSession(ctx, m) })
	}); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// connectAndCheckBench connects to the machines and checks them.
func connectAndCheckBench(ctx context.Context, c *node.Cluster, need int, o Options) (_ *Bench, err error) {
	o.serializeProgressOutput()
	b := &Bench{options: o}
	b.machineLostCtx, b.markLost = context.WithCancelCause(context.Background())
	switch {
	case c != nil:
		b.machines, err = replicaMachines(c, &o)
	case len(o.Machines) >= need:
		o.Machines = o.Machines[:need]
		b.machines, err = machinesByDestination(&o)
	case len(o.Machines) > 0:
		err = tooFewMachinesError(len(o.Machines), need)
	default:
		err = exit.Errorf(exit.Usage, "mode cluster needs machines: pass a cluster directory with remote hosts (--cluster edge) or SSH destinations (--machines pi1,pi2,pi3,pi4)")
	}
	if err != nil {
		return nil, err
	}
	if len(b.machines) < need {
		return nil, tooFewMachinesError(len(b.machines), need)
	}
	b.machines = b.machines[:need]
	for i, m := range b.machines {
		m.Replica = i // experiments number their replicas from 0
		m.keepaliveSeconds, m.keepaliveCount = benchKeepaliveSeconds, benchKeepaliveCount
	}
	b.sessions = make([]*session, need)
	if b.disconnect, err = shareConnections(b.machines); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, b.Close())
		}
	}()
	if err := b.check(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

// Guard calls f with a context that is cancelled once a machine is lost, through a power cut, a broken link or a full
// disk. In that case Guard replaces the error of f with an error that names the machine.
func (b *Bench) Guard(ctx context.Context, f func(context.Context) error) error {
	// Derive the context from machineLostCtx, so that the derived context is already cancelled when a call fails on a
	// lost machine.
	guarded, cancel := context.WithCancel(b.machineLostCtx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	err := f(guarded)
	return cmp.Or(context.Cause(b.machineLostCtx), err)
}

func tooFewMachinesError(machines, replicas int) error {
	return exit.Errorf(exit.Usage, "%d machines, but a cell has %d replicas; each replica needs its own machine", machines, replicas)
}

// machinesByDestination returns a machine for each SSH destination in o.Machines.
func machinesByDestination(o *Options) (list []*machine, err error) {
	for i, name := range o.Machines {
		name = o.destinationWithUser(name)
		if err := checkDestination(name); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		m := &machine{
			sshClient: sshClient{destination: name, configFile: o.SSHConfig},
			Machine:   Machine{Replica: i, Destination: name},
		}
		m.address = placeholderAddress()
		list = append(list, m)
	}
	return list, nil
}

// ensureSession starts a session on a machine and copies the daemon there, unless the machine already has a running
// session.
func (b *Bench) ensureSession(ctx context.Context, m *machine) error {
	if h := b.sessions[m.Replica]; h != nil && !h.hasEnded() {
		return nil
	}
	h, err := m.newSession(m.Found.scratchDir.path, func(err error) { b.markLost(m.wrapError(err)) })
	if err != nil {
		return err
	}
	b.sessions[m.Replica] = h
	compressed, _ := b.compressedDaemons.LoadOrStore(m.localProgramPath, sync.OnceValues(func() ([]byte, error) { return compress(m.localProgramPath) }))
	program, err := compressed.(func() ([]byte, error))()
	if err != nil {
		return err
	}
	b.options.Say("machine %s: copying %s (%d MB)", m.Destination, m.localProgramPath, len(program)>>20)
	_, err = m.run(ctx, `gzip -d >"$1" && chmod 700 "$1"`, bytes.NewReader(program), path.Join(h.dir, node.DaemonName))
	return err
}

func compress(file string) ([]byte, error) {
	data, err := bounded.ReadFile(file, bounded.Large)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(data)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// Addresses implements deploy.Machines.
func (b *Bench) Addresses(n int) ([]string, error) {
	if n > len(b.machines) {
		return nil, tooFewMachinesError(len(b.machines), n)
	}
	var list []string
	for _, m := range b.machines[:n] {
		list = append(list, m.address)
	}
	return list, nil
}

// About implements deploy.Machines.
func (b *Bench) About() (what string, logs int64) {
	count := make(map[string]int)
	var kinds []string
	for i, m := range b.machines[:b.usedMachineCount] {
		kind := fmt.Sprintf("%s (%s, %d cores)", cmp.Or(m.Found.Model, "machines"), m.Found.Processor, m.Found.Cores)
		if count[kind]++; count[kind] == 1 {
			kinds = append(kinds, kind)
		}
		if i == 0 {
			logs = m.Found.scratchDir.fileSystemType
		} else if logs != m.Found.scratchDir.fileSystemType {
			logs = 0
		}
	}
	for i, kind := range kinds {
		kinds[i] = fmt.Sprintf("%d x %s", count[kind], kind)
	}
	return strings.Join(kinds, ", "), logs
}

// Up implements deploy.Machines.
func (b *Bench) Up(ctx context.Context, c *node.Cluster) error {
	b.usedMachineCount = len(c.Replicas)
	if err := forEachMachine(b.machines[:b.usedMachineCount], func(m *machine) error {
		if err := b.ensureSession(ctx, m); err != nil {
			return err
		}
		h := b.sessions[m.Replica]
		files, err := packReplicaFiles(c, m.Replica)
		if err != nil {
			return err
		}
		if _, err := m.run(ctx, unpackScript, files, path.Join(h.dir, "cell")); err != nil {
			return err
		}
		return h.runCommand("start")
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.options.Wait)
	defer cancel()
	return forEachMachine(b.machines[:b.usedMachineCount], func(m *machine) error {
		for {
			notReady := node.Check(filepath.Join(c.Path(deploy.ReplicaName(m.Replica)), node.NodeFile), node.CanServe)
			if notReady == nil {
				return nil
			}
			if err := b.sessions[m.Replica].runCommand("alive"); err != nil {
				return err
			}
			if ctxtime.Sleep(ctx, 100*time.Millisecond) != nil {
				return errors.Join(ctx.Err(), notReady)
			}
		}
	})
}

// packReplicaFiles returns an archive with the files that a replica and its gateway need.
func packReplicaFiles(c *node.Cluster, replica int) (*bytes.Buffer, error) {
	out := new(bytes.Buffer)
	w := tar.NewWriter(out)
	add := func(to, from string) error {
		data, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		if err := w.WriteHeader(&tar.Header{Name: to, Mode: 0o600, Size: int64(len(data))}); err != nil {
			return err
		}
		_, err = w.Write(data)
		return err
	}
	for _, name := range c.Files() {
		if err := add(name, c.Path(name)); err != nil {
			return nil, err
		}
	}
	addDir := func(to, name string) error {
		return fs.WalkDir(os.DirFS(c.Path(name)), ".", func(file string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			return add(path.Join(to, file), filepath.Join(c.Path(name), file))
		})
	}
	err := addDir("node", deploy.ReplicaName(replica))
	if err == nil && replica < len(c.Gateways) {
		err = addDir("gateway", deploy.GatewayName(replica))
	}
	return out, errors.Join(err, w.Close())
}

// Fault implements deploy.Machines.
func (b *Bench) Fault(kind string, replica int) error { return b.sessions[replica].runCommand(kind) }

// Logs implements deploy.Machines.
func (b *Bench) Logs(maxBytes int) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(b.machineLostCtx, closeTimeout)
	defer cancel()
	list := make([][]byte, b.usedMachineCount)
	return list, forEachMachine(b.machines[:b.usedMachineCount], func(m *machine) error {
		if h := b.sessions[m.Replica]; h == nil || h.hasEnded() {
			return nil
		}
		out, err := m.run(ctx, `tail -c "$2" "$1"`, nil, path.Join(b.sessions[m.Replica].dir, "cell/log"), strconv.Itoa(maxBytes))
		list[m.Replica] = []byte(out)
		return err
	})
}

// Down implements deploy.Machines.
func (b *Bench) Down() error {
	return forEachMachine(b.machines[:b.usedMachineCount], func(m *machine) error {
		if h := b.sessions[m.Replica]; h != nil {
			return h.runCommand("end") // this fails if the machine was lost, which invalidates the run
		}
		return nil
	})
}

// Close removes everything from the machines.
func (b *Bench) Close() error {
	var errs []error
	var group sync.WaitGroup
	var mu sync.Mutex
	for i, h := range b.sessions {
		if h != nil {
			group.Go(func() {
				err := b.machines[i].wrapError(h.close())
				mu.Lock()
				errs = append(errs, err)
				mu.Unlock()
			})
		}
	}
	group.Wait()
	return errors.Join(append(errs, b.disconnect())...)
}
