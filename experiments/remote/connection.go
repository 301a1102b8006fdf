// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"time"
)

// shareConnections lets all scripts for the same machine share one SSH connection, and returns a function that ends the
// connections. If no directory is suitable for the SSH control sockets, each script opens its own connection instead.
func shareConnections(all []*machine) (func() error, error) {
	home, _ := os.UserHomeDir()
	dir := makeSocketDir(os.Getenv("XDG_RUNTIME_DIR"), os.TempDir(), "/tmp", home)
	if dir == "" {
		return func() error { return nil }, nil
	}
	for i, m := range all {
		m.controlSocket = filepath.Join(dir, strconv.Itoa(i))
	}
	return func() error {
		var group sync.WaitGroup
		for _, m := range all {
			group.Go(m.close)
		}
		group.Wait()
		return os.RemoveAll(dir)
	}, nil
}

// socketParentPattern matches the directories that can hold an SSH control socket. The path must contain no character
// that ssh expands. It must also be short, because a socket path, including ssh's suffix, is limited to 104 bytes.
var socketParentPattern = regexp.MustCompile(`^/[\w./-]{0,63}$`)

// makeSocketDir creates a private directory under the first of the parents that can hold sockets. It returns "" if none
// can.
func makeSocketDir(parents ...string) string {
	for _, parent := range parents {
		if runtime.GOOS == "windows" || !socketParentPattern.MatchString(parent) { // ssh for Windows cannot share connections
			continue
		}
		dir, err := os.MkdirTemp(parent, "ebft")
		if err != nil {
			continue
		}
		if l, err := net.Listen("unix", filepath.Join(dir, "test")); err == nil && l.Close() == nil {
			return dir
		}
		_ = os.RemoveAll(dir)
	}
	return ""
}

// close ends the shared connection, if one was established.
func (s *sshClient) close() {
	if _, err := os.Lstat(s.controlSocket); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = s.sshCommand(ctx, []string{"-O", "exit", "-o", "ControlPath=" + s.controlSocket}).Run() // otherwise ControlPersist ends it
}
