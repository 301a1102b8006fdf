// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// bannerTimeout is how long ssh waits for a server's first line. It does not limit the authentication.
	bannerTimeout = 10 * time.Second
	// shortBannerTimeout replaces bannerTimeout during a preflight check. It lets a command report an unreachable machine
	// within ten seconds, including the three seconds that the command spends querying the cluster.
	shortBannerTimeout = 6 * time.Second
	// inspectTimeout bounds a login and its script. By default, sshd allows two minutes for the login.
	inspectTimeout = 3 * time.Minute
)

var errNoAnswer = errors.New("the machine did not answer in time (ConnectTimeout in your SSH configuration extends it)")

// withLoginTimeout calls f with two timeouts. A short timeout applies until the SSH server first responds. After that,
// the login and the scripts may take up to inspectTimeout.
func (s *sshClient) withLoginTimeout(ctx context.Context, f func(context.Context) error) error {
	if !s.loggedIn.Load() {
		settings, _ := s.effectiveSSHConfig(ctx) // the login reports a faulty configuration
		s.firstLoginTimeout.Store(int64(firstLoginTimeout(settings)))
		s.viaProxy.Store(usesProxy(settings))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, s.connectTimeout()+inspectTimeout, errNoAnswer)
	defer cancel()
	switch err := s.retryDroppedLogin(ctx, f); {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && offlinePattern.MatchString(err.Error()) && strings.Contains(err.Error(), "timed out"):
		return fmt.Errorf("%w: %s", errNoAnswer, strings.TrimPrefix(err.Error(), "ssh: "))
	default:
		return err
	}
}

// firstLoginTimeout returns ssh's ConnectTimeout for the login of a preflight check. The timeout is longer with a
// proxy, because it then also covers the login to the jump host.
func firstLoginTimeout(settings map[string]string) time.Duration {
	minimum := shortBannerTimeout
	if usesProxy(settings) {
		minimum = bannerTimeout
	}
	seconds, _ := strconv.Atoi(settings["connecttimeout"]) // "none" by default
	return max(minimum, time.Duration(seconds)*time.Second)
}

// connectTimeout returns the ConnectTimeout of the next login.
func (s *sshClient) connectTimeout() time.Duration {
	first := time.Duration(s.firstLoginTimeout.Load())
	if first == 0 || s.loggedIn.Load() {
		return max(first, bannerTimeout)
	}
	return first
}

// failedLogins maps SSH destinations to a failedLogin. A resumed sweep logs in twice in a row, first to identify its
// machines and then to check them. This map keeps the sweep from waiting twice for an unreachable machine.
var failedLogins sync.Map

type failedLogin struct {
	at  time.Time
	err error
}

// tryLogin calls f through withLoginTimeout. If the machine is unreachable and the attempt took long, tryLogin saves
// the error, so that the next check reports it without waiting again.
func (s *sshClient) tryLogin(ctx context.Context, f func(context.Context) error) {
	begun := time.Now()
	err := s.withLoginTimeout(ctx, f)
	if err != nil && offlinePattern.MatchString(err.Error()) && time.Since(begun) > shortBannerTimeout-routeTimeout {
		failedLogins.Store(s.destination, failedLogin{time.Now(), err})
	}
}

// takeRecentFailure returns and clears the error that tryLogin has just saved, if any.
func (s *sshClient) takeRecentFailure() error {
	value, _ := failedLogins.LoadAndDelete(s.destination)
	if failed, ok := value.(failedLogin); ok && time.Since(failed.at) < bannerTimeout {
		return failed.err
	}
	return nil
}

// loginProblem describes a failed login and its remedy in one line. Matching the error text is safe, because OpenSSH
// does not localize its messages.
func (c *preflightCheck) loginProblem(m *machine, err error) string {
	text := strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "ssh: ")), " ")
	remedy := "Check that this command works without a prompt: ssh " + m.Destination + " sh -c true"
	switch {
	case errors.Is(err, exec.ErrNotFound):
		remedy = "Install the OpenSSH client"
	case strings.Contains(text, "IDENTIFICATION HAS CHANGED") && strings.Contains(text, "verification failed"):
		text = "the host key has changed"
		remedy = "If the machine was reinstalled, remove the old key with the ssh-keygen -R command that \"ssh " +
			m.Destination + "\" prints, and log in once"
	case strings.Contains(text, "Host key verification failed"):
		remedy = "Log in once to verify and accept the host key: ssh " + m.Destination
	case offlinePattern.MatchString(text) && c.unreachableRemedy != nil:
		remedy = c.unreachableRemedy(m)
	case offlinePattern.MatchString(text):
		remedy = "Check the address and that the machine is on"
	case strings.Contains(text, "Permission denied"):
		remedy = "Check --user, and install your SSH key: ssh-copy-id " + m.Destination
	}
	if m.wasDroppedByJumpHost(err) {
		remedy = "The jump host or proxy refused the login, is overloaded (MaxStartups), or cannot reach the machine; " +
			"\"ssh " + m.Destination + "\" prints the cause. " + remedy
	}
	return "ssh: " + strings.TrimSuffix(text, ".") + ". " + remedy
}

// withClusterRemedies adds the remedies for unreachable machines of a cluster.
func (c *preflightCheck) withClusterRemedies() *preflightCheck {
	c.unreachableRemedy = func(m *machine) string {
		switch {
		case m.Follower != "":
			return "Check the address. To add a follower whose machine is off, omit --user and run " +
				"edgebft cluster deploy later"
		case m.isJoining:
			return "Check the address and that the machine is on"
		}
		return fmt.Sprintf("Check the address and that the machine is on; edgebft cluster member move corrects an "+
			"address. If the machine is lost, skip it: --exclude %d", m.Replica)
	}
	return c
}
