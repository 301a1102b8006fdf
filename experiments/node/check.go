// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// checkFlag is the flag --check, whose value is optional.
type checkFlag string

// String implements flag.Value.
func (q *checkFlag) String() string { return string(*q) }

// IsBoolFlag tells package flag that the flag may be given without a value.
func (q *checkFlag) IsBoolFlag() bool { return true }

// Set implements flag.Value.
func (q *checkFlag) Set(text string) error {
	known := []string{Alive, CanServe, CaughtUp}
	switch {
	case text == "true":
		*q = CanServe
	case text == "false":
		*q = ""
	case slices.Contains(known, text):
		*q = checkFlag(text)
	default:
		return fmt.Errorf("expected one of %s%s", strings.Join(known, ", "), strict.Suggest(text, known))
	}
	return nil
}

// Ready returns nil if the replica with the given node file is running and ready.
func Ready(path string) error { return Check(path, CanServe) }

// Check runs a health check (Alive, CanServe or CaughtUp) on the replica with the given node file. It returns nil if
// the check passes.
func Check(path, question string) error { return checkNode(path, question, false) }

// checkNode implements [Check]. If sameMachine is set, it first tries the loopback interface, because a machine behind
// NAT may not reach its own public address.
func checkNode(path, question string, sameMachine bool) error {
	n, err := loadLocalNode(path)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	role := "replica"
	if isFollower(protocols.NodeID(n.Node)) {
		role = "follower"
	}
	if n.Metrics == "" && enrol.IsLeaf(protocols.NodeID(n.Node)) {
		return exit.Errorf(exit.Usage, "the leaf serves no HTTP; start it with --listen, or read %s",
			n.resolvePath(followerStatusFile))
	}
	if n.Metrics == "" {
		return exit.Wrap(exit.Usage, n.doc.Errorf("", "the %s has no metrics address; set metrics: 127.0.0.1:PORT", role))
	}
	status, fingerprint, body, err := n.getFromMetricsServer(healthCheckPaths[question], sameMachine)
	if err != nil {
		return err
	}
	if n.Another(fingerprint) {
		return fmt.Errorf("the %s is down: a %[1]s of another cluster, or with another id, answers at its address %s", role, n.Metrics)
	}
	if status != http.StatusOK {
		return fmt.Errorf("the %s at %s is not %s: %s", role, n.Metrics, strings.ReplaceAll(question, "-", " "), body)
	}
	return nil
}

// getFromMetricsServer tries httpGet on each address at which the node may serve metrics.
func (n *localNode) getFromMetricsServer(path string, sameMachine bool) (status int, fingerprint, body string, err error) {
	if _, port, _ := net.SplitHostPort(n.Metrics); sameMachine && !httpserver.IsLoopback(n.Metrics) {
		status, fingerprint, body, err = httpGet(cmp.Or(n.MetricsListen, "127.0.0.1:"+port), path)
		if err == nil && fingerprint != "" && !n.Another(fingerprint) {
			return status, fingerprint, body, nil
		}
	}
	if status, fingerprint, body, err = httpGet(n.Metrics, path); err != nil && n.MetricsListen != "" {
		return httpGet(n.MetricsListen, path)
	}
	return status, fingerprint, body, err
}

// maxResponseBytes bounds the response that httpGet reads.
const maxResponseBytes = 4 << 10

// httpGet returns the status and body of a GET response, and the fingerprint of the responding node. It avoids the
// net/http client, which would add a quarter of a megabyte to the daemon.
func httpGet(address, path string) (status int, fingerprint, body string, err error) {
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return 0, "", "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(2 * time.Second)); err != nil {
		return 0, "", "", err
	}
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n", path, address); err != nil {
		return 0, "", "", err
	}
	r := bufio.NewReader(io.LimitReader(conn, maxResponseBytes))
	if _, err := fmt.Fscanf(r, "HTTP/1.0 %d", &status); err != nil {
		return 0, "", "", fmt.Errorf("%s is not a replica: %w", address, err)
	}
	rest, err := io.ReadAll(r)
	head, body, _ := strings.Cut(string(rest), "\r\n\r\n")
	if _, after, ok := strings.Cut(head, FingerprintHeader+": "); ok {
		fingerprint, _, _ = strings.Cut(after, "\r\n")
	}
	return status, fingerprint, strings.TrimSpace(body), err
}
