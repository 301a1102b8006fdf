// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// watchedRequest is an open request whose timers fire as time passes. It records when each replica last got a copy.
type watchedRequest struct {
	Retry
	env        *clientEnv
	lastCopyAt [4]protocols.Time
	// answerProbe is called after each probe.
	answerProbe func()
}

func (w *watchedRequest) advanceTo(end protocols.Time) {
	for w.env.timerDue <= end {
		w.env.now, w.env.probed = max(w.env.now, w.env.timerDue), false
		if w.Postpone(protocols.Timer{}) {
			continue
		}
		for _, id := range w.OnTimeout(protocols.Timer{}, protocols.Group{0}) {
			w.lastCopyAt[id] = w.env.now
		}
		if w.env.probed {
			w.answerProbe()
		}
	}
	w.env.now = end
}

func drawBusy(t *rapid.T, round uint32) *Busy {
	flags := rapid.IntRange(0, 31).Draw(t, "flags")
	return &Busy{
		Round: round, Stalled: flags&1 != 0, Final: flags&2 != 0, Held: flags&4 != 0, Leads: flags&8 != 0, Full: flags&16 != 0,
	}
}

// Replica 0 is Byzantine, and sends any answer at any time. The others answer probes with any flags, either at once or
// not at all. The other requests of the process complete at any pace. Only the backstop reaches replicas 1 to 3,
// because the client offers only replica 0 for its ordinary retransmissions.
func TestNoAnswerOrCompletionPostponesTheBackstop(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		maxWait := rapid.SampledFrom([]time.Duration{500 * ms, 2 * time.Second, 8 * time.Second}).Draw(t, "max")
		cfg := Config{
			Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: maxWait, Need: 2, Reports: true, Host: new(Host),
			Strict: rapid.Bool().Draw(t, "strict"), FirstCopySuffices: rapid.Bool().Draw(t, "first copy suffices"),
		}
		period := 4 * maxWait
		if cfg.FirstCopySuffices {
			period = 8 * maxWait
		}
		w := &watchedRequest{env: &clientEnv{rand: rand.New(rand.NewPCG(1, 2))}}
		w.Retry, w.answerProbe = NewRetry(w.env, cfg), func() {
			for _, id := range cfg.Replicas[1:rapid.SampledFrom([]int{1, 4, 4}).Draw(t, "answering")] {
				w.OnBusy(id, drawBusy(t, w.Round()))
			}
		}
		w.usualLatency = time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "usual latency"))
		cfg.Host.requestCount = rapid.Uint64Range(0, 1).Draw(t, "not a sample")
		w.Start(0, 0, 0)
		if rapid.Bool().Draw(t, "an earlier request completed between the answers to its probe") {
			w.sendProbe(0)
			w.OnBusy(1, &Busy{Round: w.Round()})
			w.Stop(false)
			w.Start(0, 0, 0)
		}
		otherEnv := &clientEnv{rand: w.env.rand}
		other := NewRetry(otherEnv, cfg)

		for end := protocols.Time(3 * period); w.env.now < end; {
			w.advanceTo(w.env.now.Add(maxWait / time.Duration(rapid.IntRange(1, 16).Draw(t, "pace"))))
			switch rapid.IntRange(0, 5).Draw(t, "action") {
			case 0:
				w.OnBusy(0, drawBusy(t, rapid.Uint32Range(0, w.Round()+1).Draw(t, "round")))
			case 1:
				w.OnBusy(rapid.SampledFrom(cfg.Replicas).Draw(t, "sender"), drawBusy(t, 0))
			case 2:
				w.Redirect(0)
			default:
				otherEnv.now = protocols.Time(rapid.Int64Range(0, int64(w.env.now)).Draw(t, "start of another request"))
				other.Start(1, 0, 0)
				otherEnv.now = w.env.now
				other.Stop(true)
			}
			for id, at := range w.lastCopyAt {
				require.LessOrEqual(t, w.env.now.Sub(at), period, "replica %d", id)
			}
		}
	})
}

func TestLateAnswerCannotCompleteTheProbeOfAnEarlierRequest(t *testing.T) {
	env := &clientEnv{rand: rand.New(rand.NewPCG(1, 2))}
	r := NewRetry(env, Config{Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: 8 * time.Second, Need: 2})
	r.Start(1, 0, 0)
	r.OnTimeout(protocols.Timer{Arg: 1}, nil)
	require.True(t, env.probed)
	r.OnBusy(1, &Busy{Timestamp: 1, Round: 1})
	r.Stop(true)

	r.Start(2, 0, 0)
	env.now = protocols.Time(8 * time.Second)
	r.OnBusy(0, &Busy{Timestamp: 2, Round: 1})
	require.Equal(t, 24*time.Second, r.untilBackstop())
}

func TestBackstopSkipsAReplicaOnlyWhileItsCopyIsQueued(t *testing.T) {
	w := &watchedRequest{env: &clientEnv{rand: rand.New(rand.NewPCG(1, 2)), queuedUntil: 40 * time.Second}}
	w.Retry, w.answerProbe = NewRetry(w.env, Config{
		Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: 8 * time.Second, Need: 2, Reports: true,
	}), func() {}
	w.Start(0, protocols.Nobody, 0)
	w.advanceTo(protocols.Time(63 * time.Second))
	require.Zero(t, w.lastCopyAt[1])
	w.advanceTo(protocols.Time(64 * time.Second))
	require.EqualValues(t, 64*time.Second, w.lastCopyAt[1])
}

func TestBackstopAllowsForTheRoundTripOfAQuorum(t *testing.T) {
	r := NewRetry(new(clientEnv), Config{Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: 8 * time.Second, Need: 2})
	r.Start(0, 0, 0)
	require.Equal(t, 32*time.Second, r.untilBackstop())
	r.rtt.estimate = time.Second
	require.Equal(t, 4*64*time.Second, r.untilBackstop())
}
