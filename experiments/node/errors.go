// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/nettcp"
)

// NoRestart is the daemon's exit code for errors that a restart cannot fix: an invalid file, or a mismatched identity
// or stored data. It is EX_CONFIG from sysexits.h, which the Go runtime never uses; a panic exits with code 2.
const NoRestart = 78

// classifyError marks an error about a file or identity as permanent, unless it comes from the operating system.
// Operating system errors are transient: a missing file's file system may not be mounted yet, and an address may be in
// use or not yet assigned.
func classifyError(err error) error {
	if err == nil {
		return nil
	}
	if isOSError(err) {
		return exit.Wrap(exit.Infrastructure, err)
	}
	return exit.Wrap(exit.Usage, err)
}

// classifyHostError marks a host's error as permanent if the stored data does not match the configuration.
func classifyHostError(err error) error {
	if errors.As(err, new(*nettcp.Unfit)) {
		return exit.Wrap(exit.Usage, err)
	}
	return err
}

// isOSError reports whether the operating system caused an error.
func isOSError(err error) bool {
	var number syscall.Errno
	var name *net.DNSError
	return errors.As(err, &number) || errors.As(err, &name)
}

// stopTimeoutError means that a host did not stop in time. Its files and ports stay in use until the process exits.
type stopTimeoutError struct{ error }

func (s stopTimeoutError) Unwrap() error { return s.error }

// stopHost stops a host. It returns the failure that cancelled ctx and any error from stopping, or nil after a clean
// shutdown.
func stopHost(ctx context.Context, h *nettcp.Host) error {
	end, cancel := context.WithTimeout(context.Background(), Stopping)
	defer cancel()
	err := h.Stop(end)
	if err != nil && end.Err() != nil {
		err = stopTimeoutError{err}
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = errors.Join(cause, err)
	}
	return err
}
