// SPDX-License-Identifier: Apache-2.0

package view

import "io"

// maxPlainBytes is the maximum number of bytes that Probe accepts through plain Write calls, as opposed to state views.
// Some such bytes are expected, because the wrappers around an application write their own state that way.
const maxPlainBytes = 16 << 20

// Probe reports whether an application's Snapshot method writes state views (see [Writer]) rather than only bytes. If
// so, it also returns the snapshot's approximate size. Probe does not encode the views.
func Probe(snapshot func(io.Writer) error) (size int64, ok bool) {
	var p probe
	_ = snapshot(&p) // an error is expected: the probe aborts a large snapshot that has no state views
	return p.plainBytes + p.viewBytes, p.hasView
}

// Meter repeatedly measures the snapshots of one kind of application. The zero value is ready for use.
type Meter struct{ writesNoViews bool }

// Size returns the approximate size of a snapshot, or the given fallback if the application writes no state views. Such
// an application is probed only once, because each probe encodes its state.
func (m *Meter) Size(snapshot func(io.Writer) error, fallback int64) int64 {
	if !m.writesNoViews {
		if size, ok := Probe(snapshot); ok {
			return size
		}
		m.writesNoViews = true
	}
	return fallback
}

type probe struct {
	plainBytes, viewBytes int64
	hasView               bool
}

// Write implements io.Writer.
func (p *probe) Write(b []byte) (int, error) {
	if p.plainBytes += int64(len(b)); p.plainBytes > maxPlainBytes {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

// WriteView implements Writer.
func (p *probe) WriteView(size int64, encode Encoder) error {
	Discard(encode)
	p.viewBytes, p.hasView = p.viewBytes+size, true
	return nil
}

// WriteDeferred is the equivalent of WriteView for simulated replicas that share one execution of the application.
func (p *probe) WriteDeferred(size int, _ func(io.Writer) error, _ func(int) []byte) error {
	return p.WriteView(int64(size), Bytes(nil))
}
