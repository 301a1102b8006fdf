// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/portal"
)

// ExitError converts the error of a portal command so that the program exits with the appropriate code.
// Cancellation counts as success.
func ExitError(err error) error {
	switch {
	case err == nil, errors.Is(err, context.Canceled):
		return nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrInvalid), errors.Is(err, portal.ErrInClear),
		errors.Is(err, portal.ErrStation):
		return exit.Wrap(exit.Usage, err)
	}
	return withTLSRemedy(err)
}

func withTLSRemedy(err error) error {
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("%w; set SSL_CERT_FILE to the certificate of the portal or its CA (in a demo: DIR/lan.crt)", err)
	}
	return err
}
