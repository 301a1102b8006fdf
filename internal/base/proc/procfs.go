// SPDX-License-Identifier: Apache-2.0

package proc

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// procFS is the mount point of Linux's process file system. Tests replace it.
var procFS = "/proc"

func hasProcFS() bool {
	_, err := os.Stat(procFS + "/self/stat")
	return err == nil
}

func readProcFS(pid int, name string) ([]byte, error) {
	return os.ReadFile(fmt.Sprintf("%s/%d/%s", procFS, pid, name))
}

// isZombie reports whether all threads of a process have exited, although its parent has not reaped it.
func isZombie(pid int) bool {
	stat, _ := readProcFS(pid, "stat")
	if i := strings.LastIndex(string(stat), ") "); i < 0 || !strings.HasPrefix(string(stat[i+2:]), "Z") {
		return false
	}
	// The first thread may exit before the others, which keep the files open.
	tasks, err := os.ReadDir(fmt.Sprintf("%s/%d/task", procFS, pid))
	return err != nil || len(tasks) == 1
}

func readStatus(pid int) (s Status, exists bool) {
	data, err := readProcFS(pid, "status")
	for line := range strings.Lines(string(data)) {
		switch f := strings.Fields(line); {
		case len(f) > 1 && f[0] == "State:":
			s.Paused = f[1] == "T"
		case len(f) > 1 && f[0] == "VmRSS:":
			if kb, err := strconv.ParseInt(f[1], 10, 64); err == nil {
				s.RSSBytes = kb << 10
			}
		}
	}
	return s, err == nil
}
