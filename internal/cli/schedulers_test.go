// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// jobArraySuite has enough cells to give work to each of eight shards.
const jobArraySuite = `suite: array
base: {protocol: pbft, workload: {app: micro, kind: closed}, window: {warmup: 10ms, measure: 50ms, cooldown: 10ms}}
matrix: {clients: [2, 4], f: [1, 2], seed: {count: 8}}
`

// readIndexesAndSummaries returns the indexes and summaries of a directory of results by name.
func readIndexesAndSummaries(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, pattern := range []string{"index.*", "cells/*/summary.json"} {
		names, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(t, err)
		for _, name := range names {
			data, err := os.ReadFile(name)
			require.NoError(t, err)
			rel, err := filepath.Rel(dir, name)
			require.NoError(t, err)
			out[rel] = string(data)
		}
	}
	return out
}

// kubernetesJob holds the fields of the Job manifest that the test checks.
type kubernetesJob struct {
	Kind string
	Spec struct {
		Completions          int
		BackoffLimitPerIndex *int `yaml:"backoffLimitPerIndex"`
		PodFailurePolicy     struct {
			Rules []struct {
				Action      string
				OnExitCodes struct {
					ContainerName string `yaml:"containerName"`
					Values        []int
				} `yaml:"onExitCodes"`
			}
		} `yaml:"podFailurePolicy"`
		Template struct {
			Spec struct {
				RestartPolicy string `yaml:"restartPolicy"`
				Containers    []struct {
					Name string
					Args []string
				}
			}
		}
	}
}

// The Indexed Job passes valid flags, runs one shard per pod, and skips retries for exactly the exit codes that a retry
// cannot change.
func TestKubernetesJob(t *testing.T) {
	testenv.Slow(t)
	text, err := os.ReadFile("../../deploy/kubernetes/sweep.yaml")
	require.NoError(t, err)
	var job kubernetesJob
	for d := yaml.NewDecoder(bytes.NewReader(text)); job.Kind != "Job"; {
		job = kubernetesJob{}
		require.NoError(t, d.Decode(&job), "no job in the file")
	}
	require.Equal(t, "Never", job.Spec.Template.Spec.RestartPolicy, "required by podFailurePolicy")
	require.NotNil(t, job.Spec.BackoffLimitPerIndex, "required by FailIndex")
	main := job.Spec.Template.Spec.Containers[0]
	var final []int
	for _, m := range exit.Meanings() {
		if m.Retry == "no" || m.Retry == "with a larger budget" {
			final = append(final, m.Code)
		}
	}
	found := false
	for _, r := range job.Spec.PodFailurePolicy.Rules {
		if r.Action == "FailIndex" {
			found = true
			require.Equal(t, final, r.OnExitCodes.Values)
			require.Equal(t, main.Name, r.OnExitCodes.ContainerName)
		}
	}
	require.True(t, found)
	require.Contains(t, main.Args, fmt.Sprintf("auto/%d", job.Spec.Completions))

	dir := t.TempDir()
	due := func(args []string, env ...string) (ids []string) {
		cmd := testenv.Command(t, binary(t), append(args, "--results", dir, "--dry-run", "--json")...)
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.Output()
		require.NoError(t, err, "%v", args)
		var cells []struct{ Cell string }
		require.NoError(t, json.Unmarshal(out, &cells))
		for _, c := range cells {
			ids = append(ids, c.Cell)
		}
		return ids
	}
	var together []string
	for i := range job.Spec.Completions {
		together = append(together, due(main.Args, fmt.Sprintf("JOB_COMPLETION_INDEX=%d", i))...)
	}
	require.ElementsMatch(t, due(main.Args[:2]), together, "the pods run every cell once")
}

// slurmConf configures one machine as both controller and compute node. All daemons listen only on loopback.
const slurmConf = `ClusterName=edgebft
SlurmctldHost=localhost(127.0.0.1)
SlurmctldPort=%[2]d
SlurmdPort=%[3]d
SlurmUser=root
SlurmdUser=root
AuthType=auth/munge
AuthInfo=socket=%[1]s/munge.sock
CryptoType=crypto/munge
StateSaveLocation=%[1]s/state
SlurmdSpoolDir=%[1]s/spool
SlurmctldPidFile=%[1]s/slurmctld.pid
SlurmdPidFile=%[1]s/slurmd.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
SlurmdParameters=config_overrides
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
CommunicationParameters=NoCtldInAddrAny,NoInAddrAny
NodeName=localhost NodeHostname=%[4]s NodeAddr=127.0.0.1 CPUs=%[5]d RealMemory=4096 State=UNKNOWN
PartitionName=all Nodes=localhost Default=YES MaxTime=INFINITE State=UP
`

// startSlurm starts a single-machine Slurm cluster, and returns a function that runs Slurm commands against it.
func startSlurm(t *testing.T, ctx context.Context, dir string) func(name string, args ...string) string {
	t.Helper()
	for _, program := range []string{"munged", "slurmctld", "slurmd", "sbatch"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("Slurm is not installed (%v); as root on Debian: apt-get install slurmctld slurmd slurm-client munge", err)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("slurmd needs root to start jobs as their users")
	}
	key := make([]byte, 1024)
	_, err := rand.Read(key)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), key, 0o400))
	for _, name := range []string{"state", "spool"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o755))
	}
	free, err := ports.Free("127.0.0.1", 2)
	require.NoError(t, err)
	host, err := os.Hostname()
	require.NoError(t, err)
	host, _, _ = strings.Cut(host, ".")
	conf := filepath.Join(dir, "slurm.conf")
	require.NoError(t, os.WriteFile(conf, fmt.Appendf(nil, slurmConf, dir, free[0], free[1], host, 2), 0o644))
	env := append(os.Environ(), "SLURM_CONF="+conf, "EDGEBFT="+binary(t))
	for _, args := range [][]string{
		{"munged", "--foreground", "--force", "--socket=" + dir + "/munge.sock", "--key-file=" + dir + "/key", "--log-file=" + dir + "/munge.log", "--pid-file=" + dir + "/munge.pid", "--seed-file=" + dir + "/seed"},
		{"slurmctld", "-D", "-f", conf},
		{"slurmd", "-D", "-f", conf, "-N", "localhost"},
	} {
		log, err := os.Create(filepath.Join(dir, args[0]+".log"))
		require.NoError(t, err)
		cmd := testenv.Command(t, args[0], args[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = env, log, log
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			_ = cmd.Wait() // the exit status is irrelevant
			if t.Failed() {
				text, _ := os.ReadFile(log.Name())
				t.Logf("%s: %s", args[0], text)
			}
			log.Close()
		})
		if args[0] == "munged" {
			pollUntil(t, ctx, "munged has no socket", func() bool {
				_, err := os.Stat(filepath.Join(dir, "munge.sock"))
				return err == nil
			})
		}
	}
	call := func(name string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, name, args...)
		cmd.Env, cmd.Dir = env, dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	pollUntil(t, ctx, "the node is not idle", func() bool {
		out, err := call("sinfo", "--noheader", "--format=%T")
		return err == nil && strings.TrimSpace(out) == "idle"
	})
	return func(name string, args ...string) string {
		t.Helper()
		out, err := call(name, args...)
		require.NoError(t, err, "%s %v: %s", name, args, out)
		return out
	}
}

// pollUntil polls until done returns true, and fails the test if ctx ends first.
func pollUntil(t *testing.T, ctx context.Context, failureMessage string, done func() bool) {
	t.Helper()
	for !done() {
		select {
		case <-ctx.Done():
			require.Fail(t, failureMessage)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// A job array of 8 tasks on a real Slurm cluster produces the same index and summaries as a single process, byte for
// byte.
func TestSlurmArray(t *testing.T) {
	testenv.Needs(t, "Slurm")
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	dir := t.TempDir()
	run := startSlurm(t, ctx, dir)
	suite := filepath.Join(dir, "array.yaml")
	require.NoError(t, os.WriteFile(suite, []byte(jobArraySuite), 0o644))
	script, err := filepath.Abs("../../deploy/slurm/sweep.sh")
	require.NoError(t, err)

	job := strings.TrimSpace(run("sbatch", "--parsable", script, suite))
	pollUntil(t, ctx, "the array does not end", func() bool { return run("squeue", "--noheader", "--jobs="+job) == "" })
	tasks := run("scontrol", "--oneliner", "show", "job", job)
	require.Equal(t, 8, strings.Count(tasks, "JobState=COMPLETED"), tasks)
	require.Equal(t, 8, strings.Count(tasks, " ExitCode=0:0"), tasks)
	require.Contains(t, tasks, " MinMemoryCPU=2G ")
	require.Contains(t, tasks, " TimeLimit=04:00:00 ")

	one := filepath.Join(dir, "one")
	out, err := testenv.Command(t, binary(t), "sweep", suite, "--results", one, "--no-figures", "-q").CombinedOutput()
	require.NoError(t, err, "%s", out)
	want, got := readIndexesAndSummaries(t, filepath.Join(one, "array")), readIndexesAndSummaries(t, filepath.Join(dir, "results", "array"))
	require.Len(t, want, 2+32)
	require.Equal(t, want, got)
	logs, err := filepath.Glob(filepath.Join(dir, "edgebft-"+job+"-*.log"))
	require.NoError(t, err)
	require.Len(t, logs, 8)
	t.Logf("8 tasks of job %s: %d files match the single-process run", job, len(got))

	// A task that fails with a file system error is requeued.
	job = strings.TrimSpace(run("sbatch", "--parsable", "--array=0-0", script, suite, "--results", suite))
	pollUntil(t, ctx, "the failed task is not requeued", func() bool {
		return strings.Contains(run("scontrol", "--oneliner", "show", "job", job), " Restarts=1 ")
	})
	run("scancel", job)

	// Only the failed task of an array is requeued. The test fails the last task, which shares its job ID with the array.
	program := filepath.Join(dir, "program")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n[ \"$SLURM_ARRAY_TASK_ID\" != 3 ]\n"), 0o755))
	job = strings.TrimSpace(run("sbatch", "--parsable", "--array=0-3%1", "--export=ALL,EDGEBFT="+program, script, suite))
	pollUntil(t, ctx, "the failed task is not requeued", func() bool {
		tasks = run("scontrol", "--oneliner", "show", "job", job)
		return strings.Contains(tasks, " Restarts=1 ")
	})
	require.Equal(t, 1, strings.Count(tasks, " Restarts=1 "), tasks)
	require.Equal(t, 3, strings.Count(tasks, "JobState=COMPLETED"), tasks)
	run("scancel", job)
}

// The Slurm script uses only one memory option, because the memory options of sbatch are mutually exclusive.
func TestSlurmScriptNamesOneMemoryOption(t *testing.T) {
	script, err := os.ReadFile("../../deploy/slurm/sweep.sh")
	require.NoError(t, err)
	require.Equal(t, strings.Count(string(script), "--mem"), strings.Count(string(script), "--mem-per-cpu="))
}
