// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testprotocol"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// silentClient sends no messages and emits no events for the observers to check.
type silentClient struct{}

func (silentClient) Start(protocols.Env, protocols.Boot)                                {}
func (silentClient) Timeout(protocols.Timer)                                            {}
func (silentClient) Invoke(uint64, []byte)                                              {}
func (silentClient) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

// A protocol that answers no request must fail, even if its clients emit no events.
func TestRunWithoutClientEventsFailsLiveness(t *testing.T) {
	e := testprotocol.Unordered()
	e.NewClient = func(*protocols.Config) protocols.Client { return silentClient{} }
	c := Catalog()
	c.Registry = protocols.NewRegistry(e)
	s, err := scenario.Parse("test.yaml", []byte("{protocol: unordered, clients: 3, duration: 100ms, workload: {app: micro, kind: closed}}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	out, err := Sim(context.Background(), c, s, Options{})
	require.NoError(t, err)
	state, reason := out.Result.Judge()
	require.Equal(t, result.NoProgress, state)
	require.Contains(t, reason, "none of 3 requests was answered")
}
