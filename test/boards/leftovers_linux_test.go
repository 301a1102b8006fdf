// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// listFilesScript lists a board's files, except those written by a running replica, the login shell and sudo.
const listFilesScript = `find / /dev/shm -xdev \( -path /usr -o -path /var/lib/private/edgebft/node/data -o -name fish \
	-o -path /var/lib/sudo \) -prune -o -type d -print -o -printf '%p %s %T@\n'`

const listProcessesScript = `exec ps -N -p $$ -o comm= -o pid=`

// collectLines returns the lines that a script prints on all boards, each with the board's name.
func (s *site) collectLines(t *testing.T, script string) (lines []string) {
	for _, b := range s.boards {
		for line := range strings.Lines(b.runAsRoot(t, script)) {
			lines = append(lines, b.name+": "+strings.Join(strings.Fields(line), " "))
		}
	}
	return lines
}

func without(list, known []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(line string) bool { return slices.Contains(known, line) })
}

// requireNoLeftovers checks that f leaves no new process and no changed file on any board. The parameter outputs lists
// the paths on the controller that may change.
func (s *site) requireNoLeftovers(t *testing.T, f func(), outputs ...string) {
	t.Helper()
	const services = "systemctl show -p MainPID edgebft"
	files, processes, replicas := s.collectLines(t, listFilesScript), s.collectLines(t,
		listProcessesScript), s.collectLines(t, services)
	f()
	after := s.collectLines(t, listFilesScript)
	for _, dir := range outputs {
		after = slices.DeleteFunc(after, func(line string) bool {
			return strings.HasPrefix(line, s.controller.name+": /home/pi/"+dir)
		})
	}
	assert.Empty(t, without(after, files), "new or changed files")
	assert.Empty(t, without(files, after), "deleted or changed files")
	assert.Equal(t, replicas, s.collectLines(t, services), "the replicas' processes")
	for _, process := range without(s.collectLines(t, listProcessesScript), processes) {
		assert.Contains(t, process, ": sshd", "only a server that is closing its connection may outlive the command")
	}
	testenv.Eventually(t, "all connections are closed", func() bool {
		return len(without(s.collectLines(t, listProcessesScript), processes)) == 0
	})
}
