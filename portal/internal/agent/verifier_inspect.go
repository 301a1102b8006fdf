// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/frameimage"
)

// This file decodes frames outside the verifier's loop, so that a provider's images delay no probe, report or vote.

// maxPendingProbes is the number of a stream's probes that may wait for decoding. Further frames are not probed, which
// shortens the observed time of that stream only.
const maxPendingProbes = 4

// pendingProbe is a probe whose frame is being decoded.
type pendingProbe struct {
	probeResult
	decoded chan struct{} // closed once probeResult.image is set
}

// imageFacts is what a verifier derives from an image.
type imageFacts struct {
	valid  bool
	lines  uint16
	digest hash
}

// frameInspector decodes the probed frames of one stream, in order.
type frameInspector struct {
	queue chan *pendingProbe
	// pending holds the probes that are not recorded yet. Only the verifier's loop uses it.
	pending []*pendingProbe
	// lastFacts caches the result for lastImage, because consecutive probes often find the same frame.
	lastImage []byte
	lastFacts imageFacts
}

func newFrameInspector() *frameInspector {
	return &frameInspector{queue: make(chan *pendingProbe, maxPendingProbes)}
}

// submit queues a probe's frame for decoding. It returns false if the queue is full.
func (in *frameInspector) submit(r probeResult) bool {
	if len(in.pending) == maxPendingProbes {
		return false
	}
	p := &pendingProbe{r, make(chan struct{})}
	in.pending = append(in.pending, p)
	in.queue <- p
	return true
}

// run decodes the submitted frames until ctx ends.
func (in *frameInspector) run(ctx context.Context, d *frameimage.Decoder) {
	for {
		select {
		case p := <-in.queue:
			in.inspect(ctx, d, p)
		case <-ctx.Done():
			return
		}
	}
}

func (in *frameInspector) inspect(ctx context.Context, d *frameimage.Decoder, p *pendingProbe) {
	if img := p.frame.Image; !slices.Equal(img, in.lastImage) {
		lines, err := d.Resolution(ctx, img)
		if ctx.Err() != nil { // the error does not mean that the image is invalid
			return
		}
		in.lastImage, in.lastFacts = img, imageFacts{err == nil, lines, sha256.Sum256(img)}
	}
	p.image = in.lastFacts
	close(p.decoded)
}

// takeDecoded removes and returns the probes whose frames are decoded.
func (in *frameInspector) takeDecoded() (results []probeResult) {
	in.pending = slices.DeleteFunc(in.pending, func(p *pendingProbe) bool {
		select {
		case <-p.decoded:
			results = append(results, p.probeResult)
			return true
		default:
			return false
		}
	})
	return results
}

// recordDecodedProbes adds the probes whose frames are decoded to their observations. It drops a probe whose
// observation has been reported or sealed meanwhile.
func (w *verifier) recordDecodedProbes() {
	for key, a := range w.assignments {
		if a.stream == nil {
			continue
		}
		for _, r := range a.inspector.takeDecoded() {
			if o := w.findObservation(key, r.terms.Epoch, a.provider); o != nil && !o.Sealed {
				o.addProbe(&r)
			}
		}
	}
}
