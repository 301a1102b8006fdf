// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	releaseWithoutDevices = "d313ee95"
	// releaseSourceVariable is an environment variable that can name a checkout of releaseWithoutDevices. A checkout at a
	// fixed path lets reruns use Go's build cache.
	releaseSourceVariable = "EDGEBFT_TEST_RELEASE_SOURCE"

	callerCount     = 8
	appendsPerValue = 50
)

func TestReleasedApplicationUpgradesUnderLoad(t *testing.T) {
	testenv.Long(t)
	released, current := buildReleasedApplication(t)
	for protocol, gatewayFirst := range map[string]bool{"quorum": true, "chain": false, "rbft": true, "xpaxos": false} {
		t.Run(protocol, func(t *testing.T) {
			dir := t.TempDir()
			store := binaryRunner{t, dir, filepath.Join(dir, "store")}
			require.NoError(t, os.Link(released, store.binary))
			t.Cleanup(func() { store.mustRun("cluster down --purge edge") })
			store.mustRun("cluster up edge --wait 2m --workload store --protocol " + protocol)
			load := startIdempotentLoad(t, store.startGateway("edge/clients-0"))
			require.False(t, load.isBatched())

			require.NoError(t, os.Remove(store.binary))
			require.NoError(t, os.Link(current, store.binary))
			if gatewayFirst {
				load.replaceGateway(store)
				require.False(t, load.isBatched(), "the released replicas cannot execute batches")
			}
			t.Log(store.mustRun("cluster upgrade edge --wait 2m"))
			require.Contains(t, store.mustRun("cluster status edge"), fmt.Sprint("cluster version ", epoch.MaxVersion()))
			if !gatewayFirst {
				require.False(t, load.isBatched())
				load.replaceGateway(store)
			}
			testenv.Eventually(t, "the gateway batches", load.isBatched)

			gateway := load.gateway.Load()
			require.Equal(t, "ok a", store.enrolDevice("meter-1", gateway)("append reading a"))
			load.stopAndVerify()
			gateway.kill()
			require.Contains(t, gateway.log.String(), "resending operations that were in flight")
		})
	}
}

// buildReleasedApplication generates the release's example, and builds it against the release and against this tree.
func buildReleasedApplication(t *testing.T) (released, current string) {
	tree, err := filepath.Abs("../..")
	require.NoError(t, err)
	source, module := os.Getenv(releaseSourceVariable), t.TempDir()
	if source == "" {
		source = t.TempDir()
		binaryRunner{t, tree, "git"}.mustRun("clone --shared --no-checkout . " + source)
		binaryRunner{t, source, "git"}.mustRun("checkout " + releaseWithoutDevices)
	}
	released, current = filepath.Join(module, "released"), filepath.Join(module, "current")
	testenv.RunGo(t, source, nil, "run", "./cmd/edgebft", "new", "application", "store", module, "--edgebft", source)
	testenv.RunGo(t, module, nil, "build", "-ldflags=-w", "-o", released, ".")
	testenv.RunGo(t, module, nil, "mod", "edit", "-replace", "github.com/edgebft/edgebft="+tree)
	testenv.RunGo(t, module, nil, "build", "-mod=mod", "-ldflags=-w", "-o", current, ".")
	testenv.RunGo(t, module, nil, "build", "./...")
	return released, current
}

// idempotentLoad sends requests with idempotency keys. Each caller appends to its own values, so the length of a result
// shows how many appends were executed.
type idempotentLoad struct {
	t           *testing.T
	gateway     atomic.Pointer[gatewayProcess]
	callers     *errgroup.Group
	ctx         context.Context // ends with the first error of a caller
	resultCount atomic.Int64
	stopped     atomic.Bool
}

func startIdempotentLoad(t *testing.T, gateway *gatewayProcess) *idempotentLoad {
	l := &idempotentLoad{t: t}
	l.gateway.Store(gateway)
	l.callers, l.ctx = errgroup.WithContext(t.Context())
	for caller := range callerCount {
		l.callers.Go(func() error { return l.run(caller) })
	}
	return l
}

// run appends until the load stops. It then repeats every idempotency key, and reads every value.
func (l *idempotentLoad) run(caller int) error {
	name := func(n int) string { return fmt.Sprint(caller, "/", n/appendsPerValue) }
	result := func(n int) string { return "ok " + strings.Repeat("x", n%appendsPerValue+1) }
	send := func(n int, replay bool) error {
		return l.expect(fmt.Sprint(caller, "-", n), "append "+name(n)+" x", result(n), replay)
	}
	sent := 0
	for ; !l.stopped.Load(); sent++ {
		if err := send(sent, false); err != nil {
			return err
		}
		l.resultCount.Add(1)
	}
	for n := range sent {
		err := send(n, true)
		if err == nil && (n == sent-1 || name(n) != name(n+1)) {
			err = l.expect("get-"+name(n), "get "+name(n), result(n), false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *idempotentLoad) expect(key, op, want string, replay bool) error {
	r, err := l.invoke(key, op)
	if err == nil && (r.status != http.StatusOK || r.body != want || replay && !r.replayed) {
		return fmt.Errorf("key %s: got %+v, want %q (replay: %t)", key, r, want, replay)
	}
	return err
}

// invoke retries an operation until the response is final.
func (l *idempotentLoad) invoke(key, op string) (gatewayResponse, error) {
	ctx, cancel := context.WithTimeout(l.ctx, testenv.Hang)
	defer cancel()
	for {
		r, err := l.gateway.Load().send(ctx, "/v1/invoke", op, http.Header{"Idempotency-Key": {key}})
		if err == nil && r.status != http.StatusServiceUnavailable && r.status != http.StatusGatewayTimeout {
			return r, nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return r, fmt.Errorf("key %s: last response %+v, error %v: %w", key, r, err, context.Cause(ctx))
		}
	}
}

// isBatched reports whether the gateway batches operations. It waits for 200 more results, and checks whether the
// replicas needed fewer requests than results.
func (l *idempotentLoad) isBatched() bool {
	const results = 200
	applied := l.fetchAppliedCount()
	// Wait for one extra result per caller, because the count in applied may already include each caller's pending
	// operation.
	target := l.resultCount.Load() + callerCount + results
	testenv.Eventually(l.t, "the callers get results", func() bool {
		require.NoError(l.t, context.Cause(l.ctx))
		return l.resultCount.Load() >= target
	})
	answered := l.resultCount.Load() - target + results
	return l.fetchAppliedCount()-applied < answered
}

func (l *idempotentLoad) fetchAppliedCount() int64 {
	r, err := l.invoke(rand.Text(), "\x00edgebft/proof absent")
	require.NoError(l.t, err)
	require.Equal(l.t, http.StatusOK, r.status, r.body)
	var proof struct{ Applied int64 }
	require.NoError(l.t, json.Unmarshal([]byte(r.body), &proof), r.body)
	return proof.Applied
}

// replaceGateway pauses the replicas, so that operations stay in flight, and kills the gateway. It then resumes the
// replicas and starts a new gateway from the installed binary.
func (l *idempotentLoad) replaceGateway(store binaryRunner) {
	fault := func(kind string) {
		for replica := range 3 {
			store.mustRun(fmt.Sprintf("cluster fault %s %d edge", kind, replica))
		}
	}
	fault("pause")
	l.gateway.Load().kill()
	l.t.Logf("the released gateway answered %d keys", l.resultCount.Load())
	fault("resume")
	l.gateway.Store(store.startGateway("edge/clients-0"))
}

func (l *idempotentLoad) stopAndVerify() {
	l.stopped.Store(true)
	require.NoError(l.t, l.callers.Wait())
	l.t.Logf("%d keys executed once and replayed", l.resultCount.Load())
}
