// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// pageRunner runs the commands of one page of a release's documentation, in an empty directory.
type pageRunner struct {
	*testing.T
	dir, programsDir string
	// replacements maps the page's placeholders to their replacements.
	replacements map[string]string
	// portal is the URL of the running portal, or empty.
	portal string
	// servers are the jobs that run until stopServers is called. outcomeWaiters wait for auctions and verdicts;
	// stopServers calls them before it stops the jobs.
	servers        []*shellJob
	outcomeWaiters []func()
	// edgeClusterRunning is set while the cluster "edge" runs.
	edgeClusterRunning bool
	// servicePostJob is the last "service post" job. proposalLine is the command line that is waiting for approvals.
	servicePostJob *shellJob
	proposalLine   string
}

// shellJob is a command line that was started. Its stdout and stderr go to the file log.
type shellJob struct {
	line, log string
	cmd       *exec.Cmd
	done      chan struct{}
}

func (j *shellJob) output() string {
	text, _ := os.ReadFile(j.log)
	return string(text)
}

func (j *shellJob) hasExited() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

func newPageRunner(t *testing.T) *pageRunner {
	testenv.Program(t, "edgebftd")
	dir, err := os.MkdirTemp("", "page") // the test's name would make the paths of control sockets too long
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	return &pageRunner{T: t, dir: dir, programsDir: filepath.Dir(binary(t)), replacements: map[string]string{
		"/mnt/usb/edge-$(date +%F)": "edge-2027-01-31",
		// adaptToLocalhost later replaces these IP addresses with loopback addresses.
		"replica-0,replica-1,replica-2,replica-3": "192.168.0.1,192.168.0.2,192.168.0.3,192.168.0.4",
		"HOST1,HOST2,HOST3,HOST4":                 "192.168.0.1,192.168.0.2,192.168.0.3,192.168.0.4",
		"/run/camera.jpg":                         "camera.jpg",
		"--key admin.key":                         "--key shop/keys/administrator-0.key",
	}}
}

func (r *pageRunner) runLines(lines []string) {
	defer r.stopClusters()
	defer r.stopServers()
	if slices.ContainsFunc(lines, regexp.MustCompile(`cluster upgrade.* --rules`).MatchString) {
		// A new cluster would have no upgrade to approve, so start it at version 1, as COMPATIBILITY.md advises.
		r.replacements["cluster up --genesis"] = "cluster up --cluster-version 1 --genesis"
	}
	for _, line := range lines {
		if dir, ok := strings.CutPrefix(line, "cd "); ok {
			r.dir = r.path(dir)
		} else {
			r.runLine(line)
		}
	}
}

// runLine runs a line as its releasedStep describes, and returns nil if the line is only parsed.
func (r *pageRunner) runLine(line string) *shellJob {
	s := stepOf(line)
	if s.skipReason != "" {
		r.Logf("only parsed, because %s: %s", s.skipReason, line)
		return nil
	}
	if s.before != nil {
		s.before(r)
	}
	r.ensureCluster(line)
	local := r.adaptToLocalhost(line) + s.extraFlags
	if s.newlyRequiredFlag != "" {
		require.Contains(r, r.finish(r.start(local), exit.Usage), s.newlyRequiredFlag)
		require.Regexp(r, regexp.QuoteMeta(strings.TrimPrefix(line, "edgebft "))+"`.*`"+s.newlyRequiredFlag,
			readPage(r.T, "../COMPATIBILITY.md"))
		local += " " + s.newlyRequiredFlag
	}
	j := r.start(local)
	switch {
	case s.isServer:
		r.servers = append(r.servers, j)
	case s.needsApprovals && r.proposalLine != local:
		require.Contains(r, r.finish(j, exit.Usage), "cluster admin approve")
		r.proposalLine = local
	default:
		r.finish(j, exit.OK)
	}
	if found := r.await(j, s.wantOutput); s.placeholder != "" {
		r.replacements[s.placeholder] = found
	}
	if s.after != nil {
		s.after(r, j)
	}
	return j
}

var (
	// sshInstallFlags matches the flags that install software on another machine over SSH: --user, and also --hosts if it
	// follows a follower named "leaf-...".
	sshInstallFlags = regexp.MustCompile(`(leaf-\w+) --hosts \S+ --user \w+| --user \w+`)
	remoteHost      = regexp.MustCompile(`192\.168\.\d+\.\d+`)
	// fixedPortFlags matches the flags that name a fixed port on this machine.
	fixedPortFlags = regexp.MustCompile(` --(listen|peer) \S+`)
)

// adaptToLocalhost fills in placeholders, and moves every address to a free loopback port.
func (r *pageRunner) adaptToLocalhost(line string) string {
	line = fixedPortFlags.ReplaceAllString(line, "")
	if strings.Contains(line, " --join ") {
		line += " --listen " + r.freeLoopbackAddress()
	} else if strings.HasPrefix(line, "edgebft ") {
		flags := parseLine(r.T, line).Flags()
		for _, name := range []string{"listen", "mqtt"} {
			// "portal device" has no default port that would need replacing.
			if flags.Lookup(name) != nil && !strings.Contains(line, " portal device ") {
				line += " --" + name + " 127.0.0.1:0"
			}
		}
		if flags.Lookup("portal") != nil && !flags.Changed("portal") {
			if r.portal == "" {
				r.runLine("edgebft portal serve edgebft-cluster")
			}
			line += " --portal " + r.portal
		}
	}
	for placeholder, value := range r.replacements {
		line = strings.ReplaceAll(line, placeholder, value)
	}
	return remoteHost.ReplaceAllStringFunc(sshInstallFlags.ReplaceAllString(line, "$1"), func(string) string { return r.freeLoopbackAddress() })
}

// freeLoopbackAddress returns a loopback address whose next port is also free, for the metrics.
func (r *pageRunner) freeLoopbackAddress() string {
	for {
		pair, err := ports.Free("127.0.0.1", 2)
		require.NoError(r, err)
		r.Cleanup(func() { assert.NoError(r, ports.Release(pair...)) })
		if pair[1] == pair[0]+1 {
			return fmt.Sprint("127.0.0.1:", pair[0])
		}
	}
}

// ensureCluster starts the cluster that a line uses, if the page assumes that an earlier page has created it.
func (r *pageRunner) ensureCluster(line string) {
	switch {
	case !strings.HasPrefix(line, "edgebft "), regexp.MustCompile(`cluster (init|up) `).MatchString(line):
	case regexp.MustCompile(` edge($|[ /])`).MatchString(line) && !r.edgeClusterRunning:
		if !r.exists("edge/cluster.yaml") {
			r.sh("edgebft cluster init edge --protocol pbft --f 1")
		}
		r.runLine("edgebft cluster up edge")
	case strings.Contains(line, " edgebft-cluster") && !r.exists("edgebft-cluster/cluster.yaml"):
		if !r.exists("shop") {
			r.sh("edgebft portal genesis new shop")
		}
		r.sh(r.adaptToLocalhost("edgebft cluster up --genesis shop/genesis.yaml --keys shop/keys --portals 3"))
	}
}

func (r *pageRunner) path(name string) string { return filepath.Join(r.dir, name) }

func (r *pageRunner) exists(name string) bool {
	_, err := os.Stat(r.path(name))
	return err == nil
}

func (r *pageRunner) start(line string) *shellJob {
	r.Log("$", line)
	log, err := os.CreateTemp(r.dir, "output")
	require.NoError(r, err)
	defer log.Close()
	script := line
	if !strings.HasPrefix(line, "(") {
		script = "exec " + line // signals must reach the program
	}
	j := &shellJob{line, log.Name(), exec.CommandContext(r.Context(), "sh", "-c", script), make(chan struct{})}
	j.cmd.Dir, j.cmd.Stdout, j.cmd.Stderr = r.dir, log, log
	source, err := filepath.Abs("../..")
	require.NoError(r, err)
	j.cmd.Env = append(os.Environ(), "PATH="+r.programsDir+":"+os.Getenv("PATH"), "GOPROXY=off", "SOURCE="+source)
	require.NoError(r, j.cmd.Start())
	go func() {
		_ = j.cmd.Wait() // finish checks the exit code
		close(j.done)
	}()
	return j
}

// finish waits for a job's exit code and returns its output.
func (r *pageRunner) finish(j *shellJob, code int) string {
	// On a busy machine, compiling and searching can take longer than testenv.Hang. The timeout of go test still applies.
	if strings.HasPrefix(j.line, "go ") || strings.HasPrefix(j.line, "edgebft choose ") {
		<-j.done
	}
	testenv.Eventually(r, j.line+" exits", j.hasExited)
	if j.cmd.ProcessState.ExitCode() == exit.Invalid && strings.Contains(j.output(), "the generator sent late") {
		return j.output() // the open-loop load passed its checks, but the host was too busy to measure it
	}
	require.Equal(r, code, j.cmd.ProcessState.ExitCode(), "%s: %s", j.line, j.output())
	return j.output()
}

func (r *pageRunner) sh(line string) string { return r.finish(r.start(line), exit.OK) }

// await returns the first match of a pattern in a job's output.
func (r *pageRunner) await(j *shellJob, pattern string) string {
	want := regexp.MustCompile("(?m)" + pattern)
	testenv.Eventually(r, j.line+" prints "+pattern, func() bool { return j.hasExited() || want.MatchString(j.output()) })
	require.Regexp(r, want, j.output(), j.line)
	return want.FindString(j.output())
}

func (r *pageRunner) interrupt(j *shellJob) {
	defer func() {
		if !j.hasExited() {
			_ = j.cmd.Process.Signal(syscall.SIGQUIT) // prints its goroutines
			<-j.done
			r.Logf("%s: %s", j.line, j.output())
		}
	}()
	_ = j.cmd.Process.Signal(os.Interrupt) // it may have exited
	testenv.Eventually(r, j.line+" exits", j.hasExited)
	if assert.Zero(r, j.cmd.ProcessState.ExitCode(), j.line); r.Failed() {
		r.Logf("%s: %s", j.line, j.output())
	}
}

func (r *pageRunner) stopServers() {
	defer func() {
		for _, j := range slices.Backward(r.servers) {
			r.interrupt(j)
		}
		r.servers, r.outcomeWaiters, r.portal = nil, nil, ""
	}()
	for _, wait := range r.outcomeWaiters {
		if !r.Failed() {
			wait()
		}
	}
}

func (r *pageRunner) stopClusters() {
	program := "edgebft"
	if r.exists("go.mod") {
		program = "./" + filepath.Base(r.dir)
	}
	for _, pattern := range []string{"*/replica-*/pid", "*/cluster/replica-*/pid"} {
		dirs, _ := filepath.Glob(r.path(pattern))
		for i := range dirs {
			dirs[i] = filepath.Dir(filepath.Dir(dirs[i]))
		}
		for _, dir := range slices.Compact(dirs) {
			r.sh(program + " cluster down " + dir)
		}
	}
}
