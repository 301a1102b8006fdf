// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/sha256"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/portal/internal/frameimage"
)

// This file decodes frames outside the verifier's loop, so that a provider's images delay no probe, report or vote.

// maxPendingProbes is the number of a stream's probes that may wait for decoding. Further frames are not probed, which
// shortens the observed time of that stream only.
const maxPendingProbes = 4

// pendingProbe is a probe whose frame is being decoded.
type pendingProbe struct {
	probeResult
	job *decodeJob
}

// imageFacts is what a verifier derives from an image.
type imageFacts struct {
	valid  bool
	lines  uint16
	digest hash
}

// decodeJob is the decoding of one image.
type decodeJob struct {
	image []byte
	facts imageFacts
	done  chan struct{} // closed once facts is set
}

func newDecodeJob(image []byte) *decodeJob {
	return &decodeJob{image: image, done: make(chan struct{})}
}

func (j *decodeJob) run(ctx context.Context, d *frameimage.Decoder) {
	lines, err := d.Resolution(ctx, j.image)
	if ctx.Err() != nil { // the error does not mean that the image is invalid
		return
	}
	j.facts = imageFacts{err == nil, lines, sha256.Sum256(j.image)}
	close(j.done)
}

// frameInspector decodes the probed frames of one stream.
type frameInspector struct {
	queue chan *decodeJob
	// Only the verifier's loop uses these fields. pending holds the probes that are not recorded yet. Consecutive probes
	// often find the same frame, and then share lastJob.
	pending []pendingProbe
	lastJob *decodeJob
}

func newFrameInspector() *frameInspector {
	return &frameInspector{queue: make(chan *decodeJob, maxPendingProbes)}
}

// submit queues a probe's frame for decoding. It returns false if the queue is full.
func (in *frameInspector) submit(r probeResult) bool {
	if len(in.pending) == maxPendingProbes {
		return false
	}
	if in.lastJob == nil || !slices.Equal(r.frame.Image, in.lastJob.image) {
		in.lastJob = newDecodeJob(r.frame.Image)
		in.queue <- in.lastJob
	}
	in.pending = append(in.pending, pendingProbe{r, in.lastJob})
	return true
}

// run decodes the submitted frames until ctx ends. They all wait at the decoder at once. If they came one by one, the
// decoder would admit another stream's expensive image between any two of them.
func (in *frameInspector) run(ctx context.Context, d *frameimage.Decoder) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for {
		select {
		case j := <-in.queue:
			jobs.Go(func() { j.run(ctx, d) })
		case <-ctx.Done():
			return
		}
	}
}

// takeDecoded removes and returns the probes whose frames are decoded. It keeps their order, so that a provider cannot
// choose by the cost of its images which probes count.
func (in *frameInspector) takeDecoded() (results []probeResult) {
	for len(in.pending) > 0 {
		p := in.pending[0]
		select {
		case <-p.job.done:
		default:
			return results
		}
		p.image = p.job.facts
		results = append(results, p.probeResult)
		in.pending = slices.Delete(in.pending, 0, 1)
	}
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
