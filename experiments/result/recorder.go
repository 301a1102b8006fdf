// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/edgebft/edgebft/protocols"
)

// Second is one second in nanoseconds, the time span that one row of the per-second tables covers.
const Second = int64(time.Second)

// significantDigits is the number of significant digits of the histograms.
const significantDigits = 3

// RecorderConfig configures a Recorder.
type RecorderConfig struct {
	// Classes holds the names of the operation classes, by class index. There may be at most 64. An empty list means a
	// single class, "all".
	Classes []string
	// Outcomes names the kinds of useful work, in the order of protocols.Sample.Work.
	Outcomes []string
	// StoryEvents names the bits of protocols.Sample.StoryEvents, from the lowest.
	StoryEvents []string
	// Origin is the time at which the run started; all other times count from it.
	Origin protocols.Time
	// Start and End bound the measured window.
	Start, End time.Duration
	// Timeout is the latency that is recorded for failed and timed-out requests.
	Timeout time.Duration
}

// Recorder turns samples into histograms and tables. It is not safe for
// concurrent use.
type Recorder struct {
	cfg                    RecorderConfig
	windowStart, windowEnd int64
	timeoutNanos           int64
	maxLatency             int64
	classes                []*classRecorder
	allClasses             *classRecorder
	recorders              []*classRecorder // allClasses, followed by one recorder per class
	sendLag                *hdrhistogram.Histogram
	histogramLog           bytes.Buffer
	logWriter              *hdrhistogram.HistogramLogWriter
	encoder                logEncoder
	currentSecond          int64
	numOffered             int64
	numStalled             int64
	numResent              int64
	intendedCounts         [3]int64 // requests that were due before the start, the middle and the end of the window
	endedCounts            [3]int64
	answersByHalf          [2]int64
	slices                 Slices
	sliceLatencies         sliceLatencies
	outages                outageTracker
	serviceTimes           serviceTimes
	outcomeCounts          [256]int64 // completed in the window, by protocols.Sample.Work
	storyEventCounts       [16]int64  // confirmed in the window, by bit of protocols.Sample.StoryEvents
}

type classRecorder struct {
	name                   string
	windowLatencies        *hdrhistogram.Histogram
	currentSecondLatencies *hdrhistogram.PackedHistogram // sparse, because it is scanned every second
	rows                   []LoadRow
	latencySum             int64
	maxLatency             int64
	numCensored            int64
	summary                Class
}

// NewRecorder returns a recorder for one run.
func NewRecorder(cfg RecorderConfig) (*Recorder, error) {
	if len(cfg.Classes) == 0 {
		cfg.Classes = []string{"all"}
	}
	if len(cfg.Classes) > 64 {
		return nil, fmt.Errorf("%d classes of operations; at most 64 are recorded", len(cfg.Classes))
	}
	if cfg.Timeout <= 0 || cfg.Start < 0 || cfg.End <= cfg.Start {
		return nil, fmt.Errorf("recorder: window %s..%s with timeout %s; need 0 <= start < end and a positive timeout", cfg.Start, cfg.End, cfg.Timeout)
	}
	r := &Recorder{cfg: cfg, windowStart: int64(cfg.Start), windowEnd: int64(cfg.End), timeoutNanos: int64(cfg.Timeout)}
	if len(cfg.StoryEvents) > len(r.storyEventCounts) {
		return nil, fmt.Errorf("%d kinds of story events; at most %d are recorded", len(cfg.StoryEvents), len(r.storyEventCounts))
	}
	r.outages = newOutageTracker(r.windowStart, r.windowEnd)
	r.maxLatency = max(2*r.timeoutNanos, 1<<20)
	if r.timeoutNanos > math.MaxInt64/4 {
		return nil, fmt.Errorf("recorder: timeout %s is too long", cfg.Timeout)
	}
	for _, name := range cfg.Classes {
		r.classes = append(r.classes, r.newClassRecorder(name))
	}
	r.allClasses = r.newClassRecorder("")
	r.recorders = append([]*classRecorder{r.allClasses}, r.classes...)
	r.sendLag = hdrhistogram.New(1, r.maxLatency, significantDigits)
	r.logWriter = hdrhistogram.NewHistogramLogWriter(&r.histogramLog)
	if err := r.writeHeader(); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Recorder) writeHeader() error {
	if err := r.logWriter.OutputComment("[edgebft: values in ns; tag = class of one second; tag window/class = measured window by intended time]"); err != nil {
		return err
	}
	if err := r.logWriter.OutputLogFormatVersion(); err != nil {
		return err
	}
	return r.logWriter.OutputLegend()
}

func (r *Recorder) newClassRecorder(name string) *classRecorder {
	return &classRecorder{
		name: name, summary: Class{Name: name},
		windowLatencies:        hdrhistogram.New(1, r.maxLatency, significantDigits),
		currentSecondLatencies: hdrhistogram.NewPacked(1, r.maxLatency, significantDigits),
	}
}

// Add records one operation. Samples should be ordered by Finished, as LoadEnv.Record delivers them. A late sample
// counts in the current second.
func (r *Recorder) Add(s protocols.Sample) {
	intended, finished := int64(s.Intended-r.cfg.Origin), int64(s.Finished-r.cfg.Origin)
	if at := finished / Second; at > r.currentSecond {
		r.flushSecond(at)
	}
	class := min(int(s.Class), len(r.classes)-1)
	inWindow := intended >= r.windowStart && intended < r.windowEnd
	latency := finished - intended
	censored := s.Outcome == protocols.TimedOut || s.Outcome == protocols.Dropped
	if censored {
		latency = r.timeoutNanos
	}
	latency = min(max(latency, 0), r.maxLatency)
	for _, c := range [2]*classRecorder{r.classes[class], r.allClasses} {
		c.add(s.Outcome, latency, intended, finished, r.currentSecond, inWindow, finished >= r.windowStart &&
			finished < r.windowEnd, censored)
	}
	middle := r.windowStart + (r.windowEnd-r.windowStart)/2
	for i, t := range [3]int64{r.windowStart, middle, r.windowEnd} {
		if intended < t {
			r.intendedCounts[i]++
		}
		if finished < t {
			r.endedCounts[i]++
		}
	}
	if !censored && finished >= r.windowStart && finished < r.windowEnd {
		r.outcomeCounts[s.Work]++
		for set := s.StoryEvents; set != 0; set &= set - 1 {
			r.storyEventCounts[bits.TrailingZeros16(set)]++
		}
		if finished < middle {
			r.answersByHalf[0]++
		} else {
			r.answersByHalf[1]++
		}
	}
	if !censored {
		r.serviceTimes.add(s.Finished.Sub(s.Sent))
	}
	r.slices.add(r.windowEnd-r.windowStart, intended-r.windowStart, latency, s.Outcome == protocols.Done)
	r.outages.add(intended, finished, censored)
	if inWindow {
		r.numOffered++
		r.sliceLatencies.add(r.windowEnd-r.windowStart, intended-r.windowStart, latency, r.maxLatency)
		if s.Retransmissions > 0 {
			r.numResent++
		}
		switch {
		case s.Outcome == protocols.Dropped && s.Stalled:
			r.numStalled++
		case s.Outcome == protocols.Dropped:
		case s.Stalled:
			_ = r.sendLag.RecordValue(0)
		default:
			_ = r.sendLag.RecordValue(min(max(int64(s.Sent-s.Intended), 0), r.maxLatency))
		}
	}
}

// serviceTimes summarises the times from sending a request to its answer, over the whole run.
type serviceTimes struct {
	count, sumMicros int64
	fastest          time.Duration
}

func (s *serviceTimes) add(d time.Duration) {
	if s.count == 0 || d < s.fastest {
		s.fastest = d
	}
	s.count++
	s.sumMicros += d.Microseconds()
}

func (c *classRecorder) add(o protocols.Outcome, latency, intended, finished, second int64, inWindow, doneInWindow, censored bool) {
	// RecordValue cannot fail: latency was clamped to the range.
	_ = c.currentSecondLatencies.RecordValue(latency)
	row := c.row(max(second, finished/Second))
	switch o {
	case protocols.Done:
		row.Committed++
	case protocols.Rejected:
		row.Committed++
		row.Rejected++
	case protocols.TimedOut:
		row.TimedOut++
	default:
		row.Failed++
	}
	if intended >= 0 {
		c.row(intended/Second).Offered++
	}
	if doneInWindow && !censored {
		c.summary.Committed++
		if o == protocols.Rejected {
			c.summary.Rejected++
		}
	}
	if !inWindow {
		return
	}
	_ = c.windowLatencies.RecordValue(latency)
	c.latencySum += latency
	c.maxLatency = max(c.maxLatency, latency)
	switch o {
	case protocols.TimedOut:
		c.summary.TimedOut++
		c.numCensored++
	case protocols.Dropped:
		c.summary.Failed++
		c.numCensored++
	}
}

// maxSeconds bounds the rows per class. The last row also counts all later seconds.
const maxSeconds = 1 << 17

func (c *classRecorder) row(second int64) *LoadRow {
	second = min(max(second, 0), maxSeconds-1)
	for int64(len(c.rows)) <= second {
		c.rows = append(c.rows, LoadRow{Second: len(c.rows), Class: c.name})
	}
	return &c.rows[second]
}

// flushSecond records the latencies of the current second, and then makes the given second the current one.
func (r *Recorder) flushSecond(next int64) {
	for _, c := range r.recorders {
		if c.currentSecondLatencies.TotalCount() == 0 {
			continue
		}
		row := c.row(r.currentSecond)
		q := quantiles(c.currentSecondLatencies, 500, 990, 1000)
		row.P50, row.P99, row.Max = q[0], q[1], q[2]
		if c != r.allClasses {
			r.writeHistogram(c.currentSecondLatencies, c.name, r.currentSecond*1000, (r.currentSecond+1)*1000)
		}
		c.currentSecondLatencies.Reset()
	}
	r.currentSecond = next
}

func (r *Recorder) writeHistogram(h *hdrhistogram.PackedHistogram, tag string, fromMS, toMS int64) {
	if strings.ContainsAny(tag, ", \r\n") { // the format cannot hold such a tag
		return
	}
	if tag != "" {
		fmt.Fprintf(&r.histogramLog, "Tag=%s,", tag)
	}
	from, to := float64(fromMS)/1000, float64(toMS)/1000
	fmt.Fprintf(&r.histogramLog, "%f,%f,%f,%s\n", from, to-from, float64(h.Max())/1e6, r.encoder.encode(h))
}

// Load holds the client-side measurements of one run.
type Load struct {
	// Total covers all classes together. Classes has one entry per class, in the configured order.
	Total      Class
	Classes    []Class
	OfferedTPS Fixed
	// Outcomes is the useful work that was completed in the window.
	Outcomes []WorkloadOutcome
	// StoryEvents are the events that were confirmed in the window.
	StoryEvents []StoryEvent
	// The field Offered counts the requests with an intended send time in the window, including requests that were never
	// submitted.
	Offered int64
	// MissesRate is set if the load varies over time and its rate during the window is far from the requested mean.
	MissesRate bool
	// UnlikeHalves is set if the two halves of the window are not comparable: the window covers whole cycles of a
	// periodic load or network, but each half does not.
	UnlikeHalves bool
	// Halves counts the requests committed in each half of the window. Backlog counts the requests that had arrived but
	// not ended at the start, middle and end of the window.
	Halves  [2]int64
	Backlog [3]int64
	Slices  Slices
	// SliceMedians holds the median latency of the requests that arrived in each slice, or 0 if none arrived.
	SliceMedians [len(Slices{})]Millis
	// Dispersion is the variance-to-mean ratio of the arrivals per second, over the whole seconds of the window. It is
	// nil if the window has no requests or is shorter than minDispersionSeconds.
	Dispersion *Fixed
	// Outages lists up to maxOutages outages of the measured window.
	Outages       []Outage
	longestOutage Millis
	// The field Stalled counts the requests of the window that could not be submitted because all clients were waiting
	// for an unresponsive system; see protocols.Sample.Stalled.
	Stalled int64
	// LagP99 is the 99th percentile of the delay from the intended to the actual send time. Requests that were delayed by
	// a stall (see Stalled) count as sent on time. LagP99 is None if no request was sent.
	LagP99 Millis
	// MeanService and MinService are the mean and the minimum time from sending a request to its answer, over the whole
	// run. They are 0 if no request was answered.
	MeanService, MinService time.Duration
	// Rows has one row per class and second. The totals (class "") come first, followed by each class in the order of
	// Classes. Within a class, rows are ordered by second.
	Rows []LoadRow
	// HLog is the content of latency.hlog.
	HLog []byte
	// Window is the latency histogram, in ns, of the measured window. It combines all request classes.
	Window *hdrhistogram.Histogram

	numResent int64 // requests of the window that their clients retransmitted
}

// Finish closes the recorder and returns its measurements.
func (r *Recorder) Finish() *Load {
	r.flushSecond(r.currentSecond + 1)
	l := &Load{Offered: r.numOffered, OfferedTPS: perSecond(r.numOffered, r.windowEnd-r.windowStart), Stalled: r.numStalled, LagP99: None, Window: r.allClasses.windowLatencies}
	if r.sendLag.TotalCount() > 0 {
		l.LagP99 = Millis(Quantile(r.sendLag, 990))
	}
	for i, name := range r.cfg.Outcomes {
		n := r.outcomeCounts[uint8(i+1)]
		l.Outcomes = append(l.Outcomes, WorkloadOutcome{Name: name, Count: n, PerS: perSecond(n, r.windowEnd-r.windowStart)})
	}
	for i, name := range r.cfg.StoryEvents {
		n := r.storyEventCounts[i]
		l.StoryEvents = append(l.StoryEvents, StoryEvent{Name: name, Count: n, PerS: perSecond(n, r.windowEnd-r.windowStart)})
	}
	l.Halves, l.Slices, l.numResent = r.answersByHalf, r.slices, r.numResent
	l.SliceMedians = r.sliceLatencies.medians()
	l.MeanService, l.MinService = time.Duration(r.serviceTimes.sumMicros/max(r.serviceTimes.count, 1))*time.Microsecond, r.serviceTimes.fastest
	l.Dispersion = r.dispersion()
	l.Outages = r.outages.finish(r.allClasses.rows)
	l.longestOutage = Millis(r.outages.longestOutage)
	for i := range l.Backlog {
		l.Backlog[i] = r.intendedCounts[i] - r.endedCounts[i]
	}
	seconds := 0
	for _, c := range r.recorders {
		seconds = max(seconds, len(c.rows))
	}
	for _, c := range r.recorders {
		if seconds > 0 {
			c.row(int64(seconds - 1))
		}
		l.Rows = append(l.Rows, c.rows...)
		c.summary.ThroughputTPS = perSecond(c.summary.Committed, r.windowEnd-r.windowStart)
		c.summary.LatencyMS = Summarise(c.windowLatencies, c.latencySum, c.maxLatency, c.numCensored)
		if c == r.allClasses {
			l.Total = c.summary
			continue
		}
		l.Classes = append(l.Classes, c.summary)
	}
	for _, c := range r.classes {
		if c.windowLatencies.TotalCount() > 0 {
			window := hdrhistogram.NewPacked(1, r.maxLatency, significantDigits)
			window.MergeFrom(c.windowLatencies)
			r.writeHistogram(window, windowTag+c.name, int64(r.windowStart/1e6), int64(r.windowEnd/1e6))
		}
	}
	l.HLog = r.histogramLog.Bytes()
	return l
}

// minDispersionSeconds is the shortest window for which the index of dispersion is computed.
const minDispersionSeconds = 10

func (r *Recorder) dispersion() *Fixed {
	first, last := (r.windowStart+Second-1)/Second, r.windowEnd/Second // [first, last)
	n := last - first
	if n < minDispersionSeconds || last > maxSeconds {
		return nil
	}
	var sum int64
	count := func(second int64) int64 {
		if second < int64(len(r.allClasses.rows)) {
			return r.allClasses.rows[second].Offered
		}
		return 0
	}
	for s := first; s < last; s++ {
		sum += count(s)
	}
	if sum == 0 {
		return nil
	}
	// The mean is sum/n, and the variance is the sum of (x - sum/n)^2, divided by n-1. In integer arithmetic, the ratio
	// of variance to mean is (n * sum of x^2 - sum^2) / ((n-1) * sum).
	var numerator, square, x big.Int
	for s := first; s < last; s++ {
		x.SetInt64(count(s))
		numerator.Add(&numerator, square.Mul(&x, &x))
	}
	numerator.Mul(&numerator, x.SetInt64(n))
	x.SetInt64(sum)
	numerator.Sub(&numerator, square.Mul(&x, &x))
	numerator.Mul(&numerator, x.SetInt64(1_000_000))
	x.SetInt64(n - 1)
	numerator.Div(&numerator, x.Mul(&x, square.SetInt64(sum)))
	f := Fixed(numerator.Int64())
	return &f
}

// perSecond returns the rate per second of count events in ns nanoseconds. It does not overflow, because a run has
// fewer than 9e9 requests.
func perSecond(count, ns int64) Fixed { return FixedRatio(count*Second, ns) }

// noLatency is the summary of an empty distribution.
var noLatency = Latency{Mean: None, P50: None, P95: None, P99: None, P999: None, Max: None}

// Summarise returns the summary of a histogram of latencies in nanoseconds. The parameters sum and maximum give the
// exact sum and maximum of the latencies, which the histogram only approximates.
func Summarise(h *hdrhistogram.Histogram, sum, maximum, censored int64) Latency {
	n := h.TotalCount()
	if n == 0 {
		return noLatency
	}
	q := Quantiles(h, 500, 950, 990, 999)
	at := func(i int) Millis { return Millis(min(q[i], maximum)) }
	return Latency{Mean: Millis(sum / n), P50: at(0), P95: at(1), P99: at(2), P999: at(3), Max: Millis(maximum), Count: n, Censored: censored}
}

// Quantile returns the value below which permille/1000 of the recorded values lie, to the precision of the histogram; 0
// if it is empty. The rank is computed with integers, so that the result is the same on every architecture.
func Quantile(h *hdrhistogram.Histogram, permille int64) int64 { return Quantiles(h, permille)[0] }

// Quantiles is like Quantile, but returns several quantiles.
func Quantiles(h *hdrhistogram.Histogram, permilles ...int64) []int64 {
	return quantiles(h, permilles...)
}

// histogram is a dense or a packed histogram.
type histogram interface {
	TotalCount() int64
	ValueAtPercentile(float64) int64
}

func quantiles(h histogram, permilles ...int64) []int64 {
	out := make([]int64, len(permilles))
	total := h.TotalCount()
	if total == 0 {
		return out
	}
	for i, permille := range permilles {
		// The histogram rounds the percentage to the nearest rank, so floating-point error cannot select a different rank.
		rank := max((total*permille+999)/1000, 1)
		out[i] = h.ValueAtPercentile(100 * float64(rank) / float64(total))
	}
	return out
}
