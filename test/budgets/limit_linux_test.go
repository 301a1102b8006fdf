// SPDX-License-Identifier: Apache-2.0

package budgets

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/workloads"
)

const (
	programName = "budgetbft"
	// limitEnvVar holds a process's memory limit in bytes, and killsEnvVar the file that names a killed process.
	limitEnvVar = "BUDGETS_MEMORY_LIMIT"
	killsEnvVar = "BUDGETS_KILLS"
)

// TestMain lets the test binary also act as the command-line tool, the daemon and the portal.
func TestMain(m *testing.M) {
	if name := filepath.Base(os.Args[0]); name == programName || name == node.DaemonName {
		if limit, err := strconv.ParseInt(os.Getenv(limitEnvVar), 10, 64); err == nil {
			go enforceMemoryLimit(limit)
		}
		edgebft.Program{Applications: []workloads.App{recordsApp}}.Main()
	}
	os.Exit(m.Run())
}

// enforceMemoryLimit kills this process once its resident memory has exceeded the limit. Unlike a cgroup, this needs no
// privileges. The kernel records the peak, so no excess is missed between two checks.
func enforceMemoryLimit(limit int64) {
	for range time.Tick(50 * time.Millisecond) {
		peak, err := peakResidentBytes("self")
		if err == nil && peak <= limit {
			continue
		}
		report := fmt.Appendf(nil, "%v: %d MiB resident, error: %v\n", os.Args, peak>>20, err)
		_ = os.WriteFile(os.Getenv(killsEnvVar), report, 0o600) // the test also notices a missing process
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

// peakResidentBytes returns a process's peak resident memory without the pages of its program file, which the kernel
// would evict instead of killing the process. Linux counts them as shared memory if the program was built in a tmpfs.
func peakResidentBytes(pid string) (int64, error) {
	status, err := os.ReadFile(filepath.Join("/proc", pid, "status"))
	if err != nil {
		return 0, err
	}
	var peakKiB, fileKiB, sharedKiB int64
	for name, value := range map[string]*int64{"VmHWM:": &peakKiB, "RssFile:": &fileKiB, "RssShmem:": &sharedKiB} {
		_, rest, _ := strings.Cut(string(status), name)
		if _, err := fmt.Sscan(rest, value); err != nil {
			return 0, fmt.Errorf("reading %s of process %s: %w", name, pid, err)
		}
	}
	return (peakKiB - fileKiB - sharedKiB) << 10, nil
}
