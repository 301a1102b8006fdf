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

// NoRestart is the exit code of the daemon when no restart can help: a file is wrong, or an identity or stored
// data does not fit. It is EX_CONFIG of sysexits.h, which the Go runtime never returns; a panic ends with 2.
const NoRestart = 78

// wrong marks an error about a file or an identity as one that another try cannot mend, unless the operating
// system caused it: a missing file, whose file system may not be mounted yet, or an address that is in use or
// does not exist yet.
func wrong(err error) error {
	if err == nil {
		return nil
	}
	if refused(err) {
		return exit.Wrap(exit.Infrastructure, err)
	}
	return exit.Wrap(exit.Usage, err)
}

// permanent marks an error of a host in the same way if no other try mends it: the stored data belong to other
// files.
func permanent(err error) error {
	if errors.As(err, new(*nettcp.Unfit)) {
		return exit.Wrap(exit.Usage, err)
	}
	return err
}

// refused reports whether the operating system caused an error.
func refused(err error) bool {
	var number syscall.Errno
	var name *net.DNSError
	return errors.As(err, &number) || errors.As(err, &name)
}

// stuck is the error of a host that could not be closed: its files and ports are free only when the process
// has ended.
type stuck struct{ error }

func (s stuck) Unwrap() error { return s.error }

// finish stops a host and returns the cause of its end, nil if it was asked to stop.
func finish(life context.Context, h *nettcp.Host) error {
	end, cancel := context.WithTimeout(context.Background(), Stopping)
	defer cancel()
	err := h.Stop(end)
	if err != nil && end.Err() != nil {
		err = stuck{err}
	}
	if cause := context.Cause(life); cause != nil && !errors.Is(cause, context.Canceled) {
		err = errors.Join(cause, err)
	}
	return err
}
