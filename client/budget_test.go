// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// awaitStatus waits until "cluster status --check" passes and prints the given text, and returns its warnings.
func (c cluster) awaitStatus(text string) (warnings string) {
	c.t.Helper()
	testenv.Eventually(c.t, "the status shows "+text, func() bool {
		cmd := c.command("cluster status --check")
		out, err := cmd.Output()
		warnings = fmt.Sprint(cmd.Stderr)
		return err == nil && strings.Contains(string(out), text)
	})
	return warnings
}

func (c cluster) metricsURL(name string) string {
	n, err := node.LoadNode(c.path(name + "/node.yaml"))
	require.NoError(c.t, err)
	return "http://" + n.Metrics
}

func (c cluster) replicaMetrics() string {
	response, err := http.Get(c.metricsURL("replica-0") + "/metrics")
	require.NoError(c.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(c.t, err)
	return string(text)
}

func TestStoreBudgetHoldsOnAllNodes(t *testing.T) {
	runForProtocols(t, "chain", func(t *testing.T, protocol string) {
		t.Parallel()
		const accepted, refused = "200", "200 " + statemachine.BudgetResult
		value := strings.Repeat("x", 4000)
		c := startCluster(t, "--workload pairs --relays 1 --protocol "+protocol)
		require.Empty(t, c.awaitStatus("0 % of its budget of 512.0 MiB"))
		sensor := c.enrol(1)[0]
		c.run("cluster upgrade --set state_budget=10KiB")
		c.awaitStatus("of its budget of 10.0 KiB")

		c.run("cluster identity add edgebft-cluster clients-1")
		writer, g := dial(t, c.path("clients-1")), c.startGateway("")
		require.Equal(t, accepted, g.post("", "a="+value))
		require.Equal(t, accepted, g.post("", "b="+value))
		require.Equal(t, refused, g.post("", "c="+value))
		require.Equal(t, refused, g.send(sensor.signedRequest(1, "c="+value)))
		require.Contains(t, c.awaitStatus("99 % of its budget"), "cluster upgrade edgebft-cluster --set state_budget=")
		require.Regexp(t, `\nedgebft_state_budget_bytes\{.*\} 10240\n`, c.replicaMetrics())
		enrol := fmt.Sprintf("cluster device enrol --name late --key %x", newSensor("late", "").key.Public())
		require.Contains(t, c.runExpectingFailure(enrol), "would exceed the state's budget")
		require.Equal(t, accepted, strings.TrimSpace(g.send(sensor.signedRequest(2, "b="))))

		c.run("cluster upgrade --set state_budget=20KiB")
		require.Equal(t, accepted, g.post("", "d="+value))
		require.Equal(t, accepted, g.post("", "e="+value))
		c.run(enrol)

		// A replay or a follower that applied another epoch's budget would store c, or would miss e.
		c.run("cluster down")
		c.run("cluster up")
		reader, err := client.NewReader(c.path(""), c.metricsURL("relay-0"))
		require.NoError(t, err)
		testenv.Eventually(t, "the relay proves the last write", func() bool {
			got, _, err := reader.Get(t.Context(), "e")
			return err == nil && string(got) == value
		})
		got, _, err := reader.Get(timeoutContext(t), "c")
		require.NoError(t, err)
		require.Nil(t, got)
		proof, err := writer.Prove(timeoutContext(t), "c")
		require.NoError(t, err)
		require.Nil(t, proof.Value)

		restored := c.restoredCopy()
		restored.awaitStatus("of its budget of 20.0 KiB")
		result, err := dial(t, restored.path("clients-0")).Invoke(timeoutContext(t), []byte("f="+value+value))
		require.NoError(t, err)
		require.Equal(t, statemachine.BudgetResult, string(result))
	})
}

// restoredCopy takes a backup, and starts a cluster from it.
func (c cluster) restoredCopy() cluster {
	file := filepath.Join(c.dir, "state.backup")
	c.run("cluster backup edgebft-cluster " + file)
	restored := cluster{c.t, c.t.TempDir()}
	restored.run("cluster restore " + file + " edgebft-cluster --cluster " + c.path(""))
	c.t.Cleanup(func() { restored.run("cluster down") })
	restored.run("cluster up")
	return restored
}

func TestExistingStoreHasNoBudgetUntilOneIsSet(t *testing.T) {
	testenv.Campaign(t)
	t.Parallel()
	c := startCluster(t, "--workload pairs --protocol rbft --cluster-version 6")
	_, err := dial(t, c.path("clients-0")).Invoke(timeoutContext(t), []byte("a=1"))
	require.NoError(t, err)
	require.Contains(t, c.runExpectingFailure("cluster upgrade --set state_budget=1GiB"), "needs cluster version 7")
	c.run("cluster upgrade")
	c.awaitStatus("without a budget")
	require.NotContains(t, c.replicaMetrics(), "\nedgebft_state_budget_bytes")
	c.restoredCopy().awaitStatus("without a budget")

	c.run("cluster upgrade --set state_budget=1GiB")
	c.awaitStatus("of its budget of 1024.0 MiB")
	remove := c.command("cluster upgrade --set state_budget=0")
	require.NoError(t, remove.Run())
	require.Contains(t, fmt.Sprint(remove.Stderr), "can now outgrow")
	c.awaitStatus("without a budget")
}

func TestOnlyNewStoresGetADefaultBudget(t *testing.T) {
	for _, c := range []struct {
		flags      string
		hasDefault bool
		set, error string
	}{
		{"--workload pairs", true, "-1MiB", "cannot be negative"},
		{"--workload store-puts", true, "512", "has no unit"},
		{"--workload pairs --cluster-version 6", false, "1GiB", "needs cluster version 7"},
		{"--workload counter", false, "1GiB", "not built on the store"},
		{"--workload market", false, "1GiB", "edgebft portal param state_budget"},
	} {
		dir := cluster{t, t.TempDir()}
		dir.run("cluster init --protocol rbft " + c.flags)
		text, err := os.ReadFile(dir.path(node.ClusterFile))
		require.NoError(t, err)
		require.Equal(t, c.hasDefault, strings.Contains(string(text), "initial_state_budget"), c.flags)
		require.Contains(t, dir.runExpectingFailure("cluster upgrade --set state_budget="+c.set), c.error)
	}
}

func TestReplicaRejectsAnEditedBudget(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startCluster(t, "--workload pairs --protocol rbft")
	c.run("cluster down")
	text, err := os.ReadFile(c.path(node.ClusterFile))
	require.NoError(t, err)
	edited := strings.Replace(string(text), "initial_state_budget: ", "initial_state_budget: 1", 1)
	require.NoError(t, os.WriteFile(c.path(node.ClusterFile), []byte(edited), 0o600))
	require.Contains(t, c.runExpectingFailure("cluster up"), "initial_state_budget")
}
