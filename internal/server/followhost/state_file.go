// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// stateMagic is the first line of a state file, and identifies the format and its version. It is followed by the
// certificate's length as a 32-bit big-endian integer, the certificate, and the application's snapshot. The certified
// root makes a checksum unnecessary.
const stateMagic = "edgebft follower state 1\n"

const maxCertificateBytes = 1 << 20

// ErrStopped is returned when the follower's host stops during a call.
var ErrStopped = errors.New("the follower is shutting down")

// SaveState atomically replaces a file with the state of the follow.Machine m. If m has discarded its state, the file
// is removed. The disk sync runs outside the follower's event loop. So does the encoding, if the application provides
// an immutable view of its state.
func SaveState(path string, m follow.Machine, lane Lane) error {
	discarded := false
	if !lane(func() { discarded = m.Certificate().Applied == 0 }) {
		return ErrStopped
	} else if discarded {
		return ignoreMissing(os.Remove(path))
	}
	return disk.WriteAtomic(path, disk.AtomicOptions{}, func(f io.Writer) error {
		w := bufio.NewWriterSize(f, 64<<10)
		var rest *view.Snapshot
		begun := make(chan error, 1)
		if !lane(func() {
			var err error
			rest, err = beginStateFile(w, m)
			begun <- err
		}) {
			return ErrStopped
		}
		if err := <-begun; err != nil {
			return err
		}
		return cmp.Or(rest.Encode(w), w.Flush())
	})
}

// beginStateFile writes the part of the state file that must be produced on the follower's event loop. It returns the
// rest of the snapshot, which any goroutine can encode.
func beginStateFile(w *bufio.Writer, m follow.Machine) (*view.Snapshot, error) {
	c := m.Certificate()
	encoded, err := c.MarshalMsg(nil)
	if err != nil {
		return nil, err
	}
	header := binary.BigEndian.AppendUint32([]byte(stateMagic), uint32(len(encoded)))
	_, _ = w.Write(append(header, encoded...)) // Flush returns the error
	return view.Split(w, m.Application().Snapshot)
}

// LoadState reads a file written by SaveState. The given callback must verify the file's certificate, and return a new
// application for the certificate's epoch.
func LoadState(
	path string, verify func(*smr.Certificate) (protocols.Application, error),
) (app protocols.Application, c smr.Certificate, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, c, err
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, 64<<10)
	if c, err = readCertificate(r); err != nil {
		return nil, c, err
	}
	if app, err = verify(&c); err != nil {
		return nil, c, err
	}
	if err := app.Restore(r); err != nil {
		return nil, c, fmt.Errorf("cannot restore the snapshot: %w", err)
	}
	if app.Root() != c.Root || app.Version() != c.Applied {
		return nil, c, fmt.Errorf("the snapshot has root %v after %d operations, but its certificate has root %v after %d",
			app.Root(), app.Version(), c.Root, c.Applied)
	}
	return app, c, nil
}

func readCertificate(r io.Reader) (c smr.Certificate, err error) {
	var header [len(stateMagic) + 4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return c, fmt.Errorf("cannot read the header: %w", err)
	}
	if magic := string(header[:len(stateMagic)]); magic != stateMagic {
		return c, fmt.Errorf("unknown format %q; this release reads %q", magic, stateMagic)
	}
	size := binary.BigEndian.Uint32(header[len(stateMagic):])
	encoded, err := io.ReadAll(io.LimitReader(r, int64(min(size, maxCertificateBytes))))
	if err != nil {
		return c, err
	}
	return smr.DecodeCertificate(encoded)
}
