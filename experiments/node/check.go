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
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/internal/system/httpserver"
	"github.com/edgebft/edgebft/protocols"
)

// question is the value of the flag --check, which may stand without one.
type question string

// String implements flag.Value.
func (q *question) String() string { return string(*q) }

// IsBoolFlag lets the flag stand alone.
func (q *question) IsBoolFlag() bool { return true }

// Set implements flag.Value.
func (q *question) Set(text string) error {
	known := []string{Alive, CanServe, CaughtUp}
	switch {
	case text == "true":
		*q = CanServe
	case text == "false":
		*q = ""
	case slices.Contains(known, text):
		*q = question(text)
	default:
		return fmt.Errorf("expected one of %s%s", strings.Join(known, ", "), strict.Suggest(text, known))
	}
	return nil
}

// Ready returns nil if the replica of a file is running and reports that it is ready.
func Ready(path string) error { return Check(path, CanServe) }

// Check asks the running replica of a file a question: Alive, CanServe or CaughtUp. It returns nil
// for yes.
func Check(path, question string) error { return checkNode(path, question, false) }

// checkNode is Check. With sameMachine it first tries the loopback interface, because a machine behind NAT may not
// reach its own public address.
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
		return exit.Errorf(exit.Usage, "the leaf serves no HTTP; start it with --listen, or read %s", n.file(followerStatusFile))
	}
	if n.Metrics == "" {
		return exit.Wrap(exit.Usage, n.doc.Errorf("", "the %s has no metrics address; set metrics: 127.0.0.1:PORT", role))
	}
	status, by, said, err := n.askMetrics(questions[question], sameMachine)
	if err != nil {
		return err
	}
	if n.Another(by) {
		return fmt.Errorf("the %s is down: a %[1]s of another cluster, or with another id, answers at its address %s", role, n.Metrics)
	}
	if status != http.StatusOK {
		return fmt.Errorf("the %s at %s is not %s: %s", role, n.Metrics, strings.ReplaceAll(question, "-", " "), said)
	}
	return nil
}

// askMetrics calls ask with the addresses at which the node may answer.
func (n *localNode) askMetrics(path string, sameMachine bool) (status int, by, said string, err error) {
	if _, port, _ := net.SplitHostPort(n.Metrics); sameMachine && !httpserver.IsLoopback(n.Metrics) {
		status, by, said, err = ask(cmp.Or(n.MetricsListen, "127.0.0.1:"+port), path)
		if err == nil && by != "" && !n.Another(by) {
			return status, by, said, nil
		}
	}
	if status, by, said, err = ask(n.Metrics, path); err != nil && n.MetricsListen != "" {
		return ask(n.MetricsListen, path)
	}
	return status, by, said, err
}

// maxAnswer bounds an answer, in bytes.
const maxAnswer = 4 << 10

// ask returns status and text of the answer to a GET, and the fingerprint of the node that answered. The
// client of net/http would make the daemon larger by a quarter of a megabyte.
func ask(address, path string) (status int, by, said string, err error) {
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
	r := bufio.NewReader(io.LimitReader(conn, maxAnswer))
	if _, err := fmt.Fscanf(r, "HTTP/1.0 %d", &status); err != nil {
		return 0, "", "", fmt.Errorf("%s is not a replica: %w", address, err)
	}
	rest, err := io.ReadAll(r)
	head, said, _ := strings.Cut(string(rest), "\r\n\r\n")
	if _, after, ok := strings.Cut(head, FingerprintHeader+": "); ok {
		by, _, _ = strings.Cut(after, "\r\n")
	}
	return status, by, strings.TrimSpace(said), err
}
