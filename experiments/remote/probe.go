// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/remotesh"
	"github.com/edgebft/edgebft/internal/measure/hostprobe"
	"github.com/edgebft/edgebft/internal/measure/survey"
)

// probeExitTimeout is how long a probe may take to exit after its input is closed.
const probeExitTimeout = 3 * time.Second

// WithProbes runs the daemon as a measurement probe on every machine until the callback returns. The probes use the
// replicas' port, so no cluster may be running on the machines at the same time.
func (b *Bench) WithProbes(ctx context.Context, use func([]survey.Machine) error) error {
	machines, probes := make([]survey.Machine, len(b.machines)), make([]*probe, len(b.machines))
	defer func() {
		var group sync.WaitGroup
		for _, p := range probes {
			if p != nil {
				group.Go(func() { p.stop() })
			}
		}
		group.Wait()
	}()
	err := forEachMachine(b.machines, func(m *machine) error {
		if err := b.ensureSession(ctx, m); err != nil {
			return err
		}
		dir := b.sessions[m.Replica].dir
		p, err := m.startProbe(path.Join(dir, node.DaemonName))
		if err != nil {
			return err
		}
		probes[m.Replica] = p
		bootID, _, _ := strings.Cut(m.Found.bootIdentity, " ") // the rest identifies the network namespace
		machines[m.Replica] = survey.Machine{
			Name: m.Destination, Address: m.address, Dir: dir, Kernel: bootID, Do: hostprobe.NewClient(p).Do,
			Local:   m.Found.bootIdentity == localBootIdentity(),
			Quietly: func(f func() error) error { return m.withTrafficPaused(b.sessions[m.Replica], f) },
		}
		return nil
	})
	if err != nil {
		return err
	}
	return use(machines)
}

// localBootIdentity returns the value of Found.bootIdentity for the local machine. On systems other than Linux, the
// value matches no machine.
func localBootIdentity() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	network, _ := os.Readlink("/proc/self/ns/net")
	return strings.TrimSpace(string(id)) + " " + network
}

// probe is the input and output of a remote probe.
type probe struct {
	io.Writer
	output io.Reader
	// stop ends the probe and returns its error output. It may be called several times.
	stop func() string
}

func (s *sshClient) startProbe(program string) (*probe, error) {
	var stderr bytes.Buffer
	cmd := s.scriptCommand(context.Background(), `exec "$1" --probe`, program)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second // the shared connection can keep the pipe open
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	stop := func() string {
		defer time.AfterFunc(probeExitTimeout, func() { _ = cmd.Process.Kill() }).Stop()
		_ = in.Close()
		if err := cmd.Wait(); err != nil && errorText(&stderr) == "" {
			return err.Error()
		}
		return errorText(&stderr)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	output := bufio.NewReader(out)
	remotesh.SkipLogin(output) // the next read reports an error
	return &probe{in, output, sync.OnceValue(stop)}, nil
}

// Read replaces EOF and other read errors with the reason why the probe exited.
func (p *probe) Read(b []byte) (int, error) {
	n, err := p.output.Read(b)
	if err != nil {
		reason, _, _ := strings.Cut(strings.TrimSpace(p.stop()), "\n")
		err = fmt.Errorf("the probe ended (%s); check the connection, and that edgebftd is of this release", reason)
	}
	return n, err
}
