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

// connect lets the scripts of each machine share one connection, and returns a function that ends the connections.
// Without a directory for the sockets, every script logs in.
func connect(all []*machine) (func() error, error) {
	home, _ := os.UserHomeDir()
	dir := socketDir(os.Getenv("XDG_RUNTIME_DIR"), os.TempDir(), "/tmp", home)
	if dir == "" {
		return func() error { return nil }, nil
	}
	for i, m := range all {
		m.control = filepath.Join(dir, strconv.Itoa(i))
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

// socketParent matches paths that ssh takes literally, and that leave room for its suffix in a socket's 104 bytes.
var socketParent = regexp.MustCompile(`^/[\w./-]{0,63}$`)

// socketDir creates a private directory in the first parent that can hold sockets, or returns "".
func socketDir(parents ...string) string {
	for _, parent := range parents {
		if runtime.GOOS == "windows" || !socketParent.MatchString(parent) { // ssh for Windows cannot share connections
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
func (s *shell) close() {
	if _, err := os.Lstat(s.control); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = s.ssh(ctx, []string{"-O", "exit", "-o", "ControlPath=" + s.control}).Run() // otherwise ControlPersist ends it
}
