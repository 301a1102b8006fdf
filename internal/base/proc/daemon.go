// SPDX-License-Identifier: Apache-2.0

// Package proc hides how operating systems start, identify and signal processes.
//
// A daemon outlives the command that starts it, so later commands find it through a pid file. The system may have
// reused the PID in that file for another process. Where /proc exists, the daemon is recognised by its arguments.
// Elsewhere it is recognised by a lock on the pid file: the daemon inherits the locked descriptor, and the kernel
// releases the lock when the daemon exits.
package proc

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// pausedSuffix is appended to the pid file's name to name a marker file. On systems without /proc, the marker shows
// that the daemon is paused.
const pausedSuffix = ".paused"

// Daemon is a process with a pid file.
type Daemon struct {
	PID     int
	PIDFile string
	// Matches reports whether a list of NUL-terminated arguments belongs to this daemon.
	Matches func(args []byte) bool
}

// Start starts a detached daemon and writes its pid file. After an error, no process is left.
func Start(cmd *exec.Cmd, pidFile string) error {
	if err := RemovePIDFile(pidFile); err != nil {
		return err
	}
	// Write the pid file under a temporary name, and rename it only when it is locked and complete.
	f, err := os.OpenFile(fmt.Sprintf("%s.%d.tmp", pidFile, os.Getpid()), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if !hasProcFS() {
		if err := disk.TryLock(f); err != nil {
			return fmt.Errorf("cannot lock %s: %w; use a directory on a local disk", pidFile, err)
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}
	Detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // reaps the zombie
	if _, err = fmt.Fprintln(f, cmd.Process.Pid); err == nil {
		err = os.Rename(f.Name(), pidFile)
	}
	if err != nil {
		return errors.Join(err, cmd.Process.Kill())
	}
	return nil
}

// RemovePIDFile removes the files of a daemon that has exited, if they exist.
func RemovePIDFile(path string) error {
	return errors.Join(removeIfExists(path), removeIfExists(path+pausedSuffix))
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Running reports whether a process with the ID d.PID exists and is still this daemon.
func (d Daemon) Running() bool {
	if !hasProcFS() {
		return d.holdsLock() || d.Matches(sysctlArgs(d.PID)) // daemons of older releases hold no lock
	}
	for {
		args, err := readProcFS(d.PID, "cmdline")
		if err != nil || len(args) > 0 || d.Exited() {
			return err == nil && d.Matches(args)
		}
		time.Sleep(time.Millisecond) // a process has no arguments for a moment while it starts or exits
	}
}

// Exited reports whether the daemon has exited and closed its files.
func (d Daemon) Exited() bool {
	if !hasProcFS() {
		return !d.Running()
	}
	if isZombie(d.PID) {
		return true
	}
	args, err := readProcFS(d.PID, "cmdline")
	return err != nil || len(args) > 0 && !d.Matches(args) // args is empty while an exiting process still has open files
}

func (d Daemon) holdsLock() bool {
	f, err := os.Open(d.PIDFile)
	if err != nil {
		return false
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	// Compare the PID too, because a newer daemon may have replaced the pid file.
	current := err == nil && strings.TrimSpace(string(text)) == strconv.Itoa(d.PID)
	return current && errors.Is(disk.TryLockShared(f), disk.ErrLocked)
}

// Signal sends a signal, or returns syscall.ESRCH if the daemon has exited.
func (d Daemon) Signal(s syscall.Signal) error {
	if d.PID < 2 || d.Exited() {
		return syscall.ESRCH
	}
	if err := kill(d.PID, s); err != nil || hasProcFS() {
		return err
	}
	switch s {
	case SIGSTOP:
		return os.WriteFile(d.PIDFile+pausedSuffix, nil, 0o644)
	case SIGCONT:
		return removeIfExists(d.PIDFile + pausedSuffix)
	}
	return nil
}

// Status describes a process.
type Status struct {
	Paused   bool
	RSSBytes int64
}

// Status returns the daemon's status, or false if it has exited. Without /proc, RSSBytes is 0, and Paused reflects only
// calls of Signal.
func (d Daemon) Status() (Status, bool) {
	if hasProcFS() {
		return readStatus(d.PID)
	}
	_, err := os.Stat(d.PIDFile + pausedSuffix)
	return Status{Paused: err == nil}, d.Running()
}
