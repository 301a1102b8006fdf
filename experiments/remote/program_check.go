// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// versionCheckTimeout bounds the trial run of an unknown binary.
const versionCheckTimeout = 3 * time.Second

// programProblems reports a binary that is not a daemon, or that rejects the cluster's files, as an older release may.
// Both checks need a binary that also runs on this machine.
func (m *machine) programProblems(ctx context.Context, c *node.Cluster, o *Options) []string {
	program := m.localProgramPath
	if program == "" {
		return nil
	}
	module := path.Dir(path.Clean(stockCommandPrefix))
	if info, err := buildinfo.ReadFile(program); err != nil || !strings.Contains(info.String(), module) {
		if isNotDaemon(ctx, program) {
			return []string{fmt.Sprintf("%s is not a build of %s; pass one with --program", program, node.DaemonName)}
		}
		o.Say("warning: %s: %s lacks the build information of %s; assuming a wrapper or a packed binary",
			m.label(), program, node.DaemonName)
		return nil
	}
	if err := checkDaemonAcceptsFiles(ctx, c, program); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// isNotDaemon reports whether a binary rejects --version as a usage error, or answers with another name. Other
// failures prove nothing, because the binary may be a wrapper that works only on the target machine.
func isNotDaemon(ctx context.Context, program string) bool {
	program, err := filepath.Abs(program)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, versionCheckTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "--version")
	cmd.Args[0], cmd.WaitDelay = node.DaemonName, time.Second
	out, err := cmd.Output()
	return cmd.ProcessState.ExitCode() == exit.Usage || err == nil && !bytes.Contains(out, []byte("edgebft"))
}

// checkDaemonAcceptsFiles tests whether a daemon binary accepts the cluster's files, by running the binary without a
// private key. The daemon reads the files, and exits before it opens any socket or data. Its exit code is NoRestart
// only if it rejects the files.
func checkDaemonAcceptsFiles(ctx context.Context, c *node.Cluster, program string) error {
	clusterFile, err := filepath.Abs(c.Path(node.ClusterFile))
	if err != nil {
		return err
	}
	if program, err = filepath.Abs(program); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "edgebft-check")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	config := filepath.Join(dir, node.NodeFile)
	if err := os.WriteFile(config, fmt.Appendf(nil, "node: 0\ncluster: %q\n", clusterFile), 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, "--config", config, node.EndEarly)
	cmd.Args[0] = node.DaemonName
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() == node.NoRestart {
		return fmt.Errorf("%s rejects the cluster's files (%s); pass a binary that supports them with --program",
			program, bytes.TrimSpace(out))
	}
	return nil
}
