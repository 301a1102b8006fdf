// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/stretchr/testify/require"
)

func TestLogEncoderMatchesLibrary(t *testing.T) {
	r, err := NewRecorder(RecorderConfig{End: time.Second, Timeout: time.Hour})
	require.NoError(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range int64(42) {
		h := r.newClassRecorder("").currentSecondLatencies
		for range 1 + i*i {
			require.NoError(t, h.RecordValues(random.Int64N(1<<i), 1+random.Int64N(200)))
		}
		r.histogramLog.Reset()
		r.writeHistogram(h, "window/put", 123*i, 1001*i)
		h.SetTag("window/put")
		h.SetStartTimeMs(123 * i)
		h.SetEndTimeMs(1001 * i)
		var want bytes.Buffer
		require.NoError(t, hdrhistogram.NewHistogramLogWriter(&want).OutputIntervalPackedHistogram(h))
		require.Equal(t, want.String(), r.histogramLog.String())
	}
}
