// SPDX-License-Identifier: Apache-2.0

package software

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A download must receive each minProgressBytes within stallTimeout. This admits links of 2.2 kbit/s, and bounds the time
// for which a source can delay an update.
const (
	stallTimeout     = time.Minute
	minProgressBytes = 16 << 10
)

// Image identifies the content of a firmware file.
type Image struct {
	// Hash is the SHA-256 of the file.
	Hash Hash   `json:"imageHash"`
	Size uint32 `json:"size"`
}

// Name returns the image's file name in a directory of releases.
func (m Image) Name() string { return fmt.Sprintf("%x.bin", m.Hash) }

func hashImageFile(file string) (Image, error) {
	info, err := os.Stat(file)
	if err != nil {
		return Image{}, err
	}
	if !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > math.MaxUint32 {
		return Image{}, usageErrorf("%s is not a valid image: expected a non-empty file smaller than 4 GiB", file)
	}
	f, err := os.Open(file)
	if err != nil {
		return Image{}, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.CopyN(sum, f, info.Size())
	return Image{Hash(sum.Sum(nil)), uint32(info.Size())}, err
}

// copyVerified copies r to w, and fails unless the data has the image's size and hash. It reads at most one byte more
// than the image's size.
func (m Image) copyVerified(w io.Writer, r io.Reader) error {
	sum, size := sha256.New(), int64(m.Size)
	switch n, err := io.Copy(io.MultiWriter(w, sum), io.LimitReader(r, size+1)); {
	case err != nil:
		return err
	case n > size:
		return fmt.Errorf("the image is larger than the release's %d bytes: check the source", size)
	case n < size:
		return fmt.Errorf("the image has only %d of the release's %d bytes: check the source", n, size)
	case Hash(sum.Sum(nil)) != m.Hash:
		return fmt.Errorf("the image has the hash %x, but the release has %x: check the source", sum.Sum(nil), m.Hash)
	}
	return nil
}

func (m Image) download(ctx context.Context, w io.Writer, source string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() {
		cancel(fmt.Errorf("the source sent less than %d bytes in %v: check the link, or use another source",
			minProgressBytes, stallTimeout))
	})
	defer stall.Stop()
	r, err := m.open(ctx, source)
	if err == nil {
		defer r.Close()
		err = m.copyVerified(io.MultiWriter(w, &watchdog{timer: stall}), r)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// watchdog is an io.Writer that detects a stalled download: it restarts its timer after each minProgressBytes.
type watchdog struct {
	timer    *time.Timer
	received int // bytes since the timer started
}

// Write implements io.Writer.
func (w *watchdog) Write(b []byte) (int, error) {
	w.received += len(b)
	if w.received >= minProgressBytes {
		w.received %= minProgressBytes
		w.timer.Reset(stallTimeout)
	}
	return len(b), nil
}

func (m Image) open(ctx context.Context, source string) (io.ReadCloser, error) {
	if !strings.Contains(source, "://") {
		file := filepath.Join(source, m.Name())
		if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() { // a pipe or a device could block for ever
			return nil, fmt.Errorf("%s is not a regular file: check the source", file)
		}
		f, err := os.Open(file)
		if err != nil {
			return nil, fmt.Errorf("%w; name the maker's directory of releases, or its http:// or https:// URL", err)
		}
		return f, nil
	}
	base, err := url.Parse(source)
	if err != nil {
		return nil, usageErrorf("the source is not a valid URL: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base.JoinPath(m.Name()).String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		return nil, fmt.Errorf("%s returned status %d: check that the source serves the maker's directory of releases",
			request.URL.Redacted(), response.StatusCode)
	}
	return response.Body, nil
}
