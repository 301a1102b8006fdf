// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/internal/server/keystore"
	"github.com/edgebft/edgebft/protocols"
)

func TestPipelineBatchesWithdrawsAndResendsDeferredOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, results := make(chan keystore.Request, 1), make(chan []byte)
		p := newPipeline(nil, 1, func() bool { return true }, nil, func(r keystore.Request) (protocols.Completion, error) {
			requests <- r
			return protocols.Completion{Result: <-results}, nil
		})
		invoke := func(ctx context.Context, op string, key *keystore.Key) chan string {
			outcome := make(chan string, 1)
			go func() {
				switch result, err := p.invoke(ctx, &operation{op: []byte(op), key: key}); {
				case errors.Is(err, clusterclient.ErrOutcomeUnknown):
					outcome <- "unknown"
				case err != nil:
					outcome <- "not sent"
				default:
					outcome <- string(result)
				}
			}()
			synctest.Wait()
			return outcome
		}
		impatient, cancel := context.WithCancel(t.Context())
		first, a, withdrawn := invoke(impatient, "first", nil), invoke(t.Context(), "a", nil), invoke(impatient, "w", nil)
		b, c := invoke(t.Context(), "b", &keystore.Key{Name: "k"}), invoke(t.Context(), "c", nil)
		cancel()
		require.Equal(t, []string{"unknown", "not sent"}, []string{<-first, <-withdrawn})
		for _, step := range []struct {
			want   keystore.Request
			result []byte
		}{
			{keystore.Request{Op: []byte("first"), Count: 1}, []byte{}},
			{
				keystore.Request{
					Op: opbatch.Encode([][]byte{{'a'}, {'b'}, {'c'}}), Count: 3, Keys: []keystore.Key{{Name: "k", Position: 1}},
				},
				opbatch.Reply{}.Add([]byte{}).Add(nil).Add(nil),
			},
			{keystore.Request{Op: []byte("b"), Count: 1, Keys: []keystore.Key{{Name: "k"}}}, []byte("B")},
			{keystore.Request{Op: []byte("c"), Count: 1}, []byte("C")},
		} {
			require.Equal(t, step.want, <-requests)
			results <- step.result
		}
		require.Equal(t, []string{"", "B", "C"}, []string{<-a, <-b, <-c})
	})
}

func TestPipelineKeepsTheBundleInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, sentAt := time.Now(), make(chan time.Duration, 3)
		interval := func() time.Duration { return time.Second }
		p := newPipeline(nil, 1, func() bool { return true }, interval, func(keystore.Request) (protocols.Completion, error) {
			sentAt <- time.Since(start)
			return protocols.Completion{Result: []byte{}}, nil
		})
		for i := range cap(sentAt) {
			_, err := p.invoke(t.Context(), &operation{op: []byte("a")})
			require.NoError(t, err)
			require.Equal(t, time.Duration(i)*time.Second, <-sentAt)
		}
	})
}

func TestPipelineSendsNothingAfterTheTimeout(t *testing.T) {
	p := newPipeline(nil, 1, func() bool { return true }, nil, func(keystore.Request) (protocols.Completion, error) {
		return protocols.Completion{Result: []byte{}}, nil
	})
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	o := new(operation)
	_, err := p.invoke(expired, o)
	require.False(t, o.sent)
	require.Equal(t, context.Canceled, err)
}
